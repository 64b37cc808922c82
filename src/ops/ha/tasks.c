#include "ops/ha/tasks.h"
#include <unistd.h>
#include "backup/cancel.h"
#include "cfs/client/conditions.h"
#include "guest/core/volumes.h"
#include "guest/device/resources.h"
#include "guest/migrate/migrate.h"
#include "guest/operation/copies.h"
#include "guest/operation/operation.h"
#include "guest/operation/restore_guard.h"
#include "guest/qemu/frozen.h"
#include "guest/volume/release.h"
#include "ha/core/placement/planned_move.h"
#include "ha/world/commit.h"
#include "ops/ha/files.h"
#include "ops/ha/migrate.h"
#include "ops/vm/config.h"
#include "ops/vm/migrate.h"
#include "sys/realtime.h"

/* A6: the last step of a shutdown takes the VM's file locks, which a task that hangs on a dead
 * storage may hold for good. A lock in the configuration still protects the VM. */
static bool
shut_down_or_kill(Ops *ops, const GuestCall *guest, GError **error)
{
    g_autoptr(GError) failed = NULL;

    if (guest_shutdown(guest, true, &failed)) {
        return true;
    }
    g_autoptr(GuestFile) file = guest_file_read(guest->cfs, NULL, guest->vmid, NULL);
    if (failed->code != Q_ERROR_BUSY || file == NULL
        || !guest_file_check_power_lock(file, guest->skiplock, NULL)
        || guest_is_frozen(guest->vmid)) {
        return q_propagate_error(error, &failed);
    }
    ops_warn(ops, "cannot stop VM %u in order, killing it: %s", guest->vmid, failed->message);
    return guest_kill(guest, error);
}

static bool
stop_guest(Ops *ops, GuestCall *guest, int64_t timeout_s, GError **error)
{
    if (timeout_s == 0) {
        return guest_kill(guest, error);
    }
    guest->timeout_s = timeout_s > 0 ? (int)MIN(timeout_s, G_MAXINT) : 0;
    return shut_down_or_kill(ops, guest, error);
}

/* Before the VM is stopped: one that cannot start there is better left running here. */
static bool
check_target(CfsClient *cfs, uint32_t vmid, const char *target, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_auto(GuestHa) ha = { 0 };

    if (set == NULL || !guest_ha_read(cfs, vmid, &ha, error)) {
        return false;
    }
    GuestMigrationOptions options = { .forced = true, .ejects_media = true };
    g_autoptr(GPtrArray) reasons = guest_migrate_obstacles(cfs, set, file, target, options);
    if (reasons->len > 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "%s", (const char *)reasons->pdata[0]);
    }
    g_autoptr(GPtrArray) volumes = guest_disks_owned(file->config, vmid);
    if (!volume_release_check_migration(set, cfs, volumes, error)
        || (guest_running(vmid) && !guest_migrate_check_no_writers(cfs, file, true, error))) {
        return false;
    }
    if (!ha.managed || !g_str_equal(ha.state, "started")) {
        return true;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
    g_autoptr(GuestNode) node = guest_node_read(cfs, set, target, true);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_host(needs, node, false);
    guest_obstacles_relax(obstacles, needs, file->node, NULL);
    g_autofree char *why = guest_obstacles_text(obstacles, true);
    return why == NULL
           || q_set_error(error, Q_ERROR_CONFLICT, "VM %u cannot start on node '%s': %s", vmid,
                          target, why);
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

static bool
host_goes_down(CfsClient *cfs, const char *node)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) status = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;

    return status != NULL && status->host_goes_down;
}

/* The handing over: one update, and only while nothing of the guest runs and this node's lease is
 * what it was. A guest that was recovered and not started yet still has the record of its lost
 * node, proven dead; it may move on like one without.
 * @version: of the configuration that was found to have no local disks */
static bool
hand_over(Ops *ops, const GuestCall *guest, const char *target, uint64_t version, GError **error)
{
    const char *node = ops->node;
    g_autofree char *from = ha_guest_path(node, guest->vmid);
    g_autofree char *to = ha_guest_path(target, guest->vmid);
    g_autofree char *lease = ha_agent_lease(node);

    if (!is_online(guest->cfs, target, error)) {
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

/* The disks may have changed while the VM shut down. */
static bool
move_stopped(Ops *ops, const GuestCall *guest, VmMigrate *options, GError **error)
{
    g_autofree char *path = ha_guest_path(ops->node, guest->vmid);
    uint64_t version;
    g_autofree char *text = cfs_read(guest->cfs, path, &version, NULL, error);

    if (text == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) copied = vm_migrate_storages(guest->cfs, guest->vmid);
    if (copied->len > 0) {
        options->force = true;
        return vm_migrate(ops, guest, options, error);
    }
    ops_log(ops, "handing VM %u over to node '%s'", guest->vmid, options->target);
    return hand_over(ops, guest, options->target, version, error);
}

static bool
move_guest(Ops *ops, const GuestCall *guest, JsonObject *arguments, GError **error)
{
    const char *target = q_json_string(arguments, "target", "");
    VmMigrate options = { .target = target };

    ha_migrate_options_parse(q_json_string(arguments, "options", NULL), &options);
    if (q_json_bool(arguments, "live", false) && guest_running(guest->vmid)) {
        options.online = true;
        return vm_migrate(ops, guest, &options, error);
    }
    if (!check_target(guest->cfs, guest->vmid, target, error)) {
        return false;
    }
    if (guest_running(guest->vmid)) {
        ops_log(ops, "stopping VM %u to relocate it", guest->vmid);
        if (!shut_down_or_kill(ops, guest, error)) {
            return false;
        }
        if (host_goes_down(guest->cfs, target)) {
            return q_set_error(error, Q_ERROR_CONFLICT, "node '%s' is shutting down", target);
        }
    }
    return move_stopped(ops, guest, &options, error);
}

/* If the backup's lock stays, the action itself fails with that. */
static void
cancel_backup(Ops *ops, const GuestCall *guest)
{
    g_autoptr(GError) error = NULL;

    if (!backup_cancel(guest->cfs, guest->vmid, &error)) {
        ops_warn(ops, "cannot cancel the backup of VM %u: %s", guest->vmid, error->message);
    }
}

/* The copy would not survive the node's shutdown, and would only delay it. */
static void
cancel_copy_for_shutdown(Ops *ops, const GuestCall *guest)
{
    const char *copy = host_goes_down(guest->cfs, ops->node)
                           ? copies_cancel(guest->vmid, COPY_BLOCKS_MIGRATION)
                           : NULL;

    if (copy != NULL) {
        ops_warn(ops, "cancelling %s: the node is shutting down", copy);
    }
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
    if (kind == HA_JOB_START) {
        q_session_prioritize(getpid(), true); /* as guest_start() does for the VM's cgroup */
    }
    if (!ops_guest_call(ops, (uint32_t)q_json_int(arguments, "vmid", 0), &guest, error)) {
        return false;
    }
    if (!cfs_generation_parse(q_json_string(arguments, "generation", ""), &guest.generation)) {
        return ops_blame(ops, error, "generation", "expected EPOCH.SEQUENCE");
    }
    cfs_client_set_relay(guest.cfs, kind != HA_JOB_START);
    if (g_strcmp0(q_json_string(arguments, "options", NULL), HA_MOVE_OPTIONAL) != 0) {
        cancel_backup(ops, &guest);
    }
    if (kind != HA_JOB_START) {
        cancel_copy_for_shutdown(ops, &guest);
    }
    if (kind == HA_JOB_STOP) {
        guest.skiplock = q_json_bool(arguments, "skiplock", false);
        return stop_guest(ops, &guest, q_json_int(arguments, "timeout", -1), error);
    }
    return ops_check_quorum(ops, error)
           && (kind == HA_JOB_START ? guest_start(&guest, error)
                                    : move_guest(ops, &guest, arguments, error));
}
