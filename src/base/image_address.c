#include "base/image_address.h"
#include <string.h>

#define PREFIX "json:"
#define SECRET_PREFIX "password-"

char *
q_image_address_new(JsonObject *node)
{
    g_autoptr(JsonObject) top = json_object_new();

    json_object_set_object_member(top, "file", node);
    g_autofree char *text = q_json_object_text(top, Q_JSON_COMPACT);
    return g_strconcat(PREFIX, text, NULL);
}

JsonObject *
q_image_address_node(const char *address)
{
    g_autoptr(JsonObject) top = g_str_has_prefix(address, PREFIX)
                                    ? q_json_parse_object(address + strlen(PREFIX), -1, NULL)
                                    : NULL;
    JsonObject *node = top != NULL ? q_json_object(top, "file") : NULL;

    return node != NULL ? json_object_ref(node) : NULL;
}

char *
q_image_address_secret_id(const char *id)
{
    return g_strconcat(SECRET_PREFIX, id, NULL);
}

char *
q_image_address_secret(const char *address, const char *id)
{
    g_autoptr(JsonObject) node = q_image_address_node(address);
    const char *own = node != NULL ? q_json_string(node, "password-secret", "") : "";

    if (!g_str_has_prefix(own, SECRET_PREFIX)) {
        return NULL;
    }
    g_autoptr(JsonObject) object = json_object_new();
    g_autofree char *file =
        g_strdup_printf("/etc/pve/priv/storage/%s.pw", own + strlen(SECRET_PREFIX));
    json_object_set_string_member(object, "qom-type", "secret");
    json_object_set_string_member(object, "id", id != NULL ? id : own);
    json_object_set_string_member(object, "file", file);
    return q_json_object_text(object, Q_JSON_COMPACT);
}
