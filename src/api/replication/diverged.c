#include "api/replication/methods.h"
#include "api/files.h"
#include "guest/effects.h"
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_restore.h"
#include "storage/core/volume_id.h"

/* Disks that this node had written to before it was lost, and that were set aside when it came
 * back: of pvesr. */

typedef struct {
    char *name;
    char *directory;
    char *node;
    bool force;
} DivergedArgs;

#define PARAM_NAME                                                                                 \
    API_PARAM(DivergedArgs, name, API_STRING, .pattern = "diverged-[0-9]+-[0-9]+",                 \
              .doc = "Name of the set, as `diverged list` shows it.")

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, NULL);

    if (set != NULL) {
        diverged_find(set, api_cfs(call, NULL));
    }
    JsonArray *records = diverged_list();
    for (guint i = 0; i < json_array_get_length(records); i++) {
        json_object_remove_member(json_array_get_object_element(records, i),
                                  "expires"); /* of 0.5.0 */
    }
    return q_json_node_array(records);
}

static const ApiColumn list_columns[] = {
    { "name", API_STRING, .doc = "Name of the set." },
    { "vmid", API_INTEGER, .doc = "VM id." },
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "When it was set aside." },
    { "volumes", API_ANY, .doc = "Volumes: original name, current name and size." },
    { "exported", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "When it was last exported." },
    { 0 },
};

const ApiMethod api_replication_diverged = {
    .name = "pvesr_diverged_list",
    .doc = "Disks that this node had written to before it was lost, set aside until they are "
           "discarded.",
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "root",
    .as_root = true,
    .run = list_run,
};

static const ApiParam export_params[] = {
    PARAM_NAME,
    API_PARAM(DivergedArgs, directory, API_STRING, .doc = "Directory to write the images to."),
    { 0 },
};

static JsonNode *
export_run(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);

    return set != NULL && diverged_export(set, args->name, args->directory, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_replication_diverged_export = {
    .name = "pvesr_diverged_export",
    .doc = "Copy a set of diverged disks into a directory.",
    .params = export_params,
    .access = "root",
    .as_root = true,
    .run = export_run,
};

static const ApiParam discard_params[] = { PARAM_NAME, { 0 } };

static JsonNode *
discard_run(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;

    return set != NULL && diverged_restore_check_idle(cfs, args->name, error)
                   && diverged_discard(set, cfs, args->name, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_replication_diverged_discard = {
    .name = "pvesr_diverged_discard",
    .doc = "Permanently delete a set of diverged disks.",
    .params = discard_params,
    .access = "root",
    .as_root = true,
    .run = discard_run,
};

#define PARAM_NODE API_PARAM(DivergedArgs, node, API_NODE, .doc = "Node that has the set.")

/* Returns: (transfer full): the set's record */
static JsonObject *
prepare_task(ApiCall *call, const char *name, GError **error)
{
    g_autofree char *vmid = g_strdup_printf("%u", diverged_vmid(name));

    api_set_task(call, NULL, vmid);
    return diverged_read(name, error);
}

static const ApiParam export_task_params[] = {
    PARAM_NODE,
    PARAM_NAME,
    API_PARAM(DivergedArgs, directory, API_STRING, .pattern = "/.*",
              .doc = "Absolute path of the directory on that node to write the images to."),
    { 0 },
};

static bool
export_prepare(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    g_autoptr(JsonObject) record = prepare_task(call, args->name, error);

    return record != NULL;
}

const ApiMethod api_replication_diverged_export_task = {
    .verb = API_POST,
    .path = "/nodes/{node}/export-diverged",
    .doc = "Copy a set of diverged disks into a directory on its node.",
    .params = export_task_params,
    .returns = API_UPID,
    .task = "replexport",
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .prepare = export_prepare,
    .run = export_run,
};

static const ApiParam discard_task_params[] = { PARAM_NODE, PARAM_NAME, { 0 } };

/* The set may be of an earlier VM with the same ID, so rights on the VM are not enough. */
static bool
discard_prepare(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    g_autoptr(JsonObject) record =
        api_require(call, "VM.Config.Disk", error, "/vms/%u", diverged_vmid(args->name))
            ? prepare_task(call, args->name, error)
            : NULL;
    JsonArray *rows = record != NULL ? q_json_array(record, "volumes") : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *kept = q_json_string(json_array_get_object_element(rows, i), "kept", "");
        g_autoptr(VolumeId) id = volume_id_parse(kept, error);

        if (id == NULL
            || !api_require(call, "Datastore.Allocate", error, "/storage/%s",
                            volume_id_storage(id))) {
            return false;
        }
    }
    return record != NULL;
}

const ApiMethod api_replication_diverged_discard_task = {
    .verb = API_POST,
    .path = "/nodes/{node}/discard-diverged",
    .doc = "Permanently delete a set of diverged disks. Needs VM.Config.Disk on the VM, and "
           "Datastore.Allocate on the set's storages.",
    .params = discard_task_params,
    .returns = API_UPID,
    .task = "repldiscard",
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = discard_prepare,
    .run = discard_run,
};

static const ApiParam restore_params[] = {
    PARAM_NODE,
    PARAM_NAME,
    API_PARAM(DivergedArgs, force, API_BOOLEAN, .optional = true,
              .doc = "Also restore a set that is not known to be of this VM. Only root may."),
    { 0 },
};

static bool
restore_prepare(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    g_autofree char *vmid = g_strdup_printf("%u", diverged_vmid(args->name));

    if (!api_require(call, "VM.Config.Disk", error, "/vms/%s", vmid)
        || !api_require(call, "VM.Replicate", error, "/vms/%s", vmid)) {
        return false;
    }
    if (args->force && !api_is_root(call)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root may use the option 'force'");
    }
    g_autoptr(JsonObject) record = prepare_task(call, args->name, error);
    return record != NULL;
}

static JsonNode *
restore_run(ApiCall *call, const void *data, GError **error)
{
    const DivergedArgs *args = data;
    GuestCall guest = { api_cfs(call, error), diverged_vmid(args->name), .undo = &guest_effects,
                        .say = api_say, .data = call };
    g_autofree char *path = g_strdup_printf("/vms/%u", guest.vmid);
    DivergedRestore options = { args->name, api_may(call, path, "VM.Migrate"), args->force };

    return guest.cfs != NULL && diverged_restore(&guest, &options, error) ? q_json_node_null()
                                                                          : NULL;
}

const ApiMethod api_replication_diverged_restore = {
    .verb = API_POST,
    .path = "/nodes/{node}/restore-diverged",
    .doc = "Switch a stopped VM to a set of diverged disks, and set its present disks aside.",
    .params = restore_params,
    .returns = API_UPID,
    .task = "replrestore",
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = restore_prepare,
    .run = restore_run,
};
