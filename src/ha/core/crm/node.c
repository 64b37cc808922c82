#include "ha/core/crm/crm_priv.h"
#include "base/sorted.h"
#include <string.h>

/* What the master thinks of the nodes (docs/internals/ha.md), and when one counts as lost. */

/* How long its lease has not been renewed; -1: not known. A lost master is noticed late. */
static int
silent_s(const HaWorld *world, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(world, node);

    if (lease == NULL || lease->heard_s == 0 || lease->state == HA_LEASE_FREE
        || lease->state == HA_LEASE_FENCED)
        return -1;
    return (int)CLAMP(world->wall_s - lease->heard_s, 0, G_MAXINT);
}

/* How many services on @node will have it fenced if it stays away. */
static int
count_dependents(HaRound *round, const char *node)
{
    GHashTableIter iter;
    gpointer value;
    int count = 0;

    g_hash_table_iter_init(&iter, round->status->services); /* a sum: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        bool rests = service->state == HA_STATE_STOPPED
                     && round_request(round, service->sid) == HA_REQUEST_DISABLED;

        count += g_strcmp0(service->node, node) == 0 && !rests && service->state != HA_STATE_FREEZE
                 && service->state != HA_STATE_ERROR;
    }
    return count;
}

static void
set_node(HaRound *round, const char *node, HaNodeState state)
{
    HaNodeState before = ha_status_node(round->status, node);
    bool lost = (before == HA_NODE_ONLINE || before == HA_NODE_MAINTENANCE)
                && (state == HA_NODE_UNKNOWN || state == HA_NODE_FENCE);

    round_emit(round,
               ha_event_new(HA_EVENT_NODE_STATE, HA_F_NODE, node, HA_F_FROM,
                            ha_node_state_name(before), HA_F_TO, ha_node_state_name(state),
                            HA_F_SECONDS, lost ? silent_s(round->world, node) : -1, HA_F_SERVICES,
                            lost ? count_dependents(round, node) : -1, HA_F_END));
    g_hash_table_insert(round->status->nodes, g_strdup(node), GINT_TO_POINTER(state));
}

static void
mark_seen(HaRound *round, const char *node)
{
    int64_t *seen = g_hash_table_lookup(round->crm->last_seen, node);

    if (seen == NULL) {
        seen = g_new(int64_t, 1);
        g_hash_table_insert(round->crm->last_seen, g_strdup(node), seen);
    }
    *seen = round->now_ms;
}

bool
round_offline_for(HaRound *round, const char *node, int64_t duration_ms)
{
    if (ha_world_online(round->world, node))
        return false;
    const int64_t *seen = g_hash_table_lookup(round->crm->last_seen, node);
    if (seen == NULL) {
        mark_seen(round, node);
        return false;
    }
    return round->now_ms - *seen >= duration_ms;
}

/* A request counts once the node's LRM has seen it. An LRM that is offline, shuts down or is
 * disarmed reports another mode, so then the request alone counts. */
static bool
is_in_maintenance(HaRound *round, const char *node)
{
    HaMode mode;

    if (!round_mode(round, node, &mode))
        return false;
    return mode == HA_MODE_MAINTENANCE || ha_status_reset(round->status, node) != HA_RESET_NONE
           || (g_hash_table_contains(round->status->requests, node)
               && (mode != HA_MODE_ACTIVE || !round_online(round, node)));
}

static void
update_online(HaRound *round, const char *node)
{
    HaNodeState state = ha_status_node(round->status, node);
    bool maintenance = is_in_maintenance(round, node);

    if (state == HA_NODE_UNKNOWN || state == HA_NODE_GONE)
        round_node_back(round, node);
    mark_seen(round, node);
    if (maintenance
        && (state == HA_NODE_ONLINE
            || (state == HA_NODE_UNKNOWN && g_hash_table_contains(round->status->requests, node))))
        set_node(round, node, HA_NODE_MAINTENANCE);
    else if (state == HA_NODE_UNKNOWN || state == HA_NODE_GONE
             || (state == HA_NODE_MAINTENANCE && !maintenance))
        set_node(round, node, HA_NODE_ONLINE);
}

static void
update_away(HaRound *round, const char *node)
{
    /* A node that was removed leaves no request to a new node of its name. */
    bool is_member = ha_world_node(round->world, node) != NULL;
    bool maintenance = is_member && is_in_maintenance(round, node);

    if (!g_hash_table_contains(round->crm->last_seen, node))
        mark_seen(round, node); /* a new master counts from its first round */
    if (!is_member)
        g_hash_table_remove(round->status->requests, node);
    switch (ha_status_node(round->status, node)) {
    case HA_NODE_ONLINE:
        set_node(round, node, HA_NODE_UNKNOWN);
        break;
    case HA_NODE_MAINTENANCE:
        if (!maintenance)
            set_node(round, node, HA_NODE_UNKNOWN);
        break;
    case HA_NODE_UNKNOWN:
        if (!is_member)
            set_node(round, node, HA_NODE_GONE);
        else if (g_hash_table_contains(round->status->requests, node))
            set_node(round, node, HA_NODE_MAINTENANCE);
        break;
    case HA_NODE_GONE:
        if (round_offline_for(round, node, round->env->timing->forget_ms)) {
            round_report(round, NULL, "node %s was removed from the cluster", node);
            g_hash_table_remove(round->status->nodes, node);
        }
        break;
    case HA_NODE_FENCE:
        break;
    }
}

void
round_update_nodes(HaRound *round)
{
    g_autoptr(GPtrArray) members = q_sorted_keys(round->world->nodes);
    g_autoptr(GPtrArray) before = q_sorted_keys(round->status->nodes);

    round->nodes_changed = members->len != before->len;
    for (guint i = 0; i < members->len && !round->nodes_changed; i++)
        round->nodes_changed = !g_str_equal(members->pdata[i], before->pdata[i]);

    for (guint i = 0; i < members->len; i++) {
        if (ha_world_online(round->world, members->pdata[i]))
            update_online(round, members->pdata[i]);
    }
    /* Members that were never seen are known from now on, in state unknown. */
    for (guint i = 0; i < members->len; i++) {
        if (!g_hash_table_contains(round->status->nodes, members->pdata[i]))
            g_hash_table_insert(round->status->nodes, g_strdup(members->pdata[i]),
                                GINT_TO_POINTER(HA_NODE_UNKNOWN));
    }
    g_autoptr(GPtrArray) known = q_sorted_keys(round->status->nodes);
    for (guint i = 0; i < known->len; i++) {
        if (!ha_world_online(round->world, known->pdata[i]))
            update_away(round, known->pdata[i]);
    }
}

/* ------------------------------------------------------------------ lost, fenced */

static char **
names_away(const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    GStrvBuilder *away = g_strv_builder_new();

    for (guint i = 0; i < names->len; i++) {
        if (!ha_world_online(world, names->pdata[i]))
            g_strv_builder_add(away, names->pdata[i]);
    }
    char **list = g_strv_builder_end(away);
    g_strv_builder_unref(away);
    return list;
}

void
round_brake(HaRound *round)
{
    if (!ha_world_most_are_away(round->world)) {
        g_clear_pointer(&round->crm->brake, g_free);
        return;
    }
    g_auto(GStrv) nodes = names_away(round->world);
    g_autofree char *away = g_strjoinv(" ", nodes);
    round->braked = g_strcmp0(round->crm->brake, away) != 0;
    if (round->braked) {
        round_emit(round, ha_event_new(HA_EVENT_FENCE_BRAKE, HA_F_NODES, nodes, HA_F_END));
        g_free(round->crm->brake);
        round->crm->brake = g_steal_pointer(&away);
    }
}

/* Asks for the agent lease of @node once a round. */
HaOutcome
round_take_lease(HaRound *round, const char *node)
{
    HaLease lease = { .renew = true, .left_ms = -1 };
    gpointer known = g_hash_table_lookup(round->lost, node);

    if (known != NULL)
        return GPOINTER_TO_INT(known) - 1;
    if (round_power_only(round, node) || round_node_resumes(round, node)) {
        g_hash_table_insert(round->lost, g_strdup(node), GINT_TO_POINTER(HA_PENDING + 1));
        return HA_PENDING;
    }
    g_autofree char *name = ha_agent_lease(node);
    HaOutcome outcome = round->env->lease_hold(round->env, name, &lease);
    if (outcome == HA_DONE && lease.fresh)
        round_emit(round, ha_event_new(HA_EVENT_LOCK_ACQUIRED, HA_F_NODE, node, HA_F_LOCK, "agent",
                                       HA_F_END));
    if (outcome != HA_DONE && lease.left_ms > 0)
        round->crm->wake_ms = MIN(round->crm->wake_ms, round->now_ms + lease.left_ms);
    g_hash_table_insert(round->lost, g_strdup(node), GINT_TO_POINTER((int)outcome + 1));
    return outcome;
}

/*
 * Only a lapsed lease tells that a node will not come back to its
 * guests, so a node that was away for a moment is never fenced for it.
 */
bool
round_node_lost(HaRound *round, const char *node)
{
    if (round_online(round, node) || ha_world_online(round->world, node))
        return false;
    const HaLeaseView *lease = ha_world_agent_lease(round->world, node);
    if (round->braked && (lease == NULL || lease->state != HA_LEASE_FENCED))
        return false;
    if (!round_node_resumes(round, node))
        round_power_want(round, node);
    return round_take_lease(round, node) == HA_DONE;
}

bool
round_fence(HaRound *round, const char *node)
{
    if (ha_status_node(round->status, node) != HA_NODE_FENCE) {
        set_node(round, node, HA_NODE_FENCE);
        round_emit(round, ha_event_new(HA_EVENT_NOTIFICATION, HA_F_NODE, node, HA_F_KIND,
                                       "fence-started", HA_F_END));
    }
    if (round_take_lease(round, node) != HA_DONE)
        return false;
    round_emit(round, ha_event_new(HA_EVENT_FENCE_ACKNOWLEDGED, HA_F_NODE, node, HA_F_END));
    set_node(round, node, HA_NODE_UNKNOWN);
    round_emit(round, ha_event_new(HA_EVENT_NOTIFICATION, HA_F_NODE, node, HA_F_KIND,
                                   "fence-succeeded", HA_F_END));
    return true;
}
