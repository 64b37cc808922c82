#include "ops/ha/tasks.h"
#include <string.h>
#include "guest/core/drive.h"
#include "ha/commit.h"
#include "ops/ha/files.h"
#include "ops/ha/migrate.h"
#include "ops/vm/config.h"
#include "ops/vm/migrate.h"
#include "sys/realtime.h"

static bool
stop_guest(GuestCall *guest, int64_t timeout_s, GError **error)
{
    if (timeout_s == 0) {
        return guest_kill(guest, error);
    }
    guest->timeout_s = timeout_s > 0 ? (int)MIN(timeout_s, G_MAXINT) : 0;
    return guest_shutdown(guest, true, error);
}

/* Looked at before the guest is stopped: one that cannot start there is better left running here.
 */
static bool
disks_are_there(CfsClient *cfs, const char *text, const char *target, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(GPtrArray) drives = guest_drives(guest_config_main(config), error);
    g_autoptr(StorageSet) storages = drives != NULL ? storage_set_read(cfs, error) : NULL;

    if (storages == NULL) {
        return false;
    }
    for (guint i = 0; i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        const char *file = guest_drive_file(drive);
        const char *colon = strchr(file, ':');

        if (guest_drive_is_empty(drive) || colon == NULL) {
            continue;
        }
        g_autofree char *id = g_strndup(file, colon - file);
        Storage *storage = storage_get(storages, id, error);
        if (storage == NULL) {
            return false;
        }
        if (!storage_is_shared(storage) || !storage_available_on(storages, id, target, NULL)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "disk '%s' is on storage '%s', which node '%s' does not share",
                               drive->id, id, target);
        }
    }
    return true;
}

/* It may have gone while the guest was stopped: then that is started again here. */
static bool
is_online(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, error);

    return nodes != NULL
           && (g_hash_table_contains(online, node)
               || q_set_error(error, Q_ERROR_CONFLICT, "node '%s' is offline", node));
}

/* The handing over: one update, and only while nothing of the guest runs and this node's lease is
 * what it was. A guest that was recovered and not started yet still has the record of its lost
 * node, proven dead; it may move on like one without. */
static bool
hand_over(Ops *ops, const GuestCall *guest, const char *target, GError **error)
{
    const char *node = ops->node;
    g_autofree char *from = ha_guest_path(node, guest->vmid);
    g_autofree char *to = ha_guest_path(target, guest->vmid);
    g_autofree char *lease = ha_agent_lease(node);
    uint64_t version;
    g_autofree char *text = cfs_read(guest->cfs, from, &version, NULL, error);

    if (text == NULL || !is_online(guest->cfs, target, error)) {
        return false;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, from, version);
    cfs_txn_if_dead(txn, guest->vmid);
    cfs_txn_if_mig(txn, guest->vmid, NULL);
    cfs_txn_if_lease(txn, lease, guest->generation);
    cfs_txn_rename(txn, from, to);
    return cfs_txn_commit(guest->cfs, txn, NULL, error);
}

static bool
move_guest(Ops *ops, const GuestCall *guest, JsonObject *arguments, GError **error)
{
    const char *target = q_json_string(arguments, "target", "");
    g_autofree char *path = ha_guest_path(ops->node, guest->vmid);

    if (q_json_bool(arguments, "live", false) && guest_running(guest->vmid)) {
        VmMigrate options = { .target = target, .online = true };
        ha_migrate_options_parse(q_json_string(arguments, "options", NULL), &options);
        return vm_migrate(ops, guest, &options, error);
    }
    g_autofree char *text = cfs_read(guest->cfs, path, NULL, NULL, error);
    if (text == NULL || !disks_are_there(guest->cfs, text, target, error)) {
        return false;
    }
    if (guest_running(guest->vmid)) {
        ops_log(ops, "stopping VM %u to move it", guest->vmid);
        if (!guest_shutdown(guest, true, error)) {
            return false;
        }
    }
    ops_log(ops, "handing VM %u over to node '%s'", guest->vmid, target);
    return hand_over(ops, guest, target, error);
}

bool
ha_task_run(Ops *ops, const TaskWork *work, GError **error)
{
    JsonObject *arguments = work->arguments;
    HaJobKind kind = HA_JOB_START;
    GuestCall guest;

    if (!ha_action_kind(work->method, &kind)) {
        return q_set_error(error, Q_ERROR_INTERNAL, "no such method: '%s'", work->method);
    }
    q_realtime_leave_child(); /* inherited from the LRM */
    if (!ops_guest_call(ops, (uint32_t)q_json_int(arguments, "vmid", 0), &guest, error)) {
        return false;
    }
    if (!cfs_generation_parse(q_json_string(arguments, "generation", ""), &guest.generation)) {
        return ops_blame(ops, error, "generation", "expected EPOCH.SEQUENCE");
    }
    if (kind == HA_JOB_STOP) {
        guest.skiplock = q_json_bool(arguments, "skiplock", false);
        return stop_guest(&guest, q_json_int(arguments, "timeout", -1), error);
    }
    return ops_check_quorum(ops, error)
           && (kind == HA_JOB_START ? guest_start(&guest, error)
                                    : move_guest(ops, &guest, arguments, error));
}
