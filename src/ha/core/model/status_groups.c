#include "ha/core/model/status_groups.h"
#include "base/json_fields.h"
#include "base/json_write.h"
#include "base/sorted.h"
#include "ha/core/model/json_out.h"
#include "ha/core/model/status_table.h"

static void
string_free(gpointer string)
{
    g_string_free(string, TRUE);
}

static void
put_groups(GString *out, const HaService *const *services)
{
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

static void
drop_reasons(HaService **services)
{
    for (; *services != NULL; services++) {
        if ((*services)->own_move != NULL) {
            g_clear_pointer(&(*services)->own_move->why, g_free);
        }
    }
}

/* A VM may then be tried on more nodes than its max_relocate allows. */
static void
drop_older_failures(HaService **services)
{
    enum { FAILED_NODES_KEPT = 2 };

    for (; *services != NULL; services++) {
        GPtrArray *nodes = (*services)->failed_nodes;

        if (nodes != NULL && nodes->len > FAILED_NODES_KEPT) {
            g_ptr_array_remove_range(nodes, 0, nodes->len - FAILED_NODES_KEPT);
        }
    }
}

void
ha_status_put_compact(GString *out, const HaStatus *status, size_t max_bytes)
{
    static const struct {
        void (*drop)(HaService **services);
        void (*put)(GString *out, const HaService *const *services);
    } fallbacks[] = {
        { drop_reasons, put_groups },
        { NULL, ha_status_put_table },
        { drop_older_failures, ha_status_put_table },
    };
    g_autofree const HaService **services = q_sorted_values(status->services);
    gsize begin = out->len;

    put_groups(out, services);
    if (out->len <= max_bytes) {
        return;
    }
    g_autoptr(HaStatus) copy = ha_status_copy(status);
    g_autofree HaService **reduced = q_sorted_values(copy->services);
    for (size_t i = 0; i < G_N_ELEMENTS(fallbacks) && out->len > max_bytes; i++) {
        if (fallbacks[i].drop != NULL) {
            fallbacks[i].drop(reduced);
        }
        fallbacks[i].put(g_string_truncate(out, begin), (const HaService *const *)reduced);
    }
}

static JsonObject *
object_at(JsonNode *pair, guint index)
{
    return q_json_object_at(q_json_rows(pair), index);
}

/* Returns: (transfer full): NULL if @groups is damaged */
static JsonObject *
expand_groups(JsonArray *groups)
{
    g_autoptr(JsonObject) services = json_object_new();

    for (guint i = 0; i < json_array_get_length(groups); i++) {
        JsonObject *common = object_at(json_array_get_element(groups, i), 0);
        JsonObject *members = object_at(json_array_get_element(groups, i), 1);

        if (common == NULL || members == NULL) {
            return NULL;
        }
        g_autoptr(GList) sids = json_object_get_members(members);
        for (const GList *sid = sids; sid != NULL; sid = sid->next) {
            JsonObject *service = q_json_object_copy(common);

            q_json_set_optional(service, "uid", q_json_string(members, sid->data, NULL));
            json_object_set_object_member(services, sid->data, service);
        }
    }
    return g_steal_pointer(&services);
}

JsonObject *
ha_status_expand_groups(JsonObject *document)
{
    JsonObject *stored = document != NULL ? q_json_object(document, "service_status") : NULL;
    JsonArray *groups = stored != NULL ? q_json_array(stored, "groups") : NULL;
    JsonArray *table = stored != NULL ? q_json_array(stored, "table") : NULL;
    JsonObject *services = groups != NULL ? expand_groups(groups) : ha_status_expand_table(table);

    if (services == NULL) {
        return document;
    }
    JsonObject *expanded = q_json_object_copy(document);
    json_object_unref(document);
    json_object_set_object_member(expanded, "service_status", services);
    return expanded;
}
