#include "ops/vm/recover.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/config/record.h"
#include "guest/core/restore_lock.h"
#include "guest/device/resources.h"
#include "needs/needs.h"
#include "ops/ha/files.h"
#include "ops/ha/recover.h"

/* (transfer full): the commands that start the VM here; they depend on which node owns its file. */
static char *
start_hint(Ops *ops, CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);

    if (node == NULL || strcmp(node, ops->node) == 0) {
        return g_strdup_printf("to run it here: qm start %u", vmid);
    }
    return g_strdup_printf("to run it here: mv /etc/pve/nodes/%s/qemu-server/%u.conf "
                           "/etc/pve/qemu-server/ && qm start %u",
                           node, vmid, vmid);
}

static bool
restore_is_unfinished(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;

    return file != NULL && guest_has_restore_lock(guest_config_main(file->config));
}

/* Ends the wait of an HA VM for its node. Returns: (transfer full): what happens next */
static char *
hand_over(Ops *ops, CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autofree char *requested = ha_requested_state(cfs, sid);
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    const HaService *service = ha_status_service(status, sid);
    g_autoptr(GError) error = NULL;

    if (restore_is_unfinished(cfs, vmid)) {
        return g_strdup_printf("only that node can finish its live restore; to begin again here: "
                               "qmrestore BACKUP %u --force 1",
                               vmid);
    }
    if (service == NULL || requested == NULL || g_strcmp0(status->disarm_mode, "ignore") == 0) {
        return start_hint(ops, cfs, vmid);
    }
    bool is_stuck = service->state == HA_STATE_FREEZE || service->state == HA_STATE_ERROR;
    if (strcmp(requested, "started") != 0 && service->state != HA_STATE_ERROR) {
        return g_strdup_printf("to let HA start it: ha-manager set %s --state started", sid);
    }
    if (is_stuck && !ha_request_recovery(cfs, sid, &error)) {
        return g_strdup(error->message);
    }
    return g_strdup_printf("HA recovers it; if it does not start, run: ha-manager explain %s", sid);
}

static bool
check_offline(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;

    if (members == NULL) {
        return false;
    }
    if (strcmp(node, cfs_client_node(cfs)) == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "'%s' is this node: it is not off", node);
    }
    return member == NULL || !q_json_bool(member, "online", false)
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "node '%s' is currently a member of the cluster: it is not off", node);
}

/* A VM without a run record may start anywhere, but its file may belong to the node that is off. */
static bool
recover_stopped(Ops *ops, CfsClient *cfs, uint32_t vmid, const char *node, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *owner = guest_find_node(cfs, vmid, &cause);

    if (owner == NULL) {
        return cause != NULL ? q_propagate_error(error, &cause)
                             : q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist", vmid);
    }
    if (strcmp(owner, node) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u is not running anywhere: nothing prevents its start", vmid);
    }
    if (!check_offline(cfs, node, error)) {
        return false;
    }
    g_autofree char *hint = hand_over(ops, cfs, vmid);
    ops_log(ops, "VM %u did not run on node '%s'; %s", vmid, node, hint);
    return true;
}

static bool
record_stop(Ops *ops, CfsClient *cfs, uint32_t vmid, const char *node, const char *user,
            GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_record_read(cfs, vmid, &record, error)) {
        return false;
    }
    if (record.kind == GUEST_RECORD_NONE) {
        return recover_stopped(ops, cfs, vmid, node, error);
    }
    if (strcmp(record.node, node) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u was started on node '%s', not on '%s'",
                           vmid, record.node, node);
    }
    if (record.kind == GUEST_RECORD_DEAD) {
        if (!guest_record_void(cfs, vmid, error)) {
            return false;
        }
        g_autofree char *hint = hand_over(ops, cfs, vmid);
        ops_log(ops, "VM %u is already known to have stopped on node '%s'; %s", vmid, node, hint);
        return true;
    }
    if (!check_offline(cfs, node, error)) {
        return false;
    }
    g_autofree char *statement = g_strdup_printf("%s on %s: node %s is off", user, ops->node, node);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_run(txn, vmid, record.start_id);
    cfs_txn_dead(txn, vmid, statement);
    cfs_txn_mig_clear(txn, vmid); /* a migration that was under way must not complete */
    if (!cfs_txn_commit(cfs, txn, NULL, error)) {
        return false;
    }
    g_autofree char *hint = hand_over(ops, cfs, vmid);
    ops_log(ops, "recorded that VM %u has stopped on node '%s'; %s", vmid, node, hint);
    return true;
}

static bool
has_local_disks(CfsClient *cfs, const char *node, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) nodes = set != NULL ? guest_nodes_read(cfs, set, NULL) : NULL;

    if (nodes == NULL || nodes->len == 0) {
        return false;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, nodes->pdata[0]);
    return disks->len > 0;
}

bool
vm_recover(Ops *ops, uint32_t vmid, const char *node, const char *user, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    if (cfs == NULL || !record_stop(ops, cfs, vmid, node, user, error)) {
        return false;
    }
    if (has_local_disks(cfs, node, vmid)) {
        ops_log(ops,
                "VM %u has local disks, so it starts only on a node with their replica. Without "
                "one, restore it: qmrestore BACKUP %u --force",
                vmid, vmid);
    }
    return true;
}
