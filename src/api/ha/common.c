#include <string.h>
#include "api/ha/ha_priv.h"
#include "ha/core/model/env.h"
#include "ha/world/world.h"

void
ha_resources_warn(ApiCall *call, const QSectionConfig *resources)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    if (call->is_cli) { /* only a command shows warnings */
        ha_resources_check(resources, warnings);
    }
    for (guint i = 0; i < warnings->len; i++) {
        api_warn(call, "%s", (char *)warnings->pdata[i]);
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
                  "'%s' is not an HA resource ID; expected vm:VMID, ct:VMID or a VMID", text);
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
