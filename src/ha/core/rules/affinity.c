#include "ha/core/rules/affinity.h"
#include <string.h>
#include "base/sorted.h"

/* The tables that ha_affinity_nodes() and its siblings return are built on first use: a placement
 * needs few of them, and there may be thousands. */
typedef struct {
    HaGroup group; /* first */
    GHashTable *nodes;
    GPtrArray *apart_sids;
    guint seen_by; /* index + 1 of the group whose neighbours were listed last */
} Group;

typedef struct Resource Resource;
struct Resource {
    const char *sid;
    Resource *joined; /* union-find: another resource of its group; NULL: it is the root */
    Group *group;
    GPtrArray *together;
};

struct HaAffinity {
    GPtrArray *rules;
    GPtrArray *nodes;
    GHashTable *resources; /* sid -> Resource */
    GPtrArray *groups;
    GPtrArray *sets;
    GPtrArray *preferences;
    GPtrArray *components;
    GPtrArray *none; /* stands in for each list of a group that is empty, as most are */
};

int
ha_rule_priority(const HaRule *rule, const char *node)
{
    gpointer value = nullptr;
    bool is_listed = g_hash_table_lookup_extended(rule->nodes, node, NULL, &value);

    if (is_listed != rule->avoids)
        return GPOINTER_TO_INT(value);
    return rule->strict ? HA_FORBIDDEN : -1;
}

int
ha_group_priority(const HaGroup *group, const char *node)
{
    int sum = 0;

    for (guint i = 0; group != NULL && i < group->node_rules->len; i++) {
        int priority = ha_rule_priority(group->node_rules->pdata[i], node);
        if (priority == HA_FORBIDDEN)
            return HA_FORBIDDEN;
        sum += priority;
    }
    return sum;
}

/* ------------------------------------------------------------------ compiling */

static void
resource_free(gpointer data)
{
    Resource *resource = data;

    if (resource->together != NULL)
        g_ptr_array_unref(resource->together);
    g_free(resource);
}

static void
group_free(gpointer data)
{
    Group *group = data;

    g_ptr_array_unref(group->group.sids);
    g_ptr_array_unref(group->group.node_rules);
    g_ptr_array_unref(group->group.together_rules);
    g_ptr_array_unref(group->group.sets);
    g_ptr_array_unref(group->group.preferences);
    g_ptr_array_unref(group->group.apart);
    if (group->nodes != NULL)
        g_hash_table_unref(group->nodes);
    if (group->apart_sids != NULL)
        g_ptr_array_unref(group->apart_sids);
    g_free(group);
}

static void
set_free(gpointer data)
{
    HaApartSet *set = data;

    g_ptr_array_unref(set->groups);
    g_free(set);
}

static Resource *
root_of(Resource *resource)
{
    while (resource->joined != NULL) {
        if (resource->joined->joined != NULL)
            resource->joined = resource->joined->joined;
        resource = resource->joined;
    }
    return resource;
}

static void
add_resources(HaAffinity *affinity, const HaRule *rule)
{
    Resource *first = NULL;

    for (guint i = 0; i < rule->resources->len; i++) {
        Resource *resource = g_hash_table_lookup(affinity->resources, rule->resources->pdata[i]);
        if (resource == NULL) {
            resource = g_new0(Resource, 1);
            resource->sid = rule->resources->pdata[i];
            g_hash_table_insert(affinity->resources, rule->resources->pdata[i], resource);
        }
        if (rule->type != HA_RULE_RESOURCE || rule->negative)
            continue;
        Resource *root = root_of(resource);
        if (first == NULL)
            first = root;
        else if (root != first)
            root->joined = first;
    }
}

static void
add_once(const HaAffinity *affinity, GPtrArray **list, gpointer item)
{
    if (*list == affinity->none) {
        g_ptr_array_unref(*list);
        *list = g_ptr_array_new();
    }
    if ((*list)->len == 0 || (*list)->pdata[(*list)->len - 1] != item)
        g_ptr_array_add(*list, item);
}

static void
form_groups(HaAffinity *affinity)
{
    g_autofree Resource **resources = q_sorted_values(affinity->resources);

    for (guint i = 0; resources[i] != NULL; i++) {
        Resource *root = root_of(resources[i]);
        if (root->group == NULL) {
            root->group = g_new0(Group, 1);
            root->group->group = (HaGroup){ .sids = g_ptr_array_new(),
                                            .node_rules = g_ptr_array_ref(affinity->none),
                                            .together_rules = g_ptr_array_ref(affinity->none),
                                            .sets = g_ptr_array_ref(affinity->none),
                                            .preferences = g_ptr_array_ref(affinity->none),
                                            .apart = g_ptr_array_ref(affinity->none),
                                            .index = affinity->groups->len };
            g_ptr_array_add(affinity->groups, root->group);
        }
        resources[i]->group = root->group;
        g_ptr_array_add(root->group->group.sids, (gpointer)resources[i]->sid);
    }
}

/* Each resource that a rule names has a group. */
static HaGroup *
group_of_member(HaAffinity *affinity, const char *sid)
{
    HaGroup *group = (HaGroup *)ha_affinity_group(affinity, sid);

    g_assert(group != NULL);
    return group;
}

static void
attach_preference(HaAffinity *affinity, HaRule *rule)
{
    HaApartSet *set = g_new(HaApartSet, 1);

    *set = (HaApartSet){ rule, g_ptr_array_new() };
    g_ptr_array_add(affinity->preferences, set);
    for (guint i = 0; i < rule->resources->len; i++) {
        HaGroup *group = group_of_member(affinity, rule->resources->pdata[i]);
        guint known = group->preferences->len;

        add_once(affinity, &group->preferences, set);
        if (group->preferences->len > known)
            g_ptr_array_add(set->groups, group);
    }
}

static void
attach_rule(HaAffinity *affinity, HaRule *rule)
{
    HaApartSet *set = NULL;

    if (rule->is_preference || rule->by_domain)
        attach_preference(affinity, rule);
    if (rule->is_preference)
        return;
    if (rule->type == HA_RULE_RESOURCE && rule->negative) {
        set = g_new(HaApartSet, 1);
        *set = (HaApartSet){ rule, g_ptr_array_new() };
        g_ptr_array_add(affinity->sets, set);
    }
    for (guint i = 0; i < rule->resources->len; i++) {
        HaGroup *group = group_of_member(affinity, rule->resources->pdata[i]);
        if (set != NULL) {
            g_ptr_array_add(set->groups, group);
            add_once(affinity, &group->sets, set);
        } else {
            group->avoids = group->avoids || rule->avoids;
            add_once(affinity,
                     rule->type == HA_RULE_NODE ? &group->node_rules : &group->together_rules,
                     rule);
        }
    }
}

static void
list_neighbours(const HaAffinity *affinity, HaGroup *group)
{
    for (guint s = 0; s < group->sets->len; s++) {
        const HaApartSet *set = group->sets->pdata[s];
        for (guint i = 0; i < set->groups->len; i++) {
            Group *other = set->groups->pdata[i];
            if (&other->group != group && other->seen_by != group->index + 1)
                add_once(affinity, &group->apart, other);
            other->seen_by = group->index + 1;
        }
    }
}

/* All nodes that no rule lists have the same sum. Unless a rule avoids nodes, it is the lowest. */
static int
top_priority(const HaGroup *group)
{
    int top = group->avoids                ? ha_group_priority(group, "")
              : group->node_rules->len > 0 ? HA_FORBIDDEN
                                           : 0;

    for (guint i = 0; i < group->node_rules->len; i++) {
        GHashTableIter iter;
        gpointer node, value;
        g_hash_table_iter_init(&iter, ((HaRule *)group->node_rules->pdata[i])->nodes);
        while (g_hash_table_iter_next(&iter, &node, &value)) { /* a maximum: in any order */
            int priority = group->node_rules->len == 1 && !group->avoids
                               ? GPOINTER_TO_INT(value)
                               : ha_group_priority(group, node);
            top = MAX(top, priority);
        }
    }
    return top;
}

static void
form_component(HaAffinity *affinity, HaGroup *first)
{
    GPtrArray *component = first->component = g_ptr_array_new();

    g_ptr_array_add(affinity->components, component);
    g_ptr_array_add(component, first);
    for (guint i = 0; i < component->len; i++) {
        HaGroup *group = component->pdata[i];
        group->place = i;
        for (guint n = 0; n < group->apart->len; n++) {
            HaGroup *other = group->apart->pdata[n];
            if (other->component == NULL)
                g_ptr_array_add(component, other);
            other->component = component;
        }
    }
}

HaAffinity *
ha_affinity_new(GPtrArray *rules, GPtrArray *nodes)
{
    HaAffinity *affinity = g_new(HaAffinity, 1);

    *affinity = (HaAffinity){
        .rules = g_ptr_array_ref(rules),
        .nodes = g_ptr_array_new_with_free_func(g_free),
        .resources = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, resource_free),
        .groups = g_ptr_array_new_with_free_func(group_free),
        .sets = g_ptr_array_new_with_free_func(set_free),
        .preferences = g_ptr_array_new_with_free_func(set_free),
        .components = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref),
        .none = g_ptr_array_new(),
    };
    for (guint i = 0; nodes != NULL && i < nodes->len; i++)
        g_ptr_array_add(affinity->nodes, g_strdup(nodes->pdata[i]));
    for (guint i = 0; i < rules->len; i++) {
        if (!((HaRule *)rules->pdata[i])->disabled)
            add_resources(affinity, rules->pdata[i]);
    }
    form_groups(affinity);
    for (guint i = 0; i < rules->len; i++) {
        if (!((HaRule *)rules->pdata[i])->disabled)
            attach_rule(affinity, rules->pdata[i]);
    }
    for (guint i = 0; i < affinity->groups->len; i++)
        list_neighbours(affinity, affinity->groups->pdata[i]);
    for (guint i = 0; i < affinity->groups->len; i++) {
        HaGroup *group = affinity->groups->pdata[i];
        group->top = top_priority(group);
        if (group->component == NULL)
            form_component(affinity, group);
    }
    return affinity;
}

void
ha_affinity_free(HaAffinity *affinity)
{
    if (affinity == NULL)
        return;
    g_ptr_array_unref(affinity->components);
    g_ptr_array_unref(affinity->sets);
    g_ptr_array_unref(affinity->preferences);
    g_ptr_array_unref(affinity->groups);
    g_hash_table_unref(affinity->resources);
    g_ptr_array_unref(affinity->nodes);
    g_ptr_array_unref(affinity->rules);
    g_ptr_array_unref(affinity->none);
    g_free(affinity);
}

/* ------------------------------------------------------------------ queries */

GPtrArray *
ha_affinity_rules(const HaAffinity *affinity)
{
    return affinity->rules;
}

GPtrArray *
ha_affinity_groups(const HaAffinity *affinity)
{
    return affinity->groups;
}

GPtrArray *
ha_affinity_sets(const HaAffinity *affinity)
{
    return affinity->sets;
}

GPtrArray *
ha_affinity_sids(const HaAffinity *affinity)
{
    return q_sorted_keys(affinity->resources);
}

const HaGroup *
ha_affinity_group(const HaAffinity *affinity, const char *sid)
{
    const Resource *resource =
        affinity != NULL ? g_hash_table_lookup(affinity->resources, sid) : NULL;

    return resource != NULL ? &resource->group->group : NULL;
}

static void
add_allowed(Group *group, GPtrArray *nodes)
{
    for (guint i = 0; i < nodes->len; i++) {
        int priority = ha_group_priority(&group->group, nodes->pdata[i]);
        if (priority != HA_FORBIDDEN)
            g_hash_table_insert(group->nodes, nodes->pdata[i], GINT_TO_POINTER(priority));
    }
}

GHashTable *
ha_affinity_nodes(const HaAffinity *affinity, const char *sid)
{
    Group *group = (Group *)ha_affinity_group(affinity, sid);

    if (group == NULL || group->group.node_rules->len == 0)
        return NULL;
    if (group->nodes != NULL)
        return group->nodes;
    group->nodes = g_hash_table_new(g_str_hash, g_str_equal);
    add_allowed(group, affinity->nodes);
    for (guint i = 0; i < group->group.node_rules->len; i++) {
        const HaRule *rule = group->group.node_rules->pdata[i];
        g_autoptr(GPtrArray) listed = q_sorted_keys(rule->nodes);
        add_allowed(group, listed);
    }
    return group->nodes;
}

GPtrArray *
ha_affinity_together(const HaAffinity *affinity, const char *sid)
{
    Resource *resource = g_hash_table_lookup(affinity->resources, sid);

    if (resource == NULL || resource->group->group.sids->len < 2)
        return NULL;
    if (resource->together == NULL) {
        resource->together = g_ptr_array_copy(resource->group->group.sids, NULL, NULL);
        g_ptr_array_remove(resource->together, (gpointer)resource->sid);
    }
    return resource->together;
}

GPtrArray *
ha_affinity_apart(const HaAffinity *affinity, const char *sid)
{
    Group *group = (Group *)ha_affinity_group(affinity, sid);

    if (group == NULL || group->group.apart->len == 0)
        return NULL;
    if (group->apart_sids != NULL)
        return group->apart_sids;
    group->apart_sids = g_ptr_array_new();
    for (guint i = 0; i < group->group.apart->len; i++)
        g_ptr_array_extend(group->apart_sids, ((HaGroup *)group->group.apart->pdata[i])->sids, NULL,
                           NULL);
    g_ptr_array_sort(group->apart_sids, q_strcmp_ptr);
    return group->apart_sids;
}
