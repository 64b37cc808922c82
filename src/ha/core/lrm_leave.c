#include "ha/core/lrm_priv.h"

/*
 * Hosts that go down together, as after a power failure that a battery bridges. Each that is done
 * early would take its vote with it, and the guests of the others would be ended in the middle of
 * their shutdown. So whoever is decisive stays until they are down.
 */

enum {
    SPREAD_MS = 2000, /* until all have said that they go down, too */
    ALONE_MS = 10000, /* nobody has: this is what somebody wants */
    MOST_MS = 15 * 60 * 1000,
};

static bool
goes_down(const HaWorld *world, const char *node)
{
    const HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, node);

    return lrm != NULL
           && (lrm->mode == HA_MODE_SHUTDOWN || lrm->mode == HA_MODE_RESTART
               || (lrm->mode == HA_MODE_MAINTENANCE
                   && !g_hash_table_contains(world->status->requests, node)));
}

/* Guests of other nodes that would be ended with their lease; @leaving: of one that goes down. */
static bool
others_guard(HaEnv *env, const HaWorld *world, bool *leaving)
{
    GHashTableIter iter;
    gpointer value;
    bool any = false;

    *leaving = false;
    g_hash_table_iter_init(&iter, world->configs); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaRun *run = ((HaConfig *)value)->run;
        const HaNode *node = run != NULL ? ha_world_node(world, run->node) : NULL;
        if (node == NULL || !node->online || g_str_equal(run->node, env->node)
            || ha_generation_none(run->guard) || g_strcmp0(node->boot, run->boot) != 0)
            continue;
        any = true;
        *leaving = *leaving || goes_down(world, run->node);
    }
    return any;
}

static bool
is_decisive(HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    int total = 0, left = 0;

    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        total += node->weight;
        if (node->online && !g_str_equal(node->name, env->node) && !goes_down(world, node->name))
            left += node->weight;
    }
    return !ha_world_goes_on(world, left, total);
}

bool
lrm_may_leave(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    int64_t since_ms = ha_elapsed_ms(lrm->told_to_leave, env->now(env));
    bool leaving;

    if (lrm->shutdown == HA_SHUTDOWN_DAEMON || !world->quorate || world->error != NULL
        || since_ms >= MOST_MS || !others_guard(env, world, &leaving))
        return true;
    if (since_ms < SPREAD_MS)
        return false;
    if (!is_decisive(env, world) || (!leaving && since_ms >= ALONE_MS))
        return true;
    if (!lrm->stays)
        lrm_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT,
                                   "delaying the shutdown until the other nodes' VMs are down: "
                                   "they would lose quorum without this node's vote",
                                   HA_F_END));
    lrm->stays = true;
    return false;
}

bool
lrm_has_nowhere_to_go(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);

    if (!lrm->shutdown_requested || lrm->shutdown == HA_SHUTDOWN_DAEMON
        || lrm->mode != HA_MODE_MAINTENANCE || !world->quorate || world->error != NULL
        || ha_elapsed_ms(lrm->told_to_leave, env->now(env)) < SPREAD_MS)
        return false;
    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        if (node->online && !g_str_equal(node->name, env->node) && !goes_down(world, node->name)
            && !g_hash_table_contains(world->status->requests, node->name)
            && ha_world_refusal(world, node->name) == NULL)
            return false;
    }
    return true;
}
