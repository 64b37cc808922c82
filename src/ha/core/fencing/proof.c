#include "ha/core/fencing/proof.h"

HaProof
ha_proof_of_death(const HaRun *run, const HaLeaseView *lease, const char *boot)
{
    if (run == NULL)
        return HA_DEAD_NO_RECORD;
    if (run->stated_dead)
        return HA_DEAD_STATED;
    if (run->power_off)
        return HA_DEAD_POWER;
    if (boot != NULL && g_strcmp0(boot, run->boot) != 0)
        return HA_DEAD_OTHER_BOOT;
    /* Unguarded: its node promised nobody to end it, so no lapse says anything about it. */
    if (!ha_generation_none(run->guard) && lease != NULL
        && ha_generation_compare(run->guard, lease->generation) < 0)
        return HA_DEAD_GUARD;
    return HA_ALIVE;
}

bool
ha_run_is_kept(const HaRun *run, const HaLeaseView *lease)
{
    return ha_generation_none(run->guard)
           || (lease != NULL && lease->state == HA_LEASE_HELD
               && ha_generation_compare(run->guard, lease->generation) == 0);
}
