#include "guest/core/backing_node.h"

/* Nothing is left to inherit from the overlay, so that a reopen can repeat the same options. */
static JsonObject *
read_only_node(const char *driver, const char *kind, const char *key)
{
    g_autofree char *name = g_strconcat(kind, "-", key, NULL);
    JsonObject *node = q_json_with_string("driver", driver), *cache = json_object_new();

    json_object_set_boolean_member(cache, "direct", FALSE);
    json_object_set_boolean_member(cache, "no-flush", TRUE);
    json_object_set_string_member(node, "node-name", name);
    json_object_set_object_member(node, "cache", cache);
    json_object_set_string_member(node, "discard", "ignore");
    json_object_set_boolean_member(node, "read-only", TRUE);
    return node;
}

JsonObject *
guest_backing_node(const char *key, const char *path)
{
    JsonObject *node = read_only_node("raw", "backup", key);
    JsonObject *file = read_only_node("file", "mount", key);

    json_object_set_string_member(file, "filename", path);
    json_object_set_string_member(file, "aio", "threads");
    json_object_set_string_member(file, "locking", "off");
    json_object_set_object_member(node, "file", file);
    return node;
}
