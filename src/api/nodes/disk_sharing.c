#include "api/nodes/disk_sharing.h"
#include <string.h>
#include "api/nodes/disk_users.h"

/* Returns: (transfer full): the response of @node, a string */
static JsonNode *
request_usage(ApiCall *call, const char *node, const char *identity, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/disks/usage", node);
    g_autoptr(JsonObject) parameters = q_json_with_string("identity", identity);

    return api_as_node(call, node, API_GET, path, parameters, error);
}

bool
disk_sharing_check(ApiCall *call, const Disk *disk, bool force, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) members =
        cfs != NULL ? cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error) : NULL;
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autofree char *identity = list != NULL ? disk_identity(disk) : NULL;
    g_autoptr(GList) nodes = identity != NULL ? json_object_get_members(list) : NULL;

    for (const GList *item = nodes; item != NULL; item = item->next) {
        const char *node = item->data;
        g_autoptr(GError) cause = NULL;

        if (strcmp(node, call->node) == 0) {
            continue;
        }
        bool online = q_json_bool(q_json_object(list, node), "online", false);
        g_autoptr(JsonNode) response = online ? request_usage(call, node, identity, &cause) : NULL;
        const char *usage = response != NULL ? json_node_get_string(response) : NULL;
        if (usage != NULL && *usage != '\0') {
            return q_set_error(error, Q_ERROR_BUSY, "node '%s' also has %s, and there %s", node,
                               disk->path, usage);
        }
        if (usage == NULL && !force
            && (disk_is_on_san(disk) || disk_users_may_serve(call, disk, node))) {
            return q_wrap_error(error, cause, Q_ERROR_BUSY,
                                "%s may be in use on node '%s', which cannot be asked (%s); if it "
                                "is not, use --force 1",
                                disk->path, node, cause != NULL ? cause->message : "it is offline");
        }
    }
    return members != NULL && disk_users_check_lun(call, disk, force, error);
}

bool
disk_sharing_check_group(ApiCall *call, const char *name, bool force, GError **error)
{
    g_autoptr(JsonObject) tree = disk_pool_list_groups(error);
    JsonArray *groups = tree != NULL ? q_json_array(tree, "children") : NULL;

    for (guint i = 0; groups != NULL && i < json_array_get_length(groups); i++) {
        JsonObject *group = json_array_get_object_element(groups, i);
        JsonArray *volumes = q_json_array(group, "children");
        bool is_meant = strcmp(q_json_string(group, "name", ""), name) == 0;

        for (guint n = 0; is_meant && n < json_array_get_length(volumes); n++) {
            JsonObject *volume = json_array_get_object_element(volumes, n);
            g_autoptr(Disk) disk = disk_find(q_json_string(volume, "name", ""), NULL);

            if (disk != NULL && !disk_sharing_check(call, disk, force, error)) {
                return false;
            }
        }
    }
    return tree != NULL;
}

typedef struct {
    char *node, *identity;
} UsageArgs;

static const ApiParam usage_params[] = {
    API_PARAM(UsageArgs, node, API_NODE, .doc = "Node to query."),
    API_PARAM(UsageArgs, identity, API_STRING, .max_length = 512,
              .doc = "Identifies the disk, as the requesting node has determined."),
    { 0 },
};

static JsonNode *
usage_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(GPtrArray) disks = disk_find_identical(((const UsageArgs *)data)->identity);
    g_autoptr(GError) usage = NULL;

    for (guint i = 0; i < disks->len; i++) {
        if (!disk_users_check_disk(call, disks->pdata[i], &usage)
            || !disk_check_idle(disks->pdata[i], &usage)) {
            return q_json_node_string(usage->message);
        }
    }
    return q_json_node_string("");
}

const ApiMethod api_nodes_disk_usage = {
    .verb = API_GET,
    .path = "/nodes/{node}/disks/usage",
    .doc = "What this node uses a disk for; empty if nothing. Another node requests it before it "
           "overwrites that disk.",
    .params = usage_params,
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = usage_run,
};
