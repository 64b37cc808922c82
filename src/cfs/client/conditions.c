#include "cfs/client/conditions.h"
#include "cfs/client/client_link.h"

bool
cfs_client_set_relay(CfsClient *client, bool relay)
{
    bool before = client->relay;

    client->relay = relay;
    return before;
}

JsonObject *
cfs_conditions_arguments(const char *source, const GPtrArray *conditions)
{
    g_autofree char *key = g_strconcat(NODE_CONDITIONS_SOURCE_PREFIX, source, NULL);
    g_autofree char *text = node_conditions_text(conditions);
    JsonObject *arguments = q_json_with_string("key", key);

    json_object_set_string_member(arguments, "text", text);
    json_object_set_string_member(arguments, "final", "");
    return arguments;
}

bool
cfs_conditions_publish(CfsClient *client, const char *source, const GPtrArray *conditions,
                       GError **error)
{
    g_autoptr(JsonObject) ok = cfs_client_call(
        client, "status.set", cfs_conditions_arguments(source, conditions), CFS_TIMEOUT_MS, error);

    return ok != NULL;
}

GPtrArray *
cfs_conditions_read(CfsClient *client, const char *node)
{
    g_autofree char *text = cfs_status_get(client, node, NODE_CONDITIONS_KEY, NULL);
    GPtrArray *conditions = node_conditions_new();

    node_conditions_parse(conditions, text);
    return conditions;
}
