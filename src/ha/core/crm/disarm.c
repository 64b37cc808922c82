#include "ha/core/crm/crm_priv.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/model/shutdown_mode.h"

/*
 * HA switched off for a while, watchdogs too (docs/internals/ha.md). What is under way is brought
 * to its end first. Until then the record says "deferred", and the local managers work on as ever:
 * a move that was interrupted is taken up again, and what has arrived is started.
 */

static bool
is_in_transit(const HaService *service)
{
    return service->state == HA_STATE_FENCE || service->state == HA_STATE_RECOVERY
           || service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE;
}

/* A start that waits for an obstacle may do so for good. */
static bool
holds_up(HaRound *round, const HaService *service)
{
    const HaConfig *config = service->awaited ? round_config(round, service->sid) : NULL;

    return is_in_transit(service)
           || (service->awaited
               && (config == NULL || ha_config_lacks(config, service->node) == NULL)
               && !ha_lrm_wait(round->world, service->node, service->sid, HA_LRM_WAIT_OBSTACLE));
}

static void
defer(HaRound *round, const HaService *service)
{
    HaEvent *event = ha_event_new(HA_EVENT_DISARM_DEFERRED, HA_F_SID, service->sid, HA_F_STATE,
                                  ha_state_name(service->state), HA_F_END);

    if (service->state != HA_STATE_FENCE && service->state != HA_STATE_RECOVERY)
        ha_event_set_level(event, HA_INFO);
    round_emit(round, event);
}

/* Keeps state, node, uid and maintenance_node only, and whose fault it would be if it ended. */
static void
strip(HaService *service)
{
    g_clear_pointer(&service->target, g_free);
    g_clear_pointer(&service->command, g_free);
    g_clear_pointer(&service->command_node, g_free);
    g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
    service->timeout_s = -1;
    service->command_timeout_s = -1;
    service->running = service->was_running = service->awaited = false;
}

static void
freeze(HaRound *round, HaService *service)
{
    if (service->state == HA_STATE_FREEZE || service->state == HA_STATE_ERROR)
        return;
    round_emit(round, ha_event_new(HA_EVENT_DISARM_FREEZE, HA_F_SID, service->sid, HA_F_WAS,
                                   ha_state_name(service->state), HA_F_END));
    strip(service);
    service->state = HA_STATE_FREEZE;
    g_free(service->uid);
    service->uid = round_uid(round);
}

/* Where no local manager runs there is no lease, and nobody to say so. */
static bool
is_disarmed(const HaRound *round, const char *node)
{
    return round_is_silent(round, node) || round_has_disarmed(round, node);
}

static bool
all_disarmed(HaRound *round)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->world->nodes);

    for (guint i = 0; i < nodes->len; i++) {
        HaNodeState state = round_node(round, nodes->pdata[i]);
        bool counts =
            state == HA_NODE_ONLINE
            || (state == HA_NODE_MAINTENANCE && ha_world_online(round->world, nodes->pdata[i]));
        if (counts && !is_disarmed(round, nodes->pdata[i]))
            return false;
    }
    return true;
}

/* A master that has just found its guests, or a frozen service, may have one that runs. */
static bool
may_run(HaState state)
{
    return state == HA_STATE_STARTED || state == HA_STATE_FREEZE || state == HA_STATE_REQUEST_START;
}

/*
 * Until its node has let go of a guest (S33), HA itself may end it: the node is cut off, or was a
 * moment before all this began. Then the guest is down by our doing, and nobody else brings it
 * back. Its run record tells; that it was guarded is remembered, as the record goes with the guest.
 */
static bool
is_ended_by_us(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    const HaRun *run = config != NULL ? config->run : NULL;
    HaMode mode = HA_MODE_ACTIVE;

    round_mode(round, service->node, &mode);
    if (!may_run(service->state) || round_request(round, service->sid) != HA_REQUEST_STARTED
        || mode == HA_MODE_RESTART || mode == HA_MODE_SHUTDOWN)
        service->guarded = false;
    else if (run != NULL)
        service->guarded = !ha_generation_none(run->guard);
    return service->guarded
           && (run == NULL || !ha_world_online(round->world, run->node)
               || is_disarmed(round, run->node));
}

/* It is managed as ever until it runs again; its node may still turn out to have kept it. */
static void
take_back(HaRound *round, HaService *service)
{
    if (service->state != HA_STATE_STARTED) {
        service_set(round, service, HA_STATE_STARTED, NULL, NULL, -1);
    } else {
        g_free(service->uid);
        service->uid = round_uid(round);
    }
    service->awaited = true;
    service->guarded = false;
}

static void
take_back_ended(HaRound *round, GPtrArray *sids)
{
    if (g_str_equal(round->status->disarm_state, "disarmed"))
        return;
    for (guint i = 0; i < sids->len; i++) {
        HaService *service = ha_status_service(round->status, sids->pdata[i]);
        if (!service->awaited && is_ended_by_us(round, service))
            take_back(round, service);
    }
}

static void
set_state(HaStatus *status, const char *state)
{
    g_free(status->disarm_state);
    status->disarm_state = g_strdup(state);
}

bool
round_disarm(HaRound *round, GPtrArray **held_up)
{
    HaStatus *status = round->status;
    bool said = g_str_equal(status->disarm_state, "deferred");
    g_autoptr(GPtrArray) sids = round_sids(round);
    g_autoptr(GPtrArray) deferred = g_ptr_array_new();
    /* A cluster shutdown cannot wait. Resources in transit keep their state until HA is armed. */
    bool at_once = g_str_equal(status->disarm_mode, HA_DISARM_SHUTDOWN);

    if (!at_once)
        take_back_ended(round, sids);
    for (guint i = 0; i < sids->len && !at_once; i++) {
        const HaService *service = ha_status_service(status, sids->pdata[i]);
        if (!holds_up(round, service))
            continue;
        if (!said)
            defer(round, service);
        g_ptr_array_add(deferred, service->sid);
    }
    if (deferred->len > 0) {

        set_state(status, "deferred");
        *held_up = g_steal_pointer(&deferred);
        return false;
    }
    if (said)
        set_state(status, "disarming");
    for (guint i = 0; i < sids->len; i++) {
        HaService *service = ha_status_service(status, sids->pdata[i]);
        if (is_in_transit(service))
            continue;
        if (at_once || g_str_equal(status->disarm_mode, "freeze"))
            freeze(round, service);
        else
            strip(service);
    }
    if (!g_str_equal(status->disarm_state, "disarmed") && all_disarmed(round)) {
        round_emit(round, ha_event_new(HA_EVENT_DISARM_COMPLETE, HA_F_END));
        set_state(status, "disarmed");
    }
    round->fully_disarmed = g_str_equal(status->disarm_state, "disarmed");
    return true;
}
