#include "ha/core/crm/crm_invariants.h"
#include "ha/core/fencing/proof.h"

const char *
crm_find_violation(const Crm *crm)
{
    bool is_master = crm->state == CRM_MASTER;

    if (is_master && !crm->has_lease) {
        return "the master has no lease";
    }
    if (is_master != (crm->status != NULL)) {
        return "the CRM must have a status exactly while it is master";
    }
    if (crm->commit_pending != (crm->events != NULL)) {
        return "events must be held back exactly while a commit is pending";
    }
    /* The other CRMs commit too, but only their fence runs against a lost master. */
    if ((crm->commit_pending && is_master) != (crm->next != NULL)) {
        return "a next status must exist exactly while the master's commit is pending";
    }
    if (crm->left && !crm->shutdown_requested) {
        return "the CRM exits without a request";
    }
    return NULL;
}

/* An LRM acts on each uid once, and the master finds its result by the uid. */
static const char *
check_uids(const HaRound *round)
{
    g_autofree char *generation = ha_generation_text(round->crm->lease.generation);
    g_autofree char *prefix = g_strconcat(generation, "-", NULL);
    g_autoptr(GHashTable) issued = g_hash_table_new(g_str_hash, g_str_equal);
    g_autofree const HaService **services = q_sorted_values(round->status->services);

    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        const HaService *before = ha_status_service(round->world->status, service->sid);

        if (before != NULL && before->state == service->state) {
            continue;
        }
        if (service->uid == NULL || !g_str_has_prefix(service->uid, prefix)) {
            return "a service has changed its state without a uid of this master";
        }
        if (!g_hash_table_add(issued, service->uid)) {
            return "two services have got the same uid";
        }
    }
    return NULL;
}

/* S44: a VM that has a run record is recovered only if that run is proven dead, and the commit is
 * conditional on the fenced lease. */
static const char *
check_recovery(const HaWorld *world, const HaChange *change)
{
    const HaConfig *config = ha_world_config(world, change->sid);
    const HaRun *run = config != NULL ? config->run : NULL;

    if (run == NULL) {
        return NULL;
    }
    const HaLeaseView *lease = ha_world_agent_lease(world, run->node);
    const HaNode *node = ha_world_node(world, run->node);
    if (lease == NULL || lease->state != HA_LEASE_FENCED
        || ha_proof_of_death(run, lease, node != NULL ? node->boot : NULL) == HA_ALIVE) {
        return "a VM is recovered that is not proven dead";
    }
    if (!change->fenced || g_strcmp0(change->node, run->node) != 0
        || ha_generation_compare(change->generation, lease->generation) != 0) {
        return "a recovery is not conditional on the fenced lease";
    }
    return NULL;
}

const char *
round_find_violation(const HaRound *round)
{
    const char *violation = check_uids(round);

    for (guint i = 0; violation == NULL && i < round->commit->changes->len; i++) {
        const HaChange *change = round->commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_RECOVER) {
            violation = check_recovery(round->world, change);
        } else if (change->kind == HA_CHANGE_GIVE && round_power_pending(round, change->node)) {
            /* S36: a late power-off would kill the VMs that the node starts. */
            violation = "a node gets its lease back while its power may still be cut";
        }
    }
    return violation;
}
