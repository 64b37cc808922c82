#include "ha/core/insight/outcome.h"
#include <string.h>
#include "base/sorted.h"

#define GIB (1024.0 * 1024 * 1024)

/* ------------------------------------------------------------------ services that stay down */

bool
ha_outcome_is_down(HaTrial *trial, const HaService *service)
{
    const HaWorld *world = ha_trial_world(trial);
    const HaConfig *config = ha_world_config(world, service->sid);

    if (config == NULL || config->state != HA_REQUEST_STARTED)
        return false;
    if (service->state == HA_STATE_RECOVERY || service->state == HA_STATE_FENCE
        || !ha_world_online(world, service->node))
        return true;
    g_autofree char *obstacle = ha_trial_start_obstacle(trial, service);
    return obstacle != NULL;
}

static char *
join(GPtrArray *texts)
{
    g_ptr_array_add(texts, NULL);
    return g_strjoinv(", ", (char **)texts->pdata);
}

/* (transfer full) (nullable): why @node takes no VM at all */
static char *
absence_text(HaTrial *trial, HaRound *round, const char *node)
{
    const HaNode *info = ha_world_node(round->world, node);
    const char *fault = ha_trial_lrm_fault(trial, node);

    if (!info->online)
        return g_strdup_printf("%s is offline", node);
    if (round_node(round, node) == HA_NODE_MAINTENANCE)
        return g_strdup_printf("%s is in maintenance", node);
    if (fault == NULL)
        fault = info->cannot_write;
    return fault != NULL ? g_strdup_printf("%s takes no part in HA: %s", node, fault) : NULL;
}

/* The surviving nodes, by the first thing that keeps a service from each. */
typedef struct {
    GPtrArray *absent; /* texts, of those that its rules and replicas allow */
    guint in_maintenance, count;
    bool any_present;
    char *obstacle; /* of the first one that lacks something */
    bool lacks_memory;
} Survivors;

static void
note_survivor(Survivors *survivors, HaTrial *trial, HaView *view, const HaService *service,
              const HaVerdict *verdict)
{
    HaRound *round = ha_view_round(view);
    const HaConfig *config = round_config(round, service->sid);
    GHashTable *permitted = ha_affinity_nodes(round->crm->affinity, service->sid);
    const char *obstacle = ha_obstacles_at(config->obstacles, verdict->node)->start;
    g_autofree char *absence = absence_text(trial, round, verdict->node);

    survivors->count++;
    survivors->in_maintenance += verdict->kind == HA_VERDICT_MAINTENANCE;
    survivors->any_present = survivors->any_present || absence == NULL;
    survivors->lacks_memory = survivors->lacks_memory || verdict->kind == HA_VERDICT_CAPACITY;
    if (permitted != NULL && !g_hash_table_contains(permitted, verdict->node))
        return;
    if (absence == NULL && obstacle != NULL && survivors->obstacle == NULL)
        survivors->obstacle = g_strdup_printf("it cannot start on %s: %s", verdict->node, obstacle);
    if (absence != NULL && ha_config_fits(config, verdict->node)
        && ha_copies_allow(config->copies, service->node, verdict->node))
        g_ptr_array_add(survivors->absent, g_steal_pointer(&absence));
}

static char *
because(HaDownCause *cause, HaDownCause value, const char *text)
{
    *cause = value;
    return g_strdup(text);
}

static char *
summarize_verdicts(HaTrial *trial, HaView *view, const HaService *service, HaDownCause *cause)
{
    const HaWorld *world = ha_trial_world(trial);
    const HaConfig *config = ha_world_config(world, service->sid);
    g_autoptr(GPtrArray) verdicts = ha_view_verdicts(view, service);
    g_autoptr(GPtrArray) absent = g_ptr_array_new_with_free_func(g_free);
    Survivors survivors = { .absent = absent };

    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        if (!ha_trial_has_failed(trial, verdict->node))
            note_survivor(&survivors, trial, view, service, verdict);
    }
    g_autofree char *obstacle = survivors.obstacle;
    if (survivors.lacks_memory && world->datacenter->holds_for_memory) {
        *cause = HA_DOWN_NO_MEMORY;
        return g_strdup_printf("no node has %.1f GiB of memory left", config->max_mem / GIB);
    }
    *cause = HA_DOWN_NO_NODE;
    if (survivors.in_maintenance == survivors.count && absent->len > 1)
        return g_strdup("all other nodes are in maintenance");
    if (absent->len > 0) {
        g_autofree char *list = join(absent);
        bool by_rules = survivors.any_present && obstacle == NULL && config->copies == NULL;
        return g_strconcat(by_rules ? "its rules leave no other node, and " : "", list, NULL);
    }
    if (obstacle != NULL) {
        *cause = HA_DOWN_CANNOT_START;
        return g_steal_pointer(&obstacle);
    }
    if (config->copies != NULL && g_hash_table_size(config->copies) == 0) {
        bool is_one = config->local_disks != NULL && strchr(config->local_disks, ',') == NULL;
        *cause = is_one ? HA_DOWN_LOCAL_DISK : HA_DOWN_LOCAL_DISKS;
        return g_strconcat("its disks are only on that node",
                           config->local_disks != NULL ? ": " : NULL, config->local_disks, NULL);
    }
    if (ha_outcome_has_online_replica(world, service->sid))
        return because(cause, HA_DOWN_RULES, "its rules leave no node with a replica");
    if (config->copies != NULL)
        return because(cause, HA_DOWN_NO_REPLICA_LEFT,
                       "no node with a replica of its disks is left");
    return config->unfit != NULL
               ? because(cause, HA_DOWN_NO_STORAGE, "no permitted node has its storages")
               : because(cause, HA_DOWN_RULES, "its rules leave no node");
}

static char *
why_held(HaRound *round, const HaService *service)
{
    GHashTable *copies = round_config(round, service->sid)->copies;
    const char *node = copies != NULL ? round_choose(round, service, HA_PREFER_BEST) : NULL;
    HaHold hold = node != NULL ? round_copy_hold(round, service, node, NULL) : HA_HOLD_NONE;

    if (hold == HA_HOLD_DOUBT) {
        const HaCopy *copy = g_hash_table_lookup(copies, node);
        return g_strdup_printf("its replica on %s cannot be used: %s", node, copy->doubt);
    }
    return g_strdup(hold != HA_HOLD_NONE && hold != HA_HOLD_MAX_LOSS
                        ? ha_hold_text(hold)
                        : "its newest replica is older than max-loss allows, or in doubt");
}

/* (transfer full) (nullable): what keeps it from being recovered on any node */
static char *
why_not_recovered(HaTrial *trial, const HaService *service, HaDownCause *cause)
{
    const HaWorld *world = ha_trial_world(trial);
    const HaRun *run = ha_world_config(world, service->sid)->run;

    if (world->status->disarm_mode != NULL)
        return because(cause, HA_DOWN_DISARMED,
                       "HA is disarmed: nothing is recovered until: ha-manager crm-command arm-ha");
    if (!ha_trial_has_master(trial))
        return because(cause, HA_DOWN_NO_MASTER,
                       "no remaining node has a working quorate-crmd, so none becomes the master");
    if (service->state == HA_STATE_ERROR)
        return because(cause, HA_DOWN_ERROR,
                       "it is in state error, and is not moved until it is disabled");
    if (service->state == HA_STATE_FREEZE)
        return because(cause, HA_DOWN_FROZEN, "it is frozen until the LRM of its node runs again");
    if (service->state != HA_STATE_RECOVERY)
        return because(cause, HA_DOWN_NOT_FENCED,
                       ha_trial_needs_power_off(trial)
                           ? "no tested fence device could confirm that its node is off, which "
                             "'fencing: hardware' requires"
                           : "its node is offline and not fenced");
    if (run != NULL && ha_generation_none(run->guard) && !run->power_off && !run->stated_dead)
        return because(cause, HA_DOWN_UNGUARDED,
                       "HA did not protect it when its node failed: it may still run there");
    return NULL;
}

static char *
why_down(HaTrial *trial, HaView *view, const HaService *service, bool brief, HaDownCause *cause)
{
    const HaWorld *world = ha_trial_world(trial);

    if (!world->quorate) {
        g_autofree char *fault = ha_trial_quorum_fault(trial);
        *cause = HA_DOWN_NO_QUORUM;
        return g_strconcat("too few nodes remain for quorum", fault != NULL ? ": " : NULL, fault,
                           NULL);
    }
    g_autofree char *obstacle = ha_trial_start_obstacle(trial, service);
    if (obstacle != NULL) {
        *cause = HA_DOWN_CANNOT_START;
        return g_strdup_printf("it cannot start on %s: %s", service->node, obstacle);
    }
    char *why = why_not_recovered(trial, service, cause);
    if (why != NULL)
        return why;
    if (service->loss == HA_LOSS_HELD) {
        *cause = HA_DOWN_REPLICA_HELD;
        return why_held(ha_view_round(view), service);
    }
    return brief ? because(cause, HA_DOWN_NO_NODE, "no node may take it")
                 : summarize_verdicts(trial, view, service, cause);
}

char *
ha_outcome_why_down(HaTrial *trial, HaView *view, const HaService *service, bool brief)
{
    HaDownCause cause;

    return why_down(trial, view, service, brief, &cause);
}

JsonObject *
ha_outcome_stays_down(HaTrial *trial, HaView *view, const HaService *service)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(ha_trial_world(trial)->nodes);
    g_autoptr(GPtrArray) failed = g_ptr_array_new();
    HaDownCause cause;
    g_autofree char *why = why_down(trial, view, service, false, &cause);

    for (guint i = 0; i < nodes->len; i++) {
        if (ha_trial_has_failed(trial, nodes->pdata[i]))
            g_ptr_array_add(failed, nodes->pdata[i]);
    }
    g_ptr_array_add(failed, NULL);
    JsonObject *statement = ha_statement_stays_down(ha_sid_vmid(service->sid),
                                                    (const char *const *)failed->pdata, cause, why);
    json_object_set_string_member(statement, "detail", why);
    return statement;
}

/* ------------------------------------------------------------------ recoveries at risk */

/* (nullable): the VM of @move, if that is a recovery with a start */
static const HaConfig *
restarted_config(const HaWorld *world, const HaTrialMove *move)
{
    const HaConfig *config = ha_world_config(world, move->sid);

    return config != NULL && config->state == HA_REQUEST_STARTED
                   && g_str_equal(move->action, "recover")
               ? config
               : NULL;
}

char *
ha_outcome_contention(const HaWorld *world, const GPtrArray *moves, const HaTrialMove *move)
{
    const HaConfig *config = restarted_config(world, move);

    for (guint i = 0; config != NULL && config->exclusive != NULL && i < moves->len; i++) {
        const HaTrialMove *other = moves->pdata[i];
        const HaConfig *rival =
            g_str_equal(other->to, move->to) ? restarted_config(world, other) : NULL;

        if (rival == NULL || rival == config || rival->exclusive == NULL)
            continue;
        for (char **name = config->exclusive; *name != NULL; name++) {
            if (g_strv_contains((const char *const *)rival->exclusive, *name))
                return g_strdup_printf(
                    "%s also needs %s on node '%s', so one of the starts may fail", rival->sid,
                    *name, move->to);
        }
    }
    return NULL;
}

char *
ha_outcome_risk(const HaWorld *world, const GPtrArray *moves, const HaTrialMove *move,
                const char **remedy)
{
    const HaConfig *config = restarted_config(world, move);
    const HaCopy *copy = config != NULL && config->copies != NULL
                             ? g_hash_table_lookup(config->copies, move->to)
                             : NULL;
    const char *risk = config != NULL ? ha_obstacles_at(config->obstacles, move->to)->risk : NULL;

    if (copy != NULL && copy->damaged) {
        *remedy = "Run the replication job, which repairs the replica.";
        return g_strdup_printf("its replica on node '%s' has failed its verification", move->to);
    }
    if (risk != NULL) {
        *remedy =
            "Add what that node lacks, or relocate the VM there once to test its hook script.";
        return g_strdup_printf("on node '%s': %s", move->to, risk);
    }
    *remedy = "Check that the target has enough devices or huge pages for all these VMs.";
    return ha_outcome_contention(world, moves, move);
}

/* ------------------------------------------------------------------ memory */

GHashTable *
ha_outcome_loads(const HaWorld *world)
{
    GHashTable *loads = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);
    GHashTableIter iter;
    gpointer value;

    for (guint i = 0; i < nodes->len; i++)
        g_hash_table_insert(loads, g_strdup(nodes->pdata[i]), g_new0(HaLoad, 1));
    g_hash_table_iter_init(&iter, world->configs); /* sums of whole numbers: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;
        const HaService *service = ha_status_service(world->status, config->sid);
        const char *node = service != NULL ? service->node : config->node;
        HaLoad *load = node != NULL ? g_hash_table_lookup(loads, node) : NULL;
        bool counts = service != NULL ? service->state != HA_STATE_STOPPED
                                            && service->state != HA_STATE_RECOVERY
                                            && service->state != HA_STATE_FENCE
                                      : config->runs;
        if (load == NULL || !counts || !ha_world_online(world, node))
            continue;
        load->services++;
        load->cpus += config->max_cpu;
        load->memory += config->max_mem;
    }
    return loads;
}

JsonArray *
ha_outcome_overcommitted(const HaWorld *world, GHashTable *before, GHashTable *after)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; nodes[i] != NULL; i++) {
        const HaLoad *was = g_hash_table_lookup(before, nodes[i]->name);
        const HaLoad *is = g_hash_table_lookup(after, nodes[i]->name);
        if (!nodes[i]->has_capacity || is->memory <= MAX(was->memory, ha_node_vm_memory(nodes[i])))
            continue;
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", nodes[i]->name);
        json_object_set_double_member(row, "memory_after", is->memory);
        json_object_set_double_member(row, "vm_memory", ha_node_vm_memory(nodes[i]));
        json_array_add_object_element(rows, row);
    }
    return rows;
}

char *
ha_outcome_overcommit_text(JsonObject *row)
{
    return g_strdup_printf("the VMs on %s would have %.1f of %.1f GiB",
                           q_json_string(row, "node", ""),
                           json_object_get_double_member(row, "memory_after") / GIB,
                           json_object_get_double_member(row, "vm_memory") / GIB);
}

/* ------------------------------------------------------------------ missing facts */

JsonArray *
ha_outcome_unknown(const HaWorld *world)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    JsonArray *texts = json_array_new();

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (!nodes[i]->online || nodes[i]->readiness.unknown == NULL)
            continue;
        g_autofree char *text =
            g_strdup_printf("%s: %s", nodes[i]->name, nodes[i]->readiness.unknown);
        json_array_add_string_element(texts, text);
    }
    return texts;
}

bool
ha_outcome_has_online_replica(const HaWorld *world, const char *sid)
{
    GHashTable *copies = ha_world_config(world, sid)->copies;
    g_autoptr(GPtrArray) nodes = copies != NULL ? q_sorted_keys(copies) : g_ptr_array_new();

    for (guint i = 0; i < nodes->len; i++) {
        if (ha_world_online(world, nodes->pdata[i]))
            return true;
    }
    return false;
}
