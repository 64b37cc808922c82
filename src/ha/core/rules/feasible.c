#include "ha/core/rules/feasible.h"
#include "ha/core/rules/matching.h"

static bool
allows(const HaFeasibility *check, const HaGroup *group, guint node)
{
    return ha_group_priority(group, check->nodes->pdata[node]) != HA_FORBIDDEN;
}

static bool *
allowed_table(const HaFeasibility *check, GPtrArray *groups)
{
    size_t nodes = check->nodes->len;
    bool *allowed = g_new0(bool, (groups->len * nodes) + 1);

    for (guint i = 0; i < groups->len; i++) {
        for (guint node = 0; node < nodes; node++)
            allowed[(i * nodes) + node] = allows(check, groups->pdata[i], node);
    }
    return allowed;
}

/* The number of nodes that @group may use, counted up to @enough. */
static guint
count_nodes(const HaFeasibility *check, const HaGroup *group, guint enough)
{
    guint count = 0;

    for (guint node = 0; node < check->nodes->len && count < enough; node++)
        count += allows(check, group, node);
    return count;
}

bool
ha_group_has_node(const HaFeasibility *check, const HaGroup *group)
{
    return group->avoids ? count_nodes(check, group, 1) > 0 : group->top != HA_FORBIDDEN;
}

const HaGroup *
ha_set_repeated_group(const HaApartSet *set)
{
    for (guint i = 0; i < set->groups->len; i++) {
        const HaGroup *group = set->groups->pdata[i];
        guint first = i;
        if (group->sids->len > 1 && g_ptr_array_find(set->groups, group, &first) && first < i)
            return group;
    }
    return NULL;
}

bool
ha_set_has_room(const HaFeasibility *check, const HaApartSet *set)
{
    guint size = set->groups->len;
    bool tight = false;

    for (guint i = 0; i < size && !tight; i++)
        tight = count_nodes(check, set->groups->pdata[i], size) < size;
    if (!tight)
        return true;
    g_autofree bool *allowed = allowed_table(check, set->groups);
    return ha_matching_shortage(allowed, size, check->nodes->len) == 0;
}

/* ------------------------------------------------------------------ list colouring */

typedef struct {
    HaFeasibility *check;
    GPtrArray *groups;
    size_t nodes;
    int *blocked; /* by group and node: placed neighbours there, plus 1 if a rule forbids it */
    int *free;    /* by group: nodes that are not blocked */
    bool *done;   /* by group: placed, or sure to find a node */
    int *users;   /* by node: groups placed there */
    guint *kind;  /* by node: the first node that the same groups may use */
} Colouring;

/* A group with more nodes than neighbours finds one whatever they choose, and can be left out. */
static void
leave_out_easy(Colouring *c)
{
    g_autofree int *degree = g_new(int, c->groups->len);
    g_autoptr(GPtrArray) queue = g_ptr_array_copy(c->groups, NULL, NULL);

    for (guint i = 0; i < c->groups->len; i++)
        degree[i] = (int)((HaGroup *)c->groups->pdata[i])->apart->len;
    for (guint i = 0; i < queue->len; i++) {
        const HaGroup *group = queue->pdata[i];
        if (c->done[group->place] || c->free[group->place] <= degree[group->place])
            continue;
        c->done[group->place] = true;
        for (guint n = 0; n < group->apart->len; n++) {
            degree[((HaGroup *)group->apart->pdata[n])->place]--;
            g_ptr_array_add(queue, group->apart->pdata[n]);
        }
    }
}

static bool
are_alike(const Colouring *c, guint a, guint b)
{
    for (guint i = 0; i < c->groups->len; i++) {
        if (!c->done[i] && c->blocked[(i * c->nodes) + a] != c->blocked[(i * c->nodes) + b])
            return false;
    }
    return true;
}

/* Of empty nodes that the rules do not tell apart, trying the first is enough. */
static bool
repeats_a_try(const Colouring *c, guint node)
{
    for (guint before = c->kind[node]; before < node && c->users[node] == 0; before++) {
        if (c->kind[before] == c->kind[node] && c->users[before] == 0)
            return true;
    }
    return false;
}

/* @step: 1 places @group on @node, -1 takes it off again. */
static void
occupy(Colouring *c, const HaGroup *group, guint node, int step)
{
    c->users[node] += step;
    c->check->work -= group->apart->len;
    for (guint n = 0; n < group->apart->len; n++) {
        guint other = ((HaGroup *)group->apart->pdata[n])->place;
        int *blocked = &c->blocked[(other * c->nodes) + node];
        c->free[other] += (*blocked + step == 0) - (*blocked == 0);
        *blocked += step;
    }
}

/* Places the group with the fewest free nodes next. One level of recursion for each group. */
static bool
colour(Colouring *c) /* NOLINT(misc-no-recursion) */
{
    const HaGroup *next = NULL;

    for (guint i = 0; i < c->groups->len; i++) {
        if (!c->done[i] && (next == NULL || c->free[i] < c->free[next->place]))
            next = c->groups->pdata[i];
    }
    c->check->work -= (int64_t)(c->groups->len + c->nodes);
    if (next == NULL || c->check->work < 0)
        return true;
    c->done[next->place] = true;
    for (guint node = 0; node < c->nodes; node++) {
        if (c->blocked[(next->place * c->nodes) + node] > 0 || repeats_a_try(c, node))
            continue;
        occupy(c, next, node, 1);
        if (colour(c))
            return true;
        occupy(c, next, node, -1);
    }
    c->done[next->place] = false;
    return false;
}

bool
ha_component_is_feasible(HaFeasibility *check, GPtrArray *component)
{
    if (component->len == 1)
        return ha_group_has_node(check, component->pdata[0]);
    size_t nodes = check->nodes->len, cells = component->len * nodes;
    g_autofree bool *allowed = allowed_table(check, component);
    g_autofree int *blocked = g_new0(int, cells + 1);
    g_autofree int *free_nodes = g_new0(int, component->len);
    g_autofree bool *done = g_new0(bool, component->len);
    g_autofree int *users = g_new0(int, nodes + 1);
    g_autofree guint *kind = g_new0(guint, nodes + 1);
    Colouring c = { check, component, nodes, blocked, free_nodes, done, users, kind };

    for (size_t cell = 0; cell < cells; cell++) {
        blocked[cell] = !allowed[cell];
        free_nodes[cell / nodes] += allowed[cell];
    }
    leave_out_easy(&c);
    for (guint node = 0; node < nodes; node++) {
        while (!are_alike(&c, kind[node], node))
            kind[node]++;
    }
    return colour(&c);
}

/* ------------------------------------------------------------------ minimal conflicts */

static bool
is_feasible(HaFeasibility *check, GPtrArray *rules)
{
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, NULL);
    GPtrArray *sets = ha_affinity_sets(affinity), *groups = ha_affinity_groups(affinity);

    for (guint i = 0; i < sets->len; i++) {
        if (ha_set_repeated_group(sets->pdata[i]) != NULL
            || !ha_set_has_room(check, sets->pdata[i]))
            return false;
    }
    for (guint i = 0; i < groups->len; i++) {
        const HaGroup *group = groups->pdata[i];
        if (group->place == 0 && !ha_component_is_feasible(check, group->component))
            return false;
    }
    return true;
}

/* Removes runs of rules that halve in length, so that few checks suffice for a long list. */
void
ha_rules_minimal_conflict(HaFeasibility *check, GPtrArray *rules)
{
    for (guint run = MAX(rules->len / 2, 1); run > 0; run /= 2) {
        for (guint at = 0; at < rules->len;) {
            guint length = MIN(run, rules->len - at);
            g_autoptr(GPtrArray) rest = g_ptr_array_copy(rules, NULL, NULL);
            g_ptr_array_remove_range(rest, at, length);
            if (is_feasible(check, rest))
                at += length;
            else
                g_ptr_array_remove_range(rules, at, length);
        }
    }
}
