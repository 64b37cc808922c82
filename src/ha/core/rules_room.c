#include "base/sorted.h"
#include "ha/core/rules_priv.h"

/*
 * Services to be kept apart need a node each. Whether strict node rules leave that many is a
 * matching: two services held to one node are too many, however many nodes the others have.
 */

typedef struct {
    GPtrArray *nodes; /* GPtrArray of names, for each bound service: where it may be */
    GHashTable *held; /* node -> index + 1 of the service that it is given to */
} Matching;

static bool
is_in(GPtrArray *names, const char *name)
{
    return g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL);
}

/* The strict node rule of @sid, or of one that it is kept together with; NULL: none */
static const HaRule *
strict_rule_of(const HaNodeRules *index, GPtrArray *groups, const char *sid)
{
    g_autoptr(GPtrArray) company = g_ptr_array_new();

    g_ptr_array_add(company, (gpointer)sid);
    for (guint g = 0; g < groups->len; g++) {
        GPtrArray *group = groups->pdata[g];
        bool ours = false;
        for (guint m = 0; m < group->len && !ours; m++)
            ours = is_in(((HaRule *)group->pdata[m])->resources, sid);
        for (guint m = 0; m < group->len && ours; m++)
            g_ptr_array_extend(company, ((HaRule *)group->pdata[m])->resources, NULL, NULL);
    }
    g_autoptr(GPtrArray) rules = ha_node_rules_of(index, company);
    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        if (rule->strict)
            return rule;
    }
    return NULL;
}

/* Gives @service a node, moving those that have one already; @tried: nodes looked at (a set) */
static bool
give_node(Matching *matching, guint service, GHashTable *tried)
{
    GPtrArray *nodes = matching->nodes->pdata[service];

    for (guint i = 0; i < nodes->len; i++) {
        if (!g_hash_table_add(tried, nodes->pdata[i]))
            continue;
        guint holder = GPOINTER_TO_UINT(g_hash_table_lookup(matching->held, nodes->pdata[i]));
        if (holder == 0 || give_node(matching, holder - 1, tried)) {
            g_hash_table_insert(matching->held, nodes->pdata[i], GUINT_TO_POINTER(service + 1));
            return true;
        }
    }
    return false;
}

bool
ha_rules_leave_room(const HaNodeRules *index, GPtrArray *groups, const HaRule *rule)
{
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GHashTable) held = g_hash_table_new(g_str_hash, g_str_equal);
    Matching matching = { nodes, held };
    bool room = true;

    for (guint r = 0; r < rule->resources->len; r++) {
        const HaRule *bound = strict_rule_of(index, groups, rule->resources->pdata[r]);
        if (bound != NULL)
            g_ptr_array_add(nodes, q_sorted_keys(bound->nodes));
    }
    for (guint service = 0; service < nodes->len && room; service++) {
        g_autoptr(GHashTable) tried = g_hash_table_new(g_str_hash, g_str_equal);
        room = give_node(&matching, service, tried);
    }
    return room;
}
