#include "guest/core/block_address.h"
#include <string.h>
#include "base/image_address.h"
#include "base/json_write.h"

#define ISCSI_PORT "3260"

static bool
nfs_address(JsonObject *node, const char *rest)
{
    const char *slash = strchr(rest, '/');
    g_autofree char *path = slash != NULL ? g_uri_unescape_string(slash, NULL) : NULL;

    if (path == NULL || slash == rest) {
        return false;
    }
    g_autofree char *host = g_strndup(rest, slash - rest);
    JsonObject *server = json_object_new();
    json_object_set_string_member(server, "type", "inet");
    json_object_set_string_member(server, "host", host);
    json_object_set_object_member(node, "server", server);
    json_object_set_string_member(node, "path", path);
    return true;
}

static bool
iscsi_address(JsonObject *node, const char *rest)
{
    g_auto(GStrv) parts = g_strsplit(rest, "/", -1);
    guint64 lun;

    if (g_strv_length(parts) != 3 || *parts[0] == '\0' || *parts[1] == '\0'
        || !g_ascii_string_to_unsigned(parts[2], 10, 0, 255, &lun, NULL)) {
        return false;
    }
    /* "[::1]" has colons of its own. */
    const char *port = strrchr(parts[0], ':'), *bracket = strrchr(parts[0], ']');
    bool has_port = port != NULL && (bracket == NULL || port > bracket);
    g_autofree char *portal =
        has_port ? g_strdup(parts[0]) : g_strconcat(parts[0], ":" ISCSI_PORT, NULL);

    json_object_set_string_member(node, "transport", "tcp");
    json_object_set_string_member(node, "portal", portal);
    json_object_set_string_member(node, "target", parts[1]);
    json_object_set_int_member(node, "lun", lun);
    return true;
}

static bool
rbd_address(JsonObject *node, const char *rest)
{
    g_auto(GStrv) parts = g_strsplit(rest, ":", -1);
    g_auto(GStrv) names = g_strsplit(parts[0] != NULL ? parts[0] : "", "/", -1);
    guint count = g_strv_length(names);

    if (count < 2 || count > 3) {
        return false;
    }
    json_object_set_string_member(node, "pool", names[0]);
    if (count == 3) {
        json_object_set_string_member(node, "namespace", names[1]);
    }
    json_object_set_string_member(node, "image", names[count - 1]);
    for (int i = 1; parts[i] != NULL; i++) {
        const char *value = strchr(parts[i], '=');

        if (value != NULL && g_str_has_prefix(parts[i], "conf=")) {
            json_object_set_string_member(node, "conf", value + 1);
        } else if (value != NULL && g_str_has_prefix(parts[i], "id=")) {
            json_object_set_string_member(node, "user", value + 1);
        } else {
            return false;
        }
    }
    return true;
}

bool
guest_block_address(JsonObject *node, const char *path, GError **error)
{
    static const struct {
        const char *prefix, *driver;
        bool (*address)(JsonObject *node, const char *rest);
    } kinds[] = { { "nfs://", "nfs", nfs_address },
                  { "iscsi://", "iscsi", iscsi_address },
                  { "rbd:", "rbd", rbd_address } };

    if (path[0] == '/') {
        json_object_set_string_member(node, "driver",
                                      g_str_has_prefix(path, "/dev/") ? "host_device" : "file");
        json_object_set_string_member(node, "filename", path);
        return true;
    }
    g_autoptr(JsonObject) given = q_image_address_node(path);
    if (given != NULL) {
        json_object_foreach_member(given, q_json_copy_member, node);
        return true;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (g_str_has_prefix(path, kinds[i].prefix)
            && kinds[i].address(node, path + strlen(kinds[i].prefix))) {
            json_object_set_string_member(node, "driver", kinds[i].driver);
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_INVALID, "QEMU cannot open '%s'", path);
}

void
guest_block_disable_locks(JsonObject *node)
{
    if (json_object_has_member(node, "filename")) {
        json_object_set_string_member(node, "locking", "off");
    }
}
