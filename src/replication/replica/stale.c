#include "replication/replica/stale.h"
#include "block/image_seal.h"
#include "guest/config/branches.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/operation/stored.h"
#include "replication/state/call.h"
#include "replication/state/files.h"
#include "replication/replica/store.h"
#include "storage/volume/volume.h"
#include "sys/log.h"

static bool
read_created(CfsClient *cfs, uint32_t vmid, int64_t *created_s, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *node = guest_find_node(cfs, vmid, &cause);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, &cause) : NULL;

    if (cause != NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    *created_s = file != NULL ? guest_created_s(guest_config_main(file->config)) : 0;
    return true;
}

bool
replica_context_read(CfsClient *cfs, uint32_t vmid, const GuestConfig *config,
                     ReplicaContext *context, GError **error)
{
    int64_t created_s = config != NULL ? guest_created_s(guest_config_main(config)) : 0;

    if (config == NULL && !read_created(cfs, vmid, &created_s, error)) {
        return false;
    }
    /* After the configuration: an event is committed before the configuration that follows it. */
    DiskHistory *history = guest_history_read(cfs, vmid, error);
    if (history == NULL) {
        return false;
    }
    *context = (ReplicaContext){ history, created_s, cfs_client_node(cfs) };
    return true;
}

static bool
purge_one(CfsClient *cfs, StorageSet *set, Replica *replica, const ReplicaContext *context,
          GError **error)
{
    if (!replica_settle(replica, set, error)) {
        return false;
    }
    switch (replica_origin(replica, context)) {
    case REPLICA_OF_DESTROYED_VM:
        return replica_remove(replica, set, cfs, error);
    case REPLICA_OF_EARLIER_VM:
        /* Images without a record are set aside, not overwritten. */
        replica_forget(replica->vmid, replica->job);
        return true;
    case REPLICA_OF_THIS_VM:
        break;
    }
    return !replica_drop_stale(replica, context) || replica_write(replica, error);
}

bool
replica_purge(CfsClient *cfs, StorageSet *set, uint32_t vmid, const ReplicaContext *context,
              GError **error)
{
    g_autoptr(GPtrArray) replicas = replica_list(vmid);

    for (guint i = 0; i < replicas->len; i++) {
        if (!purge_one(cfs, set, replicas->pdata[i], context, error)) {
            return false;
        }
    }
    return true;
}

bool
replica_check_not_stale(const Replica *replica, const ReplicaContext *context, GPtrArray *volumes,
                        GError **error)
{
    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];

        if (replica_is_stale(replica, context, volid)) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "cannot use '%s' of VM %u on node '%s': it is the replica of an "
                               "earlier %s; start the VM on the node that has its disks",
                               volid, replica->vmid, context->node,
                               replica_origin(replica, context) == REPLICA_OF_THIS_VM
                                   ? "volume with the same name"
                                   : "VM with the same ID");
        }
    }
    return true;
}

static bool
remove_snapshot(Replica *replica, StorageSet *set, const char *volid, const char *name,
                GError **error)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);

    if (path == NULL || !storage_can(set, volid, STORAGE_CAN_SNAPSHOT, NULL)) {
        return true;
    }
    bool was_unchanged = replica_is_as_left(replica, volid, path);
    if (!storage_snapshot_discard(set, volid, name, error)) {
        return q_prefix_error(error, "cannot remove the deleted snapshot '%s' from '%s': ", name,
                              volid);
    }
    /* Other snapshots leave the image as it is, and a flush would count as a write to a zvol. */
    if (was_unchanged && storage_snapshot_by_qemu(set, volid)) {
        replication_image_seal(path, NULL); /* else a power cut may only put the replica in doubt */
    }
    if (was_unchanged) {
        replica_mark_image(replica, volid, path);
    }
    return true;
}

/* The VM has no snapshot with these names, so a failure only costs space until the node retries. */
static void
remove_unlisted_snapshots(CfsClient *cfs, Replica *replica, const ReplicaContext *context,
                          StorageSet *set, const GuestConfig *config, const char *volid)
{
    g_autoptr(GPtrArray) snapshots = storage_snapshots(set, volid, NULL);

    for (guint i = 0; snapshots != NULL && i < snapshots->len; i++) {
        const char *name = ((StorageSnapshot *)snapshots->pdata[i])->name;
        g_autoptr(GError) error = NULL;

        if (guest_config_snapshot(config, name) == NULL
            && replica_has_stale_snapshot(replica, context, name)
            && !remove_snapshot(replica, set, volid, name, &error)) {
            q_warn("%s", error->message);
            GuestCall call = replication_call(cfs, replica->vmid);
            g_autoptr(Operation) operation = operation_begin_recovery(&call);
            Effect dropped = { EFFECT_SNAPSHOT_DROPPED, .owner = "", .subject = name,
                               .volume = volid };
            g_clear_error(&error);
            if (!operation_store(&call, &dropped, &error)) {
                q_warn("snapshot '%s' of '%s' stays: %s", name, volid, error->message);
            }
        }
    }
}

bool
replica_remove_stale_snapshots(CfsClient *cfs, Replica *replica, const ReplicaContext *context,
                               StorageSet *set, const GuestConfig *config, GError **error)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    const DiskEvent *last = disk_history_find(context->history, DISK_EVENT_SNAPSHOT_DELETED, NULL);

    if (last == NULL || last->serial <= replica->snapshots_serial
        || replica->state != REPLICA_IDLE) {
        return true;
    }
    for (guint i = 0; i < names->len; i++) {
        bool stale = replica_has_stale_snapshot(replica, context, names->pdata[i]);

        for (guint k = 0; stale && k < replica->now.volumes->len; k++) {
            if (!remove_snapshot(replica, set, replica->now.volumes->pdata[k], names->pdata[i],
                                 error)) {
                return false;
            }
        }
    }
    bool has_any = replica_has_stale_snapshot(replica, context, NULL);
    for (guint i = 0; has_any && i < replica->now.volumes->len; i++) {
        remove_unlisted_snapshots(cfs, replica, context, set, config,
                                  replica->now.volumes->pdata[i]);
    }
    /* A snapshot that is taken on this node from now on is the VM's own, whatever its name. */
    replica->snapshots_serial = last->serial;
    return replica_write(replica, error);
}

static char *
without_jobs(const char *text, gpointer vmid, GError **error)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GPtrArray) jobs = replication_jobs(config, NULL);

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == *(uint32_t *)vmid) {
            q_section_config_remove(config, job->id);
            replication_forget_ended(job->id); /* a new VM must not inherit its last sync */
        }
    }
    return q_section_config_text(config);
}

bool
replica_invalidate_all(CfsClient *cfs, uint32_t vmid, GError **error)
{
    int64_t serial = 0;

    /* The event comes last: no run can start after it. */
    if (replication_has_jobs(cfs, vmid)
        && (!guest_history_start(cfs, vmid, &serial, error)
            || !cfs_modify(cfs, REPLICATION_CFG, without_jobs, &vmid, error))) {
        return false;
    }
    return guest_history_record(cfs, vmid, DISK_EVENT_VM_DESTROYED, NULL, error)
           && guest_branches_remove(cfs, vmid, error);
}
