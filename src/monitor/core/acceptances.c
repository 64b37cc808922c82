#include "monitor/core/acceptances.h"
#include <string.h>
#include "base/json_write.h"

JsonObject *
acceptances_parse(const char *text, GError **error)
{
    g_autoptr(JsonObject) parsed =
        *text != '\0' ? q_json_parse_object(text, -1, NULL) : json_object_new();
    g_autoptr(GList) ids = parsed != NULL ? json_object_get_members(parsed) : NULL;
    bool is_valid = parsed != NULL;

    for (GList *id = ids; id != NULL; id = id->next) {
        is_valid = is_valid && q_json_object(parsed, id->data) != NULL;
    }
    if (!is_valid) {
        q_set_error(error, Q_ERROR_INVALID, "/etc/pve/" ACCEPTANCES_PATH " is damaged");
        return NULL;
    }
    return q_json_object_copy(parsed);
}

static JsonObject *
entry_new(JsonObject *finding, const Acceptance *acceptance)
{
    JsonObject *entry = q_json_with_string("kind", q_json_string(finding, "kind", ""));

    q_json_set_optional(entry, "node", q_json_string(finding, "node", NULL));
    if (json_object_has_member(finding, "vmid")) {
        json_object_set_int_member(entry, "vmid", q_json_int(finding, "vmid", 0));
    }
    json_object_set_string_member(entry, "reason", acceptance->reason);
    json_object_set_string_member(entry, "user", acceptance->user);
    json_object_set_string_member(entry, "via", acceptance->via);
    json_object_set_int_member(entry, "time", acceptance->time_s);
    return entry;
}

bool
acceptances_add(JsonObject *acceptances, JsonArray *findings, const char *selector,
                const Acceptance *acceptance, GError **error)
{
    bool found = false;

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        const char *id = q_json_string(finding, "id", "");
        bool by_id = strcmp(id, selector) == 0;

        if (!by_id && strcmp(q_json_string(finding, "kind", ""), selector) != 0) {
            continue;
        }
        if (strcmp(q_json_string(finding, "severity", ""), "unknown") == 0) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "cannot accept '%s': it reports missing facts, so its risk is "
                               "unknown",
                               selector);
        }
        if (by_id || !json_object_has_member(acceptances, id)) {
            json_object_set_object_member(acceptances, id, entry_new(finding, acceptance));
        }
        found = true;
    }
    return found
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "no finding has the ID or kind '%s'; its facts may have changed. To list "
                          "the findings: pvecm verdict",
                          selector);
}

bool
acceptances_remove(JsonObject *acceptances, const char *selector, GError **error)
{
    g_autoptr(GList) ids = json_object_get_members(acceptances);
    bool found = false;

    for (GList *item = ids; item != NULL; item = item->next) {
        g_autofree char *id = g_strdup(item->data);

        if (strcmp(id, selector) == 0
            || strcmp(q_json_string(q_json_object(acceptances, id), "kind", ""), selector) == 0) {
            json_object_remove_member(acceptances, id);
            found = true;
        }
    }
    return found
           || q_set_error(error, Q_ERROR_NOT_FOUND, "no accepted finding has the ID or kind '%s'",
                          selector);
}

GPtrArray *
acceptances_unused(JsonObject *acceptances, JsonArray *findings)
{
    g_autoptr(GList) ids = g_list_sort(json_object_get_members(acceptances), (GCompareFunc)strcmp);
    g_autoptr(GHashTable) present = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *unused = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        g_hash_table_add(present, (char *)q_json_string(finding, "id", ""));
    }
    for (GList *id = ids; id != NULL; id = id->next) {
        if (!g_hash_table_contains(present, id->data)) {
            g_ptr_array_add(unused, g_strdup(id->data));
        }
    }
    return unused;
}
