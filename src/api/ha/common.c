#include <string.h>
#include "api/ha/ha_priv.h"
#include "ha/core/env.h"
#include "ha/core/status.h"

void
ha_sections_warn(ApiCall *call, const HaSections *sections)
{
    GPtrArray *warnings = q_section_config_warnings(sections->config);

    for (guint i = 0; i < warnings->len; i++) {
        api_warn(call, "%s: %s", sections->path, (char *)warnings->pdata[i]);
    }
}

/* ------------------------------------------------------------------ guests and nodes */

char *
ha_sid_parse(const char *text, uint32_t *vmid, GError **error)
{
    bool container = g_str_has_prefix(text, "ct:");
    const char *number = container || g_str_has_prefix(text, "vm:") ? text + strlen("vm:") : text;
    guint64 value;

    if (!g_ascii_string_to_unsigned(number, 10, 100, 999999999, &value, NULL)) {
        api_blame(error, "sid",
                  "'%s' is no service id; expected vm:NUMBER, ct:NUMBER or a guest's number", text);
        return NULL;
    }
    if (vmid != NULL) {
        *vmid = (uint32_t)value;
    }
    return g_strdup_printf("%s:%u", container ? "ct" : "vm", (uint32_t)value);
}

static bool
has_file(CfsClient *cfs, const char *node, const char *folder, const char *name)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/%s", node, folder);
    g_autoptr(GPtrArray) guests = cfs_list(cfs, path, NULL);

    for (guint i = 0; guests != NULL && i < guests->len; i++) {
        if (strcmp(((CfsEntry *)guests->pdata[i])->name, name) == 0) {
            return true;
        }
    }
    return false;
}

char *
ha_guest_node(CfsClient *cfs, const char *sid, GError **error)
{
    bool container = g_str_has_prefix(sid, "ct:");
    const char *folder = container ? "lxc" : "qemu-server";
    uint32_t vmid = ha_sid_vmid(sid);
    g_autofree char *name = g_strdup_printf("%u.conf", vmid);
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", error);

    if (nodes == NULL) {
        return NULL;
    }
    for (guint i = 0; i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        if (has_file(cfs, node->name, folder, name)) {
            return g_strdup(node->name);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "%s %u does not exist", container ? "container" : "guest",
                vmid);
    return NULL;
}

/* ------------------------------------------------------------------ sections as JSON */

JsonObject *
ha_section_json(const QSection *section, const char *const *numbers, const char *const *booleans)
{
    JsonObject *object = json_object_new();
    g_autoptr(GPtrArray) keys = q_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (numbers != NULL && g_strv_contains(numbers, key)) {
            json_object_set_int_member(object, key, q_section_get_int(section, key, 0));
        } else if (booleans != NULL && g_strv_contains(booleans, key)) {
            json_object_set_int_member(object, key, q_section_get_bool(section, key, true));
        } else {
            json_object_set_string_member(object, key, q_section_get(section, key, ""));
        }
    }
    return object;
}

bool
ha_delete_keys(ApiCall *call, QSection *section, char **keys, const char *const *known,
               GError **error)
{
    for (int i = 0; keys != NULL && keys[i] != NULL; i++) {
        if (!g_strv_contains(known, keys[i])) {
            return api_blame(error, "delete", "no such option '%s'", keys[i]);
        }
        if (api_given(call, keys[i])) {
            return api_blame(error, "delete", "option '%s' cannot be set and deleted at once",
                             keys[i]);
        }
        q_section_set(section, keys[i], NULL);
    }
    return true;
}
