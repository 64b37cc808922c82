#include "api/cluster/disks.h"
#include <string.h>
#include "api/call.h"
#include "base/property_string.h"
#include "ops/ha/files.h"

enum { POLL_MS = 250 };

typedef struct {
    char *type, *name, *raidlevel, *compression, *filesystem;
    char **devices;
    int64_t ashift;
    bool add_storage;
} DisksArgs;

static bool
prepare(ApiCall *call, const void *data, GError **error)
{
    const DisksArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    if (cfs == NULL
        || (args->add_storage && !api_require(call, "Datastore.Allocate", error, "/storage"))) {
        return false;
    }
    for (char **entry = args->devices; *entry != NULL; entry++) {
        g_auto(GStrv) parts = g_strsplit(*entry, "=", 2);

        if (!q_matches("[^=]+=.+", *entry)) {
            return api_blame(error, "devices", "expected NODE=DEVICE[,DEVICE…], not '%s'", *entry);
        }
        if (!ha_check_node(cfs, "devices", parts[0], true, error)) {
            return false;
        }
        if (!g_hash_table_add(seen, g_strdup(parts[0]))) {
            return api_blame(error, "devices", "node '%s' is given twice", parts[0]);
        }
        if (strcmp(args->type, "zfs") != 0 && strchr(parts[1], ',') != NULL) {
            return api_blame(error, "devices", "%s takes one device on each node", args->type);
        }
    }
    return true;
}

/* The node's own method checks the options and the devices. */
static bool
create_on(ApiCall *call, const DisksArgs *args, const char *node, const char *devices,
          GError **error)
{
    static const char *const options[] = { "name",        "add_storage", "raidlevel",
                                           "compression", "ashift",      "filesystem" };
    g_autoptr(JsonObject) parameters =
        q_json_with_string(strcmp(args->type, "zfs") == 0 ? "devices" : "device", devices);
    g_autofree char *path = g_strdup_printf("/nodes/%s/disks/%s", node, args->type);

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        q_json_set_optional(parameters, options[i], api_given_text(call, options[i]));
    }
    g_autoptr(JsonNode) upid = api_on_node(call, node, API_POST, path, parameters, error);
    /* The node's task limits the time of each of its commands. */
    return upid != NULL
           && ops_await_task(api_ops(call), node, json_node_get_string(upid),
                             &(OpsTaskWait){ .poll_ms = POLL_MS }, error);
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const DisksArgs *args = data;

    for (char **entry = args->devices; *entry != NULL; entry++) {
        g_auto(GStrv) parts = g_strsplit(*entry, "=", 2);
        g_autoptr(GError) cause = NULL;

        if (!create_on(call, args, parts[0], parts[1], &cause)) {
            g_autofree char *why = g_strchomp(api_error_text(cause, false));

            q_set_error(error, cause->code, "cannot create '%s' on %s: %s%s", args->name, parts[0],
                        g_strdelimit(why, "\n", ' '),
                        entry != args->devices ? "; it stays on the nodes before it" : "");
            return NULL;
        }
        api_log(call, "%s: created '%s' on %s", parts[0], args->name, parts[1]);
    }
    return q_json_node_null();
}

/* clang-format off */
static const ApiParam create_params[] = {
    API_PARAM(DisksArgs, type, API_ENUM, API_VALUES("zfs", "lvm", "lvmthin", "directory"), .doc = "What to create."),
    API_PARAM(DisksArgs, name, API_STORAGE, .max_length = 100, .doc = "Its name on each node, and the ID of its storage."),
    API_PARAM(DisksArgs, devices, API_ARRAY, .doc = "NODE=DEVICE[,DEVICE…] for each node."),
    API_PARAM(DisksArgs, add_storage, API_BOOLEAN, .optional = true, .def = "0", .doc = "Define the storage for these nodes."),
    API_PARAM(DisksArgs, raidlevel, API_STRING, .optional = true, .doc = "For zfs: as in POST /nodes/{node}/disks/zfs."),
    API_PARAM(DisksArgs, compression, API_STRING, .optional = true, .doc = "For zfs: compression."),
    API_PARAM(DisksArgs, ashift, API_INTEGER, .optional = true, .doc = "For zfs: sector size, as a power of two."),
    API_PARAM(DisksArgs, filesystem, API_STRING, .optional = true, .doc = "For directory: the file system."),
    { 0 },
};
/* clang-format on */

static const ApiMethod create = {
    .verb = API_POST,
    .path = "/cluster/disks",
    .doc = "Create a ZFS pool, volume group, thin pool or directory of one name on several nodes, "
           "one after the other. It stops at the first failure.",
    .params = create_params,
    .returns = API_UPID,
    .task = "poolcreate",
    .task_id = "name",
    .access = "perm(/, Sys.Modify)+",
    .as_root = true,
    .needs_quorum = true,
    .prepare = prepare,
    .run = create_run,
};

const ApiMethod *const api_cluster_disks_methods[] = { &create, NULL };
