#include "cfs/core/replica_priv.h"

/*
 * S59: after a time without a majority, this voter counts L again from its next OPEN. Nodes that
 * return a little later than the first majority then still hold their leases, and resume their
 * suspended VMs.
 */

static bool
is_present(const ConfigVoter *voter, gconstpointer replica)
{
    return replica_member(replica, voter->node_id) != NULL;
}

static bool
is_ha_lease(const char *name)
{
    return g_str_has_prefix(name, "ha_");
}

void
grace_leave_view(Replica *r)
{
    const Config *config = replica_config(r);

    if (r->in_view && !r->grace.view_opened && config != NULL
        && config_weigh(config, is_present, r) != CONFIG_MORE)
        r->grace.is_due = true;
    r->grace.view_opened = false;
}

/* Renewals arrive every r for as long as a majority exists, so K without one shows that there was
 * none, even if Corosync never installed a smaller view. */
void
grace_note_renewal(Replica *r, const char *name, const LeaseClock *clock)
{
    if (replica_is_ready(r) && is_ha_lease(name)) {
        r->grace.renewed = r->now;
        r->grace.hold_ms = clock->hold.hold_ms;
    }
}

void
grace_open(Replica *r)
{
    Grace *grace = &r->grace;
    bool was_silent =
        grace->hold_ms > 0 && clocks_elapsed_voter(&grace->renewed, &r->now) >= grace->hold_ms;

    if (grace->is_due || was_silent) {
        lease_restart_clocks(r);
        grace->began = r->now;
        grace->has_begun = true;
    }
    grace->is_due = false;
    grace->hold_ms = 0;
    grace->view_opened = true;
}

bool
replica_in_grace(const Replica *r, const Clocks *now)
{
    if (!r->grace.has_begun)
        return false;
    int64_t elapsed_ms = clocks_elapsed_voter(&r->grace.began, now);
    g_autoptr(GPtrArray) names = replica_lease_names(r);
    for (guint i = 0; i < names->len; i++) {
        LeaseView lease;
        /* A lease without a holder keeps its last L, whatever the settings are now (S61). */
        if (is_ha_lease(names->pdata[i]) && replica_lease(r, names->pdata[i], now, &lease)
            && lease.state == LEASE_HELD && elapsed_ms < lease.lapse_ms)
            return true;
    }
    return false;
}
