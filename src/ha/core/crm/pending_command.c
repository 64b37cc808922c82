#include "ha/core/crm/crm_priv.h"
#include "ha/core/rules/motion.h"

/* The migration, relocation or stop that an administrator has requested, until it is carried out.
 */

void
pending_command_drop(HaService *service)
{
    g_clear_pointer(&service->command, g_free);
    g_clear_pointer(&service->command_node, g_free);
    g_clear_pointer(&service->command_options, g_free);
    service->command_timeout_s = -1;
}

static bool
must_migrate_live(HaRound *round, const HaService *service)
{
    return g_strcmp0(service->command, "migrate") == 0
           && ha_config_needs_live_migration(round_config(round, service->sid), service->node,
                                             service->command_node);
}

void
pending_command_drop_move(HaRound *round, HaService *service, const char *why)
{
    round_report(round, service->sid, "%s to %s dropped: %s", service->command,
                 service->command_node, why);
    pending_command_drop(service);
}

/* A migration or relocation that is requested during a move, a recovery or a stop follows it. */
bool
pending_command_is_kept(HaRound *round, const HaService *service, HaState next)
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
        pending_command_drop_move(round, service, why);
    return why == NULL;
}

bool
pending_command_run_stopped(HaRound *round, HaService *service)
{
    if (g_strcmp0(service->command, "stop") == 0) {
        round_emit(round,
                   ha_event_new(HA_EVENT_REQUEST_IGNORED, HA_F_SID, service->sid, HA_F_ACTION,
                                "stop", HA_F_REASON, "already-stopped", HA_F_END));
        pending_command_drop(service);
    } else if (service->command != NULL && command_moves(round, service)
               && !must_migrate_live(round, service)) {
        g_autofree char *target = g_strdup(service->command_node);
        service_set(round, service, move_state(service->command), service->node, target, -1);
        return true;
    }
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
    return run == NULL || !g_str_equal(run->node, service->node)
           || service_start_hangs(round, service);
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

bool
pending_command_run_started(HaRound *round, HaService *service)
{
    if (service->command == NULL)
        return false;
    if (live_migration_lacks_vm(round, service)) {
        const char *why = why_not_await_start(round, service);
        if (why != NULL)
            pending_command_drop_move(round, service, why);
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
        service_emit_move(round, service->sid, target, action, "command");
        service_set(round, service, move_state(action), service->node, target, -1);
    }
    return true;
}

/* Without its requested state, the VM would be stopped and started again at once. */
void
pending_command_drop_unwritable_stop(HaRound *round, HaService *service)
{
    if (!commit_parts_is_refused(&round->crm->parts, HA_PART_REQUESTS)
        || g_strcmp0(service->command, "stop") != 0
        || round_request(round, service->sid) != HA_REQUEST_STARTED)
        return;
    service_request_stopped(round, service); /* reports it */
    pending_command_drop(service);
}
