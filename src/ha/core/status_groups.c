#include "ha/core/status_groups.h"
#include "base/json_write.h"
#include "base/sorted.h"
#include "ha/core/json_out.h"

static void
string_free(gpointer string)
{
    g_string_free(string, TRUE);
}

void
ha_status_put_groups(GString *out, const HaStatus *status)
{
    g_autofree const HaService **services = q_sorted_values(status->services);
    g_autoptr(GHashTable) groups =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, string_free);
    g_autoptr(GString) common = g_string_new(NULL);

    for (guint i = 0; services[i] != NULL; i++) {
        HaService without_uid = *services[i];

        without_uid.uid = NULL;
        ha_put_service(g_string_truncate(common, 0), &without_uid);
        GString *members = g_hash_table_lookup(groups, common->str);
        if (members == NULL) {
            members = g_string_new("{");
            g_hash_table_insert(groups, g_strdup(common->str), members);
        }
        ha_put_name(members, services[i]->sid);
        if (services[i]->uid != NULL) {
            ha_put_text(members, services[i]->uid);
        } else {
            g_string_append(members, "null");
        }
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(groups);
    ha_put_name(out, "groups");
    g_string_append_c(out, '[');
    for (guint i = 0; i < keys->len; i++) {
        const GString *members = g_hash_table_lookup(groups, keys->pdata[i]);

        g_string_append_printf(out, "%s[%s,%s}]", i > 0 ? "," : "", (char *)keys->pdata[i],
                               members->str);
    }
    g_string_append_c(out, ']');
}

static JsonObject *
object_at(JsonNode *pair, guint index)
{
    JsonArray *array = JSON_NODE_HOLDS_ARRAY(pair) ? json_node_get_array(pair) : NULL;
    JsonNode *node = array != NULL && index < json_array_get_length(array)
                         ? json_array_get_element(array, index)
                         : NULL;

    return node != NULL && JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;
}

JsonObject *
ha_status_expand_groups(JsonObject *document)
{
    JsonObject *stored = document != NULL ? q_json_object(document, "service_status") : NULL;
    JsonArray *groups = stored != NULL ? q_json_array(stored, "groups") : NULL;

    if (groups == NULL) {
        return document;
    }
    g_autoptr(JsonObject) services = json_object_new();
    for (guint i = 0; i < json_array_get_length(groups); i++) {
        JsonObject *common = object_at(json_array_get_element(groups, i), 0);
        JsonObject *members = object_at(json_array_get_element(groups, i), 1);

        if (common == NULL || members == NULL) {
            return document;
        }
        g_autoptr(GList) sids = json_object_get_members(members);
        for (const GList *sid = sids; sid != NULL; sid = sid->next) {
            JsonObject *service = q_json_object_copy(common);

            q_json_set_optional(service, "uid", q_json_string(members, sid->data, NULL));
            json_object_set_object_member(services, sid->data, service);
        }
    }
    JsonObject *expanded = q_json_object_copy(document);
    json_object_unref(document);
    json_object_set_object_member(expanded, "service_status", g_steal_pointer(&services));
    return expanded;
}
