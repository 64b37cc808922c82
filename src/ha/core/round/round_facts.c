#include "ha/core/fencing/proof.h"
#include "ha/core/round/round_state.h"

/* What the snapshot shows of fence runs, disarming and dead VMs. Placement needs these facts too.
 */

bool
round_power_pending(const HaRound *round, const char *node)
{
    const HaOff *off = ha_world_off(round->world, node);

    return off != NULL && off->state == HA_OFF_RUNNING;
}

bool
round_power_lied(const HaRound *round, const char *node)
{
    const HaOff *off = ha_world_off(round->world, node);
    const HaNode *seen = ha_world_node(round->world, node);

    return off != NULL && off->state == HA_OFF_DONE && seen != NULL && seen->online
           && g_strcmp0(seen->boot, off->boot) == 0;
}

/* Who still has its lease is reset if it is cut off now, whatever it means to do. */
bool
round_has_disarmed(const HaRound *round, const char *node)
{
    const HaLrmStatus *lrm = g_hash_table_lookup(round->world->lrm, node);
    HaMode mode;

    return round_mode(round, node, &mode) && mode == HA_MODE_DISARM && lrm != NULL
           && g_strcmp0(lrm->state, "wait_for_agent_lock") == 0;
}

bool
service_is_proven_dead(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config == NULL || config->run == NULL) {
        return true;
    }
    const HaLeaseView *lease = ha_world_agent_lease(round->world, config->run->node);
    const HaNode *node = ha_world_node(round->world, config->run->node);
    return lease != NULL && lease->state == HA_LEASE_FENCED
           && !round_awaits_resume(round, config->run)
           && ha_proof_of_death(config->run, lease, node != NULL ? node->boot : NULL) != HA_ALIVE;
}
