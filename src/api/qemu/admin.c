#include "api/index.h"
#include "api/qemu/qemu_priv.h"
#include "guest/config/record.h"
#include "guest/core/monitor_command.h"
#include "guest/core/restore_lock.h"
#include "guest/core/round_trip.h"
#include "guest/effects.h"
#include "guest/migrate/migrate.h"
#include "guest/operation/operation.h"
#include "guest/operation/write.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/live_restore.h"
#include "ops/vm/recover.h"

#define MONITOR_MS 30000

/* ------------------------------------------------------------------ unlock */

typedef struct {
    uint32_t vmid;
    char *node_is_off;
} AdminArgs;

static const ApiParam unlock_params[] = { QEMU_PARAM_VMID(AdminArgs), { 0 } };

/* Without its record, only the administrator knows whether a live restore has finished.
 * guest_file_write() would refuse this change. */
static bool
end_live_restore(CfsClient *cfs, const GuestFile *file, GError **error)
{
    guest_set(guest_config_main(file->config), GUEST_RESTORE_STORAGE, NULL);
    g_autofree char *text = guest_config_checked_text(file->config, error);

    if (text == NULL) {
        return false;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_write(txn, file->path, text);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

static JsonNode *
unlock_run(ApiCall *call, const void *data, GError **error)
{
    const AdminArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    GuestCall guest = {
        .cfs = cfs, .vmid = args->vmid, .undo = &guest_effects, .say = api_say, .data = call
    };
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        cfs != NULL ? operation_begin_read(&guest, OPERATION_CLEANUP, &operation, error) : NULL;

    if (file == NULL) {
        return NULL;
    }
    GuestSection *section = guest_config_main(file->config);
    bool is_orphaned =
        guest_has_restore_lock(section) && live_restore_lacks_record(cfs, args->vmid);

    guest_set(section, "lock", NULL);
    return (is_orphaned ? end_live_restore(cfs, file, error) : guest_file_write(cfs, file, error))
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_unlock = {
    .name = "qm_unlock",
    .doc = "Remove a VM's `lock`, whatever its type.",
    .params = unlock_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = unlock_run,
};

/* ------------------------------------------------------------------ recover */

static const ApiParam recover_params[] = {
    QEMU_PARAM_VMID(AdminArgs),
    API_PARAM(AdminArgs, node_is_off, API_STRING, API_NAME("node-is-off"),
              .doc = "The node that you know to be off. If it is not, the VM runs twice and its "
                     "disks are corrupted."),
    { 0 },
};

static JsonNode *
recover_run(ApiCall *call, const void *data, GError **error)
{
    const AdminArgs *args = data;

    return vm_recover(api_ops(call), args->vmid, args->node_is_off, call->user, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_recover = {
    .name = "qm_recover",
    .doc = "Confirm that the node on which a VM was last started is off, so that the VM can start "
           "elsewhere.",
    .params = recover_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = recover_run,
};

/* ------------------------------------------------------------------ monitor */

typedef struct {
    char *node;
    uint32_t vmid;
    char *command;
} MonitorArgs;

static const ApiParam monitor_params[] = {
    QEMU_PARAM_NODE(MonitorArgs),
    QEMU_PARAM_VMID(MonitorArgs),
    API_PARAM(MonitorArgs, command, API_STRING, .doc = "Command of QEMU's human monitor."),
    { 0 },
};

/* A command that changes something needs a right on the hosts, not one on the VM. One that can open
 * a file or start a program needs root. */
static JsonNode *
monitor_run(ApiCall *call, const void *data, GError **error)
{
    const MonitorArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    bool only_looks = q_matches("(info|help|\\?)( .*)?", args->command);

    if (!only_looks && !api_may(call, "/", "Sys.Modify")) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/, Sys.Modify)");
        return NULL;
    }
    if (!api_has_root_rights(call) && !guest_monitor_check(args->command, error)) {
        return NULL;
    }
    /* A QEMU that is not the one on record may only be ended (S49). */
    if (cfs == NULL || !qemu_check_exists(call, args->vmid, error)
        || !guest_check_recorded(cfs, args->vmid, error)
        || !guest_check_arrived(args->vmid, error)) {
        return NULL;
    }
    g_autoptr(Qmp) qmp = qmp_connect(args->vmid, QMP_CONNECT_MS, error);
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "command-line", args->command);
    if (qmp == NULL) {
        json_object_unref(arguments);
        return NULL;
    }
    return qmp_command(qmp, "human-monitor-command", arguments, MONITOR_MS, error);
}

const ApiMethod api_qemu_monitor = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/monitor",
    .doc = "Run one command in QEMU's monitor.",
    .params = monitor_params,
    .returns = API_STRING,
    .access = "any(/vms/{vmid}, Sys.Audit, Sys.Modify)+",
    .on_node = "node",
    .as_root = true,
    .run = monitor_run,
};

/* ------------------------------------------------------------------ keys */

typedef struct {
    char *node;
    uint32_t vmid;
    char *key;
    bool skiplock;
} KeyArgs;

static const ApiParam key_params[] = {
    QEMU_PARAM_NODE(KeyArgs),
    QEMU_PARAM_VMID(KeyArgs),
    API_PARAM(KeyArgs, key, API_STRING, .pattern = "[A-Za-z0-9_]+(-[A-Za-z0-9_]+)*",
              .doc = "Key or combination, as \"ctrl-alt-delete\"."),
    QEMU_PARAM_SKIPLOCK(KeyArgs),
    { 0 },
};

static JsonNode *
sendkey_run(ApiCall *call, const void *data, GError **error)
{
    const KeyArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !qemu_check_skiplock(call, args->skiplock, error)
        || !qemu_check_exists(call, args->vmid, error)
        || !guest_check_recorded(cfs, args->vmid, error)) {
        return NULL;
    }
    g_autoptr(Qmp) qmp = qmp_connect(args->vmid, QMP_CONNECT_MS, error);
    if (qmp == NULL) {
        return NULL;
    }
    g_autoptr(GError) complaint = NULL;
    if (!qmp_human(qmp, &complaint, "sendkey %s", args->key)) {
        api_blame(error, "key", "%s", complaint->message);
        return NULL;
    }
    return q_json_node_null();
}

const ApiMethod api_qemu_sendkey = {
    .verb = API_PUT,
    .path = "/nodes/{node}/qemu/{vmid}/sendkey",
    .doc = "Send a key press to a VM.",
    .params = key_params,
    .returns = API_NULL,
    .access = "perm(/vms/{vmid}, VM.Console)",
    .on_node = "node",
    .as_root = true,
    .run = sendkey_run,
};

/* ------------------------------------------------------------------ what is below a guest */

static const ApiParam index_params[] = { QEMU_PARAM_NODE(KeyArgs),
                                         QEMU_PARAM_VMID(KeyArgs),
                                         { 0 } };

static const ApiColumn index_columns[] = { { "subdir", API_STRING, .doc = "Directory index." },
                                           { 0 } };

#define INDEX_ROW(below)                                                                           \
    {                                                                                              \
        .verb = API_GET, .path = "/nodes/{node}/qemu/{vmid}" below, .doc = "Directory index.",     \
        .params = index_params, .returns = API_ROWS, .columns = index_columns, .access = "all",    \
        .on_node = "node", .run = api_index_run,                                                   \
    }
static const ApiMethod guest_index = INDEX_ROW("");
static const ApiMethod status_index = INDEX_ROW("/status");

const ApiMethod *const api_qemu_methods[] = {
    &api_qemu_list,
    &api_qemu_create,
    &api_qemu_destroy,
    &api_qemu_config,
    &api_qemu_config_set,
    &api_qemu_config_async,
    &api_qemu_pending,
    &api_qemu_status,
    &api_qemu_start,
    &api_qemu_stop,
    &api_qemu_shutdown,
    &api_qemu_reboot,
    &api_qemu_reset,
    &api_qemu_suspend,
    &api_qemu_resume,
    &api_qemu_monitor,
    &api_qemu_sendkey,
    &guest_index,
    &status_index,
    &api_qemu_showcmd,
    &api_qemu_unlock,
    &api_qemu_recover,
    &api_qm_status,
    &api_qemu_migrate,
    &api_qemu_migrate_check,
    &api_qemu_placement,
    &api_qemu_incoming,
    &api_qemu_incoming_state,
    &api_qemu_incoming_bitmaps,
    &api_qemu_incoming_connections,
    NULL,
};
