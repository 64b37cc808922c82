#include "api/files.h"
#include "api/index.h"
#include "api/qemu/qemu_priv.h"
#include "guest/core/snapshot.h"
#include "guest/operation/operation.h"
#include "guest/operation/write.h"
#include "guest/disk/snapshot.h"
#include "guest/core/confine_rule.h"
#include "guest/volume/private_files.h"
#include "replication/replica/claim.h"
#include "replication/state/files.h"
#include "replication/replica/points.h"

#define SNAPSHOT "/nodes/{node}/qemu/{vmid}/snapshot"

typedef struct {
    char *node;
    uint32_t vmid;
    char *snapname;
    char *description;
    bool vmstate;
    bool force;
    bool start;
} SnapshotArgs;

#define PARAM_NAME                                                                                 \
    API_PARAM(SnapshotArgs, snapname, API_STRING, .max_length = 40, .format = "pve-configid",      \
              .doc = "Name of the snapshot.")
#define PARAM_DESCRIPTION                                                                          \
    API_PARAM(SnapshotArgs, description, API_STRING, .optional = true,                             \
              .doc = "Free-form description.")

/* ------------------------------------------------------------------ list */

static const ApiParam list_params[] = { QEMU_PARAM_NODE(SnapshotArgs),
                                        QEMU_PARAM_VMID(SnapshotArgs),
                                        { 0 } };

static const ApiColumn list_columns[] = {
    { "name", API_STRING, .doc = "Name; `current` is the current state." },
    { "description", API_STRING, .optional = true, .doc = "Free-form description." },
    { "snaptime", API_INTEGER, .optional = true, .doc = "Time of the snapshot.",
      .renderer = "timestamp" },
    { "vmstate", API_INTEGER, .optional = true, .doc = "1: with memory." },
    { "parent", API_STRING, .optional = true, .doc = "Parent snapshot." },
    { 0 },
};

static JsonObject *
describe_snapshot(const GuestConfig *config, const char *name)
{
    const GuestSection *section = guest_config_snapshot(config, name);
    const char *parent = guest_get(section, "parent");
    const char *state = guest_get(section, "snapstate");
    const char *text = guest_get(section, "description");
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", name);
    json_object_set_string_member(row, "description", text != NULL ? text : "");
    json_object_set_int_member(row, "snaptime", guest_get_int(section, "snaptime", 0));
    json_object_set_int_member(row, "vmstate", guest_get(section, "vmstate") != NULL);
    q_json_set_optional(row, "parent", parent);
    q_json_set_optional(row, "snapstate", state);
    return row;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    if (file == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) names = guest_config_snapshots(file->config);
    const char *parent = guest_get(guest_config_main(file->config), "parent");
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        json_array_add_object_element(rows, describe_snapshot(file->config, names->pdata[i]));
    }
    JsonObject *current = json_object_new();
    json_object_set_string_member(current, "name", "current");
    json_object_set_string_member(current, "description", "You are here!");
    json_object_set_string_member(current, "digest", file->digest);
    json_object_set_int_member(current, "running", guest_running(args->vmid));
    q_json_set_optional(current, "parent", parent);
    json_array_add_object_element(rows, current);
    return q_json_node_array(rows);
}

const ApiMethod api_qemu_snapshots = {
    .verb = API_GET,
    .path = SNAPSHOT,
    .doc = "Snapshots of a VM.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = list_run,
};

/* ------------------------------------------------------------------ take, delete, go back */

static const ApiParam take_params[] = {
    QEMU_PARAM_NODE(SnapshotArgs),
    QEMU_PARAM_VMID(SnapshotArgs),
    PARAM_NAME,
    PARAM_DESCRIPTION,
    API_PARAM(SnapshotArgs, vmstate, API_BOOLEAN, .optional = true,
              .doc = "Include the VM's memory."),
    { 0 },
};

static bool
take_prepare(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    g_autoptr(GError) bad = NULL;

    if (file == NULL || !guest_file_check_lock(file, false, error)) {
        return false;
    }
    if (args->vmstate && !qemu_check_state_space(call, args->vmid, NULL, error)) {
        return false;
    }
    if (guest_snapshot_begin(file->config, args->snapname, NULL, 0, &bad) == NULL) {
        return bad->code == Q_ERROR_INVALID
                   ? api_blame(error, "snapname", "%s", bad->message)
                   : (g_propagate_error(error, g_steal_pointer(&bad)), false);
    }
    return true;
}

static Operation *
begin(const GuestCall *guest, OperationKind kind, GError **error)
{
    OperationCheck check = kind == OPERATION_SNAPSHOT ? guest_snapshot_check : NULL;
    g_autoptr(Operation) operation = operation_begin_if(guest, kind, check, NULL, error);

    return operation != NULL && replica_settle_own(guest->cfs, guest->vmid, error)
               ? g_steal_pointer(&operation)
               : NULL;
}

static JsonNode *
take_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    GuestCall guest;
    g_autoptr(Operation) operation = NULL;

    if (!qemu_guest_call(call, args->vmid, &guest, error)
        || (operation = begin(&guest, OPERATION_SNAPSHOT, error)) == NULL
        || !guest_snapshot(&guest, args->snapname, args->description, args->vmstate, error)) {
        return NULL;
    }
    points_warn_staying(guest.cfs, guest.vmid, api_say, call);
    return q_json_node_null();
}

const ApiMethod api_qemu_snapshot = {
    .verb = API_POST,
    .path = SNAPSHOT,
    .doc = "Take a snapshot of a VM.",
    .params = take_params,
    .returns = API_UPID,
    .task = "qmsnapshot",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Snapshot)+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = take_prepare,
    .run = take_run,
};

static bool
exists_prepare(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);

    return file != NULL
           && (guest_config_snapshot(file->config, args->snapname) != NULL
               || api_status(error, Q_ERROR_NOT_FOUND, 500, "snapshot '%s' does not exist",
                             args->snapname));
}

static const ApiParam delete_params[] = {
    QEMU_PARAM_NODE(SnapshotArgs),
    QEMU_PARAM_VMID(SnapshotArgs),
    PARAM_NAME,
    API_PARAM(SnapshotArgs, force, API_BOOLEAN, .optional = true,
              .doc =
                  "Remove it from the configuration even if a disk's snapshot cannot be removed."),
    { 0 },
};

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    GuestCall guest;
    g_autoptr(Operation) operation = NULL;

    return qemu_guest_call(call, args->vmid, &guest, error)
                   && (args->force
                       || (operation = begin(&guest, OPERATION_SNAPSHOT_DELETE, error)) != NULL)
                   && guest_snapshot_delete(&guest, args->snapname, args->force, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_snapshot_delete = {
    .verb = API_DELETE,
    .path = SNAPSHOT "/{snapname}",
    .doc = "Delete a snapshot.",
    .params = delete_params,
    .returns = API_UPID,
    .task = "qmdelsnapshot",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Snapshot)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = exists_prepare,
    .run = delete_run,
};

static const ApiParam rollback_params[] = {
    QEMU_PARAM_NODE(SnapshotArgs),
    QEMU_PARAM_VMID(SnapshotArgs),
    PARAM_NAME,
    API_PARAM(SnapshotArgs, start, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Start the VM afterwards. A snapshot with memory always resumes."),
    { 0 },
};

bool
qemu_check_snapshot_confinement(ApiCall *call, const GuestFile *file, const char *snapshot,
                                GError **error)
{
    const GuestSection *present = guest_config_main(file->config);
    const GuestSection *section = guest_config_snapshot(file->config, snapshot);

    if (section == NULL || guest_is_exempt(present)) {
        return true;
    }
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    return (set != NULL && guest_confine_check(present, section, error)
            && guest_check_private_files(set, file->vmid, present, section, NULL, error))
           || q_prefix_error(error, "snapshot '%s' of VM %u: ", snapshot, file->vmid);
}

static bool
rollback_prepare(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    g_autoptr(GuestFile) file =
        exists_prepare(call, data, error) ? api_read_vm(call, args->vmid, error) : NULL;

    return file != NULL && qemu_check_snapshot_confinement(call, file, args->snapname, error);
}

static JsonNode *
rollback_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    GuestCall guest;
    g_autoptr(Operation) operation = NULL;

    /* Disks that still count as a copy would be in doubt afterwards: not as a run has left them. */
    return qemu_guest_call(call, args->vmid, &guest, error)
                   && (operation = begin(&guest, OPERATION_ROLLBACK, error)) != NULL
                   && (guest_running(guest.vmid) || qemu_claim_disks(&guest, error))
                   && guest_rollback(&guest, args->snapname, args->start, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_rollback = {
    .verb = API_POST,
    .path = SNAPSHOT "/{snapname}/rollback",
    .doc = "Roll a VM back to a snapshot. Everything written since then is lost.",
    .params = rollback_params,
    .returns = API_UPID,
    .task = "qmrollback",
    .task_id = "vmid",
    .access = "any(/vms/{vmid}, VM.Snapshot, VM.Snapshot.Rollback)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = rollback_prepare,
    .run = rollback_run,
};

/* ------------------------------------------------------------------ one snapshot */

static const ApiParam one_params[] = {
    QEMU_PARAM_NODE(SnapshotArgs), QEMU_PARAM_VMID(SnapshotArgs), PARAM_NAME, { 0 }
};

static JsonNode *
index_run(ApiCall *call, const void *data, GError **error)
{
    return api_children(call->method->path, "cmd");
}

static const ApiMethod snapshot_index = {
    .verb = API_GET,
    .path = SNAPSHOT "/{snapname}",
    .doc = "Directory index.",
    .params = one_params,
    .returns = API_ROWS,
    .access = "all",
    .run = index_run,
};

static JsonNode *
config_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    const GuestSection *section =
        file != NULL ? guest_config_snapshot(file->config, args->snapname) : NULL;

    if (file != NULL && section == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "snapshot '%s' does not exist", args->snapname);
    }
    return section != NULL ? q_json_node_object(qemu_config_json(section)) : NULL;
}

static const ApiMethod snapshot_config = {
    .verb = API_GET,
    .path = SNAPSHOT "/{snapname}/config",
    .doc = "Configuration of a VM in a snapshot.",
    .params = one_params,
    .returns = API_OBJECT,
    .access = "any(/vms/{vmid}, VM.Snapshot, VM.Snapshot.Rollback, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = config_run,
};

static const ApiParam text_params[] = {
    QEMU_PARAM_NODE(SnapshotArgs),
    QEMU_PARAM_VMID(SnapshotArgs),
    PARAM_NAME,
    PARAM_DESCRIPTION,
    { 0 },
};

static JsonNode *
text_run(ApiCall *call, const void *data, GError **error)
{
    const SnapshotArgs *args = data;
    GuestCall guest;
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        qemu_guest_call(call, args->vmid, &guest, error)
            ? operation_begin_read(&guest, OPERATION_CONFIGURE, &operation, error)
            : NULL;

    if (file == NULL || !guest_file_check_lock(file, false, error)) {
        return NULL;
    }
    GuestSection *section = guest_config_snapshot(file->config, args->snapname);
    if (section == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "snapshot '%s' does not exist", args->snapname);
        return NULL;
    }
    guest_set(section, "description", args->description);
    return guest_file_write(guest.cfs, file, error) ? q_json_node_null() : NULL;
}

static const ApiMethod snapshot_text = {
    .verb = API_PUT,
    .path = SNAPSHOT "/{snapname}/config",
    .doc = "Change a snapshot's description.",
    .params = text_params,
    .returns = API_NULL,
    .access = "perm(/vms/{vmid}, VM.Snapshot)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = text_run,
};

const ApiMethod *const api_qemu_snapshot_methods[] = {
    &api_qemu_snapshots,
    &api_qemu_snapshot,
    &api_qemu_snapshot_delete,
    &api_qemu_rollback,
    &snapshot_index,
    &snapshot_config,
    &snapshot_text,
    NULL,
};
