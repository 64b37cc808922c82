#include "ha/core/crm/crm_priv.h"
#include "ha/core/fencing/unkillable.h"

/* The CRM's part in the reset of a node on which a VM cannot be killed (unkillable.h). */

static const HaLrmWait *
awaited_kill(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    const HaLrmWait *wait = ha_unkillable(round->world, config);

    return wait != NULL && g_strcmp0(config->run->node, service->node) == 0
                   && round_request(round, service->sid) == HA_REQUEST_STARTED
                   && (service->state == HA_STATE_STARTED
                       || service->state == HA_STATE_REQUEST_STOP)
               ? wait
               : NULL;
}

bool
service_awaits_kill(HaRound *round, HaService *service)
{
    if (awaited_kill(round, service) == NULL) {
        return false;
    }
    service->running = false;
    service_load(round, service);
    if (round_node_lost(round, service->node)) {
        service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
    }
    return true;
}

/* Returns: (nullable): a service that waits for a kill on @node; with @gains, only one that another
 * node could start after a reset */
static const HaService *
find_overdue(HaRound *round, const char *node, bool gains)
{
    const HaLrmStatus *lrm = g_hash_table_lookup(round->world->lrm, node);

    if (lrm == NULL || lrm->waits == NULL || !ha_world_online(round->world, node)) {
        return NULL;
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->waits);
    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(round->status, sids->pdata[i]);
        const HaLrmWait *wait = service != NULL && g_strcmp0(service->node, node) == 0
                                    ? awaited_kill(round, service)
                                    : NULL;

        if (wait != NULL && (!gains || (wait->overdue && round_can_recover(round, service)))) {
            return service;
        }
    }
    return NULL;
}

/* An evacuation lasts until the VM has exited: it takes memory from the other nodes, and would
 * otherwise end and begin in turn. */
static void
escalate_node(HaRound *round, const char *node)
{
    HaReset before = ha_status_reset(round->status, node), next = HA_RESET_NONE;
    const HaService *service = find_overdue(round, node, true);

    if (service != NULL) {
        HaResetCost cost = ha_reset_cost(round->world, round->status, node, NULL);

        next = cost == HA_RESET_IS_FREE        ? HA_RESET_ORDERED
               : cost == HA_RESET_COSTS_QUORUM ? HA_RESET_NONE
                                               : HA_RESET_EVACUATING;
    }
    if (next == HA_RESET_NONE && before != HA_RESET_NONE
        && find_overdue(round, node, false) != NULL) {
        next = HA_RESET_EVACUATING;
    }
    if (next == before) {
        return;
    }
    ha_status_set_reset(round->status, node, next);
    if (next == HA_RESET_ORDERED) {
        round_report(round, service->sid, "cannot be killed on %s: resetting that node", node);
    } else if (before == HA_RESET_NONE) {
        round_report(round, service->sid,
                     "cannot be killed on %s: migrating the other VMs away, to reset that node",
                     node);
    }
}

void
round_escalate(HaRound *round)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->status->nodes);

    if (round->status->disarm_mode != NULL) {
        g_hash_table_remove_all(round->status->resets);
        return;
    }
    for (guint i = 0; i < nodes->len; i++) {
        escalate_node(round, nodes->pdata[i]);
    }
}
