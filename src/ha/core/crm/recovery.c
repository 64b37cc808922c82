#include "ha/core/crm/crm_priv.h"
#include "guest/operation/core/table.h"
#include "ha/core/fencing/proof.h"
#include "ha/core/model/order.h"
#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/view.h"
#include <string.h>

/* A service whose node is lost: whether it is proven to have ended there, and where it goes then.
 */

/* It was never dead: its node came back with it before anything was proven, or it had arrived on
 * another node, and the one that moved it was lost before it could say so. */
static bool
is_alive(HaRound *round, const HaConfig *config)
{
    const HaNode *node = ha_world_node(round->world, config->run->node);

    return round_online(round, config->run->node) && node != NULL
           && g_strcmp0(node->boot, config->run->boot) == 0
           && g_strcmp0(config->node, config->run->node) == 0
           && ha_run_is_kept(config->run, ha_world_agent_lease(round->world, config->run->node));
}

static void
adopt(HaRound *round, HaService *service, const char *node, const char *cause)
{
    round_emit(round, ha_event_new(HA_EVENT_SERVICE_RECOVERED, HA_F_SID, service->sid, HA_F_FROM,
                                   service->node, HA_F_TO, node, HA_F_CAUSE, cause, HA_F_END));
    service->loss = HA_LOSS_NONE;
    service_set(round, service,
                round_request(round, service->sid) == HA_REQUEST_STARTED ? HA_STATE_STARTED
                                                                         : HA_STATE_REQUEST_STOP,
                node, NULL, -1);
}

/* Its migration was committed, and the source was lost before it reported that. The local disks are
 * on the target now; those on the source are older, or deleted. */
static bool
has_moved_with_disks(const HaService *service, const HaConfig *config)
{
    return config->copies != NULL && config->node != NULL
           && !g_str_equal(config->node, service->node)
           && (config->run == NULL || g_str_equal(config->run->node, config->node));
}

/* S44: proven dead under a lease that is nobody's, or nothing on record at all. */
static bool
may_recover(HaRound *round, HaService *service, const HaConfig *config, HaChange *change)
{
    const HaRun *run = config->run;

    if (run == NULL)
        return true;
    const HaLeaseView *lease = ha_world_agent_lease(round->world, run->node);
    const HaNode *node = ha_world_node(round->world, run->node);
    HaProof proof = ha_proof_of_death(run, lease, node != NULL ? node->boot : NULL);

    if (proof == HA_ALIVE && is_alive(round, config)) {
        adopt(round, service, run->node, "alive");
        return false;
    }
    if (round_awaits_resume(round, run))
        return false;
    if (lease == NULL || lease->state != HA_LEASE_FENCED) {
        /* Its node had it again, and clears the record, if anybody there can; or is lost once more.
         */
        if (round_refusal(round, run->node) != NULL && ha_world_online(round->world, run->node))
            round_take_lease(round, run->node);
        else
            round_node_lost(round, run->node);
        return false;
    }
    if (proof == HA_ALIVE) {
        if (g_hash_table_add(round->crm->unplaced, g_strdup(service->sid)))
            round_emit(round, ha_event_new(HA_EVENT_RECOVERY_UNPROVEN, HA_F_SID, service->sid,
                                           HA_F_NODE, run->node, HA_F_END));
        return false;
    }
    change->fenced = true;
    change->generation = lease->generation;
    g_free(change->node);
    change->node = g_strdup(run->node);
    return true;
}

static void
clear_leftover_lock(HaRound *round, HaService *service, HaConfig *config)
{
    if (config->lock == NULL || !operation_lock_is_cleared(config->lock))
        return;
    round_emit(round, ha_event_new(HA_EVENT_LEFTOVER_LOCK_REMOVED, HA_F_LOCK, config->lock,
                                   HA_F_SID, service->sid, HA_F_END));
    HaChange *change = ha_commit_add(round->commit, HA_CHANGE_CLEAR_LOCK, service->sid);
    change->text = g_strdup(config->lock);
    change->from = g_strdup(config->node);
    change->version = config->version;
    g_clear_pointer(&config->lock, g_free);
}

static void
no_recovery_node(HaRound *round, HaService *service)
{
    if (g_hash_table_add(round->crm->unplaced, g_strdup(service->sid))) {
        g_autoptr(HaView) view = ha_view_of_round(round, NULL);
        g_autofree char *why = ha_view_unplaced_text(view, service);
        round_emit(round, ha_event_new(HA_EVENT_NO_RECOVERY_NODE, HA_F_SID, service->sid, HA_F_NODE,
                                       service->node, HA_F_REASON, why, HA_F_END));
    }
    if (round_request(round, service->sid) == HA_REQUEST_DISABLED) {
        g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
        service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
    }
}

static HaEvent *
hold_event(const HaConfig *config, const char *node, HaHold hold, int loss_s)
{
    const HaCopy *copy = g_hash_table_lookup(config->copies, node);

    if (hold == HA_HOLD_MAX_LOSS)
        return ha_event_new(HA_EVENT_RECOVERY_HELD, HA_F_SID, config->sid, HA_F_NODE, node,
                            HA_F_SECONDS, loss_s, HA_F_END);
    return ha_event_new(hold == HA_HOLD_DOUBT ? HA_EVENT_COPY_IN_DOUBT
                                              : HA_EVENT_COPY_NEEDS_CONSENT,
                        HA_F_SID, config->sid, HA_F_NODE, node, HA_F_REASON,
                        hold == HA_HOLD_DOUBT ? copy->doubt : ha_hold_text(hold), HA_F_END);
}

static bool
may_use_copy(HaRound *round, HaService *service, const HaConfig *config, const char *node)
{
    int64_t loss_s = 0;

    if ((round->approvals >= HA_HISTORIES_MAX && !round->crm->predicts)
        || round_waits_for_copy(round, service, node))
        return false;
    HaHold hold = round_copy_hold(round, service, node, &loss_s);
    int seconds = (int)MIN(loss_s, G_MAXINT);
    if (hold != HA_HOLD_NONE) {
        if (service->loss != HA_LOSS_HELD)
            round_emit(round, hold_event(config, node, hold, seconds));
        service->loss = HA_LOSS_HELD;
        return false;
    }
    HaEventKind used =
        ha_copies_lossless(config->copies, node) ? HA_EVENT_COPY_IN_SYNC : HA_EVENT_COPY_USED;
    round_emit(round,
               ha_event_new(used, HA_F_SID, service->sid, HA_F_NODE, node, HA_F_SECONDS, seconds,
                            HA_F_WAITED, round_copy_waited_s(round, service, node), HA_F_END));
    round_predict_copy_wait(round, service, node);
    round->approvals++;
    return true;
}

/* G8: its node is healthy, so an administrator may be repairing the disks, and a lock is that of a
 * live task. */
static bool
is_left_for_repair(HaRound *round, HaService *service, const HaConfig *config)
{
    if (config->disks.fault == NULL || config->run != NULL
        || !ha_world_online(round->world, config->node))
        return false;
    HaRequest request = round_request(round, service->sid);
    if (request != HA_REQUEST_DISABLED
        && !(request == HA_REQUEST_STOPPED && config->disks.replaced))
        return ha_config_is_locked(config);
    service->loss = HA_LOSS_NONE;
    service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
    return true;
}

/* A VM that cannot leave may stay on a node in maintenance, also across a reboot of that node.
 * round_newer_copy() does the same for local disks. */
static bool
may_restart_in_maintenance(HaRound *round, HaService *service, const HaConfig *config)
{
    return config != NULL && config->copies == NULL && !group_plan_waits(round, service)
           && round_could_host_in_maintenance(round, service, service->node);
}

void
service_recover(HaRound *round, HaService *service)
{
    service_recover_to(round, service, NULL);
}

void
service_recover_to(HaRound *round, HaService *service, const char *target)
{
    const HaConfig *config = round_config(round, service->sid);
    HaChange conditions = { 0 };
    const char *cause = NULL;

    if (config != NULL && has_moved_with_disks(service, config)) {
        adopt(round, service, config->node, "moved");
        return;
    }
    if (config != NULL
        && (is_left_for_repair(round, service, config)
            || !may_recover(round, service, config, &conditions)))
        return;
    if (!round->crm->predicts
        && !commit_parts_may_recover(&round->crm->parts, round->commit, service->sid)) {
        g_free(conditions.node);
        return; /* the next round follows this commit at once */
    }
    const char *chosen = target != NULL ? target : round_choose_anew(round, service, &cause);
    if (chosen == NULL && may_restart_in_maintenance(round, service, config))
        chosen = service->node;
    if (chosen == NULL) {
        g_free(conditions.node);
        if (!group_plan_waits(round, service))
            no_recovery_node(round, service);
        return;
    }
    bool uses_copy = config != NULL && config->copies != NULL
                     && g_strcmp0(ha_disks_home(config, service->node), chosen) != 0;
    if (uses_copy && !may_use_copy(round, service, config, chosen)) {
        g_free(conditions.node);
        return;
    }
    service->loss = HA_LOSS_NONE;
    g_autofree char *to = g_strdup(chosen);
    round_emit(round, ha_event_new(HA_EVENT_SERVICE_RECOVERED, HA_F_SID, service->sid, HA_F_FROM,
                                   service->node, HA_F_TO, to, HA_F_CAUSE, cause, HA_F_END));
    const char *warning = config != NULL ? ha_obstacles_at(config->obstacles, to)->warning : NULL;
    if (warning != NULL)
        round_report(round, service->sid, "%s", warning);
    if (config != NULL && config->node != NULL) {
        HaConfig *changed = round_change_config(round, service->sid);
        clear_leftover_lock(round, service, changed);
        if (uses_copy || !g_str_equal(changed->node, to)) {
            HaChange *change = ha_commit_add(round->commit, HA_CHANGE_RECOVER, service->sid);
            change->from = g_strdup(changed->node);
            change->to = g_strdup(to);
            change->version = changed->version;
            change->sync_version = ha_copies_sync_version(changed->copies, to);
            change->fenced = conditions.fenced;
            change->generation = conditions.generation;
            change->node = g_steal_pointer(&conditions.node);
            if (uses_copy)
                ha_disks_approval(changed, change);
            g_clear_pointer(&changed->disks.fault, g_free);
            g_free(changed->node);
            changed->node = g_strdup(to);
        }
    }
    g_free(conditions.node);
    service_set(round, service,
                round_request(round, service->sid) == HA_REQUEST_STARTED ? HA_STATE_STARTED
                                                                         : HA_STATE_REQUEST_STOP,
                to, NULL, -1);
}
