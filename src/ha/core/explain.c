#include "ha/core/explain.h"
#include <math.h>
#include "ha/core/ends.h"
#include "ha/core/fence.h"
#include "ha/core/group_plan.h"
#include "ha/core/order.h"
#include "ha/core/proof.h"
#include "ha/core/outcome.h"
#include "ha/core/view.h"
#include "ha/core/what_if.h"

typedef struct {
    const HaWorld *world;
    const HaTiming *timing;
    const HaExplainFacts *facts;
    HaView *view;
    const HaService *service; /* NULL: configured, not taken up yet */
    const HaConfig *config;   /* NULL: managed, no longer configured */
    JsonArray *why;
    JsonArray *waits;
} Explain;

static void say(Explain *explain, const char *format, ...) G_GNUC_PRINTF(2, 3);
static void wait_for(Explain *explain, int64_t left_ms, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

static void
say(Explain *explain, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_array_add_string_element(explain->why, text);
}

/* @left_ms: -1: it is not known when that ends. */
static void
wait_for(Explain *explain, int64_t left_ms, const char *format, ...)
{
    va_list arguments;
    JsonObject *row = json_object_new();

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_object_set_string_member(row, "what", text);
    if (left_ms >= 0)
        json_object_set_int_member(row, "left_ms", left_ms);
    json_array_add_object_element(explain->waits, row);
}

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

    wait_for(explain, -1,
             "a fence device to confirm that %s is off: datacenter.cfg says 'fencing: hardware'%s. "
             "If it is certainly off: qm recover %u --node-is-off %s",
             node, can ? "" : ", and no tested device can power it off",
             ha_sid_vmid(explain->service->sid), node);
}

static void
wait_for_fence(Explain *explain, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(explain->world, node);
    g_autofree char *name = ha_agent_lease(node);
    int64_t left_ms = lease_left_ms(explain, name);
    const HaNode *info = ha_world_node(explain->world, node);

    if (ha_world_online(explain->world, node)) {
        wait_for(explain, -1, "%s is back: it is not fenced, and its services continue there",
                 node);
    } else if (lease == NULL || lease->state == HA_LEASE_FREE) {
        wait_for(explain, -1, "fence of %s: it holds no lease, so the CRM takes it over", node);
    } else if (lease->state == HA_LEASE_FENCED) {
        wait_for(explain, -1, "recovery: %s is fenced", node);
    } else if (info != NULL && info->in_grace) {
        wait_for(explain, left_ms,
                 "the grace after an outage, %" G_GINT64_FORMAT " s left: %s may still return and "
                 "resume it. To recover it now: ha-manager end-grace",
                 (MAX(left_ms, 0) + 999) / 1000, node);
    } else if (round_power_only(ha_view_round(explain->view), node)) {
        wait_for_power(explain, node);
    } else if (left_ms > 0) {
        wait_for(explain, left_ms, "fence of %s: lease expires in %" G_GINT64_FORMAT ".%d s", node,
                 left_ms / 1000, (int)(left_ms % 1000 / 100));
    } else {
        int tenths = (MAX(explain->timing->lapse_ms, lease->times.lapse_ms) + 99) / 100;
        wait_for(explain, -1,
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
        wait_for(explain, -1,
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
        wait_for(explain, left_ms,
                 "a master: the lease of the last one, on %s, expires in %" G_GINT64_FORMAT ".%d s",
                 lease->node, left_ms / 1000, (int)(left_ms % 1000 / 100));
    else
        wait_for(explain, -1,
                 "a master: no node holds the lease%s%s; check that quorate-crmd runs on the "
                 "online nodes",
                 master != NULL ? ", the last was on " : "", master != NULL ? master : "");
}

static void
wait_for_brake(Explain *explain)
{
    if (ha_world_most_are_away(explain->world))
        wait_for(explain, -1,
                 "a second check: most of the cluster is offline, and is fenced only if the next "
                 "round confirms that");
}

/* ------------------------------------------------------------------ by state */

static void
explain_lost(Explain *explain)
{
    const char *node = explain->service->node;

    say(explain,
        "its node %s is offline, and it may still run there: it starts elsewhere only after that "
        "node is fenced",
        node);
    wait_for_brake(explain);
    wait_for_fence(explain, node);
}

/* On its way from or to a node in maintenance, and what is in that way. */
static void
explain_home(Explain *explain)
{
    const HaService *service = explain->service;
    const HaOwnMove *move = service->own_move;
    const char *home = service->maintenance_node;
    bool failback = explain->config == NULL || explain->config->failback;

    if (home != NULL && g_str_equal(home, service->node))
        say(explain, "%s is in maintenance: it has to leave%s", home,
            failback ? ", and returns afterwards" : "");
    else if (home != NULL && failback)
        say(explain, "it came from %s, %s", home,
            !ha_world_online(explain->world, home)
                ? "which is offline; it returns when that node is back"
            : ha_status_node(explain->world->status, home) == HA_NODE_MAINTENANCE
                ? "which is in maintenance; it returns afterwards"
                : "whose maintenance is over; it returns if its rules allow that");
    if (move == NULL || move->failed == 0)
        return;
    int64_t left_s = MAX(move->again_s - explain->world->wall_s, 0);
    wait_for(explain, left_s * 1000,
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
        wait_for(explain, -1, "%s to be up, which it depends on, for %d s at most", before->sid,
                 HA_DEPENDS_WAIT_S);
    else
        wait_for(explain, -1, "%s to be up, which is earlier in the start order, for %d s at most",
                 before->sid, HA_ORDER_WAIT_S);
}

/* Whether a start of it is on record that lives: after a loss of power everywhere, the status still
 * says that all run. */
static bool
is_running(const Explain *explain)
{
    const HaRun *run = explain->config != NULL ? explain->config->run : NULL;
    const HaNode *node = run != NULL ? ha_world_node(explain->world, run->node) : NULL;

    return explain->service->running && node != NULL && node->online
           && g_strcmp0(node->boot, run->boot) == 0;
}

static void
explain_not_running(Explain *explain)
{
    const char *node = explain->service->node;
    const char *refusal = ha_world_refusal(explain->world, node);

    if (refusal == NULL)
        refusal = ha_world_node(explain->world, node)->readiness.lrm_fault;
    say(explain, "it was assigned to %s to be started", node);
    if (refusal != NULL)
        wait_for(explain, -1, "%s to take part in HA again: %s", node, refusal);
    else
        wait_for(explain, -1, "the LRM of %s to report whether it runs", node);
    if (!ha_config_fits(explain->config, node))
        wait_for(explain, -1, "its storage on %s", node);
    explain_order(explain);
    if (ha_config_is_locked(explain->config))
        wait_for(explain, -1, "the VM's lock '%s': it is not started while that is set",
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
    say(explain, "it %s, and was restarted: check the guest and the log of its QEMU", text);
    if (pause_s > 0 && !is_running(explain))
        wait_for(explain, pause_s * 1000,
                 "its next start, in %d s: it stops too often to be restarted immediately",
                 pause_s);
}

/* It runs, and whoever depends on it waits until it answers. */
static void
explain_probe(Explain *explain)
{
    const HaConfig *config = explain->config;

    if (config->probe != NULL && config->run != NULL && !ha_order_is_up(explain->world, config))
        wait_for(explain, -1, "a response to its %s probe; %d failures in a row reset it",
                 ha_probe_type_name(config->probe->type), config->probe->failures);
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
        say(explain, "its requested state is %s", ha_request_name(request));
        wait_for(explain, -1, "the CRM's next round, which stops it");
    } else if (is_running(explain)) {
        say(explain, "it runs on %s", service->node);
        if (ha_generation_none(explain->config->run->guard))
            wait_for(explain, -1, "the LRM of %s to take it over: until then it is not protected",
                     service->node);
        explain_probe(explain);
    } else {
        explain_not_running(explain);
    }
    explain_ends(explain);
    if (service->failed_nodes != NULL && service->failed_nodes->len > 0)
        say(explain, "starts failed: %u so far, at most %d other nodes are tried",
            service->failed_nodes->len,
            explain->config != NULL ? explain->config->max_relocate : 1);
    explain_home(explain);
}

/* Where its disks are, if not on a storage that all reach, and what going on from there costs. */
static void
explain_copies(Explain *explain)
{
    GHashTable *copies = explain->config != NULL ? explain->config->copies : NULL;
    g_autoptr(GPtrArray) nodes = copies != NULL ? q_sorted_keys(copies) : NULL;

    if (copies == NULL)
        return;
    if (explain->config->local_disks != NULL)
        say(explain, "on local storage: %s", explain->config->local_disks);
    /* With an obstacle there is a replica, and the verdict names the disk that it lacks. */
    if (nodes->len == 0 && explain->config->obstacles == NULL)
        say(explain,
            "its disks are only on %s: it cannot start elsewhere until they are replicated (%s)",
            explain->service->node,
            explain->config->disks.replicated ? "pvesr status, ha-manager protect"
                                              : "ha-manager protect");
    for (guint i = 0; i < nodes->len; i++) {
        const HaCopy *copy = g_hash_table_lookup(copies, nodes->pdata[i]);
        if (ha_copies_sync_version(copies, nodes->pdata[i]) != 0) {
            say(explain, "its disks are replicated to %s; that replica is in sync",
                (char *)nodes->pdata[i]);
            continue;
        }
        if (copy->out_of_sync != NULL)
            say(explain, "its synchronous replica on %s is not in sync: %s",
                (char *)nodes->pdata[i], copy->out_of_sync);
        say(explain,
            "its disks are replicated to %s; that replica is %" G_GINT64_FORMAT " s old%s%s",
            (char *)nodes->pdata[i], MAX(explain->world->wall_s - copy->time_s, 0),
            copy->doubt != NULL ? ", and may be inconsistent: " : "",
            copy->doubt != NULL ? copy->doubt : "");
    }
}

/* @row: as in the moves and unplaced of what-if */
static void
explain_replica(Explain *explain, JsonObject *row, JsonObject *answer)
{
    const char *node = q_json_string(row, "replica", NULL);
    int64_t loss_s = q_json_int(row, "loss", -1);

    if (node == NULL)
        return;
    if (loss_s == 0)
        say(explain, "a recovery would use the replica on %s, and lose no write", node);
    else if (loss_s < 0)
        say(explain,
            "a recovery would use the replica on %s, which has diverged: its age does not limit "
            "the loss",
            node);
    else
        say(explain,
            "a recovery would use the replica on %s, and lose at most %" G_GINT64_FORMAT
            " s of writes",
            node, loss_s);
    if (json_object_has_member(row, "hold"))
        say(explain, "that needs your confirmation: %s", q_json_string(row, "hold", ""));
    json_object_set_string_member(answer, "replica", node);
    if (loss_s >= 0)
        json_object_set_int_member(answer, "loss", loss_s);
}

/* The copy that its recovery in progress uses. */
static void
explain_chosen_copy(Explain *explain, JsonObject *answer)
{
    HaRound *round = ha_view_round(explain->view);
    const HaService *service = explain->service;
    GHashTable *copies = explain->config->copies;
    const char *node = copies != NULL ? round_choose(round, service, HA_PREFER_BEST) : NULL;

    if (node == NULL || !g_hash_table_contains(copies, node))
        return;
    g_autoptr(JsonObject) row = json_object_new();
    HaHold hold = round_copy_hold(round, service, node, NULL);
    ha_what_if_put_copy(row, copies, node, explain->world->wall_s);
    if (hold != HA_HOLD_NONE)
        json_object_set_string_member(row, "hold", ha_hold_text(hold));
    explain_replica(explain, row, answer);
    const char *awaited = round_awaited_copy(round, service, node);
    if (awaited != NULL && service->loss != HA_LOSS_HELD)
        wait_for(explain, -1, "%s, which may have newer disks, for %d s at most", awaited,
                 HA_COPY_WAIT_S);
}

/* (nullable): the first row of @list in @plan that has @value as its @key */
static JsonObject *
find_row(JsonObject *plan, const char *list, const char *key, const char *value)
{
    JsonArray *rows = q_json_array(plan, list);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (g_str_equal(q_json_string(row, key, ""), value))
            return row;
    }
    return NULL;
}

static void
explain_restart(Explain *explain, JsonObject *plan, JsonObject *move)
{
    const char *target = q_json_string(move, "to", "");
    JsonObject *overcommitted = find_row(plan, "overcommitted", "node", target);
    JsonArray *unknown = q_json_array(plan, "unknown");

    say(explain, "if %s fails, it restarts on %s", explain->service->node, target);
    if (overcommitted != NULL) {
        g_autofree char *text = ha_outcome_overcommit_text(overcommitted);
        say(explain, "that overcommits memory: %s", text);
    }
    if (json_object_has_member(move, "contention"))
        say(explain, "that is not certain: %s", q_json_string(move, "contention", ""));
    if (json_array_get_length(unknown) > 0)
        say(explain, "that is not certain: %s", json_array_get_string_element(unknown, 0));
}

/* What `what-if --fail` predicts for it. */
static void
explain_failure(Explain *explain, JsonObject *answer)
{
    const HaService *service = explain->service;
    HaQuestion question = { .fail = (const char *const[]){ service->node, NULL } };
    bool online = ha_world_online(explain->world, service->node);
    bool runs = online && explain->config->state == HA_REQUEST_STARTED;

    if (service->state == HA_STATE_ERROR || (!runs && explain->config->copies == NULL))
        return;
    g_autoptr(JsonObject) plan = ha_what_if(explain->world, explain->timing, &question, NULL);
    if (plan == NULL)
        return;
    JsonObject *down = find_row(plan, "unplaced", "sid", service->sid);
    JsonObject *move = find_row(plan, online ? "moves" : "pending", "sid", service->sid);
    if (runs && down != NULL)
        say(explain, "if %s fails, it does not run: %s", service->node,
            q_json_string(down, "cause", ""));
    else if (runs && move != NULL)
        explain_restart(explain, plan, move);
    if (down != NULL || move != NULL)
        explain_replica(explain, down != NULL ? down : move, answer);
}

static void
explain_failover(Explain *explain, JsonObject *answer)
{
    const HaConfig *config = explain->config;

    if (config == NULL)
        return;
    if (config->copies != NULL && config->disks.fault != NULL)
        say(explain, "it cannot use its disks on %s: %s", config->node, config->disks.fault);
    if (explain->service->state == HA_STATE_RECOVERY)
        explain_chosen_copy(explain, answer);
    else
        explain_failure(explain, answer);
}

static void
explain_warnings(Explain *explain)
{
    GHashTable *obstacles = explain->config != NULL ? explain->config->obstacles : NULL;
    g_autoptr(GPtrArray) nodes = obstacles != NULL ? q_sorted_keys(obstacles) : NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *warning = ha_obstacles_at(obstacles, nodes->pdata[i])->warning;
        if (warning != NULL)
            say(explain, "in a recovery on %s: %s", (char *)nodes->pdata[i], warning);
    }
}

static void
explain_recovery(Explain *explain, GPtrArray *verdicts)
{
    const HaConfig *config = explain->config;
    const HaRun *run = config != NULL ? config->run : NULL;
    const HaNode *node = run != NULL ? ha_world_node(explain->world, run->node) : NULL;
    const HaLeaseView *lease = run != NULL ? ha_world_agent_lease(explain->world, run->node) : NULL;

    if (ha_world_online(explain->world, explain->service->node))
        say(explain, "it is not running on %s, and starts on a node that can run it",
            explain->service->node);
    else
        say(explain, "its node %s is fenced", explain->service->node);
    if (run != NULL
        && ha_proof_of_death(run, lease, node != NULL ? node->boot : NULL) == HA_ALIVE) {
        wait_for(explain, -1,
                 "proof that it no longer runs on %s, where HA did not protect it. Start %s again, "
                 "or power it off and confirm that: qm recover %u --node-is-off %s",
                 run->node, run->node, ha_sid_vmid(explain->service->sid), run->node);
        return;
    }
    const char *doubt = config != NULL ? ha_copies_doubtful(config->copies) : NULL;
    if (explain->service->loss == HA_LOSS_HELD && doubt != NULL) {
        wait_for(explain, -1, "%s, or a check of its replica: %s", explain->service->node, doubt);
        return;
    }
    if (explain->service->loss == HA_LOSS_HELD && config != NULL && config->disks.fault != NULL) {
        wait_for(explain, -1,
                 "a newer copy of its disks, or your confirmation that the writes after the newest "
                 "replica are lost: ha-manager accept-loss %s",
                 explain->service->sid);
        return;
    }
    if (explain->service->loss == HA_LOSS_HELD) {
        wait_for(explain, -1,
                 "%s, or your confirmation that the writes after the newest replica are lost: "
                 "ha-manager accept-loss %s",
                 explain->service->node, explain->service->sid);
        return;
    }
    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        if (verdict->kind == HA_VERDICT_CHOSEN) {
            wait_for(explain, -1, "the CRM's next round, which assigns it to %s", verdict->node);
            return;
        }
    }
    for (guint i = 0; i < verdicts->len && explain->world->datacenter->holds_for_memory; i++) {
        if (((const HaVerdict *)verdicts->pdata[i])->kind == HA_VERDICT_CAPACITY) {
            wait_for(explain, -1,
                     "memory: stop or migrate other VMs, or set 'ha: overcommit=1' in "
                     "datacenter.cfg");
            return;
        }
    }
    wait_for(explain, -1, "a node that can take it; the reasons for each node follow");
}

static void
explain_moving(Explain *explain)
{
    const HaService *service = explain->service;

    if (!ha_world_online(explain->world, service->node)) {
        explain_lost(explain);
        return;
    }
    say(explain, "it is moving from %s to %s (%s)", service->node, service->target,
        ha_state_name(service->state));
    wait_for(explain, -1, "the LRM of %s to report the result of the migration", service->node);
    if (!ha_world_online(explain->world, service->target))
        say(explain, "%s is offline: the migration will fail, and it stays", service->target);
}

static void
explain_stopping(Explain *explain)
{
    const HaService *service = explain->service;

    if (!ha_world_online(explain->world, service->node)) {
        explain_lost(explain);
        return;
    }
    say(explain, "it is being stopped on %s", service->node);
    if (service->timeout_s >= 0)
        wait_for(explain, -1, "its shutdown; after %d s it is killed", service->timeout_s);
    else
        wait_for(explain, -1, "its shutdown, within the VM's own timeout");
}

static void
explain_state(Explain *explain, GPtrArray *verdicts)
{
    const HaService *service = explain->service;

    switch (service->state) {
    case HA_STATE_STARTED:
        explain_started(explain);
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
        say(explain, "it is stopped, on %s", service->node);
        break;
    case HA_STATE_REQUEST_START:
        say(explain, "it is to be started on %s", service->node);
        wait_for(explain, -1, "the CRM's next round");
        break;
    case HA_STATE_FREEZE:
        say(explain, "it is frozen on %s while that node's LRM restarts, or while HA is disarmed",
            service->node);
        wait_for(explain, -1, "the LRM of %s to be active again", service->node);
        if (!ha_world_online(explain->world, service->node))
            say(explain, "if that node cannot come back: qm recover %s --node-is-off %s",
                strchr(service->sid, ':') + 1, service->node);
        break;
    case HA_STATE_ERROR:
        say(explain,
            "it is in state error on %s: HA does nothing with it until you intervene. When it is "
            "certainly stopped: ha-manager set %s --state disabled, then --state started",
            service->node, service->sid);
        break;
    case HA_STATE_NONE:
    case HA_STATES:
        break;
    }
    if (service->command != NULL)
        wait_for(explain, -1, "the command '%s%s%s', which the CRM has accepted", service->command,
                 service->command_node != NULL ? " to " : "",
                 service->command_node != NULL ? service->command_node : "");
}

static void
explain_rules(Explain *explain, const char *sid)
{
    GPtrArray *rules = ha_view_rules(explain->view);
    GPtrArray *problems = ha_view_problems(explain->view);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        const HaRuleProblem *problem = NULL;
        if (!g_ptr_array_find_with_equal_func(rule->resources, sid, g_str_equal, NULL))
            continue;
        for (guint p = 0; p < problems->len; p++) {
            const HaRuleProblem *row = problems->pdata[p];
            if (g_str_equal(row->id, rule->id))
                problem = row;
        }
        const char *kind = rule->type == HA_RULE_NODE ? "node affinity"
                           : rule->negative           ? "keep separate"
                                                      : "keep together";
        if (rule->disabled)
            say(explain, "rule '%s' (%s) is disabled", rule->id, kind);
        else if (problem != NULL)
            say(explain, "rule '%s' (%s) is %s: %s", rule->id, kind,
                problem->in_force ? "followed as far as possible" : "not in force", problem->text);
        else
            say(explain, "rule '%s' (%s) is in force", rule->id, kind);
    }
    if (explain->config != NULL && !explain->config->failback)
        say(explain,
            "failback is off: it does not return to a node of higher priority automatically");
    if (explain->world->status->disarm_mode != NULL)
        say(explain, "HA is disarmed (%s): nothing is moved or recovered",
            explain->world->status->disarm_mode);
}

/* ------------------------------------------------------------------ the whole */

static JsonArray *
nodes_json(GPtrArray *verdicts, const char **next)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", verdict->node);
        json_object_set_string_member(row, "verdict", ha_verdict_name(verdict->kind));
        json_object_set_string_member(row, "text", verdict->text);
        if (!isnan(verdict->score))
            json_object_set_double_member(row, "score", verdict->score);
        if (verdict->kind == HA_VERDICT_CHOSEN)
            *next = verdict->node;
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static void
explain_unmanaged(Explain *explain)
{
    const HaConfig *config = explain->config;

    if (config->state == HA_REQUEST_IGNORED)
        say(explain, "it is ignored: HA does nothing with it");
    else if (config->node == NULL)
        say(explain, "there is no such VM: its configuration is on no node");
    else if (explain->world->status->disarm_mode != NULL)
        wait_for(explain, -1, "HA to be armed again: ha-manager crm-command arm-ha");
    else
        wait_for(explain, -1, "the CRM's next round, which starts to manage it");
}

static void
fill(Explain *explain, JsonObject *answer, const char *sid)
{
    const char *next = NULL;

    explain->view = ha_view_new(explain->world, explain->timing,
                                explain->facts->node != NULL ? explain->facts->node : "");
    wait_for_manager(explain);
    if (explain->service == NULL) {
        if (explain->config->node != NULL)
            json_object_set_string_member(answer, "node", explain->config->node);
        explain_unmanaged(explain);
    } else {
        g_autoptr(GPtrArray) verdicts = ha_view_verdicts(explain->view, explain->service);
        json_object_set_string_member(answer, "node", explain->service->node);
        json_object_set_string_member(answer, "state", ha_state_name(explain->service->state));
        explain_state(explain, verdicts);
        g_autofree char *plan = group_plan_explain(ha_view_round(explain->view), explain->service);
        if (plan != NULL)
            say(explain, "%s", plan);
        explain_copies(explain);
        explain_failover(explain, answer);
        explain_warnings(explain);
        json_object_set_array_member(answer, "nodes", nodes_json(verdicts, &next));
    }
    if (explain->config != NULL)
        json_object_set_string_member(answer, "request", ha_request_name(explain->config->state));
    else
        say(explain, "it is no longer configured: the CRM stops managing it");
    explain_rules(explain, sid);
    if (next != NULL)
        json_object_set_string_member(answer, "next", next);
    json_object_set_array_member(answer, "why", explain->why);
    json_object_set_array_member(answer, "waits", explain->waits);
    ha_view_free(explain->view);
}

JsonObject *
ha_explain(const HaWorld *world, const HaTiming *timing, const char *sid,
           const HaExplainFacts *facts, GError **error)
{
    const HaConfig *config = ha_world_config(world, sid);
    const HaService *service = ha_status_service(world->status, sid);

    if (config != NULL && config->unmanaged)
        config = NULL;
    if (config == NULL && service == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "%s is not managed by HA; to add it: ha-manager protect %s", sid, sid);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    Explain explain = { .world = world,
                        .timing = timing,
                        .facts = facts,
                        .service = service,
                        .config = config,
                        .why = json_array_new(),
                        .waits = json_array_new() };
    json_object_set_string_member(answer, "sid", sid);
    fill(&explain, answer, sid);
    return answer;
}
