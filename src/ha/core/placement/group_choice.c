#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/separation.h"

/*
 * Chooses the node of a resource together with those that rules tie to it. placement.c ranks the
 * nodes for the resource alone; here its partners and the joint plan (group_plan.h) have their say.
 */

/* Attempts after which a group stays with a member that cannot follow it to a preferred node. */
enum { FAILBACK_TRIES = 2 };

static const HaService *
covered(HaRound *round, const char *sid)
{
    const HaService *service = ha_status_service(round->status, sid);

    return service != NULL && group_plan_covers(round, service) ? service : NULL;
}

bool *
round_group_nodes(HaRound *round, const HaGroup *group, const char *except)
{
    guint nodes = ha_usage_nodes(round->usage);
    bool *usable = g_new0(bool, nodes + 1);
    g_autofree bool *hosts = g_new0(bool, nodes + 1);

    for (guint node = 0; node < nodes; node++)
        usable[node] =
            ha_group_priority(group, ha_usage_node_name(round->usage, node)) != HA_FORBIDDEN;
    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *service = g_strcmp0(group->sids->pdata[i], except) != 0
                                       ? covered(round, group->sids->pdata[i])
                                       : NULL;
        bool any = false;
        if (service == NULL)
            continue;
        for (guint node = 0; node < nodes; node++) {
            hosts[node] = round_can_host(round, service, ha_usage_node_name(round->usage, node));
            any = any || hosts[node];
        }
        /* A member that is down and can start nowhere does not keep the others down. */
        if (!any && group->sids->len > 1
            && (round_is_lost(round, service) || round_is_stuck(round, service)))
            continue;
        for (guint node = 0; node < nodes; node++)
            usable[node] = usable[node] && hosts[node];
    }
    return usable;
}

/* A group moves as a whole or not at all: one member that must not, or is locked, holds it. */
bool
round_group_fails_back(HaRound *round, const HaGroup *group)
{
    for (guint i = 0; i < group->sids->len; i++) {
        const HaConfig *config = covered(round, group->sids->pdata[i]) != NULL
                                     ? round_config(round, group->sids->pdata[i])
                                     : NULL;
        if (config != NULL
            && (!round_failback(round, config) || (config->lock != NULL && group->sids->len > 1)))
            return false;
    }
    return true;
}

/* Whether a resource kept separate from @group stays on @node, or is migrating there. */
static bool
is_taken(HaRound *round, const HaGroup *group, const char *node)
{
    for (guint n = 0; group != NULL && n < group->apart->len; n++) {
        GPtrArray *sids = ((HaGroup *)group->apart->pdata[n])->sids;
        for (guint i = 0; i < sids->len; i++) {
            const HaService *other = ha_status_service(round->status, sids->pdata[i]);
            const char *current = NULL, *target = NULL;
            if (other == NULL
                || (g_strcmp0(other->node, node) != 0 && g_strcmp0(other->target, node) != 0))
                continue;
            if (service_affinity_nodes(round, other, &current, &target)
                && other->state != HA_STATE_RECOVERY
                && g_strcmp0(target != NULL ? target : current, node) == 0)
                return true;
        }
    }
    return false;
}

bool
round_shares_node(HaRound *round, const HaService *service)
{
    return is_taken(round, ha_affinity_group(round->crm->affinity, service->sid), service->node);
}

static bool
node_serves(HaRound *round, const HaService *service)
{
    return ha_usage_find(round->usage, service->node) >= 0
           && round_can_host(round, service, service->node);
}

bool
round_may_stay(HaRound *round, const HaService *service)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);

    return node_serves(round, service) && ha_group_priority(group, service->node) != HA_FORBIDDEN
           && !is_taken(round, group, service->node);
}

/* ------------------------------------------------------------------ the common case: it stays */

static bool
has_better_node(HaRound *round, const HaGroup *group, int priority)
{
    for (guint i = 0; group->avoids && priority < group->top && i < ha_usage_nodes(round->usage);
         i++) {
        const char *node = ha_usage_node_name(round->usage, i);
        if (ha_group_priority(group, node) > priority && !is_taken(round, group, node))
            return true;
    }
    for (guint i = 0; priority < group->top && i < group->node_rules->len; i++) {
        GHashTableIter iter;
        gpointer node;
        g_hash_table_iter_init(&iter, ((HaRule *)group->node_rules->pdata[i])->nodes);
        while (g_hash_table_iter_next(&iter, &node, NULL)) { /* any: in any order */
            if (ha_group_priority(group, node) > priority && ha_usage_find(round->usage, node) >= 0
                && !is_taken(round, group, node))
                return true;
        }
    }
    return false;
}

static bool
is_crowded(HaRound *round, const HaGroup *group, const HaService *service)
{
    const HaService *partner = NULL;

    return group->preferences->len > 0
           && separation_objection(round, service, service->node, &partner) != NULL;
}

static bool
is_in_place(HaRound *round, const HaGroup *group, const HaService *service)
{
    const char *node = service->node;

    for (guint i = 0; group->sids->len > 1 && i < group->sids->len; i++) {
        const HaService *member = ha_status_service(round->status, group->sids->pdata[i]);
        if (member == NULL || member->state == HA_STATE_STOPPED)
            continue;
        if (g_strcmp0(member->node, node) != 0 || member->target != NULL
            || member->maintenance_node != NULL || !round_can_host(round, member, node))
            return false;
    }
    int priority = ha_group_priority(group, node);
    return priority != HA_FORBIDDEN && !is_taken(round, group, node)
           && (!(has_better_node(round, group, priority) || is_crowded(round, group, service))
               || !round_group_fails_back(round, group));
}

/* Its node is usable and as good as any: nearly all resources, nearly always. */
static bool
simply_stays(HaRound *round, const HaService *service, const HaGroup *group)
{
    if (service->maintenance_node != NULL || !node_serves(round, service))
        return false;
    if (group == NULL)
        return true;
    if (service->own_move != NULL || group_plan_moves(round, group))
        return false;
    if (round->content == NULL)
        round->content = g_new0(guint, ha_affinity_groups(round->crm->affinity)->len);
    /* The answer holds for all members until some resource changes. */
    if (round->content[group->index] != round->changes + 1 && !is_in_place(round, group, service))
        return false;
    round->content[group->index] = round->changes + 1;
    return true;
}

/* ------------------------------------------------------------------ keep together */

static bool
has_failed_move(const HaService *service)
{
    return service->own_move != NULL && service->own_move->failed > 0;
}

/* Where @partner draws @service: to the target of its migration. If it cannot get there, those that
 * have arrived wait for it; they come back if the move was only for a preferred node. */
static const char *
drawn_by(HaRound *round, const HaGroup *group, const HaService *service, const HaService *partner)
{
    const HaOwnMove *move = partner->own_move;

    if (!has_failed_move(partner))
        return partner->target;
    if (move->failed >= FAILBACK_TRIES && round_may_stay(round, partner)
        && ha_group_priority(group, move->to) > ha_group_priority(group, partner->node))
        return has_failed_move(service) ? NULL : partner->node;
    if (partner->target != NULL)
        return partner->target;
    return g_str_equal(move->to, service->node) && service->state == HA_STATE_STARTED
               ? service->node
               : NULL;
}

static const char *
follow_partners(HaRound *round, const HaGroup *group, const HaService *service)
{
    const char *node = group_plan_decided(round, group);

    for (guint i = 0; node == NULL && i < group->sids->len; i++) {
        const HaService *partner = covered(round, group->sids->pdata[i]);
        if (partner != NULL && partner != service && !round_is_lost(round, partner))
            node = drawn_by(round, group, service, partner);
    }
    if (node == NULL || group->sids->len < 2 || ha_usage_find(round->usage, node) < 0
        || ha_group_priority(group, node) == HA_FORBIDDEN || !round_can_host(round, service, node)
        || round_own_move_avoids(round, service, node))
        return NULL;
    /* In a swap the first member has gone to a node that is still taken. */
    return !is_taken(round, group, node) || g_strcmp0(node, service->node) == 0
                   || group_plan_decided(round, group) != NULL
               ? node
               : NULL;
}

/* ------------------------------------------------------------------ keep separate */

/* The first member that is to run; NULL if there is none, or if one is migrating or has failed to.
 */
static const HaService *
idle_member(HaRound *round, const HaGroup *group)
{
    const HaService *first = NULL;

    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *member = covered(round, group->sids->pdata[i]);
        if (member != NULL && (member->target != NULL || has_failed_move(member)))
            return NULL;
        first = first != NULL ? first : member;
    }
    return first;
}

/* How much a group wants a node: first its priority there, then how poor its present node is. */
static int64_t
claim(HaRound *round, const HaGroup *group, const HaService *member, const char *node)
{
    bool placed = !round_is_lost(round, member) && round_may_stay(round, member);
    int64_t present = placed ? ha_group_priority(group, member->node) : G_MININT / 4;

    return ((int64_t)ha_group_priority(group, node) * G_MAXINT) - present;
}

/* Whether a group kept separate from @group is about to take the free @node, with a better claim.
 */
static bool
has_rival(HaRound *round, const HaGroup *group, const HaService *service, const char *node)
{
    for (guint i = 0; i < group->apart->len; i++) {
        const HaGroup *other = group->apart->pdata[i];
        const HaService *rival =
            other->node_rules->len > 0
                    && ha_group_priority(other, node) >= MAX(ha_group_priority(group, node), 0)
                ? idle_member(round, other)
                : NULL;
        const char *cause = NULL;
        if (rival == NULL || claim(round, other, rival, node) <= claim(round, group, service, node))
            continue;
        bool recovers = rival->state == HA_STATE_RECOVERY && service_is_proven_dead(round, rival);
        if ((recovers || !round_is_lost(round, rival))
            && g_strcmp0(round_rank(round, rival, recovers ? HA_PREFER_BEST : HA_PREFER_STAY, NULL,
                                    &cause),
                         node)
                   == 0)
            return true;
    }
    return false;
}

/* Of groups that share a node and must not, the one with the highest priority for it stays. */
static bool
outranks_others_there(HaRound *round, const HaGroup *group, const char *node)
{
    bool shared = false;

    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *member = covered(round, group->sids->pdata[i]);
        if (member != NULL && g_strcmp0(member->node, node) != 0)
            return false; /* it would draw that member to a node that is taken */
    }
    for (guint i = 0; i < group->apart->len; i++) {
        const HaGroup *other = group->apart->pdata[i];
        const HaService *member = idle_member(round, other);
        if (member == NULL || g_strcmp0(member->node, node) != 0)
            continue;
        if (other->node_rules->len > 0
            && ha_group_priority(other, node) >= ha_group_priority(group, node))
            return false;
        shared = true;
    }
    return shared && group->node_rules->len > 0 && ha_group_priority(group, node) >= 0;
}

typedef struct {
    const HaGroup *group;
    const HaService *service;
    HaPreference preference;
    HaPlanRole role;
} Request;

/* A migration for a preference enters the plan when it is first asked for, and then looks like a
 * displacement. It is asked for twice in a round if a partner is locked. */
static bool
is_planned_already(HaRound *round, const Request *request, const char *node)
{
    return request->role == HA_PLAN_DISPLACED && request->group->preferences->len > 0
           && g_strcmp0(group_plan_node(round, request->group), node) == 0;
}

/* The best node that the plan permits. @yields: it leaves a node to a better claim. */
static const char *
best_permitted(HaRound *round, const Request *request, bool yields, const char **cause)
{
    g_autoptr(GHashTable) excluded = g_hash_table_new(g_str_hash, g_str_equal);
    const HaService *service = request->service;
    bool voluntary = request->role == HA_PLAN_FREE;

    if (request->role == HA_PLAN_DISPLACED)
        g_hash_table_add(excluded, (gpointer)service->node);
    for (;;) {
        const char *node = round_rank(round, service, request->preference, excluded, cause);
        bool stays = service->state != HA_STATE_RECOVERY && g_strcmp0(node, service->node) == 0;
        if (node == NULL || (stays && voluntary))
            return node;
        if ((stays || !yields || !has_rival(round, request->group, service, node))
            && (is_planned_already(round, request, node)
                || group_plan_permits(round, request->group, node, voluntary)))
            return node;
        if (!g_hash_table_add(excluded, (gpointer)node))
            return NULL;
    }
}

static const char *
choose_by_plan(HaRound *round, Request *request, const char **cause)
{
    const HaService *service = request->service;
    const HaGroup *group = request->group;
    bool runs = service->state != HA_STATE_RECOVERY;
    const char *node = NULL;

    if (request->preference != HA_PREFER_NEXT)
        request->role = group_plan_role(round, group);
    if (request->role == HA_PLAN_OPEN && runs && node_serves(round, service)
        && outranks_others_there(round, group, service->node)
        && group_plan_permits(round, group, service->node, false))
        node = service->node;
    if (node == NULL)
        node = best_permitted(round, request, true, cause);
    if (node == NULL)
        node = best_permitted(round, request, false, cause);
    if (request->role == HA_PLAN_OPEN && runs && g_strcmp0(node, service->node) == 0)
        group_plan_keep(round, group);
    if (node != NULL || request->role == HA_PLAN_FREE)
        return node;
    /* No node can be taken now. If one is planned, a running resource waits where it is. */
    const char *planned = group_plan_node(round, group);
    if (planned == NULL || !runs)
        return NULL;
    return g_strcmp0(planned, service->node) != 0 && group_plan_is_swap(round, group)
               ? planned
               : service->node;
}

static const char *
place(HaRound *round, const HaService *service, HaPreference preference, const char **cause)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);

    if (preference == HA_PREFER_STAY && simply_stays(round, service, group))
        return service->node;
    if (group == NULL || (group->sids->len == 1 && group->apart->len == 0)
        || !group_plan_covers(round, service))
        return round_rank(round, service, preference, NULL, cause);
    const char *node = preference != HA_PREFER_NEXT ? follow_partners(round, group, service) : NULL;
    if (node != NULL) {
        *cause = "together";
        return node;
    }
    return choose_by_plan(round, &(Request){ group, service, preference, HA_PLAN_FREE }, cause);
}

/* G5: preferences and plans decide only between equally new copies. The VM migrates afterwards. */
static const char *
choose(HaRound *round, const HaService *service, HaPreference preference, const char **cause)
{
    const char *placed = place(round, service, preference, cause);
    const HaConfig *config =
        service->state == HA_STATE_RECOVERY ? round_config(round, service->sid) : NULL;
    const char *newer =
        config != NULL && config->copies != NULL ? round_newer_copy(round, service, placed) : NULL;

    /* An older copy is no way around a lack of memory. */
    if (round_lacks_memory(round, service, newer != NULL ? newer : placed))
        return NULL;
    if (newer == NULL)
        return placed;
    *cause = "newest-copy";
    return newer;
}

const char *
round_choose_anew(HaRound *round, const HaService *service, const char **cause)
{
    return choose(round, service, HA_PREFER_BEST, cause);
}

const char *
round_choose(HaRound *round, const HaService *service, HaPreference preference)
{
    const char *cause = NULL;

    return choose(round, service, preference, &cause);
}
