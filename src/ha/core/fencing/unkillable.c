#include "ha/core/fencing/unkillable.h"
#include "base/sorted.h"
#include "ha/core/fencing/proof.h"

const HaLrmWait *
ha_lrm_wait(const HaWorld *world, const char *node, const char *sid, HaLrmWaitKind kind)
{
    const HaLrmStatus *lrm = node != NULL ? g_hash_table_lookup(world->lrm, node) : NULL;

    return lrm != NULL ? ha_lrm_waits_find(lrm->waits, sid, kind) : NULL;
}

/* In the present boot of @node. */
static bool
is_recorded_on(const HaWorld *world, const HaConfig *config, const char *node)
{
    const HaNode *info = ha_world_node(world, node);

    return config->run != NULL && info != NULL && g_str_equal(config->run->node, node)
           && g_strcmp0(config->run->boot, info->boot) == 0;
}

const HaLrmWait *
ha_unkillable(const HaWorld *world, const HaConfig *config)
{
    const HaLrmWait *wait =
        config != NULL && config->run != NULL
            ? ha_lrm_wait(world, config->run->node, config->sid, HA_LRM_WAIT_KILL)
            : NULL;

    /* A blocked LRM cannot withdraw its report, but its lease ends all the same. */
    return wait != NULL && is_recorded_on(world, config, config->run->node)
                   && ha_run_is_kept(config->run, ha_world_agent_lease(world, config->run->node))
               ? wait
               : NULL;
}

/* ------------------------------------------------------------------ the cost of a reset */

static bool
keeps_quorum(const HaWorld *world, const HaStatus *status, const char *without)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    int total = 0, left = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        const char *name = nodes[i]->name;

        total += nodes[i]->weight;
        if (nodes[i]->online && !g_str_equal(name, without) && !ha_world_goes_down(world, name)
            && ha_status_reset(status, name) != HA_RESET_ORDERED) {
            left += nodes[i]->weight;
        }
    }
    return ha_world_goes_on(world, left, total);
}

/* An HA VM that has lost its disks does no work either, and is recovered after the reset. */
static bool
works_on(const HaWorld *world, const HaStatus *status, const HaConfig *config, const char *node)
{
    bool has_lost_disks = ha_status_service(status, config->sid) != NULL
                          && (config->disks.fault != NULL || ha_config_leaves(config, node));

    return is_recorded_on(world, config, node) && !has_lost_disks
           && ha_unkillable(world, config) == NULL;
}

HaResetCost
ha_reset_cost(const HaWorld *world, const HaStatus *status, const char *node, const char **sid)
{
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);
    HaResetCost cost = HA_RESET_IS_FREE;

    if (!keeps_quorum(world, status, node)) {
        return HA_RESET_COSTS_QUORUM;
    }
    for (guint i = 0; configs[i] != NULL && cost != HA_RESET_COSTS_MIGRATION; i++) {
        const HaService *service = ha_status_service(status, configs[i]->sid);
        const char *target = service != NULL ? service->target : NULL;

        if (!works_on(world, status, configs[i], node) && g_strcmp0(target, node) != 0) {
            continue;
        }
        cost = target != NULL ? HA_RESET_COSTS_MIGRATION : HA_RESET_COSTS_VM;
        if (sid != NULL) {
            *sid = configs[i]->sid;
        }
    }
    return cost;
}
