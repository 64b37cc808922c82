#include "sim/fast/fast_priv.h"

/*
 * cfsd refuses every commit that recovers one of a third of the VMs, as it does if their files make
 * the update too large. A9: the master finds them, and the other VMs do not wait.
 */

enum {
    REFUSAL_BLOCKS_NOTHING = 55, /* the invariant */
    BLOCKED_COMMITS_MAX = 12,    /* a retry, and halving from 256 recoveries to one */
};

void
begin_refusal(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast->refusals[plan->what % G_N_ELEMENTS(fast->refusals)]++;
    fast_say(fast, host, "commits that recover a third of the VMs are refused");
}

void
end_refusal(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast->refusals[plan->what % G_N_ELEMENTS(fast->refusals)]--;
}

bool
refusal_accepts(Fast *fast, const HaCommit *commit, GError **error)
{
    int refused = 0, others = 0;

    if (commit->status == NULL) { /* no round of a master */
        return true;
    }
    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_RECOVER) {
            bool hit = fast->refusals[ha_sid_vmid(change->sid) % G_N_ELEMENTS(fast->refusals)] > 0;

            refused += hit;
            others += !hit;
        }
    }
    if (refused == 0 || ha_generation_compare(commit->generation, fast->blocked_master) != 0) {
        fast->blocked_commits = 0;
        fast->blocked_master = commit->generation;
    }
    if (refused > 0 && others > 0 && ++fast->blocked_commits > BLOCKED_COMMITS_MAX) {
        fast_violate(fast, REFUSAL_BLOCKS_NOTHING, "a refused recovery blocks %d others", others);
    }
    return refused == 0 || q_set_error(error, Q_ERROR_FULL, "the update is too large");
}
