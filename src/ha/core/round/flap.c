#include "ha/core/round/round_state.h"

/*
 * Nodes that come and go: one that came back three times in ten minutes gets no new services until
 * it has been quiet for ten minutes. What runs there stays. Where nothing else is left it is used
 * all the same: a service on a shaky node is better than one that is down. When they came back
 * stands in the status, so that another master, `explain` and `what-if` know it too. The same
 * holds for a node one of whose links does so: that it counts by itself (cluster/link_flaps.h).
 */
enum { WINDOW_S = 10 * 60 };

/* Whatever became of the clocks: never longer than the window from now. */
static bool
is_recent(const HaFlaps *flaps, int64_t now_s)
{
    return ABS(now_s - flaps->back_s[HA_FLAPS - 1]) < WINDOW_S;
}

static bool
too_many(const HaFlaps *flaps)
{
    return flaps->back_s[0] != 0 && flaps->back_s[HA_FLAPS - 1] - flaps->back_s[0] <= WINDOW_S;
}

void
round_node_back(HaRound *round, const char *node)
{
    GHashTable *all = round->status->flaps;

    /* One that nobody has known yet has not been away. */
    if (!g_hash_table_contains(round->status->nodes, node))
        return;
    HaFlaps *flaps = g_hash_table_lookup(all, node);
    if (flaps == NULL) {
        flaps = g_new0(HaFlaps, 1);
        g_hash_table_insert(all, g_strdup(node), flaps);
    }
    bool said = too_many(flaps);
    for (int i = 0; i + 1 < HA_FLAPS; i++)
        flaps->back_s[i] = flaps->back_s[i + 1];
    flaps->back_s[HA_FLAPS - 1] = MAX(round->world->wall_s, 1);
    if (too_many(flaps) && !said)
        round_emit(round, ha_event_new(HA_EVENT_NODE_FLAPS, HA_F_NODE, node, HA_F_TRIES,
                                       (int)HA_FLAPS, HA_F_SECONDS, (int)WINDOW_S, HA_F_END));
}

bool
round_flaps(const HaRound *round, const char *node)
{
    const HaFlaps *flaps = g_hash_table_lookup(round->status->flaps, node);

    return flaps != NULL && too_many(flaps) && is_recent(flaps, round->world->wall_s);
}

bool
round_link_flaps(const HaRound *round, const char *node)
{
    const HaNode *known = ha_world_node(round->world, node);

    return known != NULL && known->link_flaps;
}

void
round_settle_flaps(HaRound *round)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->status->flaps);

    for (guint i = 0; i < nodes->len; i++) {
        const HaFlaps *flaps = g_hash_table_lookup(round->status->flaps, nodes->pdata[i]);
        if (is_recent(flaps, round->world->wall_s))
            continue;
        if (too_many(flaps))
            round_emit(round,
                       ha_event_new(HA_EVENT_NODE_QUIET, HA_F_NODE, nodes->pdata[i], HA_F_END));
        g_hash_table_remove(round->status->flaps, nodes->pdata[i]);
    }
}
