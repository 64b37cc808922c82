#include "ha/core/placement/group_plan.h"

/* Applies the rules of disks.h to the nodes and services of a round. */

typedef struct {
    HaDisksQuery query;
    HaRound *round;
    const HaService *service;
} Choice;

static bool
rules_allow(HaRound *round, const HaService *service, const char *node)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    GPtrArray *apart = group != NULL ? ha_affinity_apart(round->crm->affinity, service->sid) : NULL;
    g_autoptr(GHashTable) taken = round_apart(round, service->sid);

    /* round_apart() leaves out nodes in maintenance. */
    for (guint i = 0; apart != NULL && !round_online(round, node) && i < apart->len; i++) {
        const HaService *other = ha_status_service(round->status, apart->pdata[i]);

        if (other != NULL && g_strcmp0(other->node, node) == 0 && other->state != HA_STATE_STOPPED
            && other->state != HA_STATE_RECOVERY) {
            return false;
        }
    }
    return ha_group_priority(group, node) != HA_FORBIDDEN && !g_hash_table_contains(taken, node);
}

HaAccess
round_copy_access(HaRound *round, const HaService *service, const char *node)
{
    const HaNode *info = ha_world_node(round->world, node);
    HaNodeState state = round_node(round, node);

    if (info == NULL || !info->online || state == HA_NODE_UNKNOWN) {
        return info != NULL && info->restarting ? HA_ACCESS_SOON : HA_ACCESS_OFFLINE;
    }
    if (!rules_allow(round, service, node) || round_power_lied(round, node)
        || !ha_config_fits(round_config(round, service->sid), node)
        || round_has_safer_node(round, service, node)
        || (info->cannot_write != NULL && g_strcmp0(service->node, node) != 0)) {
        return HA_ACCESS_BLOCKED;
    }
    if (state == HA_NODE_FENCE || round_refusal(round, node) != NULL
        || round_power_pending(round, node) || ha_world_goes_down(round->world, node)) {
        return HA_ACCESS_SOON;
    }
    return state == HA_NODE_MAINTENANCE || round_is_shaky(round, node) ? HA_ACCESS_AVOIDED
                                                                       : HA_ACCESS_READY;
}

bool
round_could_host_in_maintenance(HaRound *round, const HaService *service, const char *node)
{
    const HaConfig *config = round_config(round, service->sid);

    return config != NULL && round_node(round, node) == HA_NODE_MAINTENANCE
           && ha_copies_allow(config->copies, service->node, node)
           && round_copy_access(round, service, node) == HA_ACCESS_AVOIDED;
}

static HaAccess
access_of(const char *node, gconstpointer data)
{
    const Choice *choice = data;

    return round_copy_access(choice->round, choice->service, node);
}

/* Returns: -1 if @service has not waited for a copy */
static int64_t
waited_s(const HaRound *round, const HaService *service)
{
    GHashTable *waits = round->crm->copy_waits;
    const int64_t *since_ms = waits != NULL ? g_hash_table_lookup(waits, service->sid) : NULL;

    return since_ms != NULL ? MIN((round->now_ms - *since_ms) / 1000, HA_COPY_WAIT_S) : -1;
}

/* The lease that guarded the VM keeps its own time when the settings change (S61). */
static int64_t
lapse_s(const HaRound *round, const HaConfig *config)
{
    const HaLeaseView *lease =
        config->run != NULL ? ha_world_agent_lease(round->world, config->run->node) : NULL;

    return (MAX(round->env->timing->lapse_ms, lease != NULL ? lease->times.lapse_ms : 0) + 999)
           / 1000;
}

/* The VM writes nothing during the wait, so that does not count towards max-loss. */
static void
choice_init(Choice *choice, HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    choice->round = round;
    choice->service = service;
    choice->query = (HaDisksQuery){
        .config = config,
        .home = ha_disks_home(config, service->node),
        .now_s = round->world->wall_s - MAX(waited_s(round, service), 0),
        .lapse_s = config->disks.writer.seen_s != 0 ? lapse_s(round, config) : 0,
        .accepted = service->loss == HA_LOSS_ACCEPTED,
        .access = access_of,
        .data = choice,
    };
}

/* ------------------------------------------------------------------ in state recovery */

HaHold
round_copy_hold(HaRound *round, const HaService *service, const char *node, int64_t *loss_s)
{
    Choice choice;

    choice_init(&choice, round, service);
    return ha_disks_hold(&choice.query, node, loss_s);
}

int64_t
round_copy_loss_end_s(HaRound *round, const HaService *service, const char *node)
{
    Choice choice;

    choice_init(&choice, round, service);
    return ha_disks_loss_end_s(&choice.query, node);
}

const char *
round_newer_copy(HaRound *round, const HaService *service, const char *placed)
{
    Choice choice;

    choice_init(&choice, round, service);
    const HaDisksQuery *query = &choice.query;
    const char *newest = ha_disks_choose(query);
    if (newest == NULL) {
        return NULL;
    }
    if (placed != NULL) {
        bool is_better = ha_copies_compare(query->config->copies, query->home, newest, placed) > 0
                         || (ha_disks_is_damaged(query->config, placed)
                             && !ha_disks_is_damaged(query->config, newest));

        return is_better ? newest : NULL;
    }
    /* Placement knows no node in maintenance, and a plan no copy that needs consent. */
    bool unseen =
        !round_online(round, newest) || ha_disks_hold(query, newest, NULL) != HA_HOLD_NONE;
    return unseen && !group_plan_waits(round, service) ? newest : NULL;
}

const char *
round_awaited_copy(HaRound *round, const HaService *service, const char *node)
{
    Choice choice;

    choice_init(&choice, round, service);
    return ha_disks_awaited(&choice.query, node);
}

int
round_copy_waited_s(HaRound *round, const HaService *service, const char *node)
{
    int64_t since_s = round->world->wall_s - round_copy_loss_end_s(round, service, node);

    return since_s > 0 ? (int)MIN(since_s, G_MAXINT) : -1;
}

void
round_end_copy_wait(HaRound *round, const HaService *service)
{
    if (round->crm->copy_waits != NULL) {
        g_hash_table_remove(round->crm->copy_waits, service->sid);
    }
}

bool
round_waits_for_copy(HaRound *round, const HaService *service, const char *node)
{
    Crm *crm = round->crm;
    const char *awaited = crm->predicts ? NULL : round_awaited_copy(round, service, node);

    if (awaited == NULL) {
        if (service->loss == HA_LOSS_HELD) { /* a node that returns later gets a wait of its own */
            round_end_copy_wait(round, service);
        }
        return false;
    }
    if (crm->copy_waits == NULL) {
        crm->copy_waits = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    if (waited_s(round, service) < 0) {
        g_hash_table_insert(crm->copy_waits, g_strdup(service->sid),
                            g_memdup2(&round->now_ms, sizeof round->now_ms));
        round_report(round, service->sid,
                     "waiting up to %d s for %s, which may have newer disks than %s",
                     HA_COPY_WAIT_S, awaited, node);
    }
    return waited_s(round, service) < HA_COPY_WAIT_S;
}

void
round_predict_copy_wait(HaRound *round, const HaService *service, const char *node)
{
    Crm *crm = round->crm;
    const char *awaited = crm->predicts ? round_awaited_copy(round, service, node) : NULL;

    if (awaited != NULL && round_refusal(round, awaited) != NULL && crm->futile_wait == NULL
        && round_request(round, service->sid) == HA_REQUEST_STARTED) {
        crm->futile_wait = g_strdup(awaited);
    }
}

/* ------------------------------------------------------------------ before a reset (A6) */

static HaAccess
access_after_fence(const char *node, gconstpointer data)
{
    return g_strcmp0(((const Choice *)data)->service->node, node) == 0 ? HA_ACCESS_OFFLINE
                                                                       : access_of(node, data);
}

static bool
has_memory_for(HaRound *round, const HaService *service, const char *node)
{
    int index = ha_usage_find(round->usage, node);

    return !round->world->datacenter->holds_for_memory
           || (index >= 0
               && ha_usage_fits(round->usage, (guint)index,
                                round_memory_needed(round, service, (guint)index)));
}

bool
round_can_recover(HaRound *round, const HaService *service)
{
    Choice choice;

    choice_init(&choice, round, service);
    choice.query.access = access_after_fence;
    if (choice.query.config->copies != NULL) {
        const char *node = ha_disks_choose(&choice.query);

        return node != NULL && ha_disks_hold(&choice.query, node, NULL) == HA_HOLD_NONE
               && has_memory_for(round, service, node);
    }
    for (guint i = 0; i < round->online->len; i++) {
        const char *node = ((const HaNode *)round->online->pdata[i])->name;

        if (access_after_fence(node, &choice) >= HA_ACCESS_AVOIDED
            && has_memory_for(round, service, node)) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ on a healthy node (G8) */

static bool
has_failed_on(const HaService *service, const char *node)
{
    return service->failed_nodes != NULL
           && g_ptr_array_find_with_equal_func(service->failed_nodes, node, g_str_equal, NULL);
}

static HaAccess
access_unless_failed(const char *node, gconstpointer data)
{
    return has_failed_on(((const Choice *)data)->service, node) ? HA_ACCESS_BLOCKED
                                                                : access_of(node, data);
}

const char *
round_best_copy(HaRound *round, const HaService *service)
{
    Choice choice;

    choice_init(&choice, round, service);
    return ha_disks_choose(&choice.query);
}

const char *
round_untried_copy(HaRound *round, const HaService *service)
{
    Choice choice;

    if (!has_failed_on(service, service->node)) {
        return NULL;
    }
    choice_init(&choice, round, service);
    choice.query.access = access_unless_failed;
    return ha_disks_choose(&choice.query);
}
