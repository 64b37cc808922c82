#include "api/rrddata.h"
#include "stats/archive.h"
#include "sys/clock.h"

/* Every node keeps the archives of all things: whoever is asked can answer, also for a dead node.
 */
typedef struct {
    char *node, *storage, *timeframe, *cf;
    uint32_t vmid;
} RrdArgs;

#define PARAM_NODE API_PARAM(RrdArgs, node, API_NODE, .doc = "Node.")
#define PARAM_CF                                                                                   \
    API_PARAM(RrdArgs, cf, API_ENUM, .optional = true, API_VALUES("AVERAGE", "MAX"),               \
              .doc = "Consolidation function; AVERAGE by default.")
#define PARAM_TIMEFRAME(...)                                                                       \
    API_PARAM(RrdArgs, timeframe, API_ENUM,                                                        \
              API_VALUES("hour", "day", "week", "month", "year" __VA_ARGS__),                      \
              .doc = "Time frame.")

static const ApiColumn columns[] = {
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "End of the row's interval." },
    { 0 },
};

static JsonNode *
read_rows(const RrdArgs *args, const char *key, GError **error)
{
    JsonArray *rows = stats_archive_read(
        key, args->timeframe, args->cf != NULL ? args->cf : "AVERAGE", q_clock_wall_s(), error);

    return rows != NULL ? q_json_node_array(rows) : NULL;
}

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    const RrdArgs *args = data;
    g_autofree char *key = g_strdup_printf("pve-node-9.0/%s", args->node);

    return read_rows(args, key, error);
}

static JsonNode *
guest_run(ApiCall *call, const void *data, GError **error)
{
    const RrdArgs *args = data;
    g_autofree char *key = g_strdup_printf("pve-vm-9.0/%u", args->vmid);

    return read_rows(args, key, error);
}

static JsonNode *
storage_run(ApiCall *call, const void *data, GError **error)
{
    const RrdArgs *args = data;
    g_autofree char *key = g_strdup_printf("pve-storage-9.0/%s/%s", args->node, args->storage);

    return read_rows(args, key, error);
}

static const ApiParam node_params[] = { PARAM_NODE, PARAM_TIMEFRAME(, "decade"), PARAM_CF, { 0 } };
static const ApiParam guest_params[] = {
    PARAM_NODE, API_PARAM(RrdArgs, vmid, API_VMID, .doc = "VM id."), PARAM_TIMEFRAME(), PARAM_CF,
    { 0 },
};
static const ApiParam storage_params[] = {
    PARAM_NODE,
    API_PARAM(RrdArgs, storage, API_STORAGE, .doc = "Storage."),
    PARAM_TIMEFRAME(),
    PARAM_CF,
    { 0 },
};

static const ApiMethod of_node = {
    .verb = API_GET,
    .path = "/nodes/{node}/rrddata",
    .doc = "Load of a node over time.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .as_root = true,
    .run = node_run,
};

static const ApiMethod of_guest = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/rrddata",
    .doc = "Load of a VM over time.",
    .params = guest_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .as_root = true,
    .run = guest_run,
};

static const ApiMethod of_storage = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/rrddata",
    .doc = "Usage of a storage over time.",
    .params = storage_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .run = storage_run,
};

const ApiMethod *const api_rrddata_methods[] = { &of_node, &of_guest, &of_storage, NULL };
