#include "ha/core/rules_priv.h"

struct HaNodeRules {
    GPtrArray *rules;
    GHashTable *places; /* sid -> GArray of guint: places in rules */
};

HaNodeRules *
ha_node_rules_new(GPtrArray *rules)
{
    HaNodeRules *index = g_new(HaNodeRules, 1);

    index->rules = rules;
    index->places =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_array_unref);
    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        if (rule->disabled || rule->type != HA_RULE_NODE)
            continue;
        for (guint r = 0; r < rule->resources->len; r++) {
            GArray *places = g_hash_table_lookup(index->places, rule->resources->pdata[r]);
            if (places == NULL) {
                places = g_array_new(FALSE, FALSE, sizeof(guint));
                g_hash_table_insert(index->places, rule->resources->pdata[r], places);
            }
            g_array_append_val(places, i);
        }
    }
    return index;
}

void
ha_node_rules_free(HaNodeRules *index)
{
    if (index == NULL)
        return;
    g_hash_table_unref(index->places);
    g_free(index);
}

guint
ha_node_rules_count(const HaNodeRules *index, const char *sid)
{
    const GArray *places = g_hash_table_lookup(index->places, sid);

    return places != NULL ? places->len : 0;
}

static gint
compare_places(gconstpointer a, gconstpointer b)
{
    guint x = *(const guint *)a, y = *(const guint *)b;

    return x < y ? -1 : x > y;
}

GPtrArray *
ha_node_rules_of(const HaNodeRules *index, GPtrArray *sids)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(guint));
    GPtrArray *found = g_ptr_array_new();

    for (guint i = 0; i < sids->len; i++) {
        const GArray *places = g_hash_table_lookup(index->places, sids->pdata[i]);
        if (places != NULL)
            g_array_append_vals(all, places->data, places->len);
    }
    g_array_sort(all, compare_places);
    for (guint i = 0; i < all->len; i++) {
        HaRule *rule = index->rules->pdata[g_array_index(all, guint, i)];
        if (found->len == 0 || found->pdata[found->len - 1] != rule)
            g_ptr_array_add(found, rule);
    }
    return found;
}
