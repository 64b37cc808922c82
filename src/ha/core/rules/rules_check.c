#include <string.h>
#include "base/sorted.h"
#include "base/spelling.h"
#include "ha/core/rules/feasible.h"

/* Finds rules that cannot hold, each with a minimal set of rules that conflict. */

enum { SEARCH_WORK = 50 * 1000 * 1000 }; /* a fraction of a second */

typedef enum {
    NO_COMMON_NODE,
    TOO_FEW_RESOURCES,
    MORE_THAN_NODES,
    CONFLICTS_WITH_NEGATIVE,
    CONFLICTS_WITH_POSITIVE,
    TOGETHER_WITHOUT_NODE,
    NODE_RULE_OF_TOGETHER,
    TOO_FEW_NODES,
    RESTRICTS_TOO_MUCH,
    JOINS_TOO_MUCH,
    NO_PLACEMENT,
    AVOIDS_ALL,
    MISTYPED_NODE,
} Reason;

/* clang-format off */
static const struct { const char *word; const char *text; } reasons[] = {
    [NO_COMMON_NODE] = { "resource-in-several-node-rules", "the strict node affinity rules of a resource have no node in common" },
    [TOO_FEW_RESOURCES] = { "too-few-resources", "a resource affinity rule needs at least two resources" },
    [MORE_THAN_NODES] = { "more-resources-than-nodes", "more resources are to be kept separate than there are nodes" },
    [CONFLICTS_WITH_NEGATIVE] = { "conflicts-with-negative", "two of its resources are to be kept separate by another rule" },
    [CONFLICTS_WITH_POSITIVE] = { "conflicts-with-positive", "two of its resources are to be kept together by other rules" },
    [TOGETHER_WITHOUT_NODE] = { "several-node-rules", "the strict node affinity rules of its resources have no node in common" },
    [NODE_RULE_OF_TOGETHER] = { "positive-rule-has-other-node-rule", "it leaves no common node for resources to be kept together" },
    [TOO_FEW_NODES] = { "too-few-nodes-for-negative", "its resources are restricted to fewer nodes than there are resources" },
    [RESTRICTS_TOO_MUCH] = { "restricts-negative-too-much", "it leaves too few nodes for resources to be kept separate" },
    [JOINS_TOO_MUCH] = { "conflicts-with-negative", "with it another rule could not be followed any more: too few nodes are left for resources to be kept apart" },
    [NO_PLACEMENT] = { "no-placement", "no placement on the cluster's nodes satisfies it and the other rules" },
    [AVOIDS_ALL] = { "avoids-all-nodes", "it avoids every node of the cluster" },
    [MISTYPED_NODE] = { HA_RULE_MISTYPED_NODE, "the name of one of its nodes looks mistyped" },
};
/* clang-format on */

typedef struct {
    HaFeasibility feasibility;
    GPtrArray *rules; /* enabled, and not dropped so far */
    GPtrArray *problems;
} Check;

void
ha_rule_problem_free(HaRuleProblem *problem)
{
    if (problem == NULL)
        return;
    g_free(problem->id);
    g_free(problem->text);
    g_free(problem);
}

/* @conflict: (nullable): the rules that conflict, with @rule */
static void
add_problem(Check *check, const HaRule *rule, Reason reason, GPtrArray *conflict)
{
    HaRuleProblem *problem = g_new(HaRuleProblem, 1);
    GString *text = g_string_new(reasons[reason].text);
    const char *separator = "; see rule ";

    for (guint i = 0; conflict != NULL && i < conflict->len; i++) {
        if (conflict->pdata[i] == rule)
            continue;
        g_string_append_printf(text, "%s'%s'", separator, ((HaRule *)conflict->pdata[i])->id);
        separator = ", ";
    }
    *problem = (HaRuleProblem){ g_strdup(rule->id), reasons[reason].word,
                                g_string_free(text, FALSE), reason == NO_PLACEMENT };
    g_ptr_array_add(check->problems, problem);
}

static bool
is_together(const HaRule *rule)
{
    return rule->type == HA_RULE_RESOURCE && !rule->negative;
}

/* The reason as it reads for @rule. @kind is that of the conflict as a whole. */
static Reason
reason_for(const HaRule *rule, Reason kind, bool any_together)
{
    switch (kind) {
    case CONFLICTS_WITH_POSITIVE:
        return is_together(rule) ? CONFLICTS_WITH_NEGATIVE : kind;
    case NO_COMMON_NODE:
        if (is_together(rule))
            return TOGETHER_WITHOUT_NODE;
        return any_together ? NODE_RULE_OF_TOGETHER : kind;
    case TOO_FEW_NODES:
        if (is_together(rule))
            return JOINS_TOO_MUCH;
        return rule->negative ? kind : RESTRICTS_TOO_MUCH;
    default:
        return kind;
    }
}

/* @suspects: id -> HaRule; no placement satisfies them all */
static void
add_conflict(Check *check, GHashTable *suspects, Reason kind)
{
    g_autofree HaRule **sorted = q_sorted_values(suspects);
    g_autoptr(GPtrArray) conflict = g_ptr_array_new();
    bool any_together = false;

    for (guint i = 0; sorted[i] != NULL; i++)
        g_ptr_array_add(conflict, sorted[i]);
    ha_rules_minimal_conflict(&check->feasibility, conflict);
    for (guint i = 0; i < conflict->len; i++)
        any_together = any_together || is_together(conflict->pdata[i]);
    for (guint i = 0; i < conflict->len; i++)
        add_problem(check, conflict->pdata[i], reason_for(conflict->pdata[i], kind, any_together),
                    conflict);
}

static void
suspect(GHashTable *suspects, HaRule *rule)
{
    g_hash_table_insert(suspects, rule->id, rule);
}

static void
suspect_group(GHashTable *suspects, const HaGroup *group, bool with_node_rules)
{
    for (guint i = 0; i < group->together_rules->len; i++)
        suspect(suspects, group->together_rules->pdata[i]);
    for (guint i = 0; with_node_rules && i < group->node_rules->len; i++) {
        if (((HaRule *)group->node_rules->pdata[i])->strict)
            suspect(suspects, group->node_rules->pdata[i]);
    }
}

static void
check_group(Check *check, const HaGroup *group)
{
    if (ha_group_has_node(&check->feasibility, group))
        return;
    g_autoptr(GHashTable) suspects = g_hash_table_new(g_str_hash, g_str_equal);
    suspect_group(suspects, group, true);
    add_conflict(check, suspects, NO_COMMON_NODE);
}

static void
check_set(Check *check, const HaApartSet *set)
{
    const HaGroup *repeated = ha_set_repeated_group(set);

    if (repeated == NULL && ha_set_has_room(&check->feasibility, set))
        return;
    g_autoptr(GHashTable) suspects = g_hash_table_new(g_str_hash, g_str_equal);
    suspect(suspects, set->rule);
    for (guint i = 0; i < set->groups->len; i++) {
        const HaGroup *group = set->groups->pdata[i];
        if (repeated == NULL && !ha_group_has_node(&check->feasibility, group))
            return; /* check_group() reports that, and this rule has no part in it */
        if (repeated == NULL || repeated == group)
            suspect_group(suspects, group, repeated == NULL);
    }
    add_conflict(check, suspects, repeated != NULL ? CONFLICTS_WITH_POSITIVE : TOO_FEW_NODES);
}

static void
check_component(Check *check, GPtrArray *component)
{
    if (ha_component_is_feasible(&check->feasibility, component))
        return;
    g_autoptr(GHashTable) suspects = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < component->len; i++) {
        const HaGroup *group = component->pdata[i];
        suspect_group(suspects, group, true);
        for (guint s = 0; s < group->sets->len; s++)
            suspect(suspects, ((HaApartSet *)group->sets->pdata[s])->rule);
    }
    add_conflict(check, suspects, NO_PLACEMENT);
}

static void
drop_rules(GPtrArray *rules, GPtrArray *problems)
{
    g_autoptr(GHashTable) ids = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < problems->len; i++)
        g_hash_table_add(ids, ((HaRuleProblem *)problems->pdata[i])->id);
    for (guint i = rules->len; problems->len > 0 && i-- > 0;) {
        if (g_hash_table_contains(ids, ((HaRule *)rules->pdata[i])->id))
            g_ptr_array_remove_index(rules, i);
    }
}

/* Returns: (transfer full): the rules that remain, compiled */
static HaAffinity *
drop_contradictions(Check *check)
{
    for (;;) {
        HaAffinity *affinity = ha_affinity_new(check->rules, NULL);
        GPtrArray *groups = ha_affinity_groups(affinity), *sets = ha_affinity_sets(affinity);
        guint known = check->problems->len;

        for (guint i = 0; i < groups->len; i++)
            check_group(check, groups->pdata[i]);
        for (guint i = 0; i < sets->len; i++)
            check_set(check, sets->pdata[i]);
        if (check->problems->len == known)
            return affinity;
        ha_affinity_free(affinity);
        drop_rules(check->rules, check->problems);
    }
}

/* The nodes that strict rules allow, and nameless ones up to the number of @nodes. A node that has
 * left the cluster still counts for a rule that names it: removing a node does not put rules out of
 * force. */
static GPtrArray *
node_names(GPtrArray *rules, const GPtrArray *nodes)
{
    g_autoptr(GHashTable) named = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        GHashTableIter iter;
        gpointer node;
        if (rule->type != HA_RULE_NODE || !rule->strict || rule->disabled)
            continue;
        for (guint n = 0; rule->avoids && n < nodes->len; n++)
            g_hash_table_add(named, nodes->pdata[n]);
        g_hash_table_iter_init(&iter, rule->nodes); /* into a set: in any order */
        while (!rule->avoids && g_hash_table_iter_next(&iter, &node, NULL))
            g_hash_table_add(named, node);
    }
    GPtrArray *names = q_sorted_keys(named);
    while (names->len < MAX(nodes->len, 1))
        g_ptr_array_add(names, (gpointer) " ");
    return names;
}

static gint
compare_problems(gconstpointer a, gconstpointer b)
{
    return strcmp((*(HaRuleProblem *const *)a)->id, (*(HaRuleProblem *const *)b)->id);
}

static bool
avoids_all(const HaRule *rule, const GPtrArray *nodes)
{
    guint avoided = 0;

    while (rule->avoids && avoided < nodes->len
           && g_hash_table_contains(rule->nodes, nodes->pdata[avoided]))
        avoided++;
    return avoided > 0 && avoided == nodes->len;
}

static char *
digits_of(const char *name)
{
    GString *digits = g_string_new(nullptr);

    for (; *name != '\0'; name++) {
        if (g_ascii_isdigit(*name))
            g_string_append_c(digits, *name);
    }
    return g_string_free(digits, FALSE);
}

/* "nde1" and "node1node2" for node1. "node4" and "pve-d" may have left, or join later. */
static bool
is_mistyped(const char *name, const char *member)
{
    size_t length = strlen(member);

    if (length > 0 && g_str_has_prefix(name, member) && g_ascii_isalpha(name[length])
        && g_ascii_isdigit(member[length - 1]) && strlen(name) >= 2 * length)
        return true;
    if (strlen(name) == length || q_edit_distance(name, member) != 1)
        return false;
    g_autofree char *ours = digits_of(name), *theirs = digits_of(member);
    return *ours != '\0' && g_str_equal(ours, theirs);
}

static bool
has_mistyped_node(const HaRule *rule, const GPtrArray *nodes)
{
    GHashTableIter iter;
    gpointer name;

    if (rule->nodes == nullptr || rule->disabled)
        return false;
    g_hash_table_iter_init(&iter, rule->nodes); /* any: in any order */
    while (g_hash_table_iter_next(&iter, &name, nullptr)) {
        if (g_ptr_array_find_with_equal_func((GPtrArray *)nodes, name, g_str_equal, nullptr))
            continue;
        for (guint i = 0; i < nodes->len; i++) {
            if (!g_hash_table_contains(rule->nodes, nodes->pdata[i])
                && is_mistyped(name, nodes->pdata[i]))
                return true;
        }
    }
    return false;
}

static GPtrArray *
find_problems(GPtrArray *rules, const GPtrArray *nodes, bool search)
{
    g_autoptr(GPtrArray) names = node_names(rules, nodes);
    g_autoptr(GPtrArray) enabled = g_ptr_array_new();
    Check check = { { names, SEARCH_WORK },
                    enabled,
                    g_ptr_array_new_with_free_func((GDestroyNotify)ha_rule_problem_free) };

    for (guint i = 0; i < rules->len; i++) {
        HaRule *rule = rules->pdata[i];
        if (rule->disabled)
            continue;
        if (avoids_all(rule, nodes))
            add_problem(&check, rule, AVOIDS_ALL, NULL);
        else if (has_mistyped_node(rule, nodes))
            add_problem(&check, rule, MISTYPED_NODE, NULL);
        else if (rule->type == HA_RULE_RESOURCE && rule->resources->len < 2)
            add_problem(&check, rule, TOO_FEW_RESOURCES, NULL);
        else if (rule->is_preference || (rule->type == HA_RULE_NODE && !rule->strict))
            continue; /* a preference conflicts with nothing */
        else if (rule->negative && rule->resources->len > nodes->len)
            add_problem(&check, rule, MORE_THAN_NODES, NULL);
        else
            g_ptr_array_add(enabled, rule);
    }
    g_autoptr(HaAffinity) affinity = drop_contradictions(&check);
    GPtrArray *groups = ha_affinity_groups(affinity);
    for (guint i = 0; search && i < groups->len; i++) {
        const HaGroup *group = groups->pdata[i];
        if (group->place == 0)
            check_component(&check, group->component);
    }
    g_ptr_array_sort(check.problems, compare_problems);
    return check.problems;
}

GPtrArray *
ha_rules_check(GPtrArray *rules, const GPtrArray *nodes)
{
    return find_problems(rules, nodes, true);
}

GPtrArray *
ha_rules_transform(GPtrArray *rules, const GPtrArray *nodes)
{
    GPtrArray *problems = find_problems(rules, nodes, false);

    drop_rules(rules, problems);
    return problems;
}
