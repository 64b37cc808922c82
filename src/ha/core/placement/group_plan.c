#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/planned_move_priv.h"
#include "ha/core/rules/search.h"

/* For all searches of one round: a few milliseconds. */
enum { ROUND_WORK = 1200 * 1000 };

typedef struct {
    HaSearch *search;
    bool *decided; /* by place: the unit's home was chosen in this round */
} Plan;

static void
plan_free(gpointer data)
{
    Plan *plan = data;

    ha_search_free(plan->search);
    g_free(plan->decided);
    g_free(plan);
}

bool
group_plan_covers(HaRound *round, const HaService *service)
{
    switch (service->state) {
    case HA_STATE_STARTED:
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
    case HA_STATE_FENCE:
    case HA_STATE_RECOVERY:
        return round_request(round, service->sid) == HA_REQUEST_STARTED;
    default:
        return false;
    }
}

/* Member @index of @group, if the plan covers it. */
static const HaService *
member(HaRound *round, const HaGroup *group, guint index)
{
    const HaService *service = ha_status_service(round->status, group->sids->pdata[index]);

    return service != NULL && group_plan_covers(round, service) ? service : NULL;
}

static const char *
node_name(const HaRound *round, int node)
{
    return node != HA_NOWHERE ? ha_usage_node_name(round->usage, (guint)node) : NULL;
}

/* ------------------------------------------------------------------ costs */

/* It holds its node, and HA will not get it off there soon. */
static bool
is_pinned(HaRound *round, const HaService *service)
{
    if (service->state == HA_STATE_ERROR || service->state == HA_STATE_FREEZE)
        return true;
    if (service->state == HA_STATE_STARTED)
        return round_own_move_backs_off(round, service);
    const HaConfig *config = round_config(round, service->sid);
    return service->state == HA_STATE_REQUEST_STOP && config != NULL && config->run != NULL;
}

static void
add_cost(int64_t *costs, int node, int64_t cost)
{
    if (node != HA_NOWHERE && costs[node] != HA_COST_NEVER)
        costs[node] = cost != HA_COST_NEVER ? costs[node] + cost : cost;
}

static void
add_neighbour_costs(HaRound *round, const HaGroup *group, int64_t *costs)
{
    GPtrArray *apart = ha_affinity_apart(round->crm->affinity, group->sids->pdata[0]);

    for (guint i = 0; apart != NULL && i < apart->len; i++) {
        const HaService *other = ha_status_service(round->status, apart->pdata[i]);
        const char *current = NULL, *target = NULL;
        if (other != NULL && service_affinity_nodes(round, other, &current, &target)
            && other->state != HA_STATE_RECOVERY)
            add_cost(costs, ha_usage_find(round->usage, current),
                     is_pinned(round, other) ? HA_COST_NEVER : HA_COST_DELAY);
    }
}

/* A replica that is too old to be used without an administrator's consent is no way to run. */
static bool
is_held(HaRound *round, const HaService *service, const char *node)
{
    return round_copy_hold(round, service, node, NULL) != HA_HOLD_NONE;
}

static void
add_replica_costs(HaRound *round, const HaService *service, const HaConfig *config, int64_t *costs)
{
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    g_autoptr(GPtrArray) newest = g_ptr_array_new();
    int nodes = (int)ha_usage_nodes(round->usage);

    for (int node = 0; node < nodes; node++) {
        const char *name = node_name(round, node);
        if (costs[node] != HA_COST_NEVER && is_held(round, service, name))
            costs[node] = HA_COST_NEVER;
        if (costs[node] != HA_COST_NEVER && !g_hash_table_contains(apart, name))
            g_ptr_array_add(newest, (gpointer)name);
    }
    ha_copies_keep_newest(config->copies, ha_disks_home(config, service->node), newest);
    for (int node = 0; node < nodes; node++) {
        if (!g_ptr_array_find(newest, node_name(round, node), NULL))
            add_cost(costs, node, HA_COST_STALE);
    }
}

/* Whether a node could take @service now if no other resource were in the way. */
static bool
can_be_recovered(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (service->state != HA_STATE_RECOVERY || !service_is_proven_dead(round, service))
        return false;
    for (guint node = 0; node < ha_usage_nodes(round->usage); node++) {
        const char *name = ha_usage_node_name(round->usage, node);
        if (round_can_host(round, service, name)
            && (config->copies == NULL || !is_held(round, service, name)))
            return true;
    }
    return false;
}

static bool
has_equal_node(HaRound *round, const HaGroup *group, const char *node)
{
    for (int i = 0; i < (int)ha_usage_nodes(round->usage); i++) {
        if (ha_group_priority(group, node_name(round, i)) == ha_group_priority(group, node)
            && !g_str_equal(node_name(round, i), node))
            return true;
    }
    return false;
}

/* Whether a group that is kept separate from @group is on @node, and prefers it more. */
static bool
is_outranked(HaRound *round, const HaGroup *group, const char *node)
{
    for (guint i = 0; i < group->apart->len; i++) {
        const HaGroup *other = group->apart->pdata[i];
        if (other->node_rules->len == 0 || ha_group_priority(other, node) < 0
            || (group->node_rules->len > 0
                && ha_group_priority(other, node) <= ha_group_priority(group, node)))
            continue;
        for (guint m = 0; m < other->sids->len; m++) {
            const HaService *service = member(round, other, m);
            if (service != NULL && service->target == NULL && g_strcmp0(service->node, node) == 0
                && !has_equal_node(round, other, node))
                return true;
        }
    }
    return false;
}

static bool
is_split_and_shares(HaRound *round, const HaGroup *group)
{
    const char *node = NULL;
    bool is_split = false, shares = false;

    for (guint i = 0; group->sids->len > 1 && i < group->sids->len; i++) {
        const HaService *service = member(round, group, i);
        if (service == NULL || round_is_lost(round, service))
            continue;
        is_split = is_split || (node != NULL && !g_str_equal(node, service->node));
        shares = shares || round_shares_node(round, service);
        node = service->node;
    }
    return is_split && shares;
}

/* Where both kinds of resource rule are broken at once, the VMs choose in the order of their IDs,
 * so that the result is the same as in Proxmox VE. Not a group with node rules, which would return.
 */
static bool
is_tangled(HaRound *round, const HaGroup *group)
{
    if (group->node_rules->len > 0)
        return false;
    for (guint i = 0; i < group->apart->len; i++) {
        if (is_split_and_shares(round, group->apart->pdata[i]))
            return true;
    }
    return is_split_and_shares(round, group);
}

/* Each member that is not on a node is charged a migration to it, unless the group could stay on
 * none of its present nodes, or fails back to that node anyway. */
static void
add_move_costs(HaRound *round, const HaSearchUnit *unit, int64_t *costs)
{
    const HaGroup *group = unit->group;
    int nodes = (int)ha_usage_nodes(round->usage), priority = HA_FORBIDDEN;
    g_autofree int *present = g_new0(int, nodes + 1);
    int64_t running = 0;
    bool yields = false;

    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *service = member(round, group, i);
        if (service == NULL || round_is_lost(round, service))
            continue;
        running++;
        int node = ha_usage_find(round->usage, service->node);
        if (node != HA_NOWHERE && costs[node] != HA_COST_NEVER) {
            present[node]++;
            priority = MAX(priority, ha_group_priority(group, service->node));
            yields = yields || is_outranked(round, group, service->node);
        }
        if (service->own_move != NULL && service->own_move->failed > 0)
            add_cost(costs, ha_usage_find(round->usage, service->own_move->to), 2 * HA_COST_DELAY);
    }
    bool open = unit->unplaced_cost > 0;
    bool misplaced = unit->unplaced_cost % HA_COST_DOWN >= HA_COST_VIOLATION;
    bool is_free = misplaced && (priority == HA_FORBIDDEN || is_tangled(round, group));
    bool fails_back = open && priority != HA_FORBIDDEN && round_group_fails_back(round, group);
    for (int node = 0; node < nodes; node++) {
        const char *name = node_name(round, node);
        if (costs[node] == HA_COST_NEVER)
            continue;
        int there = ha_group_priority(group, name);
        /* A group that joins on a less preferred node would fail back afterwards. */
        int64_t moving = fails_back && there < priority ? running : running - present[node];
        if (!is_free && !(fails_back && there > priority))
            add_cost(costs, node, moving * (yields ? HA_COST_YIELD : HA_COST_MOVE));
        if (present[node] == 0
            && (round_is_shaky(round, name) || round_lacks_uplink(round, group, NULL, name)))
            add_cost(costs, node, 4 * HA_COST_DELAY);
    }
}

static void
fill_costs(HaSearchUnit *unit, int64_t *costs, gpointer data)
{
    HaRound *round = data;
    const HaGroup *group = unit->group;
    g_autofree bool *usable = round_group_nodes(round, group, NULL);

    for (guint node = 0; node < ha_usage_nodes(round->usage); node++)
        costs[node] = usable[node] ? 0 : HA_COST_NEVER;
    add_neighbour_costs(round, group, costs);
    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *service = member(round, group, i);
        const HaConfig *config = service != NULL ? round_config(round, service->sid) : NULL;
        if (config != NULL && config->copies != NULL && can_be_recovered(round, service))
            add_replica_costs(round, service, config, costs);
    }
    add_move_costs(round, unit, costs);
}

/* ------------------------------------------------------------------ making a plan */

/* What the members of a group are doing. */
typedef struct {
    const char *node;   /* of the first that runs */
    const char *target; /* of one that is migrating, or the node of one that waits to retry */
    int64_t down;
    bool misplaced, lost, locked;
} Members;

static void
add_member(HaRound *round, const HaService *service, Members *members)
{
    if (round_is_lost(round, service)) {
        bool ready = can_be_recovered(round, service);
        members->down += ready;
        members->lost = members->lost || (!ready && service->state != HA_STATE_RECOVERY);
    } else if (service->target != NULL) {
        members->target = service->target;
    } else if (is_pinned(round, service)) {
        members->target = members->target != NULL ? members->target : service->node;
    } else {
        members->node = members->node != NULL ? members->node : service->node;
        members->misplaced = members->misplaced || !g_str_equal(members->node, service->node)
                             || !round_may_stay(round, service);
        members->locked = members->locked || round_config(round, service->sid)->lock != NULL;
    }
}

static void
describe(HaRound *round, HaSearchUnit *unit)
{
    Members members = { 0 };

    for (guint i = 0; i < unit->group->sids->len; i++) {
        const HaService *service = member(round, unit->group, i);
        if (service != NULL)
            add_member(round, service, &members);
    }
    unit->home =
        ha_usage_find(round->usage, members.target != NULL ? members.target : members.node);
    if (members.target == NULL) {
        unit->unplaced_cost =
            (members.down * HA_COST_DOWN) + (members.misplaced ? HA_COST_VIOLATION : 0);
        if (unit->unplaced_cost == 0 && members.lost && members.node == NULL)
            unit->unplaced_cost = HA_COST_LATER;
    }
    unit->fixed = unit->unplaced_cost == 0 && (members.target != NULL || members.locked);
}

static Plan *
existing_plan(const HaRound *round, const HaGroup *group)
{
    return round->plans != NULL ? g_hash_table_lookup(round->plans, group->component) : NULL;
}

static bool
unit_moves(const HaSearchUnit *unit)
{
    return unit->home != HA_NOWHERE && unit->planned != unit->home;
}

static Plan *
plan_of(HaRound *round, const HaGroup *group)
{
    Plan *plan = existing_plan(round, group);
    GPtrArray *component = group->component;

    if (plan != NULL)
        return plan;
    if (round->plans == NULL) {
        round->plans = g_hash_table_new_full(NULL, NULL, NULL, plan_free);
        round->search_work = ROUND_WORK;
    }
    plan = g_new(Plan, 1);
    plan->search = ha_search_new(component, ha_usage_nodes(round->usage), &round->search_work,
                                 fill_costs, round);
    plan->decided = g_new0(bool, component->len);
    g_hash_table_insert(round->plans, component, plan);
    for (guint i = 0; i < component->len; i++)
        describe(round, ha_search_unit(plan->search, component->pdata[i]));
    ha_search_run(plan->search);
    /* A group that has to make room may have had its step in this pass already. */
    for (guint i = 0; i < component->len; i++)
        round->replanned =
            round->replanned || unit_moves(ha_search_unit(plan->search, component->pdata[i]));
    return plan;
}

static HaSearchUnit *
unit_of(HaRound *round, const HaGroup *group)
{
    return ha_search_unit(plan_of(round, group)->search, group);
}

void
group_plan_keep(HaRound *round, const HaGroup *group)
{
    Plan *plan = plan_of(round, group);

    ha_search_fix(plan->search, unit_of(round, group));
    plan->decided[group->place] = true;
    round->replanned = true;
}

void
group_plan_update(HaRound *round, const HaService *service)
{
    const HaGroup *group =
        round->plans != NULL ? ha_affinity_group(round->crm->affinity, service->sid) : NULL;
    Plan *plan = group != NULL ? existing_plan(round, group) : NULL;

    round->changes++;
    if (plan == NULL)
        return;
    HaSearchUnit *unit = ha_search_unit(plan->search, group);
    int node =
        ha_usage_find(round->usage, service->target != NULL ? service->target : service->node);
    /* The plan was made for this step, if the resource has left a node or has been recovered. */
    bool as_planned = group_plan_covers(round, service) && !round_is_lost(round, service)
                      && node != HA_NOWHERE && node == unit->planned && !unit->unplaced
                      && (plan->decided[group->place] || node != unit->home);
    if (as_planned)
        group_plan_keep(round, group);
    else
        g_hash_table_remove(round->plans, group->component);
}

/* ------------------------------------------------------------------ asking it */

HaPlanRole
group_plan_role(HaRound *round, const HaGroup *group)
{
    const HaSearchUnit *unit = unit_of(round, group);

    if (unit->unplaced_cost > 0)
        return HA_PLAN_OPEN;
    return unit_moves(unit) ? HA_PLAN_DISPLACED : HA_PLAN_FREE;
}

bool
group_plan_moves(const HaRound *round, const HaGroup *group)
{
    const Plan *plan = existing_plan(round, group);

    return plan != NULL && unit_moves(ha_search_unit(plan->search, group));
}

const char *
group_plan_decided(const HaRound *round, const HaGroup *group)
{
    const Plan *plan = existing_plan(round, group);

    if (plan == NULL || !plan->decided[group->place])
        return NULL;
    return node_name(round, ha_search_unit(plan->search, group)->home);
}

bool
group_plan_permits(HaRound *round, const HaGroup *group, const char *node, bool voluntary)
{
    return ha_search_try(plan_of(round, group)->search, unit_of(round, group),
                         ha_usage_find(round->usage, node), voluntary);
}

const char *
group_plan_node(HaRound *round, const HaGroup *group)
{
    const HaSearchUnit *unit = unit_of(round, group);

    return unit->unplaced ? NULL : node_name(round, unit->planned);
}

/* A resource kept separate from @group that is on @node. */
static const HaService *
occupant(HaRound *round, const HaGroup *group, const char *node, guint *from)
{
    GPtrArray *apart = ha_affinity_apart(round->crm->affinity, group->sids->pdata[0]);

    while (apart != NULL && *from < apart->len) {
        const HaService *other = ha_status_service(round->status, apart->pdata[(*from)++]);
        const char *current = NULL, *target = NULL;
        if (other != NULL && service_affinity_nodes(round, other, &current, &target)
            && g_strcmp0(current, node) == 0)
            return other;
    }
    return NULL;
}

/* Follows "waits for the node of" from @group. It is a swap if that leads back to @group, or to a
 * migration to its node, and nothing else that @group waits for is under way. */
bool
group_plan_is_swap(HaRound *round, const HaGroup *group)
{
    g_autoptr(GPtrArray) waiting = g_ptr_array_new();
    const char *home = node_name(round, unit_of(round, group)->home);
    bool cycle = false;

    g_ptr_array_add(waiting, (gpointer)group);
    for (guint i = 0; i < waiting->len; i++) {
        const char *wanted = group_plan_node(round, waiting->pdata[i]);
        const HaService *other = NULL;
        bool blocked = false;
        for (guint from = 0;
             wanted != NULL
             && (other = occupant(round, waiting->pdata[i], wanted, &from)) != NULL;) {
            const HaGroup *next = ha_affinity_group(round->crm->affinity, other->sid);
            blocked = true;
            if (next == group || (other->target != NULL && g_strcmp0(other->target, home) == 0))
                cycle = true;
            else if (other->target != NULL || !group_plan_covers(round, other))
                return false;
            else if (!g_ptr_array_find(waiting, next, NULL))
                g_ptr_array_add(waiting, (gpointer)next);
        }
        if (!blocked)
            return false;
    }
    return cycle;
}

const char *
group_plan_makes_room_for(HaRound *round, const HaGroup *group)
{
    const Plan *plan = existing_plan(round, group);

    if (plan == NULL || group_plan_role(round, group) != HA_PLAN_DISPLACED)
        return NULL;
    for (guint i = 0; i < group->apart->len; i++) {
        const HaGroup *other = group->apart->pdata[i];
        if (unit_of(round, other)->planned == unit_of(round, group)->home)
            return other->sids->pdata[0];
    }
    return NULL;
}

static const HaService *
awaited_by(HaRound *round, const HaService *service, const char **node)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    guint from = 0;

    if (group == NULL || !group_plan_covers(round, service) || service->target != NULL
        || group_plan_role(round, group) == HA_PLAN_FREE)
        return NULL;
    *node = group_plan_node(round, group);
    if (*node == NULL
        || (g_strcmp0(*node, service->node) == 0 && service->state != HA_STATE_RECOVERY))
        return NULL;
    return occupant(round, group, *node, &from);
}

bool
group_plan_waits(HaRound *round, const HaService *service)
{
    const char *node = NULL;

    return awaited_by(round, service, &node) != NULL;
}

char *
group_plan_explain(HaRound *round, const HaService *service)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    const char *node = NULL;
    const HaService *other = awaited_by(round, service, &node);

    if (other != NULL)
        return g_strdup_printf("%s is planned for it, as soon as %s has left that node", node,
                               other->sid);
    if (group == NULL || !group_plan_covers(round, service) || !unit_of(round, group)->unplaced
        || !ha_search_was_cut_short(plan_of(round, group)->search))
        return NULL;
    return g_strdup(
        "the search for a placement that satisfies the affinity rules was stopped at its "
        "bound, so one may exist: migrate a VM that is in the way, or relax a rule");
}
