#include "ha/core/crm/crm_priv.h"
#include <string.h>

/* One round of the master (docs/internals/ha.md): a snapshot in, one commit and its events out. */

/* Step 4: services that are configured and not managed, and the other way round. */
static void
update_services(HaRound *round)
{
    g_autofree const HaConfig **configured = q_sorted_values(round->world->configs);
    g_autoptr(GPtrArray) managed = round_sids(round);

    for (guint i = 0; configured[i] != NULL && round->status->disarm_mode == NULL; i++) {
        const HaConfig *config = round_config(round, configured[i]->sid);
        if (config->unmanaged || config->state == HA_REQUEST_IGNORED || config->node == NULL
            || ha_status_service(round->status, config->sid) != NULL)
            continue;
        round_emit(round, ha_event_new(HA_EVENT_SERVICE_ADDED, HA_F_SID, config->sid, HA_F_NODE,
                                       config->node, HA_F_END));
        HaService *service = ha_service_new(
            config->sid,
            config->state == HA_REQUEST_STARTED ? HA_STATE_REQUEST_START : HA_STATE_REQUEST_STOP,
            config->node);
        service->uid = round_uid(round);
        g_hash_table_insert(round->status->services, g_strdup(config->sid), service);
    }
    /* While a disarm waits for what is under way, all goes on as ever: who is taken out is let go.
     */
    bool works =
        round->status->disarm_mode == NULL || g_str_equal(round->status->disarm_state, "deferred");
    for (guint i = 0; i < managed->len && works; i++) {
        const HaConfig *config = round_config(round, managed->pdata[i]);
        bool gone = config == NULL || config->unmanaged;
        if (!gone && config->state != HA_REQUEST_IGNORED)
            continue;
        round_emit(round, ha_event_new(HA_EVENT_SERVICE_REMOVED, HA_F_SID, managed->pdata[i],
                                       HA_F_REASON, gone ? "no-config" : "ignored", HA_F_END));
        g_hash_table_remove(round->status->services, managed->pdata[i]);
    }
}

/* ------------------------------------------------------------------ step 9: until nothing moves */

/* Its node is offline, and it has waited for it in state freeze already, or was never frozen. */
static bool
is_being_recovered(HaRound *round, const HaService *service)
{
    return service->state == HA_STATE_STARTED && !ha_world_online(round->world, service->node);
}

static bool
step_services(HaRound *round, HaService **services)
{
    bool moved = false;

    for (; *services != NULL; services++) {
        HaService *service = *services;
        HaState before = service->state;
        HaMode mode;
        service_step(round, service);
        if (service->node != NULL && round_mode(round, service->node, &mode)
            && mode == HA_MODE_RESTART && !is_being_recovered(round, service)
            && (service->state == HA_STATE_STARTED || service->state == HA_STATE_STOPPED
                || service->state == HA_STATE_REQUEST_STOP))
            service_set(round, service, HA_STATE_FREEZE, NULL, NULL, -1);
        moved = moved || service->state != before;
    }
    return moved;
}

static bool
fence_nodes(HaRound *round, HaService **services)
{
    g_autoptr(GHashTable) tried =
        g_hash_table_new(g_str_hash, g_str_equal); /* node -> 1 + fenced */
    bool moved = false;

    for (; *services != NULL; services++) {
        HaService *service = *services;
        if (service->state != HA_STATE_FENCE)
            continue;
        int known = GPOINTER_TO_INT(g_hash_table_lookup(tried, service->node));
        if (known == 0) {
            known = 1 + round_fence(round, service->node);
            g_hash_table_insert(tried, service->node, GINT_TO_POINTER(known));
        }
        if (known == 2) {
            service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
            moved = true;
        }
    }
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->status->nodes);
    for (guint i = 0; i < nodes->len; i++) {
        if (round_node(round, nodes->pdata[i]) != HA_NODE_FENCE
            || g_hash_table_contains(tried, nodes->pdata[i]))
            continue;
        round_emit(round, ha_event_new(HA_EVENT_FENCE_WITHOUT_SERVICES, HA_F_NODE, nodes->pdata[i],
                                       HA_F_END));
        moved = round_fence(round, nodes->pdata[i]) || moved;
    }
    return moved;
}

static double
memory_of(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return config != NULL && config->has_static ? config->max_mem : 0;
}

/* The start order is also the priority for memory. A VM without one comes last. */
static int
rank_of(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return round->world->datacenter->holds_for_memory && config != NULL && config->order > 0
               ? config->order
               : G_MAXINT;
}

static gint
compare_largest_first(gconstpointer a, gconstpointer b, gpointer round)
{
    int rank_a = rank_of(round, *(HaService *const *)a);
    int rank_b = rank_of(round, *(HaService *const *)b);

    if (rank_a != rank_b)
        return rank_a < rank_b ? -1 : 1;
    double x = memory_of(round, *(HaService *const *)a),
           y = memory_of(round, *(HaService *const *)b);

    return x > y ? -1 : x < y;
}

static gint
compare_started_first(gconstpointer a, gconstpointer b, gpointer round)
{
    return (round_request(round, (*(HaService *const *)b)->sid) == HA_REQUEST_STARTED)
           - (round_request(round, (*(HaService *const *)a)->sid) == HA_REQUEST_STARTED);
}

static bool
is_recovered(HaRound *round, const HaService *service)
{
    return service->state == HA_STATE_RECOVERY;
}

static bool
is_evacuated(HaRound *round, const HaService *service)
{
    return service->state == HA_STATE_STARTED
           && round_node(round, service->node) == HA_NODE_MAINTENANCE;
}

/* Those that need a node change places, the largest first: small ones fit into what is left. */
static void
order_by_size(HaRound *round, HaService **services,
              bool (*needs_node)(HaRound *, const HaService *))
{
    g_autoptr(GPtrArray) waiting = g_ptr_array_new();

    for (guint i = 0; services[i] != NULL; i++) {
        if (needs_node(round, services[i]))
            g_ptr_array_add(waiting, services[i]);
    }
    g_ptr_array_sort_with_data(waiting, compare_largest_first, round); /* equals keep their order */
    if (waiting->len > HA_HISTORIES_MAX) /* A5: they may need several commits */
        g_ptr_array_sort_with_data(waiting, compare_started_first, round);
    for (guint i = 0, next = 0; next < waiting->len; i++) {
        if (needs_node(round, services[i]))
            services[i] = waiting->pdata[next++];
    }
}

/* @held_up: sids of those that it is about; NULL: all */
static void
run_machine(HaRound *round, GPtrArray *held_up)
{
    g_autofree HaService **services = q_sorted_values(round->status->services);
    bool moved;

    if (held_up != NULL) {
        for (guint i = 0; i < held_up->len; i++)
            services[i] = ha_status_service(round->status, held_up->pdata[i]);
        services[held_up->len] = NULL;
    }
    /* Two rules that undo each other for one service must not stop HA for all others. */
    int passes = 0, limit = 32 + 2 * (int)g_hash_table_size(round->status->services);
    do {
        order_by_size(round, services, is_recovered);
        order_by_size(round, services, is_evacuated);
        round->replanned = false;
        moved = step_services(round, services) || round->replanned;
        moved = fence_nodes(round, services) || moved;
    } while (moved && ++passes < limit);
    if (moved)
        round_emit(round, ha_event_new(HA_EVENT_ROUND_ENDLESS, HA_F_TRIES, passes, HA_F_END));
}

/* ------------------------------------------------------------------ leases of fenced nodes */

static bool
is_recorded_on(HaRound *round, const HaService *service, const char *node)
{
    const HaConfig *config = round_config(round, service->sid);

    return config != NULL && config->run != NULL && g_strcmp0(config->run->node, node) == 0;
}

/* S22: nothing of the node waits for its lease any more; or it is back, and what waits cannot be
 * placed now: then its own reconciliation clears the records. */
static bool
may_give_back(HaRound *round, const char *node)
{
    g_autoptr(GPtrArray) sids = round_sids(round);

    /* S36: a late `off` would end what it starts then. S35: that boot is refused by all. */
    if (round_power_pending(round, node) || round_power_lied(round, node))
        return false;
    if (round_node_resumes(round, node))
        return true;
    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(round->status, sids->pdata[i]);
        /* No LRM there would clear the record, so recovery would take the lease again at once.
         * After a migration, the record may name another node than the status. */
        if (service->state == HA_STATE_RECOVERY && is_recorded_on(round, service, node)
            && (!ha_world_online(round->world, node) || round_refusal(round, node) != NULL))
            return false;
        if (g_strcmp0(service->node, node) != 0)
            continue;
        if (service->state == HA_STATE_FENCE)
            return false;
        const HaConfig *config = round_config(round, service->sid);
        bool stays_down = g_hash_table_contains(round->crm->unplaced, service->sid)
                          || service->loss == HA_LOSS_HELD
                          || (config != NULL && config->disks.fault != NULL);
        if (service->state == HA_STATE_RECOVERY
            && !(ha_world_online(round->world, node) && stays_down))
            return false;
    }
    return true;
}

static bool
any_is_fenced(const HaWorld *world)
{
    GHashTableIter iter;
    gpointer lease;

    g_hash_table_iter_init(&iter, world->leases); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &lease)) {
        if (((const HaLeaseView *)lease)->state == HA_LEASE_FENCED)
            return true;
    }
    return false;
}

/* @only_to_resume: HA is disarmed, so a node needs its lease only for its suspended VMs (S56) */
static void
give_leases_back(HaRound *round, bool only_to_resume)
{
    if (!any_is_fenced(round->world))
        return;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->world->nodes);
    for (guint i = 0; i < nodes->len; i++) {
        const HaLeaseView *lease = ha_world_agent_lease(round->world, nodes->pdata[i]);
        if (lease == NULL || lease->state != HA_LEASE_FENCED
            || (only_to_resume && !round_node_resumes(round, nodes->pdata[i]))
            || !may_give_back(round, nodes->pdata[i]))
            continue;
        HaChange *change = ha_commit_add(round->commit, HA_CHANGE_GIVE, NULL);
        change->node = g_strdup(nodes->pdata[i]);
        change->generation = lease->generation;
        round_emit(round, ha_event_new(HA_EVENT_LEASE_GIVEN, HA_F_NODE, nodes->pdata[i], HA_F_END));
    }
}

/* ------------------------------------------------------------------ the round */

static bool
is_empty(GHashTable *table)
{
    return table == NULL || g_hash_table_size(table) == 0;
}

static bool
has_timer(const HaRound *round)
{
    const Crm *crm = round->crm;

    return !is_empty(crm->silent) || !is_empty(crm->uplinks) || !is_empty(crm->copy_waits)
           || !is_empty(crm->power) || !is_empty(round->status->flaps)
           || crm_awaits_returned(crm, round->now_ms) || round->groups_text != NULL
           || round->status->disarm_mode != NULL
           || (round->usage_mode != HA_USAGE_BASIC && round->world->datacenter->auto_rebalance);
}

bool
round_is_settled(const HaRound *round)
{
    GHashTableIter iter;
    gpointer name, value;

    /* Without services, the master counts its idle rounds. */
    if (round->events->len > 0 || is_empty(round->status->services) || has_timer(round))
        return false;
    g_hash_table_iter_init(&iter, round->status->nodes); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        if (!ha_world_online(round->world, name))
            return false;
    }
    g_hash_table_iter_init(&iter, round->status->services);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        bool runs = service->state == HA_STATE_STARTED && service->running;

        if (service->own_move != NULL
            || !(runs || service->state == HA_STATE_STOPPED || service->state == HA_STATE_ERROR))
            return false;
    }
    return true;
}

static void
report_mode(HaRound *round)
{
    const char *mode = round->world->datacenter->mode;

    if (g_strcmp0(round->crm->mode, mode) == 0)
        return;
    if (round->crm->mode != NULL)
        round_report(round, NULL, "placement by '%s' load now", mode);
    g_free(round->crm->mode);
    round->crm->mode = g_strdup(mode);
}

void
round_run(HaRound *round)
{
    round_read_local_managers(round);
    round_update_nodes(round);
    round_note_returned(round);
    round_settle_flaps(round);
    round_listen(round);
    HaNodeState own = round_node(round, round->env->node);
    if (own != HA_NODE_ONLINE && own != HA_NODE_MAINTENANCE) {
        round_report(round, NULL, "this node is in state %s and makes no decisions",
                     ha_node_state_name(own));
        round->stopped = true;
        return;
    }
    round_brake(round);
    report_mode(round);
    round_migrate_groups(round);
    update_services(round);
    round_build_usage(round);
    round_compile_rules(round);
    round_note_uplinks(round);
    round_take_commands(round);
    round_power_step(round);
    round_escalate(round);

    g_autoptr(GPtrArray) held_up = NULL;
    if (round->status->disarm_mode != NULL) {
        if (round_disarm(round, &held_up)) {
            give_leases_back(round, true);
            return;
        }
    } else {
        round_rebalance(round);
    }
    run_machine(round, held_up);

    give_leases_back(round, false);
}
