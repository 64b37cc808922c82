#include "api/cluster/resources.h"
#include "api/cluster/options.h"
#include "api/index.h"
#include "base/json_write.h"
#include "guest/config/lost.h"

const ApiMethod api_cluster_index = {
    API_INDEX("/cluster", api_index_names),
    .doc = "Directory index of the cluster.",
    .access = "all",
};

/* ------------------------------------------------------------------ GET /cluster/resources */

typedef struct {
    char *type;
} ResourcesArgs;

static const ApiParam resources_params[] = {
    API_PARAM(ResourcesArgs, type, API_ENUM, .optional = true,
              API_VALUES("vm", "storage", "node", "sdn"), .doc = "Only resources of this type."),
    { 0 },
};

/* clang-format off */
static const ApiColumn resources_columns[] = {
    { "id",         API_STRING,  .doc = "qemu/100, node/NAME, storage/NODE/NAME, /pool/NAME, sdn/NODE/NAME." },
    { "type",       API_STRING,  .doc = "qemu, lxc, node, storage, pool or sdn." },
    { "node",       API_STRING,  .optional = true, .doc = "Node of the resource." },
    { "status",     API_STRING,  .optional = true, .doc = "running, stopped; online, offline; available; unknown if its node does not report." },
    { "name",       API_STRING,  .optional = true, .doc = "Name of a VM." },
    { "vmid",       API_INTEGER, .optional = true, .doc = "Id of a VM." },
    { "cpu",        API_NUMBER,  .optional = true, .renderer = "fraction_as_percentage", .doc = "CPU usage, 0 to 1." },
    { "maxcpu",     API_NUMBER,  .optional = true, .doc = "Processors." },
    { "mem",        API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Memory in use." },
    { "maxmem",     API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Memory." },
    { "memhost",    API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Host memory that the VM uses." },
    { "disk",       API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Space in use." },
    { "maxdisk",    API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Total space." },
    { "uptime",     API_INTEGER, .optional = true, .renderer = "duration", .doc = "Uptime in seconds." },
    { "netin",      API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Received since it started." },
    { "netout",     API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Sent since it started." },
    { "diskread",   API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Read since it started." },
    { "diskwrite",  API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Written since it started." },
    { "template",   API_BOOLEAN, .optional = true, .doc = "The VM is a template." },
    { "qmpstatus",  API_STRING,  .optional = true, .doc = "Why a running VM is paused: paused, io-error, …" },
    { "hastate",    API_STRING,  .optional = true, .doc = "HA state." },
    { "lock",       API_STRING,  .optional = true, .doc = "Lock of the operation in progress." },
    { "pool",       API_STRING,  .optional = true, .doc = "Its pool." },
    { "tags",       API_STRING,  .optional = true, .doc = "Tags of a VM." },
    { "level",      API_STRING,  .optional = true, .doc = "Always empty." },
    { "storage",    API_STRING,  .optional = true, .doc = "Name of a storage." },
    { "plugintype", API_STRING,  .optional = true, .doc = "Type of a storage." },
    { "content",    API_STRING,  .optional = true, .doc = "Content types of a storage." },
    { "shared",     API_BOOLEAN, .optional = true, .doc = "The storage is shared by all nodes." },
    { "sdn",        API_STRING,  .optional = true, .doc = "Name of a zone." },
    { 0 },
};
/* clang-format on */

static JsonNode *
resources_run(ApiCall *call, const void *data, GError **error)
{
    const ResourcesArgs *args = data;
    ClusterView *view = api_view(call, error);

    return view != NULL ? api_text(call, view_text(view, call->user, args->type), error) : NULL;
}

const ApiMethod api_cluster_resources = {
    .verb = API_GET,
    .path = "/cluster/resources",
    .doc =
        "VMs, nodes, storages and pools of the whole cluster, as far as the caller may see them.",
    .params = resources_params,
    .returns = API_ROWS,
    .columns = resources_columns,
    .access = "all+",
    .run = resources_run,
};

/* ------------------------------------------------------------------ GET /cluster/nextid */

enum { LOWEST_ID = 100, ABOVE_ID = 1000000 };

typedef struct {
    uint32_t vmid;
} NextidArgs;

static const ApiParam nextid_params[] = {
    API_PARAM(NextidArgs, vmid, API_VMID, .optional = true,
              .doc = "Check whether this VM ID is free."),
    { 0 },
};

static JsonNode *
nextid_run(ApiCall *call, const void *data, GError **error)
{
    const NextidArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) options = cfs != NULL ? datacenter_read(cfs, error) : NULL;
    g_autofree char *text = options != NULL ? cfs_read(cfs, ".vmlist", NULL, NULL, error) : NULL;
    g_autoptr(JsonObject) list = text != NULL ? q_json_parse_object(text, -1, error) : NULL;

    if (list == NULL) {
        return NULL;
    }
    JsonObject *ids = q_json_object(list, "ids");
    JsonObject *range = q_json_object(options, "next-id");
    int64_t id = range != NULL ? q_json_int(range, "lower", LOWEST_ID) : LOWEST_ID;
    int64_t above = range != NULL ? q_json_int(range, "upper", ABOVE_ID) : ABOVE_ID;
    if (args->vmid != 0) {
        id = args->vmid;
        above = id + 1;
    }
    for (; id < above; id++) {
        g_autofree char *name = g_strdup_printf("%" G_GINT64_FORMAT, id);
        g_autoptr(GError) taken = NULL;

        if (ids != NULL && json_object_has_member(ids, name)) {
            continue;
        }
        if (guest_check_id_unused(cfs, (uint32_t)id, &taken)) {
            return q_json_node_string(name); /* clients insist on a string */
        }
        if (taken->code != Q_ERROR_EXISTS) {
            q_propagate_error(error, &taken);
            return NULL;
        }
    }
    if (args->vmid != 0) {
        api_blame(error, "vmid", "VM %u already exists", args->vmid);
    } else {
        q_set_error(error, Q_ERROR_FULL,
                    "no VM ID below %" G_GINT64_FORMAT
                    " is free: raise 'upper' in the datacenter option next-id",
                    above);
    }
    return NULL;
}

const ApiMethod api_cluster_nextid = {
    .verb = API_GET,
    .path = "/cluster/nextid",
    .doc = "The lowest VM id that is free.",
    .params = nextid_params,
    .returns = API_STRING,
    .access = "all",
    .run = nextid_run,
};

/* ------------------------------------------------------------------ GET /cluster/log */

typedef struct {
    int64_t max;
} LogArgs;

static const ApiParam log_params[] = {
    API_PARAM(LogArgs, max, API_INTEGER, .optional = true, API_MIN(1),
              .doc = "Maximum number of entries."),
    { 0 },
};

static const ApiColumn log_columns[] = {
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "Time of the entry." },
    { "node", API_STRING, .doc = "Node that logged it." },
    { "user", API_STRING, .doc = "User who caused the entry." },
    { "tag", API_STRING, .doc = "Program that logged it." },
    { "pri", API_INTEGER, .doc = "Priority, 0 (most severe) to 7." },
    { "msg", API_STRING, .doc = "Message." },
    { "id", API_STRING, .doc = "ID of the entry." },
    { 0 },
};

static JsonNode *
log_run(ApiCall *call, const void *data, GError **error)
{
    const LogArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    JsonObject *arguments = json_object_new();

    json_object_set_int_member(arguments, "max", args->max);
    if (!api_may(call, "/", "Sys.Syslog")) {
        json_object_set_string_member(arguments, "user", call->user);
    }
    if (cfs == NULL) {
        json_object_unref(arguments);
        return NULL;
    }
    g_autoptr(JsonObject) log = cfs_client_call(cfs, "log.get", arguments, CFS_TIMEOUT_MS, error);
    JsonArray *rows = log != NULL ? q_json_array(log, "data") : NULL;
    if (log == NULL) {
        return NULL;
    }
    JsonArray *answer = json_array_new();
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = q_json_object_copy(json_array_get_object_element(rows, i));
        g_autofree char *id = g_strdup_printf("%" G_GINT64_FORMAT ":%s", q_json_int(row, "uid", 0),
                                              q_json_string(row, "node", ""));
        json_object_set_string_member(row, "id", id);
        json_array_add_object_element(answer, row);
    }
    return q_json_node_array(answer);
}

const ApiMethod api_cluster_log = {
    .verb = API_GET,
    .path = "/cluster/log",
    .doc = "The cluster log, newest first. Without Sys.Syslog, only the caller's own entries.",
    .params = log_params,
    .returns = API_ROWS,
    .columns = log_columns,
    .access = "all+",
    .run = log_run,
};

const ApiMethod *const api_cluster_resources_methods[] = {
    &api_cluster_index,
    &api_cluster_resources,
    &api_cluster_nextid,
    &api_cluster_log,
    &api_cluster_jobs,
    &api_cluster_schedule_analyze,
    NULL,
};
