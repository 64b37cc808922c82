#include "ha/core/crm/crm_priv.h"
#include "base/string_list.h"
#include "ha/core/crm/frozen.h"
#include "ha/core/fencing/proof.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/model/order.h"
#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/planned_move_priv.h"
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

bool
service_start_hangs(const HaRound *round, const HaService *service)
{
    return ha_lrm_wait(round->world, service->node, service->sid, HA_LRM_WAIT_TASK) != NULL;
}

void
service_emit_move(HaRound *round, const char *sid, const char *to, const char *action,
                  const char *cause)
{
    bool live_by_policy = g_str_equal(action, "migrate") && g_str_equal(cause, "policy");

    round_emit(round, live_by_policy
                          ? ha_event_new(HA_EVENT_MOVE_DECIDED, HA_F_SID, sid, HA_F_TO, to,
                                         HA_F_ACTION, action, HA_F_CAUSE, cause, HA_F_END)
                          : ha_event_new(HA_EVENT_MOVE_DECIDED, HA_F_ACTION, action, HA_F_SID, sid,
                                         HA_F_TO, to, HA_F_CAUSE, cause, HA_F_END));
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
    bool is_kept = pending_command_is_kept(round, service, state);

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
        q_string_replace(&service->node, node);
    q_string_replace(&service->target, target);
    bool as_commanded = state == HA_STATE_MIGRATE && g_strcmp0(target, service->command_node) == 0;
    q_string_replace(&service->options, as_commanded ? service->command_options : NULL);
    service->timeout_s = timeout_s;
    service->was_running =
        state == HA_STATE_MIGRATE && !round->crm->omits_was_running && is_running(round, service);
    service->running = service->unanswered = service->stop_failed = false;
    service->awaited = was_taken && state == HA_STATE_STARTED;
    if (!is_kept && service->command_node != NULL && (lost || was_lost))
        pending_command_drop_move(round, service,
                                  lost ? "its node has failed" : "the VM had to be recovered");
    else if (!is_kept)
        pending_command_drop(service);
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

/* ------------------------------------------------------------------ one state each */

static void
step_stopped(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config != NULL && config->node != NULL && !g_str_equal(config->node, service->node)) {
        round_report(round, service->sid, "is on %s now, no longer on %s", config->node,
                     service->node);
        q_string_replace(&service->node, config->node);
    }
    if (pending_command_run_stopped(round, service))
        return;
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

    if (service->running || config == NULL || config->copies == NULL
        || service_start_hangs(round, service))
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
    service_emit_move(round, service->sid, target, live ? "migrate" : "relocate", "policy");
    round_own_move(round, service, target);
    /* A5: a backup may begin before the LRM has seen this. */
    bool is_optional = live && round_move_is_optional(round, service);
    service_set(round, service, live ? HA_STATE_MIGRATE : HA_STATE_RELOCATE, service->node, target,
                -1);
    if (is_optional)
        q_string_replace(&service->options, HA_MOVE_OPTIONAL);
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
            q_string_replace(&service->maintenance_node, service->node);
    }
    if (request != HA_REQUEST_STARTED) {
        if (service->command_node != NULL)
            pending_command_drop_move(round, service, "the VM is to stop");
        service_set(round, service, HA_STATE_REQUEST_STOP, NULL, NULL, -1);
        return;
    }
    if (service_leaves_faulty_disks(round, service) || pending_command_run_started(round, service))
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
    q_string_replace(&service->node, config->node);
    service->running = false;
    g_free(service->uid);
    service->uid = round_uid(round);
    service_load(round, service);
    group_plan_update(round, service);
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

    pending_command_drop_unwritable_stop(round, service);
    forget_lost_home(round, service);
    follow_configuration(round, service);
    if (steps[service->state] != NULL && !service_awaits_kill(round, service))
        steps[service->state](round, service);
}
