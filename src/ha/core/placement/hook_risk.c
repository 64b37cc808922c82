#include "ha/core/placement/placement.h"
#include "ha/core/fencing/unkillable.h"

/*
 * Nodes that lack a bridge or device which the VM's hook script may create. Only a start shows
 * whether it does, so they are a last resort. A newer replica counts for more: if the start fails
 * there, the VM takes its data along to the next node.
 */

static bool
has_risk(const HaConfig *config, const char *node)
{
    return config != NULL && ha_obstacles_at(config->obstacles, node)->risk != NULL;
}

/* The LRM reports that once another node has had all that the VM needs for a while. */
static bool
hook_has_failed(const HaRound *round, const HaService *service, const HaConfig *config)
{
    if (config == NULL || config->left_to_hook == NULL || config->run != NULL
        || service->state != HA_STATE_STARTED)
        return false;
    const HaLrmWait *wait =
        ha_lrm_wait(round->world, service->node, service->sid, HA_LRM_WAIT_OBSTACLE);
    return wait != NULL && wait->overdue;
}

/* @other has all that @service needs, and would recover no older data than @node. */
static bool
is_safer_for(HaRound *round, const HaService *service, const char *other, const char *node)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config == NULL)
        return true;
    return !has_risk(config, other) && round_is_fit(round, service, other)
           && (config->copies == NULL || !round_is_lost(round, service)
               || ha_copies_compare(config->copies, ha_disks_home(config, service->node), other,
                                    node)
                      >= 0);
}

static bool
is_safer_for_partners(HaRound *round, const HaService *service, const char *other, const char *node)
{
    GPtrArray *sids = ha_affinity_together(round->crm->affinity, service->sid);

    for (guint i = 0; sids != NULL && i < sids->len; i++) {
        const HaService *partner = ha_status_service(round->status, sids->pdata[i]);

        if (partner != NULL && !is_safer_for(round, partner, other, node))
            return false;
    }
    return true;
}

static bool
has_failed_on(const HaService *service, const char *node)
{
    return service->failed_nodes != NULL
           && g_ptr_array_find_with_equal_func(service->failed_nodes, node, g_str_equal, NULL);
}

bool
round_has_safer_node(HaRound *round, const HaService *service, const char *node)
{
    const HaConfig *config = round_config(round, service->sid);

    if (g_strcmp0(service->node, node) == 0 ? !hook_has_failed(round, service, config)
                                            : !has_risk(config, node))
        return false;
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);

    for (guint i = 0; i < ha_usage_nodes(round->usage); i++) {
        const char *other = ha_usage_node_name(round->usage, i);

        if (g_strcmp0(service->node, other) != 0 && !has_failed_on(service, other)
            && ha_group_priority(group, other) != HA_FORBIDDEN
            && !g_hash_table_contains(apart, other) && is_safer_for(round, service, other, node)
            && is_safer_for_partners(round, service, other, node))
            return true;
    }
    return false;
}
