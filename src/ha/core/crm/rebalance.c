#include <math.h>
#include "ha/core/crm/crm_priv.h"
#include "ha/core/placement/planned_move_priv.h"

/* Automatic rebalancing: one motion at a time, when the imbalance lasts (docs/internals/ha.md). */

typedef struct {
    const char *leader;
    GPtrArray *members;
    const char *target;
    HaUsageMove move;
} Candidate;

static bool
is_moving(const HaService *service)
{
    return service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE;
}

static bool
anything_moves(const HaRound *round)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, round->status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if (is_moving(service)
            || (service->command != NULL && !g_str_equal(service->command, "stop")))
            return true;
    }
    return false;
}

/* @sid with its started partners, sorted; NULL: one of them moves, or they are not on one node. */
static GPtrArray *
bundle_of(HaRound *round, const HaService *service)
{
    HaAffinity *affinity = round->crm->affinity;
    GPtrArray *together = affinity != NULL ? ha_affinity_together(affinity, service->sid) : NULL;
    g_autoptr(GPtrArray) members = g_ptr_array_new();

    g_ptr_array_add(members, service->sid);
    for (guint i = 0; together != NULL && i < together->len; i++) {
        const HaService *partner = ha_status_service(round->status, together->pdata[i]);
        if (partner == NULL)
            continue;
        if (is_moving(partner))
            return NULL;
        if (partner->state != HA_STATE_STARTED)
            continue;
        if (g_strcmp0(partner->node, service->node) != 0)
            return NULL;
        g_ptr_array_add(members, partner->sid);
    }
    g_ptr_array_sort(members, q_strcmp_ptr);
    return g_steal_pointer(&members);
}

GPtrArray *
round_bundles(HaRound *round)
{
    GPtrArray *bundles = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GPtrArray) sids = round_sids(round);

    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(round->status, sids->pdata[i]);
        if (service->state != HA_STATE_STARTED)
            continue;
        GPtrArray *members = bundle_of(round, service);
        if (members == NULL)
            continue;
        /* Sids come sorted, so that a bundle is met at its leader first. */
        if (members->pdata[0] == service->sid)
            g_ptr_array_add(bundles, members);
        else
            g_ptr_array_unref(members);
    }
    return bundles;
}

static void
add_figures(HaRound *round, const HaService *service, HaUsageMove *move)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config == NULL)
        return;
    bool dynamic = round->usage_mode == HA_USAGE_DYNAMIC;
    move->cpu += dynamic ? config->cpu : config->max_cpu;
    move->mem += dynamic ? config->mem : config->max_mem;
}

/* A move for balance alone does not overcommit its target, by the figures that it balances. */
static bool
has_room(const HaRound *round, const HaUsageMove *move)
{
    const HaNode *node = round->online->pdata[move->to];

    if (round->usage_mode == HA_USAGE_DYNAMIC)
        return !node->has_capacity || node->mem + move->mem <= node->max_mem;
    return ha_usage_fits(round->usage, move->to, move->mem);
}

/* false: a member is not in the load table, and nothing can be said. */
static bool
add_candidates(HaRound *round, GPtrArray *members, GArray *candidates)
{
    const HaService *leader = ha_status_service(round->status, members->pdata[0]);
    g_autoptr(GPtrArray) allowed = NULL;
    g_autoptr(GPtrArray) preferred = NULL;
    g_autoptr(GHashTable) apart = round_apart(round, leader->sid);
    HaUsageMove move = { 0 };

    round_candidates(round, leader->sid, &allowed, &preferred);
    for (guint i = 0; i < members->len; i++) {
        if (!ha_usage_has(round->usage, members->pdata[i]))
            return false;
        add_figures(round, ha_status_service(round->status, members->pdata[i]), &move);
    }
    move.from = (guint)ha_usage_find(round->usage, leader->node);
    for (guint i = 0; i < preferred->len; i++) {
        const char *target = preferred->pdata[i];
        if (g_str_equal(target, leader->node) || g_hash_table_contains(apart, target))
            continue;
        move.to = (guint)ha_usage_find(round->usage, target);
        if (has_room(round, &move)
            && round_check_move(round, leader, target, NULL) == HA_MOVE_MAY_BEGIN)
            g_array_append_val(candidates, ((Candidate){ leader->sid, members, target, move }));
    }
    return true;
}

/* The expected value has rounding noise, and ties must be ties: 15 decimals count. */
static double
cut(double value)
{
    return trunc(value * 1e15) / 1e15;
}

static guint
best_candidate(HaRound *round, GArray *candidates)
{
    guint best = 0;

    if (g_str_equal(round->world->datacenter->method, "topsis")) {
        g_autofree HaUsageMove *moves = g_new(HaUsageMove, candidates->len);
        for (guint i = 0; i < candidates->len; i++)
            moves[i] = g_array_index(candidates, Candidate, i).move;
        return ha_usage_rank(round->usage, moves, candidates->len);
    }
    double lowest = G_MAXDOUBLE;
    for (guint i = 0; i < candidates->len; i++) {
        double after = cut(
            ha_usage_imbalance_after(round->usage, &g_array_index(candidates, Candidate, i).move));
        if (after < lowest) {
            lowest = after;
            best = i;
        }
    }
    return best;
}

/* A move changes two nodes: of many, it can only gain their share. */
static double
least_gain(const HaRound *round)
{
    double margin = round->world->datacenter->margin;

    return margin * MIN(1, 3.0 / round->online->len);
}

static void
move_best(HaRound *round, double before)
{
    g_autoptr(GPtrArray) bundles = round_bundles(round);
    g_autoptr(GArray) candidates = g_array_new(FALSE, FALSE, sizeof(Candidate));

    for (guint i = 0; i < bundles->len; i++) {
        if (!add_candidates(round, bundles->pdata[i], candidates)) {
            round_report(round, NULL, "rebalancing: load of some services is not known");
            return;
        }
    }
    if (candidates->len == 0)
        return;
    const Candidate *best =
        &g_array_index(candidates, Candidate, best_candidate(round, candidates));
    double after = ha_usage_imbalance_after(round->usage, &best->move);
    if ((before - after) / before < least_gain(round))
        return;
    const char *action = g_str_has_prefix(best->leader, "vm:") ? "migrate" : "relocate";
    round_emit(round, ha_event_new(HA_EVENT_AUTO_REBALANCE, HA_F_ACTION, action, HA_F_SID,
                                   best->leader, HA_F_TO, best->target, HA_F_BEFORE, before,
                                   HA_F_AFTER, after, HA_F_END));
    round_queue_motion(round, action, best->leader, best->target);
    for (guint i = 0; i < best->members->len; i++) {
        HaService *member = ha_status_service(round->status, best->members->pdata[i]);
        if (g_strcmp0(member->command, "migrate") == 0 && member->command_options == NULL)
            member->command_options = g_strdup(HA_MOVE_OPTIONAL);
    }
}

/* Rounds of ours come each second: what is held is meant in rounds of ten. */
static int
hold_rounds(const HaRound *round)
{
    const HaTiming *timing = round->env->timing;
    int hold = round->world->datacenter->hold_rounds;

    return hold * (10000 / timing->round_ms);
}

void
round_rebalance(HaRound *round)
{
    const HaDatacenter *datacenter = round->world->datacenter;

    if (round->usage_mode == HA_USAGE_BASIC || !datacenter->auto_rebalance
        || round->crm->lacks_rules || anything_moves(round))
        return;
    double before = ha_usage_imbalance(round->usage);
    if (before <= datacenter->threshold) {
        round->crm->imbalance_rounds = 0;
        return;
    }
    if (round->counts)
        round->crm->imbalance_rounds++;
    if (round->crm->imbalance_rounds < hold_rounds(round))
        return;
    round->crm->imbalance_rounds = 0;
    move_best(round, before);
}
