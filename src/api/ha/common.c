#include <string.h>
#include "api/ha/ha_priv.h"
#include "ha/core/model/env.h"
#include "ha/core/rules/rules.h"
#include "ha/world/world.h"

static void
check_rule(const QSection *section, GPtrArray *warnings)
{
    g_autoptr(GError) error = NULL;

    ha_rule_free(ha_rule_parse(section, &error));
    if (error != NULL) {
        g_ptr_array_add(warnings, g_strdup_printf("%s; the rule is ignored", error->message));
    }
    q_section_check_keys(section, "resources nodes affinity scope comment", "disable strict",
                         warnings);
}

static void
check_group(const QSection *section, GPtrArray *warnings)
{
    if (strcmp(q_section_type(section), "group") != 0
        || q_section_get(section, "nodes", NULL) == NULL) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("'%s: %s': expected 'group: NAME' with a line 'nodes LIST'",
                                        q_section_type(section), q_section_id(section)));
    }
    q_section_check_keys(section, "nodes comment", "restricted nofailback", warnings);
}

void
ha_sections_warn(ApiCall *call, const HaSections *sections)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    const GPtrArray *all = q_section_config_sections(sections->config);
    bool is_rules = strcmp(sections->path, HA_RULES_FILE) == 0;

    if (!call->is_cli) {
        return; /* only a command shows warnings */
    }
    if (strcmp(sections->path, HA_RESOURCES_FILE) == 0) {
        ha_resources_check(sections->config, warnings);
        for (guint i = 0; i < warnings->len; i++) {
            api_warn(call, "%s", (char *)warnings->pdata[i]);
        }
        return;
    }
    const GPtrArray *of_lines = q_section_config_warnings(sections->config);
    for (guint i = 0; i < of_lines->len; i++) {
        g_ptr_array_add(warnings, g_strdup(of_lines->pdata[i]));
    }
    for (guint i = 0; i < all->len; i++) {
        (is_rules ? check_rule : check_group)(all->pdata[i], warnings);
    }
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
            return api_blame(error, "delete", "cannot set and delete option '%s' at the same time",
                             keys[i]);
        }
        q_section_set(section, keys[i], NULL);
    }
    return true;
}

void
ha_set_given(ApiCall *call, QSection *section, const char *names)
{
    g_auto(GStrv) list = q_split_list(names);

    for (char **name = list; *name != NULL; name++) {
        if (api_given(call, *name)) {
            q_section_set(section, *name, api_given_text(call, *name));
        }
    }
}
