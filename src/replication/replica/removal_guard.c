#include "replication/replica/removal_guard.h"
#include <string.h>
#include "guest/config/branches.h"
#include "guest/volume/disks.h"
#include "guest/config/file.h"
#include "replication/replica/copy_reports.h"
#include "replication/replica/diverged.h"
#include "replication/state/files.h"
#include "replication/replica/orphan.h"
#include "replication/replica/stale.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"

enum { RECEIVER_WAIT_MS = 2000 };

/* ------------------------------------------------------------------ decisions */

/* Whether the usable @keeper has all that @copy has. An older release stored no positions; then
 * the VM's disks count as the newest, and of two replicas the later one. */
static bool
has_data_of(const DataHistory *history, const Copy *keeper, const Copy *copy)
{
    bool lacks_position = copy->position.branch == 0 || keeper->position.branch == 0;

    if (copy->kind == COPY_OWN && copy->problem == NULL) {
        return false;
    }
    /* That replica is being set aside, so this may be the same data under its new name. */
    if (copy->kind == COPY_DIVERGED && keeper->kind == COPY_REPLICA
        && keeper->relation == DATA_DIVERGED) {
        return false;
    }
    if (lacks_position) {
        return copy->kind != COPY_DIVERGED
               && (keeper->kind == COPY_OWN || (!copy->in_sync && keeper->time_s >= copy->time_s));
    }
    if ((keeper->kind == COPY_OWN || keeper->in_sync)
        && (copy->relation == DATA_EQUAL || copy->relation == DATA_OLDER)) {
        return true;
    }
    return !copy->in_sync && data_is_contained(history, copy->position, keeper->position);
}

const Copy *
removal_find_newest(const DataHistory *history, const GPtrArray *removed, const GPtrArray *kept)
{
    for (guint i = 0; i < removed->len; i++) {
        bool is_redundant = false;

        for (guint k = 0; !is_redundant && k < kept->len; k++) {
            is_redundant = copy_is_usable(kept->pdata[k])
                           && has_data_of(history, kept->pdata[k], removed->pdata[i]);
        }
        if (!is_redundant) {
            return removed->pdata[i];
        }
    }
    return NULL;
}

static bool
has_replica(const GPtrArray *copies)
{
    for (guint i = 0; i < copies->len; i++) {
        const Copy *copy = copies->pdata[i];

        if (copy->kind == COPY_REPLICA && copy->problem == NULL) {
            return true;
        }
    }
    return false;
}

bool
removal_takes_last_replica(const GPtrArray *removed, const GPtrArray *kept)
{
    return has_replica(removed) && !has_replica(kept);
}

/* ------------------------------------------------------------------ which copies are removed */

typedef struct {
    CfsClient *cfs;
    const Removal *removal;
    StorageSet *set;
    GPtrArray *jobs;
    GString *warnings;
} Check;

static bool
takes_local_set(const Removal *removal, const Copy *copy)
{
    g_autoptr(JsonArray) sets = diverged_list();

    for (guint i = 0; i < json_array_get_length(sets); i++) {
        JsonObject *set = json_array_get_object_element(sets, i);
        JsonArray *volumes = strcmp(q_json_string(set, "name", ""), copy->name) == 0
                                 ? q_json_array(set, "volumes")
                                 : NULL;

        for (guint k = 0; volumes != NULL && k < json_array_get_length(volumes); k++) {
            const char *volid =
                q_json_string(json_array_get_object_element(volumes, k), "kept", "");

            if (removal->takes(copy->node, volid, removal->data)) {
                return true;
            }
        }
    }
    return false;
}

/* Diverged data on another node is assumed to be on the storages of the VM's @volumes. */
static bool
takes_copy(const Check *check, const Copy *copy, const GPtrArray *volumes)
{
    const Removal *removal = check->removal;

    if ((removal->node != NULL && strcmp(removal->node, copy->node) != 0)
        || (removal->spares_own && copy->kind == COPY_OWN)
        || (removal->spares_diverged && copy->kind == COPY_DIVERGED)) {
        return false;
    }
    if (removal->takes == NULL) {
        return volumes->len > 0 || copy->kind == COPY_DIVERGED;
    }
    if (copy->kind == COPY_DIVERGED && strcmp(copy->node, cfs_client_node(check->cfs)) == 0) {
        return takes_local_set(removal, copy);
    }
    for (guint i = 0; i < volumes->len; i++) {
        if (removal->takes(copy->node, volumes->pdata[i], removal->data)) {
            return true;
        }
    }
    return false;
}

static bool
is_updated(const Check *check, uint32_t vmid, const Copy *copy)
{
    for (guint i = 0; i < check->jobs->len; i++) {
        const ReplicationJob *job = check->jobs->pdata[i];

        if (job->vmid == vmid && job->remove_job == NULL && strcmp(job->target, copy->node) == 0) {
            return true;
        }
    }
    return false;
}

/* A replica whose job has ended is about to be deleted, so it is not among @kept. */
static bool
divide(const Check *check, uint32_t vmid, const GPtrArray *copies, GPtrArray *removed,
       GPtrArray *kept, GError **error)
{
    const Copy *own = copies->pdata[0];
    g_autoptr(GuestFile) file = guest_file_read(check->cfs, own->node, vmid, error);

    if (file == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) volumes = replication_volumes(check->set, file->config, vmid, false, NULL);
    if (volumes == NULL) {
        volumes = guest_disks_owned(file->config, vmid);
    }
    for (guint i = 0; i < copies->len; i++) {
        Copy *copy = copies->pdata[i];

        if (takes_copy(check, copy, volumes)) {
            g_ptr_array_add(removed, copy);
        } else if (copy == own || is_updated(check, vmid, copy)) {
            g_ptr_array_add(kept, copy);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the check */

static char *
describe_loss(uint32_t vmid, const Copy *copy, const Copy *own)
{
    if (copy->kind == COPY_DIVERGED) {
        return g_strdup_printf("the diverged data %s of VM %u on node '%s'", copy->name, vmid,
                               copy->node);
    }
    if (copy != own && !copy_is_usable(own)) {
        return g_strdup_printf("the newest copy of VM %u, on node '%s' (%s '%s' %s)", vmid,
                               copy->node, own->online ? "its disks on node" : "its node",
                               own->node, own->online ? "are not usable" : "is offline");
    }
    return g_strdup_printf(copy == own || copy->relation == DATA_NEWER
                               ? "the newest copy of VM %u, on node '%s'"
                               : "writes of VM %u that may exist only on node '%s'",
                           vmid, copy->node);
}

static bool
check_vm(const Check *check, uint32_t vmid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) copies = copy_list_read(check->cfs, vmid, &cause);
    g_autoptr(GPtrArray) removed = g_ptr_array_new(), kept = g_ptr_array_new();
    g_auto(GuestHa) ha = { 0 };

    if (copies == NULL) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    g_autoptr(DataHistory) history = guest_branches_read(check->cfs, vmid, NULL, error);
    if (history == NULL || !divide(check, vmid, copies, removed, kept, error)
        || !guest_ha_read(check->cfs, vmid, &ha, error)) {
        return false;
    }
    const Copy *own = copies->pdata[0], *newest = removal_find_newest(history, removed, kept);
    bool is_set_aside = newest != NULL && check->removal->spares_diverged && copy_is_usable(own)
                        && newest->relation != DATA_NEWER;
    g_autofree char *loss =
        newest != NULL && !is_set_aside ? describe_loss(vmid, newest, own) : NULL;
    if (loss != NULL && !check->removal->force) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "that would remove %s; see 'pvesr copies %u', or use --force", loss,
                           vmid);
    }
    if (loss != NULL) {
        g_string_append_printf(check->warnings, "; this removes %s", loss);
    } else if (ha.state != NULL && removal_takes_last_replica(removed, kept)) {
        g_string_append_printf(check->warnings,
                               "; this removes the last replica of VM %u: HA cannot recover it if "
                               "node '%s' fails",
                               vmid, own->node);
    }
    return true;
}

static void
add_vmid(GArray *vmids, uint32_t vmid)
{
    guint at = 0;

    while (at < vmids->len && g_array_index(vmids, uint32_t, at) < vmid) {
        at++;
    }
    if (vmid != 0 && (at == vmids->len || g_array_index(vmids, uint32_t, at) != vmid)) {
        g_array_insert_val(vmids, at, vmid);
    }
}

static void
add_reported(JsonObject *rows, const char *name, JsonNode *row, gpointer vmids)
{
    add_vmid(vmids, g_ascii_isdigit(*name) ? (uint32_t)g_ascii_strtoull(name, NULL, 10)
                                           : diverged_vmid(name));
}

/* The VMs that have a job, a replica or diverged data. */
static bool
find_vms(const Check *check, GArray *vmids, GError **error)
{
    if (check->removal->vmid != 0) {
        add_vmid(vmids, check->removal->vmid);
        return true;
    }
    g_autoptr(CopyReports) reports = copy_reports_new(check->cfs, error);
    for (guint i = 0; reports != NULL && i < copy_reports_nodes(reports)->len; i++) {
        const char *node = copy_reports_nodes(reports)->pdata[i];

        json_object_foreach_member(copy_reports_last(reports, node, REPLICATION_STATUS_KEY),
                                   add_reported, vmids);
        json_object_foreach_member(copy_reports_last(reports, node, DIVERGED_STATUS_KEY),
                                   add_reported, vmids);
    }
    for (guint i = 0; i < check->jobs->len; i++) {
        add_vmid(vmids, ((const ReplicationJob *)check->jobs->pdata[i])->vmid);
    }
    return reports != NULL;
}

bool
removal_check(CfsClient *cfs, const Removal *removal, char **warning, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageSet) set = storage_set_read(cfs, &cause);
    g_autoptr(GPtrArray) jobs = set != NULL ? replication_read_jobs(cfs, &cause) : NULL;
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GString) warnings = g_string_new(NULL);
    Check check = { cfs, removal, set, jobs, warnings };
    bool allowed = jobs != NULL && find_vms(&check, vmids, &cause);

    for (guint i = 0; allowed && i < vmids->len; i++) {
        allowed = check_vm(&check, g_array_index(vmids, uint32_t, i), &cause);
    }
    if (!allowed && !removal->force) {
        q_prefix_error(&cause, "cannot %s: ", removal->action);
        return q_propagate_error(error, &cause);
    }
    if (cause != NULL) {
        g_string_append_printf(warnings, "; cannot check for replicas: %s", cause->message);
    }
    *warning = warnings->len > 0 ? g_strdup(warnings->str + strlen("; ")) : NULL;
    return true;
}

/* ------------------------------------------------------------------ one volume */

/* @advice: for the replica of a job */
static bool
check_not_updated(CfsClient *cfs, StorageSet *set, uint32_t vmid, const char *volid, bool force,
                  const char *advice, GError **error)
{
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    g_autofree char *node = replicas->len > 0 ? guest_find_node(cfs, vmid, NULL) : NULL;
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;
    g_autofree char *named =
        file != NULL ? guest_disk_named(set, file->config, volid, false) : NULL;
    g_auto(ReplicaContext) context = { 0 };

    if (named == NULL) {
        return true;
    }
    if (!replica_context_read(cfs, vmid, file->config, &context, error)) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);
    for (guint i = 0; jobs != NULL && i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        bool is_active = replica_is_of_move(replica)
                         || (!force && orphan_is_wanted(replica, jobs, context.node));

        if (is_active && replica->state != REPLICA_PROMOTED
            && (replica_has(replica, named) || replica_is_partial(replica, named))
            && !replica_is_stale(replica, &context, named)) {
            return q_set_error(
                error, Q_ERROR_BUSY, "'%s' is the replica of a disk of VM %u on node '%s': %s",
                volid, vmid, node,
                replica_is_of_move(replica) ? "wait until its migration has ended" : advice);
        }
    }
    return jobs != NULL;
}

typedef struct {
    StorageSet *set;
    const char *path;
} NamedVolume;

/* Two storages can have the same directory. */
static bool
is_named_volume(const char *node, const char *volid, gconstpointer data)
{
    const NamedVolume *volume = data;
    g_autofree char *path = storage_path(volume->set, volid, NULL, NULL, NULL, NULL);

    return g_strcmp0(path, volume->path) == 0;
}

bool
removal_check_volume(CfsClient *cfs, StorageSet *set, uint32_t vmid, const char *volid, bool force,
                     char **warning, GError **error)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    g_autofree char *action = g_strdup_printf("delete '%s'", volid);
    g_autoptr(QFileLock) idle = force ? replica_lock(vmid, RECEIVER_WAIT_MS, NULL) : NULL;
    Removal removal = { .action = action,
                        .force = force,
                        .vmid = vmid,
                        .node = cfs_client_node(cfs),
                        .takes = is_named_volume,
                        .data = &(NamedVolume){ set, path },
                        .spares_own = true };

    return path != NULL && removal_check(cfs, &removal, warning, error)
           && check_not_updated(cfs, set, vmid, volid, idle != NULL,
                                "delete the replication job instead", error);
}

bool
replica_check_attachable(CfsClient *cfs, StorageSet *set, uint32_t vmid, const char *volid,
                         GError **error)
{
    uint32_t owner = 0;
    g_autofree char *path = storage_path(set, volid, NULL, &owner, NULL, NULL);

    return path == NULL || owner == 0 || owner == vmid
           || check_not_updated(cfs, set, owner, volid, false,
                                "another VM's use of it would prevent a failover; attach the disk "
                                "of a clone instead",
                                error);
}
