#include "base/hold_id.h"
#include "base/plural.h"
#include "ha/core/crm/frozen.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/fencing/proof.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/insight/explain_priv.h"
#include "ha/core/model/ends.h"
#include "ha/core/model/order.h"
#include "ha/core/placement/planned_move_priv.h"

/* What a resource does in each state, and what it waits for. waits.c has the remedies. */

/* ------------------------------------------------------------------ waiting for leases */

static int64_t
lease_left_ms(const Explain *explain, const char *name)
{
    const int64_t *left = explain->facts->lease_left != NULL
                              ? g_hash_table_lookup(explain->facts->lease_left, name)
                              : NULL;
    return left != NULL ? *left : -1;
}

static void
wait_for_power(Explain *explain, const char *node)
{
    bool can =
        ha_fence_any_trusted(explain->world->fence_text, explain->world->fence_status_text, node);

    explain_wait(
        explain, HA_WAIT_POWER_OFF, node, -1,
        "a fence device to confirm that %s is off: datacenter.cfg says 'fencing: hardware'%s", node,
        can ? "" : ", and no tested device can power it off");
}

static void
wait_for_fence(Explain *explain, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(explain->world, node);
    g_autofree char *name = ha_agent_lease(node);
    int64_t left_ms = lease_left_ms(explain, name);
    const HaNode *info = ha_world_node(explain->world, node);

    if (ha_world_online(explain->world, node)) {
        explain_wait(explain, HA_WAIT_FENCE, NULL, -1,
                     "%s is back: it is not fenced, and its services continue there", node);
    } else if (lease == NULL || lease->state == HA_LEASE_FREE) {
        explain_wait(explain, HA_WAIT_FENCE, NULL, -1,
                     "fence of %s: it holds no lease, so the CRM takes it over", node);
    } else if (lease->state == HA_LEASE_FENCED) {
        explain_wait(explain, HA_WAIT_FENCE, NULL, -1, "recovery: %s is fenced", node);
    } else if (info != NULL && info->in_grace) {
        explain_wait(explain, HA_WAIT_GRACE, NULL, left_ms,
                     "the grace after an outage, %" G_GINT64_FORMAT
                     " s left: %s may still return and "
                     "resume it",
                     (MAX(left_ms, 0) + 999) / 1000, node);
    } else if (round_power_only(ha_view_round(explain->view), node)) {
        wait_for_power(explain, node);
    } else if (left_ms > 0) {
        explain_wait(explain, HA_WAIT_FENCE, NULL, left_ms,
                     "fence of %s: lease expires in %" G_GINT64_FORMAT ".%d s", node,
                     left_ms / 1000, (int)(left_ms % 1000 / 100));
    } else {
        int tenths = (MAX(explain->timing->lapse_ms, lease->times.lapse_ms) + 99) / 100;
        explain_wait(
            explain, HA_WAIT_FENCE, NULL, -1,
            "fence of %s: its lease of at most %d.%d s must have expired on every voting node",
            node, tenths / 10, tenths % 10);
    }
}

/* The manager alone moves anything. */
static void
wait_for_manager(Explain *explain)
{
    const HaLeaseView *lease = g_hash_table_lookup(explain->world->leases, HA_MANAGER_LEASE);
    const char *master = explain->world->status->master_node;

    if (!explain->world->quorate) {
        explain_wait(
            explain, HA_WAIT_QUORUM, NULL, -1,
            "quorum: this node (%s) sees no majority of the cluster and makes no decisions; "
            "its HA VMs do not keep running once its lease expires",
            explain->facts->node);
        return;
    }
    if (lease != NULL && lease->state == HA_LEASE_HELD
        && ha_world_online(explain->world, lease->node))
        return;
    int64_t left_ms = lease_left_ms(explain, HA_MANAGER_LEASE);
    if (lease != NULL && lease->state == HA_LEASE_HELD && left_ms > 0)
        explain_wait(explain, HA_WAIT_MASTER_LEASE, NULL, left_ms,
                     "a master: the lease of the last one, on %s, expires in %" G_GINT64_FORMAT
                     ".%d s",
                     lease->node, left_ms / 1000, (int)(left_ms % 1000 / 100));
    else
        explain_wait(explain, HA_WAIT_NO_MASTER, NULL, -1,
                     "a master: no node holds the lease%s%s; check that quorate-crmd runs on the "
                     "online nodes",
                     master != NULL ? ", the last was on " : "", master != NULL ? master : "");
}

static void
wait_for_arm(Explain *explain)
{
    explain_wait(explain, HA_WAIT_DISARMED, NULL, -1, "HA to be armed again");
}

static void
wait_for_brake(Explain *explain)
{
    if (ha_world_most_are_away(explain->world))
        explain_wait(
            explain, HA_WAIT_FENCE, NULL, -1,
            "a second check: most of the cluster is offline, and is fenced only if the next "
            "round confirms that");
}

/* ------------------------------------------------------------------ by state */

static void
explain_lost(Explain *explain)
{
    const char *node = explain->service->node;

    explain_say(
        explain,
        "its node %s is offline, and it may still run there: it starts elsewhere only after that "
        "node is fenced",
        node);
    wait_for_brake(explain);
    wait_for_fence(explain, node);
}

static void
explain_planned_move(Explain *explain)
{
    HaRound *round = ha_view_round(explain->view);
    const HaService *service = explain->service;
    const char *target = NULL;

    if (explain->config == NULL || explain->world->status->disarm_mode != NULL)
        return;
    g_autofree char *shortage = round_move_lacks_memory(round, service, &target);
    g_autofree char *lock = shortage == NULL ? round_move_wait(round, service, &target) : NULL;
    if (shortage != NULL)
        explain_wait(explain, HA_WAIT_MOVE_MEMORY, target, -1,
                     "memory on %s before it migrates there: %s", target, shortage);
    else if (lock != NULL)
        explain_wait(explain, explain->config->lock != NULL ? HA_WAIT_LOCK : HA_WAIT_OBSTACLE,
                     service->node, -1, "the end of a lock before it migrates to %s: %s", target,
                     lock);
    else
        explain_locked_partner(explain);
}

static bool
cannot_leave(Explain *explain)
{
    HaRound *round = ha_view_round(explain->view);

    return round_node(round, explain->service->node) == HA_NODE_MAINTENANCE
           && round_choose(round, explain->service, HA_PREFER_STAY) == NULL;
}

/* On its way from or to a node in maintenance, and what is in that way. */
static void
explain_home(Explain *explain)
{
    const HaService *service = explain->service;
    const HaOwnMove *move = service->own_move;
    const char *home = service->maintenance_node;
    bool failback = explain->config == NULL || explain->config->failback;

    if (ha_world_goes_down(explain->world, service->node))
        explain_say(explain, "%s is shutting down or restarting its LRM", service->node);
    if (home != NULL && g_str_equal(home, service->node) && cannot_leave(explain))
        explain_wait(explain, HA_WAIT_CANNOT_LEAVE, home, -1,
                     "a node that can take it; until then it stays on %s, which is in maintenance",
                     home);
    else if (home != NULL && g_str_equal(home, service->node))
        explain_say(explain, "%s is in maintenance: it has to leave%s", home,
                    failback ? ", and returns afterwards" : "");
    else if (home != NULL && failback)
        explain_say(explain, "it came from %s, %s", home,
                    !ha_world_online(explain->world, home)
                        ? "which is offline; it returns when that node is back"
                    : ha_status_node(explain->world->status, home) == HA_NODE_MAINTENANCE
                        ? "which is in maintenance; it returns afterwards"
                        : "whose maintenance is over; it returns if its rules allow that");
    if (move == NULL || move->failed == 0)
        return;
    int64_t left_s = MAX(move->again_s - explain->world->wall_s, 0);
    explain_wait(explain, HA_WAIT_BACKOFF, NULL, left_s * 1000,
                 "the next attempt to migrate it to %s, in %" G_GINT64_FORMAT " s; %d failed%s%s",
                 move->to, left_s, move->failed, move->why != NULL ? ", the last one: " : "",
                 move->why != NULL ? move->why : "");
}

/* What its local manager waits for before it starts the service (order.h). */
static void
explain_order(Explain *explain)
{
    const HaConfig *config = explain->config;
    const HaConfig *before = ha_order_before(explain->world, explain->world->status, config, 0);
    const char *const *depends = (const char *const *)config->depends;

    if (before == NULL)
        return;
    if (depends != NULL && g_strv_contains(depends, before->sid))
        explain_wait(explain, HA_WAIT_ORDER, NULL, -1,
                     "%s to be up, which it depends on, for %d s at most", before->sid,
                     HA_DEPENDS_WAIT_S);
    else
        explain_wait(explain, HA_WAIT_ORDER, NULL, -1,
                     "%s to be up, which is earlier in the start order, for %d s at most",
                     before->sid, HA_ORDER_WAIT_S);
}

/* After a loss of power everywhere, the status still says that all VMs run. */
bool
explain_is_running(const Explain *explain)
{
    const HaRun *run = explain->config != NULL ? explain->config->run : NULL;
    const HaNode *node = run != NULL ? ha_world_node(explain->world, run->node) : NULL;

    return node != NULL && node->online && g_strcmp0(node->boot, run->boot) == 0
           && !q_is_hold_id(run->start_id)
           && ha_unkillable(explain->world, explain->config) == NULL;
}

static bool
is_running(const Explain *explain)
{
    return explain->service->running && explain_is_running(explain);
}

static void
explain_not_running(Explain *explain)
{
    const char *node = explain->service->node;
    const char *refusal = ha_world_refusal(explain->world, node);

    if (refusal == NULL)
        refusal = ha_world_node(explain->world, node)->readiness.lrm_fault;
    explain_say(explain, "it was assigned to %s to be started", node);
    if (refusal != NULL)
        explain_wait(explain, HA_WAIT_OUT_OF_HA, node, -1, "%s to take part in HA again: %s", node,
                     refusal);
    else if (explain->config->run != NULL && q_is_hold_id(explain->config->run->start_id))
        explain_wait(explain, HA_WAIT_LRM, NULL, -1, "a task on %s that works on its disks", node);
    else
        explain_wait(explain, HA_WAIT_LRM, NULL, -1, "the LRM of %s to report whether it runs",
                     node);
    explain_attempts(explain);
    explain_order(explain);
    if (ha_config_is_locked(explain->config))
        explain_wait(explain, HA_WAIT_LOCK, node, -1,
                     "the VM's lock '%s': it is not started while that is set",
                     explain->config->lock);
}

/* That it runs again is not all there is to know at three in the morning. */
static void
explain_ends(Explain *explain)
{
    const HaService *service = explain->service;
    const HaLrmStatus *lrm = g_hash_table_lookup(explain->world->lrm, service->node);
    const HaResult *result = lrm != NULL && service->uid != NULL
                                 ? g_hash_table_lookup(lrm->results, service->uid)
                                 : NULL;
    g_autofree char *text = ha_ends_text(result, explain->world->wall_s);
    int pause_s = ha_ends_pause_s(result, explain->world->wall_s);

    if (text == NULL)
        return;
    explain_say(explain, "it %s, and was restarted: check the guest and the log of its QEMU", text);
    if (pause_s > 0 && !is_running(explain))
        explain_wait(explain, HA_WAIT_BACKOFF, NULL, pause_s * 1000,
                     "its next start, in %d s: it stops too often to be restarted immediately",
                     pause_s);
}

/* It runs, and whoever depends on it waits until it answers. */
static void
explain_probe(Explain *explain)
{
    const HaConfig *config = explain->config;

    if (config->probe == NULL || config->run == NULL || ha_order_is_up(explain->world, config))
        return;
    explain_wait(explain, HA_WAIT_PROBE, NULL, -1, "a response to its %s probe; %d %s it%s",
                 ha_probe_type_name(config->probe->type), config->probe->failures,
                 q_plural(config->probe->failures, "failure resets", "failures in a row reset"),
                 config->probe->type == HA_PROBE_AGENT ? ", unless the guest has no agent" : "");
}

static void
explain_started(Explain *explain)
{
    const HaService *service = explain->service;
    HaRequest request = explain->config != NULL ? explain->config->state : HA_REQUEST_DISABLED;

    if (!ha_world_online(explain->world, service->node)) {
        explain_lost(explain);
        return;
    }
    if (request != HA_REQUEST_STARTED) {
        explain_say(explain, "its requested state is %s", ha_request_name(request));
        explain_wait(explain, HA_WAIT_CRM, NULL, -1, "the CRM's next round, which stops it");
    } else if (is_running(explain)) {
        explain_say(explain, "it runs on %s", service->node);
        if (ha_generation_none(explain->config->run->guard))
            explain_wait(explain, HA_WAIT_LRM, NULL, -1,
                         "the LRM of %s to take it over: until then it is not protected",
                         service->node);
        explain_probe(explain);
        if (explain->config->stays_off)
            explain_say(explain, "it stays off if its guest powers off: on-poweroff is stop");
    } else {
        explain_not_running(explain);
    }
    explain_ends(explain);
    int relocations = explain->config != NULL ? explain->config->max_relocate : 1;
    if (service->failed_nodes != NULL && service->failed_nodes->len > 0)
        explain_say(explain, "starts failed: %u so far, at most %d other %s tried",
                    service->failed_nodes->len, relocations,
                    q_plural(relocations, "node is", "nodes are"));
    explain_home(explain);
    explain_planned_move(explain);
}

static void
wait_for_proof(Explain *explain, const HaRun *run)
{
    explain_wait(explain, HA_WAIT_PROOF, run->node, -1,
                 "proof that it no longer runs on %s, where HA did not protect it", run->node);
}

static void
wait_for_consent(Explain *explain)
{
    const HaConfig *config = explain->config;
    const char *node = explain->service->node;
    const char *doubt = config != NULL ? ha_copies_doubtful(config->copies) : NULL;

    if (doubt != NULL) {
        g_autoptr(GPtrArray) replicas = q_sorted_keys(config->copies);
        const char *chosen =
            round_choose(ha_view_round(explain->view), explain->service, HA_PREFER_BEST);

        explain_wait(explain, HA_WAIT_DOUBTFUL_COPY, chosen != NULL ? chosen : replicas->pdata[0],
                     -1, "%s, or a check of its replica: %s", node, doubt);
    } else if (config != NULL && config->disks.fault != NULL) {
        explain_wait(explain, HA_WAIT_CONSENT, NULL, -1,
                     "a newer copy of its disks, or your confirmation that the writes after the "
                     "newest replica are lost");
    } else {
        explain_wait(explain, HA_WAIT_CONSENT, NULL, -1,
                     "%s, or your confirmation that the writes after the newest replica are lost",
                     node);
    }
}

/* Returns: whether only a setting keeps the VM from the node of @verdict */
static bool
wait_for_setting(Explain *explain, const HaVerdict *verdict)
{
    HaRound *round = ha_view_round(explain->view);
    const char *node = verdict->node;

    if (verdict->kind == HA_VERDICT_CAPACITY && explain->world->datacenter->holds_for_memory) {
        explain_wait(explain, HA_WAIT_MEMORY, NULL, -1, "memory on a node that can run it");
        return true;
    }
    if (verdict->kind == HA_VERDICT_MAINTENANCE
        && round_could_host_in_maintenance(round, explain->service, node)) {
        explain_wait(explain, HA_WAIT_MAINTENANCE, node, -1,
                     "the end of the maintenance of %s: no other node can take it", node);
        return true;
    }
    if (verdict->rule != NULL && round_can_host(round, explain->service, node)) {
        g_autofree char *rule = g_strdup_printf(
            "%s-affinity %s", verdict->rule->type == HA_RULE_NODE ? "node" : "resource",
            verdict->rule->id);

        explain_wait(explain, HA_WAIT_RULE, rule, -1, "a node that rule '%s' allows",
                     verdict->rule->id);
        return true;
    }
    return false;
}

static void
wait_for_node(Explain *explain, GPtrArray *verdicts)
{
    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        if (verdict->kind == HA_VERDICT_CHOSEN) {
            explain_wait(explain, HA_WAIT_CRM, NULL, -1,
                         "the CRM's next round, which assigns it to %s", verdict->node);
            return;
        }
    }
    for (guint i = 0; i < verdicts->len; i++) {
        if (wait_for_setting(explain, verdicts->pdata[i]))
            return;
    }
    explain_wait(explain, HA_WAIT_NO_NODE, NULL, -1, "a node that can take it");
}

static void
explain_recovery(Explain *explain, GPtrArray *verdicts)
{
    const HaConfig *config = explain->config;
    const HaRun *run = config != NULL ? config->run : NULL;
    const HaNode *node = run != NULL ? ha_world_node(explain->world, run->node) : NULL;
    const HaLeaseView *lease = run != NULL ? ha_world_agent_lease(explain->world, run->node) : NULL;

    if (ha_world_online(explain->world, explain->service->node))
        explain_say(explain, "it is not running on %s, and starts on a node that can run it",
                    explain->service->node);
    else
        explain_say(explain, "its node %s is fenced", explain->service->node);
    if (run != NULL
        && ha_proof_of_death(run, lease, node != NULL ? node->boot : NULL) == HA_ALIVE) {
        wait_for_proof(explain, run);
    } else if (config != NULL && config->disks.replaced && config->disks.fault != NULL
               && explain->service->loss != HA_LOSS_ACCEPTED
               && ha_world_online(explain->world, config->node)) {
        explain_wait(explain, HA_WAIT_REPLACED_DISKS, config->node, -1,
                     "your choice between its replaced disks on %s and a replica, which "
                     "'ha-manager accept-loss %s' would use",
                     config->node, config->sid);
    } else if (explain->service->loss == HA_LOSS_HELD) {
        wait_for_consent(explain);
    } else {
        wait_for_node(explain, verdicts);
    }
}

static void
explain_frozen(Explain *explain)
{
    const char *node = explain->service->node;

    if (explain->world->status->disarm_mode != NULL) {
        explain_say(explain, "it is frozen on %s while HA is disarmed", node);
        wait_for_arm(explain);
        return;
    }
    if (ha_world_online(explain->world, node)) {
        explain_say(explain, "it is frozen on %s while that node reboots, or its LRM restarts",
                    node);
        bool is_stopped = ha_world_node(explain->world, node)->readiness.lrm_fault != NULL
                          && !ha_world_host_goes_down(explain->world, node);
        explain_wait(explain, is_stopped ? HA_WAIT_LRM_STOPPED : HA_WAIT_LRM, node, -1,
                     "the LRM of %s to be active again", node);
        return;
    }
    int64_t wait_ms = ha_frozen_wait_ms(ha_view_round(explain->view), explain->service);
    explain_say(explain, "it is frozen on %s, which is offline", node);
    if (explain->config == NULL || explain->config->state != HA_REQUEST_STARTED) {
        explain_say(explain, "it stays there until its requested state is started");
        return;
    }
    const HaRun *run = explain->config->run;
    if (run != NULL && ha_generation_none(run->guard) && !run->stated_dead)
        wait_for_proof(explain, run);
    else if (wait_ms == HA_FROZEN_UNLIMITED)
        explain_wait(explain, HA_WAIT_FROZEN, node, -1,
                     "%s to return, without a limit: the shutdown policy is 'freeze'", node);
    else
        explain_wait(explain, HA_WAIT_REBOOT, node, -1,
                     "%s to return; after %d s offline, HA recovers the VM", node,
                     (int)(wait_ms / 1000));
}

static void
explain_moving(Explain *explain)
{
    const HaService *service = explain->service;

    if (!ha_world_online(explain->world, service->node)) {
        explain_lost(explain);
        return;
    }
    explain_say(explain, "it is moving from %s to %s (%s)", service->node, service->target,
                ha_state_name(service->state));
    explain_wait(explain, HA_WAIT_LRM, NULL, -1,
                 "the LRM of %s to report the result of the migration", service->node);
    if (!ha_world_online(explain->world, service->target))
        explain_say(explain, "%s is offline: the migration will fail, and it stays",
                    service->target);
}

static void
explain_stopping(Explain *explain)
{
    const HaService *service = explain->service;

    if (!ha_world_online(explain->world, service->node)) {
        explain_lost(explain);
        return;
    }
    explain_say(explain, "it is being stopped on %s", service->node);
    if (service->timeout_s >= 0)
        explain_wait(explain, HA_WAIT_LRM, NULL, -1, "its shutdown; after %d s it is killed",
                     service->timeout_s);
    else
        explain_wait(explain, HA_WAIT_LRM, NULL, -1, "its shutdown, within the VM's own timeout");
}

static void
explain_waiting_migration(Explain *explain)
{
    const HaService *service = explain->service;

    if (g_strcmp0(service->command, "migrate") == 0
        && ha_config_needs_live_migration(explain->config, service->node, service->command_node)
        && !explain_is_running(explain))
        explain_say(explain,
                    "its migration to %s waits for its start, because that node has no replica. To "
                    "copy its disks while it is down: ha-manager relocate %s %s",
                    service->command_node, service->sid, service->command_node);
}

static void
explain_service(Explain *explain, GPtrArray *verdicts)
{
    const HaService *service = explain->service;

    switch (service->state) {
    case HA_STATE_STARTED:
        explain_started(explain);
        explain_waiting_migration(explain);
        break;
    case HA_STATE_FENCE:
        explain_lost(explain);
        break;
    case HA_STATE_RECOVERY:
        explain_recovery(explain, verdicts);
        break;
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
        explain_moving(explain);
        break;
    case HA_STATE_REQUEST_STOP:
        explain_stopping(explain);
        break;
    case HA_STATE_STOPPED:
        explain_say(explain, "it is stopped, on %s", service->node);
        if (explain->config != NULL && explain->config->stays_off)
            explain_say(explain, "on-poweroff is stop, so its guest may have powered itself off");
        break;
    case HA_STATE_REQUEST_START:
        explain_say(explain, "it is to be started on %s", service->node);
        explain_wait(explain, HA_WAIT_CRM, NULL, -1, "the CRM's next round");
        break;
    case HA_STATE_FREEZE:
        explain_frozen(explain);
        break;
    case HA_STATE_ERROR:
        explain_say(explain,
                    "it is in state error on %s: HA does nothing with it until you intervene",
                    service->node);
        explain_wait(explain, HA_WAIT_ERROR, NULL, -1, "you: HA has given up after a failure");
        break;
    case HA_STATE_NONE:
    case HA_STATES:
        break;
    }
    if (service->command != NULL)
        explain_wait(explain, HA_WAIT_CRM, NULL, -1,
                     "the command '%s%s%s', which the CRM has accepted", service->command,
                     service->command_node != NULL ? " to " : "",
                     service->command_node != NULL ? service->command_node : "");
}

static void
explain_unmanaged(Explain *explain)
{
    const HaConfig *config = explain->config;

    if (config->state == HA_REQUEST_IGNORED)
        explain_say(explain, "it is ignored: HA does nothing with it");
    else if (config->node == NULL)
        explain_say(explain, "there is no such VM: its configuration is on no node");
    else if (explain->world->status->disarm_mode != NULL)
        wait_for_arm(explain);
    else
        explain_wait(explain, HA_WAIT_CRM, NULL, -1,
                     "the CRM's next round, which starts to manage it");
}

void
explain_state(Explain *explain, GPtrArray *verdicts)
{
    wait_for_manager(explain);
    if (explain->service == NULL)
        explain_unmanaged(explain);
    else if (!explain->world->quorate)
        explain_say(explain, "this is the last known state: a node without quorum suspends or "
                             "stops its HA VMs, and cannot see what the other nodes do");
    else if (!explain_unkillable(explain))
        explain_service(explain, verdicts);
}
