#include "ha/core/crm/crm_priv.h"
#include "ha/core/crm/frozen.h"
#include "ha/core/fencing/proof.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/model/order.h"
#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/planned_move_priv.h"
#include "ha/core/rules/motion.h"
#include "ha/core/placement/view.h"
#include <string.h>

/* The states of a service on the master's side (docs/internals/ha.md). */

/* clang-format off */
static const HaServiceMove moves[] = {
    /* state                          next                            because */
    { HA_STATE_STOPPED,               HA_STATE_REQUEST_START,         "it is to run" },
    { HA_STATE_STOPPED,               HA_STATE_MIGRATE,               "a command moves it" },
    { HA_STATE_STOPPED,               HA_STATE_RELOCATE,              "a command moves it" },
    { HA_STATE_STOPPED,               HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_STOPPED,               HA_STATE_FREEZE,                "its local manager restarts" },
    { HA_STATE_STOPPED,               HA_STATE_RECOVERY,              "its disks are lost or old" },
    { HA_STATE_REQUEST_START,         HA_STATE_STARTED,               "node chosen" },
    { HA_STATE_REQUEST_START,         HA_STATE_REQUEST_START_BALANCE, "a better node chosen" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_STOPPED,               "it does not run" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_STARTED,               "it could not be stopped, and is to run" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_ERROR,                 "it could not be stopped" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_FREEZE,                "its local manager restarts" },
    { HA_STATE_REQUEST_STOP,          HA_STATE_RECOVERY,              "its node cannot start it" },
    { HA_STATE_MIGRATE,               HA_STATE_STARTED,               "moved, or not" },
    { HA_STATE_MIGRATE,               HA_STATE_REQUEST_STOP,          "moved, or not; it is to stop" },
    { HA_STATE_MIGRATE,               HA_STATE_ERROR,                 "it is on another node" },
    { HA_STATE_MIGRATE,               HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_RELOCATE,              HA_STATE_STARTED,               "moved, or not" },
    { HA_STATE_RELOCATE,              HA_STATE_REQUEST_STOP,          "moved, or not; it is to stop" },
    { HA_STATE_RELOCATE,              HA_STATE_ERROR,                 "it is on another node" },
    { HA_STATE_RELOCATE,              HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_MIGRATE,               HA_STATE_RECOVERY,              "its node cannot move it" },
    { HA_STATE_RELOCATE,              HA_STATE_RECOVERY,              "its node cannot move it" },
    { HA_STATE_REQUEST_START_BALANCE, HA_STATE_RECOVERY,              "its node cannot move it" },
    { HA_STATE_REQUEST_START_BALANCE, HA_STATE_STARTED,               "moved, or not" },
    { HA_STATE_REQUEST_START_BALANCE, HA_STATE_REQUEST_STOP,          "moved, or not; it is to stop" },
    { HA_STATE_REQUEST_START_BALANCE, HA_STATE_ERROR,                 "it is on another node" },
    { HA_STATE_REQUEST_START_BALANCE, HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_STARTED,               HA_STATE_FENCE,                 "its node is lost" },
    { HA_STATE_STARTED,               HA_STATE_REQUEST_STOP,          "it is to stop" },
    { HA_STATE_STARTED,               HA_STATE_MIGRATE,               "another node chosen" },
    { HA_STATE_STARTED,               HA_STATE_RELOCATE,              "another node chosen" },
    { HA_STATE_STARTED,               HA_STATE_ERROR,                 "it does not start" },
    { HA_STATE_STARTED,               HA_STATE_FREEZE,                "its local manager restarts" },
    { HA_STATE_STARTED,               HA_STATE_RECOVERY,              "its node cannot start it" },
    { HA_STATE_FENCE,                 HA_STATE_RECOVERY,              "its node is fenced" },
    { HA_STATE_RECOVERY,              HA_STATE_STARTED,               "node chosen" },
    { HA_STATE_RECOVERY,              HA_STATE_REQUEST_STOP,          "node chosen; it is to stop" },
    { HA_STATE_RECOVERY,              HA_STATE_STOPPED,               "no node, and it is disabled" },
    { HA_STATE_FREEZE,                HA_STATE_STARTED,               "its LRM is back, or overdue" },
    { HA_STATE_FREEZE,                HA_STATE_REQUEST_STOP,          "its local manager is back" },
    { HA_STATE_FREEZE,                HA_STATE_RECOVERY,              "its node is back without one" },
    { HA_STATE_ERROR,                 HA_STATE_STOPPED,               "disabled, stopped, or to be retried" },
    { HA_STATE_ERROR,                 HA_STATE_FENCE,                 "its node is lost with it" },
};
/* clang-format on */

const HaServiceMove *
ha_service_moves(size_t *count)
{
    *count = G_N_ELEMENTS(moves);
    return moves;
}

const HaServiceMove *
ha_service_find_move(HaState from, HaState to)
{
    for (size_t i = 0; i < G_N_ELEMENTS(moves); i++) {
        if (moves[i].from == from && moves[i].to == to)
            return &moves[i];
    }
    return NULL;
}

static void
replace(char **text, const char *value)
{
    char *copy = g_strdup(value);

    g_free(*text);
    *text = copy;
}

static void
drop_command(HaService *service)
{
    g_clear_pointer(&service->command, g_free);
    g_clear_pointer(&service->command_node, g_free);
    g_clear_pointer(&service->command_options, g_free);
    service->command_timeout_s = -1;
}

void
service_request_stopped(HaRound *round, const HaService *service)
{
    if (round_request(round, service->sid) != HA_REQUEST_STARTED)
        return;
    if (commit_parts_is_refused(&round->crm->parts, HA_PART_REQUESTS)) {
        round_report(round, service->sid,
                     "stop dropped: 'ha/resources.cfg' cannot be written. If that file or "
                     "/etc/pve is full, make room and repeat the stop");
        return;
    }
    HaChange *change = ha_commit_add(round->commit, HA_CHANGE_SET_REQUEST, service->sid);

    change->text = g_strdup("stopped");
    change->version = round->world->resources_version;
    round_change_config(round, service->sid)->state = HA_REQUEST_STOPPED;
}

/* A command may be taken before the LRM has reported that the VM runs. */
static bool
is_running(HaRound *round, const HaService *service)
{
    const HaConfig *config = service->command != NULL ? round_config(round, service->sid) : NULL;

    return service->running || (config != NULL && config->run != NULL);
}

static bool
start_hangs(const HaRound *round, const HaService *service)
{
    return ha_lrm_wait(round->world, service->node, service->sid, HA_LRM_WAIT_TASK) != NULL;
}

static bool
must_migrate_live(HaRound *round, const HaService *service)
{
    return g_strcmp0(service->command, "migrate") == 0
           && ha_config_needs_live_migration(round_config(round, service->sid), service->node,
                                             service->command_node);
}

static void
drop_move(HaRound *round, HaService *service, const char *why)
{
    round_report(round, service->sid, "%s to %s dropped: %s", service->command,
                 service->command_node, why);
    drop_command(service);
}

/* A migration or relocation that is requested during a move, a recovery or a stop follows it. */
static bool
keeps_command(HaRound *round, const HaService *service, HaState next)
{
    if (service->command == NULL || service->command_node == NULL)
        return false;
    /* A1: a relocation that copies all disks would prolong the outage. */
    if (service->state == HA_STATE_RECOVERY && g_str_equal(service->command, "relocate")
        && ha_config_needs_live_migration(round_config(round, service->sid), service->node,
                                          service->command_node))
        return false;
    switch (service->state) {
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
    case HA_STATE_RECOVERY:
        return next == HA_STATE_STARTED || next == HA_STATE_REQUEST_STOP;
    case HA_STATE_REQUEST_STOP:
        return next == HA_STATE_STOPPED;
    case HA_STATE_STOPPED:
        return next == HA_STATE_REQUEST_START;
    case HA_STATE_REQUEST_START:
        return must_migrate_live(round, service);
    default:
        return false;
    }
}

/*
 * The one way into a state: keeps node, failed_nodes and maintenance_node, sets what is given, and
 * gives a new uid, so that the local manager acts on it anew.
 */
void
service_set(HaRound *round, HaService *service, HaState state, const char *node, const char *target,
            int timeout_s)
{
    const HaServiceMove *move = ha_service_find_move(service->state, state);
    bool was_taken = service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE
                     || service->state == HA_STATE_RECOVERY;
    /* Whose loss it is lost by: several nodes may be away. */
    bool lost = state == HA_STATE_FENCE || state == HA_STATE_RECOVERY;
    bool was_lost = service->state == HA_STATE_RECOVERY;
    bool is_to_stop = g_strcmp0(service->command, "stop") == 0;
    bool is_kept = keeps_command(round, service, state);

    g_assert(move != NULL);
    /* The command ends with this state, and the requested state must outlast it. In the other
     * states it has been set when the command was taken. */
    if (is_to_stop && service->state == HA_STATE_STARTED)
        service_request_stopped(round, service);
    if (is_to_stop && state == HA_STATE_REQUEST_STOP)
        timeout_s = service->command_timeout_s;
    round_emit(round, ha_event_new(HA_EVENT_SERVICE_STATE, HA_F_SID, service->sid, HA_F_FROM,
                                   ha_state_name(service->state), HA_F_TO, ha_state_name(state),
                                   HA_F_NODE, lost ? service->node : node, HA_F_TARGET, target,
                                   HA_F_TIMEOUT, timeout_s, HA_F_END));
    service->state = state;
    if (node != NULL)
        replace(&service->node, node);
    replace(&service->target, target);
    bool as_commanded = state == HA_STATE_MIGRATE && g_strcmp0(target, service->command_node) == 0;
    replace(&service->options, as_commanded ? service->command_options : NULL);
    service->timeout_s = timeout_s;
    service->was_running = state == HA_STATE_MIGRATE && round->world->cluster_version >= 5
                           && is_running(round, service);
    service->running = service->unanswered = service->stop_failed = false;
    service->awaited = was_taken && state == HA_STATE_STARTED;
    if (!is_kept && service->command_node != NULL && (lost || was_lost))
        drop_move(round, service, "its node has failed");
    else if (!is_kept)
        drop_command(service);
    g_free(service->uid);
    service->uid = round_uid(round);
    g_hash_table_remove(round->crm->unplaced, service->sid);
    round_end_copy_wait(round, service);
    if (round->crm->start_waits != NULL)
        g_hash_table_remove(round->crm->start_waits, service->sid);
    if (state != HA_STATE_STARTED && state != HA_STATE_MIGRATE && state != HA_STATE_RELOCATE)
        g_clear_pointer(&service->own_move, ha_own_move_free);
    service_load(round, service);
    group_plan_update(round, service);
}

static HaState
move_state(const char *action)
{
    return g_str_equal(action, "migrate") ? HA_STATE_MIGRATE : HA_STATE_RELOCATE;
}

/* The pending command moves the service to a usable node; else it is dropped and said. */
static bool
command_moves(HaRound *round, HaService *service)
{
    const HaAffinity *affinity = round->crm->affinity;
    const char *target = service->command_node;
    /* The rules may have changed while the command was pending. */
    g_autoptr(GPtrArray) blockers =
        ha_motion_blockers(affinity, round->status, service->sid, target);
    const char *why = g_str_equal(target, service->node) ? "it is there"
                      : !round_online(round, target)     ? "that node is not online"
                      : !ha_motion_allowed(affinity, service->sid, target) || blockers->len > 0
                          ? "an affinity rule forbids that node"
                          : NULL;

    if (why != NULL)
        drop_move(round, service, why);
    return why == NULL;
}

/* ------------------------------------------------------------------ one state each */

static void
step_stopped(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config != NULL && config->node != NULL && !g_str_equal(config->node, service->node)) {
        round_report(round, service->sid, "is on %s now, no longer on %s", config->node,
                     service->node);
        replace(&service->node, config->node);
    }
    if (g_strcmp0(service->command, "stop") == 0) {
        round_emit(round,
                   ha_event_new(HA_EVENT_REQUEST_IGNORED, HA_F_SID, service->sid, HA_F_ACTION,
                                "stop", HA_F_REASON, "already-stopped", HA_F_END));
        drop_command(service);
    } else if (service->command != NULL && command_moves(round, service)
               && !must_migrate_live(round, service)) {
        g_autofree char *target = g_strdup(service->command_node);
        service_set(round, service, move_state(service->command), service->node, target, -1);
        return;
    }
    HaRequest request = round_request(round, service->sid);
    if (request == HA_REQUEST_DISABLED || request == HA_REQUEST_IGNORED)
        return;
    bool maintenance = round_node(round, service->node) == HA_NODE_MAINTENANCE;
    if (!maintenance && round_node_lost(round, service->node)) {
        service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
        return;
    }
    if (!service_leaves_faulty_disks(round, service) && request == HA_REQUEST_STARTED)
        service_set(round, service, HA_STATE_REQUEST_START, service->node, NULL, -1);
}

/* Its node is one that the rules allow, though perhaps not the preferred one. */
static bool
may_start_on_its_node(HaRound *round, const HaService *service)
{
    g_autoptr(GPtrArray) allowed = NULL;
    g_autoptr(GPtrArray) preferred = NULL;
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    g_autoptr(GHashTable) together = round_together(round, service->sid);

    round_candidates(round, service->sid, &allowed, &preferred);
    return g_ptr_array_find_with_equal_func(allowed, service->node, g_str_equal, NULL)
           && round_can_host(round, service, service->node) && !round_is_stuck(round, service)
           && !g_hash_table_contains(apart, service->node)
           && g_hash_table_size(together) == (guint)g_hash_table_contains(together, service->node);
}

/* A VM that is down starts where its disks are, and is migrated afterwards. On shared storage, a
 * move before the start transfers nothing. HA's own moves lead to a replica and are quick, so they
 * do not wait for a start that hangs. */
static bool
starts_first(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (service->running || config == NULL || config->copies == NULL || start_hangs(round, service))
        return false;
    if (round_online(round, service->node))
        return may_start_on_its_node(round, service);
    /* G5: it was recovered on a node in maintenance. */
    g_autoptr(GHashTable) together = round_together(round, service->sid);
    return service->awaited && g_hash_table_size(together) == 0
           && round_copy_access(round, service, service->node) >= HA_ACCESS_AVOIDED;
}

static void
step_request_start(HaRound *round, HaService *service)
{
    if (round->world->datacenter->rebalance_on_start && !starts_first(round, service)) {
        const char *node = round_choose(round, service, HA_PREFER_BEST);
        bool moved = node != NULL && !g_str_equal(node, service->node);
        round_emit(round, ha_event_new(HA_EVENT_START_BALANCE, HA_F_SID, service->sid, HA_F_NODE,
                                       node != NULL ? node : service->node, HA_F_MOVED, (int)moved,
                                       HA_F_END));
        if (moved) {
            service_set(round, service, HA_STATE_REQUEST_START_BALANCE, service->node, node, -1);
            return;
        }
    }
    service_set(round, service, HA_STATE_STARTED, service->node, NULL, -1);
}

/* Its node turned out to take no lease, and so will neither start it nor hand it over. Where its
 * disks are there alone it waits: a copy would be older. */
static bool
is_stranded(HaRound *round, const HaService *service)
{
    const HaConfig *config =
        round_refusal(round, service->node) != NULL ? round_config(round, service->sid) : NULL;

    return config != NULL && config->copies == NULL && !round_is_there(round, service)
           && !round_awaits_resume(round, config->run);
}

static void
leave_stranded(HaRound *round, HaService *service)
{
    round_report(round, service->sid, "%s takes no part in HA, selecting another node: %s",
                 service->node, round_refusal(round, service->node));
    service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
}

static void
step_request_stop(HaRound *round, HaService *service)
{
    const HaResult *result = round_result(round, service);

    if (result == NULL) {
        if (round_node_lost(round, service->node))
            service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
        else if (round_request(round, service->sid) == HA_REQUEST_STARTED
                 && is_stranded(round, service))
            leave_stranded(round, service);
    } else if (result->rc == HA_RC_OK) {
        service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
    } else {
        round_emit(round, ha_event_new(HA_EVENT_STOP_FAILED, HA_F_SID, service->sid, HA_F_RC,
                                       result->rc, HA_F_END));
        bool is_to_run = round_request(round, service->sid) == HA_REQUEST_STARTED;
        g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
        service_set(round, service, is_to_run ? HA_STATE_STARTED : HA_STATE_ERROR, NULL, NULL, -1);
        service->stop_failed = !is_to_run;
    }
}

/* Something else has moved the VM meanwhile. HA continues where its configuration is (A1). */
static void
follow_stray_move(HaRound *round, HaService *service, HaState next)
{
    const HaConfig *config = round_config(round, service->sid);
    bool is_found = config != NULL && config->node != NULL;

    service_set(round, service, is_found ? next : HA_STATE_ERROR, is_found ? config->node : NULL,
                NULL, -1);
}

static void
step_moving(HaRound *round, HaService *service)
{
    const HaResult *result = round_result(round, service);
    HaState next = round_request(round, service->sid) == HA_REQUEST_STARTED ? HA_STATE_STARTED
                                                                            : HA_STATE_REQUEST_STOP;

    if (result == NULL) {
        if (round_node_lost(round, service->node))
            service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
        else if (is_stranded(round, service))
            service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
        return;
    }
    switch (result->rc) {
    case HA_RC_OK: {
        g_autofree char *target = g_strdup(service->target);
        g_clear_pointer(&service->own_move, ha_own_move_free);
        if (g_strcmp0(service->maintenance_node, target) == 0)
            g_clear_pointer(&service->maintenance_node, g_free);
        service_set(round, service, next, target, NULL, -1);
        break;
    }
    case HA_RC_WRONG_NODE:
        round_emit(round, ha_event_new(HA_EVENT_MOVE_WRONG_NODE, HA_F_SID, service->sid, HA_F_END));
        follow_stray_move(round, service, next);
        break;
    case HA_RC_IGNORED:
        round_emit(round,
                   ha_event_new(HA_EVENT_START_BALANCE_IGNORED, HA_F_SID, service->sid, HA_F_END));
        service_set(round, service, next, service->node, NULL, -1);
        break;
    default:
        round_emit(round, ha_event_new(HA_EVENT_MOVE_FAILED, HA_F_SID, service->sid, HA_F_RC,
                                       result->rc, HA_F_END));
        if (service_leaves_failed_starts(round, service))
            break;
        round_own_move_failed(round, service, result);
        service_set(round, service, next, service->node, NULL, -1);
    }
}

static char **
failed_list(const HaService *service)
{
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; service->failed_nodes != NULL && i < service->failed_nodes->len; i++)
        g_ptr_array_add(names, g_strdup(service->failed_nodes->pdata[i]));
    g_ptr_array_add(names, NULL);
    return (char **)g_ptr_array_free(names, FALSE);
}

static void
add_failed(HaService *service)
{
    if (service->failed_nodes == NULL)
        service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(service->failed_nodes, g_strdup(service->node));
}

/* A guest that never answers its probe starts well everywhere, and would be sent round for ever. */
static bool
is_success(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return config == NULL || config->probe == NULL || ha_order_is_up(round->world, config);
}

/* People want to know when an outage is over: that is when the guest runs, and when it answers. */
static void
say_arrived(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    bool asked = config != NULL && config->probe != NULL && config->probe->type != HA_PROBE_PANIC;

    if (service->awaited) {
        round_emit(round,
                   ha_event_new(HA_EVENT_SERVICE_RUNS, HA_F_SID, service->sid, HA_F_NODE,
                                service->node, HA_F_WITH,
                                asked ? ha_probe_type_name(config->probe->type) : NULL, HA_F_END));
        service->unanswered = true;
    }
    if (!service->unanswered || (asked && !ha_order_is_up(round->world, config)))
        return;
    if (asked)
        round_emit(round, ha_event_new(HA_EVENT_SERVICE_ANSWERS, HA_F_SID, service->sid, HA_F_NODE,
                                       service->node, HA_F_END));
    service->unanswered = false;
}

/* The result of a start. Returns: false: the step ends here; *@preference may change. */
static bool
started_result(HaRound *round, HaService *service, const HaResult *result, HaPreference *preference)
{
    if (result->rc == HA_RC_OK) {
        if (service->failed_nodes != NULL && is_success(round, service)) {
            g_auto(GStrv) nodes = failed_list(service);
            round_emit(round,
                       ha_event_new(HA_EVENT_START_RELOCATION_SUCCEEDED, HA_F_SID, service->sid,
                                    HA_F_NODE, service->node, HA_F_NODES, nodes, HA_F_END));
            g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
        }
        say_arrived(round, service);
        service->running = true;
        service->awaited = false;
        return true;
    }
    add_failed(service);
    if (result->rc != HA_RC_ERROR && result->rc != HA_RC_WRONG_NODE) {
        round_report(round, service->sid, "start on %s ended with result %d", service->node,
                     result->rc);
        service_set(round, service, HA_STATE_ERROR, NULL, NULL, -1);
        return false;
    }
    service->running = false;
    const HaConfig *config = round_config(round, service->sid);
    if ((int)service->failed_nodes->len <= (config != NULL ? config->max_relocate : 1)) {
        *preference = HA_PREFER_NEXT;
        round_emit(round, ha_event_new(HA_EVENT_START_FAILED_RELOCATING, HA_F_SID, service->sid,
                                       HA_F_NODE, service->node, HA_F_END));
        return true;
    }
    g_auto(GStrv) nodes = failed_list(service);
    round_emit(round, ha_event_new(HA_EVENT_START_POLICY_EXHAUSTED, HA_F_SID, service->sid,
                                   HA_F_NODES, nodes, HA_F_END));
    service_set(round, service, HA_STATE_ERROR, NULL, NULL, -1);
    return false;
}

/* The reference stories have two orders of fields for each of these, and readers of events compare
 * lines. */
static void
emit_stop(HaRound *round, const char *sid, int timeout_s)
{
    round_emit(round, timeout_s > 0 ? ha_event_new(HA_EVENT_STOP_REQUESTED, HA_F_TIMEOUT, timeout_s,
                                                   HA_F_SID, sid, HA_F_END)
                                    : ha_event_new(HA_EVENT_STOP_REQUESTED, HA_F_SID, sid,
                                                   HA_F_TIMEOUT, timeout_s, HA_F_END));
}

static void
emit_move(HaRound *round, const char *sid, const char *to, const char *action, const char *cause)
{
    bool live_by_policy = g_str_equal(action, "migrate") && g_str_equal(cause, "policy");

    round_emit(round, live_by_policy
                          ? ha_event_new(HA_EVENT_MOVE_DECIDED, HA_F_SID, sid, HA_F_TO, to,
                                         HA_F_ACTION, action, HA_F_CAUSE, cause, HA_F_END)
                          : ha_event_new(HA_EVENT_MOVE_DECIDED, HA_F_ACTION, action, HA_F_SID, sid,
                                         HA_F_TO, to, HA_F_CAUSE, cause, HA_F_END));
}

/* Whoever moves a guest whose home could have it again means it to be where it is put. */
static void
decided_by_hand(HaRound *round, HaService *service)
{
    g_clear_pointer(&service->own_move, ha_own_move_free);
    if (service->maintenance_node != NULL && round_online(round, service->maintenance_node))
        g_clear_pointer(&service->maintenance_node, g_free);
}

/* Whether a migration that must be live still lacks a running VM. It waits without a time limit,
 * but not for a VM that cannot start on its node: the offline migration then ends the outage. */
static bool
live_migration_lacks_vm(HaRound *round, const HaService *service)
{
    if (round->crm->predicts || !must_migrate_live(round, service)
        || !round_online(round, service->command_node) || round_is_stuck(round, service))
        return false;
    const HaResult *result = round_result(round, service);
    if (result != NULL && result->rc != HA_RC_OK)
        return false;
    /* After a crash the result of the earlier start remains, but its run record does not. */
    const HaRun *run = round_config(round, service->sid)->run;
    return run == NULL || !g_str_equal(run->node, service->node) || start_hangs(round, service);
}

/* Returns: (nullable): why a migration cannot wait for a start on the node of @service */
static const char *
why_not_await_start(const HaRound *round, const HaService *service)
{
    HaMode mode;

    if (!round_mode(round, service->node, &mode) || mode == HA_MODE_ACTIVE)
        return NULL;
    return mode == HA_MODE_MAINTENANCE
               ? "the VM has not started yet, and its node is in maintenance. To copy its disks "
                 "while it is down, relocate it"
               : "the VM has not started yet, and the LRM of its node is stopping";
}

/* Any other migration of local disks that was requested during a move or a recovery also follows
 * the start. That wait is short, because a start may hang. */
static bool
command_awaits_start(HaRound *round, const HaService *service)
{
    enum { START_WAIT_MS = 20000 };
    const HaConfig *config = round_config(round, service->sid);
    Crm *crm = round->crm;
    HaMode mode;

    if (!service->awaited || !g_str_equal(service->command, "migrate") || config == NULL
        || config->copies == NULL || round_result(round, service) != NULL
        || g_str_equal(service->command_node, service->node)
        || !round_mode(round, service->node, &mode)
        || (mode != HA_MODE_ACTIVE && mode != HA_MODE_MAINTENANCE))
        return false;
    if (crm->start_waits == NULL)
        crm->start_waits = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    const int64_t *since_ms = g_hash_table_lookup(crm->start_waits, service->sid);
    if (since_ms == NULL)
        g_hash_table_insert(crm->start_waits, g_strdup(service->sid),
                            g_memdup2(&round->now_ms, sizeof round->now_ms));
    return since_ms == NULL || round->now_ms - *since_ms < START_WAIT_MS;
}

/* A command that waits for a started service. Returns: true: the step ends here. */
static bool
started_command(HaRound *round, HaService *service)
{
    if (service->command == NULL)
        return false;
    if (live_migration_lacks_vm(round, service)) {
        const char *why = why_not_await_start(round, service);
        if (why != NULL)
            drop_move(round, service, why);
        return why == NULL;
    }
    if (command_awaits_start(round, service))
        return true;
    if (g_str_equal(service->command, "stop")) {
        emit_stop(round, service->sid, service->command_timeout_s);
        service_set(round, service, HA_STATE_REQUEST_STOP, NULL, NULL, -1);
        return true;
    }
    if (command_moves(round, service)) {
        g_autofree char *target = g_strdup(service->command_node);
        g_autofree char *action = g_strdup(service->command);
        const HaResult *result = round_result(round, service);
        /* After a failed restart, the flag is still that of the run before the crash. */
        service->running = service->running && (result == NULL || result->rc == HA_RC_OK);
        decided_by_hand(round, service);
        emit_move(round, service->sid, target, action, "command");
        service_set(round, service, move_state(action), service->node, target, -1);
    }
    return true;
}

/* Its home is still in maintenance, or could not be reached just now: it returns there, whatever
 * happens on the way. The existing system forgets a home with the first move that leads elsewhere.
 */
static bool
keeps_home(HaRound *round, const HaService *service)
{
    const char *home = service->maintenance_node;

    return round_node(round, home) == HA_NODE_MAINTENANCE
           || round_own_move_avoids(round, service, home);
}

static void
started_move(HaRound *round, HaService *service, const char *chosen)
{
    g_autofree char *target = g_strdup(chosen);
    const HaConfig *config = round_config(round, service->sid);
    /* Without its disks a guest cannot be handed over: it is ended, proven gone, and started. */
    bool live = g_str_has_prefix(service->sid, "vm:")
                && (config == NULL || !ha_config_leaves(config, service->node));

    if (g_strcmp0(service->maintenance_node, target) == 0) {
        round_emit(round, ha_event_new(HA_EVENT_MAINTENANCE_RETURN, HA_F_SID, service->sid,
                                       HA_F_NODE, target, HA_F_END));
    } else if (service->maintenance_node != NULL
               && !g_str_equal(service->maintenance_node, service->node)
               && !keeps_home(round, service)) {
        round_report(round, service->sid, "does not return to %s", service->maintenance_node);
        g_clear_pointer(&service->maintenance_node, g_free);
    }
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    const char *other = group != NULL ? group_plan_makes_room_for(round, group) : NULL;
    if (other != NULL)
        round_report(round, service->sid, "leaves %s to make room for %s", service->node, other);
    if (round_seeks_uplink(round, service))
        round_report(round, service->sid, "leaves %s, where its bridge has no uplink",
                     service->node);
    emit_move(round, service->sid, target, live ? "migrate" : "relocate", "policy");
    round_own_move(round, service, target);
    /* A5: a backup may begin before the LRM has seen this. */
    bool is_optional = live && round_move_is_optional(round, service);
    service_set(round, service, live ? HA_STATE_MIGRATE : HA_STATE_RELOCATE, service->node, target,
                -1);
    if (is_optional)
        replace(&service->options, HA_MOVE_OPTIONAL);
}

/* Whoever waits for the node to be empty is to know why it is not: once, until that changes. */
static void
say_if_stuck(HaRound *round, HaService *service, bool stuck)
{
    GHashTable *said = round->crm->unplaced;

    if (!stuck) {
        g_hash_table_remove(said, service->sid);
    } else if (g_hash_table_add(said, g_strdup(service->sid))) {
        g_autoptr(HaView) view = ha_view_of_round(round, NULL);
        g_autofree char *why = ha_view_unplaced_text(view, service);
        round_emit(round, ha_event_new(HA_EVENT_CANNOT_LEAVE, HA_F_SID, service->sid, HA_F_NODE,
                                       service->node, HA_F_REASON, why, HA_F_END));
    }
}

/* Who is no member any more takes no guest back; a new node of that name is another one. */
static void
forget_lost_home(HaRound *round, HaService *service)
{
    const char *home = service->maintenance_node;

    if (home == NULL || ha_world_node(round->world, home) != NULL)
        return;
    round_report(round, service->sid, "does not return to %s, which is no longer in the cluster",
                 home);
    g_clear_pointer(&service->maintenance_node, g_free);
}

/* A stopped VM on shared storage is recovered, not migrated: a migration is a task on its node, and
 * a node with a failed system disk may be unable to run one. */
static bool
leaves_failed_disk(HaRound *round, HaService *service, const char *target)
{
    const HaConfig *config = round_config(round, service->sid);

    if (!ha_world_cannot_write(round->world, service->node) || config == NULL || config->run != NULL
        || config->copies != NULL || config->lock != NULL)
        return false;
    round_report(round, service->sid, "%s cannot write, selecting another node: %s", service->node,
                 ha_world_node(round->world, service->node)->cannot_write);
    g_autofree char *chosen = g_strdup(target);
    service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
    /* A new choice could be this node again, which is a recovery's last resort. */
    service_recover_to(round, service, chosen);
    return true;
}

static void
step_started(HaRound *round, HaService *service)
{
    HaPreference preference = HA_PREFER_STAY;
    HaNodeState node = round_node(round, service->node);
    HaRequest request = round_request(round, service->sid);

    if (node != HA_NODE_ONLINE) {
        bool lost = round_node_lost(round, service->node);
        if (lost)
            service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
        if (node != HA_NODE_MAINTENANCE || lost)
            return;
        if (service->maintenance_node == NULL || !keeps_home(round, service))
            replace(&service->maintenance_node, service->node);
    }
    if (request != HA_REQUEST_STARTED) {
        if (service->command_node != NULL)
            drop_move(round, service, "the VM is to stop");
        service_set(round, service, HA_STATE_REQUEST_STOP, NULL, NULL, -1);
        return;
    }
    if (service_leaves_faulty_disks(round, service) || started_command(round, service))
        return;
    const HaResult *result = round_result(round, service);
    if (result != NULL && !started_result(round, service, result, &preference))
        return;
    if (is_stranded(round, service)) {
        leave_stranded(round, service);
        return;
    }

    bool waits = preference == HA_PREFER_STAY
                 && (round_own_move_waits(round, service) || starts_first(round, service));
    const char *chosen = waits ? service->node : round_choose(round, service, preference);
    if (chosen != NULL && !g_str_equal(chosen, service->node)) {
        if (!leaves_failed_disk(round, service, chosen))
            started_move(round, service, chosen);
        return;
    }
    if (preference == HA_PREFER_NEXT && service_leaves_failed_starts(round, service))
        return;
    say_if_stuck(round, service, chosen == NULL && node == HA_NODE_MAINTENANCE);
    if (!waits && chosen != NULL) /* its reason is gone */
        g_clear_pointer(&service->own_move, ha_own_move_free);
    if (preference == HA_PREFER_NEXT && chosen == NULL) {
        g_auto(GStrv) nodes = failed_list(service);
        round_emit(round, ha_event_new(HA_EVENT_ALL_NODES_TRIED, HA_F_SID, service->sid, HA_F_NODES,
                                       nodes, HA_F_END));
    }
    if (node == HA_NODE_ONLINE && g_strcmp0(service->maintenance_node, service->node) == 0) {
        round_emit(round, ha_event_new(HA_EVENT_MAINTENANCE_NODE_CLEARED, HA_F_SID, service->sid,
                                       HA_F_NODE, service->node, HA_F_END));
        g_clear_pointer(&service->maintenance_node, g_free);
    }
    /* A new uid makes the LRM try again. It notices a crashed VM by itself. */
    if (result != NULL && result->rc != HA_RC_OK) {
        g_free(service->uid);
        service->uid = round_uid(round);
    }
}

static void
step_freeze(HaRound *round, HaService *service)
{
    HaMode mode;

    if (service_leaves_offline_freeze(round, service))
        return;
    /* In maintenance it goes on as well: only so can it leave. */
    if (round_mode(round, service->node, &mode)
        && (mode == HA_MODE_ACTIVE || mode == HA_MODE_MAINTENANCE))
        service_set(round, service,
                    round_request(round, service->sid) == HA_REQUEST_STARTED
                        ? HA_STATE_STARTED
                        : HA_STATE_REQUEST_STOP,
                    NULL, NULL, -1);
    else if (round_is_left_frozen(round, service) && is_stranded(round, service))
        leave_stranded(round, service);
}

/* A6: the error of a VM that could not be stopped ends with its process, or with its node. */
static void
end_failed_stop(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config == NULL || service->failed_nodes != NULL)
        return;
    if (config->run == NULL && (config->state == HA_REQUEST_STOPPED || service->stop_failed)) {
        if (g_strcmp0(service->command, "stop") == 0)
            service_request_stopped(round, service);
        service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
    } else if (config->run != NULL && g_strcmp0(config->run->node, service->node) == 0
               && round_node_lost(round, service->node)) {
        service_set(round, service, HA_STATE_FENCE, NULL, NULL, -1);
    }
}

static void
step_error(HaRound *round, HaService *service)
{
    if (round_request(round, service->sid) != HA_REQUEST_DISABLED) {
        end_failed_stop(round, service);
        return;
    }
    g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
    service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
}

/* A migration that began before the VM was added to HA ends without the CRM. */
static void
follow_configuration(HaRound *round, HaService *service)
{
    if (service->state != HA_STATE_STARTED && service->state != HA_STATE_REQUEST_STOP)
        return;
    const HaResult *result = round_result(round, service);
    if (result == NULL || result->rc != HA_RC_WRONG_NODE)
        return;
    const HaConfig *config = round_config(round, service->sid);
    if (config == NULL || config->node == NULL || g_str_equal(config->node, service->node))
        return;
    round_emit(round, ha_event_new(HA_EVENT_SERVICE_NODE_UPDATED, HA_F_SID, service->sid, HA_F_FROM,
                                   service->node, HA_F_TO, config->node, HA_F_END));
    replace(&service->node, config->node);
    service->running = false;
    g_free(service->uid);
    service->uid = round_uid(round);
    service_load(round, service);
    group_plan_update(round, service);
}

/* Without its requested state, the VM would be stopped and started again at once. */
static void
drop_unwritable_stop(HaRound *round, HaService *service)
{
    if (!commit_parts_is_refused(&round->crm->parts, HA_PART_REQUESTS)
        || g_strcmp0(service->command, "stop") != 0
        || round_request(round, service->sid) != HA_REQUEST_STARTED)
        return;
    service_request_stopped(round, service); /* reports it */
    drop_command(service);
}

void
service_step(HaRound *round, HaService *service)
{
    static void (*const steps[HA_STATES])(HaRound *, HaService *) = {
        [HA_STATE_STOPPED] = step_stopped,
        [HA_STATE_REQUEST_START] = step_request_start,
        [HA_STATE_REQUEST_START_BALANCE] = step_moving,
        [HA_STATE_REQUEST_STOP] = step_request_stop,
        [HA_STATE_STARTED] = step_started,
        [HA_STATE_RECOVERY] = service_recover,
        [HA_STATE_MIGRATE] = step_moving,
        [HA_STATE_RELOCATE] = step_moving,
        [HA_STATE_FREEZE] = step_freeze,
        [HA_STATE_ERROR] = step_error,
        /* HA_STATE_FENCE waits for round_fence() */
    };

    drop_unwritable_stop(round, service);
    forget_lost_home(round, service);
    follow_configuration(round, service);
    if (steps[service->state] != NULL && !service_awaits_kill(round, service))
        steps[service->state](round, service);
}
