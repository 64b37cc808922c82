#include "api/replication/methods.h"
#include "api/files.h"
#include "replication/diverged.h"

/* Disks that this node had written to before it was lost, and that were set aside when it came
 * back: of pvesr. */

typedef struct {
    char *name;
    char *directory;
} DivergedArgs;

#define PARAM_NAME                                                                                 \
    API_PARAM(DivergedArgs, name, API_STRING, .pattern = "diverged-[0-9]+-[0-9]+",                 \
              .doc = "Name of the set, as `diverged list` shows it.")

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_array(diverged_list());
}

static const ApiColumn list_columns[] = {
    { "name", API_STRING, .doc = "Name of the set." },
    { "vmid", API_INTEGER, .doc = "VM id." },
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "When it was set aside." },
    { "volumes", API_ANY, .doc = "Volumes: original name, current name and size." },
    { 0 },
};

const ApiMethod api_replication_diverged = {
    .name = "pvesr_diverged_list",
    .doc = "Disks that this node had written to before it was lost, set aside for 7 days.",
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

    return set != NULL && diverged_discard(set, cfs, args->name, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_diverged_discard = {
    .name = "pvesr_diverged_discard",
    .doc = "Permanently delete a set of diverged disks.",
    .params = discard_params,
    .access = "root",
    .as_root = true,
    .run = discard_run,
};
