#include "ha/core/fencing/unkillable.h"
#include "ha/core/insight/explain_priv.h"

/* The waits of a VM's LRM: obstacles, retries (lrm_attempts.c) and kills (unkillable.h). */

static void
explain_retry(Explain *explain, HaLrmWaitKind kind, const char *what)
{
    const HaLrmWait *wait = ha_lrm_wait(explain->world, explain->service->node, explain->sid, kind);
    int64_t left_s = wait != NULL ? wait->until_s - explain->world->wall_s : -1;

    if (left_s >= 0) {
        explain_wait(explain, HA_WAIT_BACKOFF, NULL, left_s * 1000,
                     "%s, in %" G_GINT64_FORMAT " s%s%s", what, left_s,
                     wait->why != NULL ? "; the last start failed: " : "",
                     wait->why != NULL ? wait->why : "");
    }
}

void
explain_attempts(Explain *explain)
{
    const HaConfig *config = explain->config;
    const char *node = explain->service->node;
    const char *lacks = ha_obstacles_at(config->obstacles, node)->start;

    if (!ha_config_fits(config, node)) {
        explain_wait(explain, HA_WAIT_OBSTACLE, NULL, -1, "its storage on %s", node);
    } else if (lacks != NULL) {
        explain_wait(explain, HA_WAIT_OBSTACLE, NULL, -1,
                     "what it needs on %s, or for another node that has it: %s", node, lacks);
    } else if (config->left_to_hook != NULL) {
        explain_wait(explain, HA_WAIT_OBSTACLE, NULL, -1,
                     "what it needs on %s, unless its pre-start hook creates that: %s", node,
                     config->left_to_hook);
    }
    if (ha_lrm_wait(explain->world, node, explain->sid, HA_LRM_WAIT_TURN) != NULL) {
        explain_wait(
            explain, HA_WAIT_ORDER, NULL, -1,
            "its turn in the start order after the cluster's shutdown, or a task that copies "
            "its disks");
    } else if (ha_lrm_wait(explain->world, node, explain->sid, HA_LRM_WAIT_TASK) != NULL) {
        explain_wait(explain, HA_WAIT_START_TASK, node, -1,
                     "its start task on %s, which takes unusually long", node);
    }
    explain_retry(explain, HA_LRM_WAIT_RETRY, "the next attempt to start it");
    explain_retry(explain, HA_LRM_WAIT_VERDICT, "HA to give up, as no attempt is left");
}

static void
wait_for_reset(Explain *explain, const char *node)
{
    const HaStatus *status = explain->world->status;
    const char *other = NULL;
    HaResetCost cost = ha_reset_cost(explain->world, status, node, &other);

    if (cost == HA_RESET_COSTS_QUORUM) {
        explain_wait(explain, HA_WAIT_KILL, NULL, -1,
                     "the return of another node: a reset of %s would cost the quorum", node);
    } else if (cost == HA_RESET_COSTS_MIGRATION) {
        explain_wait(explain, HA_WAIT_KILL, NULL, -1,
                     "the migration of %s, after which HA resets %s", other, node);
    } else if (cost == HA_RESET_COSTS_VM && ha_status_node(status, node) == HA_NODE_MAINTENANCE) {
        explain_wait(explain, HA_WAIT_RESET, node, -1,
                     "%s to stop or to leave %s: HA resets that node only then, and %s", other,
                     node,
                     ha_status_service(status, other) != NULL ? "cannot migrate that VM"
                                                              : "does not manage that VM");
    } else {
        explain_wait(explain, HA_WAIT_KILL, NULL, -1,
                     "the reset of %s, after which it starts on another node", node);
    }
}

bool
explain_unkillable(Explain *explain)
{
    const HaLrmWait *wait = ha_unkillable(explain->world, explain->config);
    const char *node = explain->service->node;

    if (wait == NULL || !ha_world_online(explain->world, node)
        || g_strcmp0(explain->config->run->node, node) != 0) {
        return false;
    }
    explain_say(explain, "it was killed on %s, but may still write to its disks: %s", node,
                wait->why != NULL ? wait->why : "it has not exited");
    if (explain->config->state != HA_REQUEST_STARTED) {
        explain_wait(explain, HA_WAIT_RESET, node, -1,
                     "its process to exit: HA resets no node for a VM that is to stay stopped");
    } else if (explain->world->status->disarm_mode != NULL) {
        explain_wait(explain, HA_WAIT_DISARMED, NULL, -1, "HA to be armed again");
    } else if (!wait->overdue) {
        explain_wait(explain, HA_WAIT_KILL, NULL, -1, "its process to exit, for %d s at most",
                     HA_KILL_PATIENCE_MS / 1000);
    } else if (!round_can_recover(ha_view_round(explain->view), explain->service)) {
        explain_wait(explain, HA_WAIT_RESET, node, -1,
                     "its process to exit: HA does not reset %s, because no other node could "
                     "start the VM without your consent",
                     node);
    } else {
        wait_for_reset(explain, node);
    }
    return true;
}
