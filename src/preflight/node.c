#include "preflight/node.h"
#include <string.h>
#include "base/sorted.h"
#include "ha/core/model/shutdown_mode.h"
#include "ha/core/model/snapshot.h"
#include "monitor/core/sentence.h"
#include "preflight/jobs.h"
#include "preflight/protection.h"

#define NOT_HA "it is not under HA"

static void
begin_maintenance(HaTrial *trial, const char *node)
{
    g_autofree char *line = g_strconcat("enable-node-maintenance ", node, NULL);

    ha_trial_command(trial, line);
    ha_trial_run(trial);
}

/* It stays off, and HA does not recover it. */
static void
set_aside(HaWorld *world, HaConfig *config)
{
    g_clear_pointer(&config->run, ha_run_free);
    prediction_release_vm(world, config);
}

/* ------------------------------------------------------------------ the quorum */

/* (transfer full) (nullable): why the others are too few, in a @trial that has lost @node */
static char *
why_no_quorum(HaTrial *trial, const char *node)
{
    g_autofree const HaNode **nodes = q_sorted_values(ha_trial_world(trial)->nodes);
    g_autoptr(GPtrArray) offline = g_ptr_array_new();
    char *fault = ha_trial_quorum_fault(trial);

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (!nodes[i]->online && nodes[i]->weight > 0 && strcmp(nodes[i]->name, node) != 0)
            g_ptr_array_add(offline, nodes[i]->name);
    }
    if (fault != NULL || offline->len == 0)
        return fault != NULL ? fault : g_strdup("the other nodes have too few votes");
    g_autoptr(JsonObject) facts = json_object_new();
    json_object_set_array_member(facts, "nodes", q_json_strings(offline));
    return sentence_make("{nodes} {nodes:is|are} down", facts);
}

/* Only a VM that is tied to its node's lease is suspended. One that HA migrates there will be. */
static void
predict_quorum_loss(const Prediction *prediction, HaTrial *trial, const char *node)
{
    const HaWorld *world = ha_trial_world(trial);
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);
    g_autofree char *why = why_no_quorum(trial, node);

    if (!prediction_has_online_node(world))
        return;
    FINDING_ADD(prediction->consequences, FINDING_WILL_LOSE_QUORUM, .node = node, .reason = why);
    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *config = configs[i];

        if (!config->unmanaged && prediction_runs_on(prediction, config->sid) != NULL
            && ha_world_online(world, config->node)
            && (config->run == NULL || !ha_generation_none(config->run->guard)))
            FINDING_ADD(prediction->consequences, FINDING_WILL_BE_SUSPENDED,
                        .vmid = ha_sid_vmid(config->sid), .node = config->node);
    }
}

/* The nodes that are already shutting down will be gone too. */
static void
power_off(const Prediction *prediction, HaTrial *trial, const char *node)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(prediction->world->nodes);

    for (guint i = 0; i < names->len; i++) {
        if (strcmp(names->pdata[i], node) == 0
            || (ha_world_online(prediction->world, names->pdata[i])
                && ha_world_host_goes_down(prediction->world, names->pdata[i])))
            ha_trial_fail(trial, names->pdata[i]);
    }
    ha_trial_run(trial);
}

static void
predict_rest(const Prediction *prediction, HaTrial *before, HaTrial *after, const char *node,
             bool returns)
{
    if (!ha_trial_world(after)->quorate) {
        predict_quorum_loss(prediction, after, node);
        return;
    }
    predict_overcommit(prediction, before, after);
    predict_protection(prediction, before, after, returns ? node : NULL);
    if (!returns) /* in a cluster of three, every reboot uses up the spare vote */
        predict_votes(prediction, ha_trial_world(before), ha_trial_world(after));
}

/* ------------------------------------------------------------------ reboot and shutdown */

/* A node runs the replication jobs of its VMs once more after it has stopped them (G7). */
static void
stop_for_failover(const Prediction *prediction, HaWorld *world, HaConfig *config)
{
    g_clear_pointer(&config->run, ha_run_free);
    if (config->copies == NULL)
        return;
    g_autoptr(GPtrArray) targets = q_sorted_keys(config->copies);
    config->disks.shutdown = true;
    for (guint i = 0; i < targets->len; i++) {
        HaCopy *copy = g_hash_table_lookup(config->copies, targets->pdata[i]);

        if (config->corruption == NULL && ha_world_online(world, targets->pdata[i])
            && preflight_replicates(prediction->replication_jobs, ha_sid_vmid(config->sid),
                                    config->node, targets->pdata[i])) {
            copy->current = true;
            copy->time_s = world->wall_s;
        }
    }
}

static void
predict_departure(const Prediction *prediction, const HaConfig *config, const char *node,
                  bool evacuates)
{
    uint32_t vmid = ha_sid_vmid(config->sid);

    if (evacuates) {
        FINDING_ADD(prediction->consequences, FINDING_WILL_MIGRATE, .vmid = vmid, .node = node,
                    .target = config->node);
        return;
    }
    g_autofree char *why = g_strdup_printf("the shutdown waits at most %d s for its migration",
                                           HA_SHUTDOWN_MIGRATION_S);
    FINDING_ADD(prediction->consequences, FINDING_WILL_STOP, .vmid = vmid, .target = config->node,
                .cause = "migration", .reason = why);
}

/* @frozen_by: (nullable): the shutdown policy, if it makes the HA VMs wait for the node.
 * Returns: (transfer container): the sids of the VMs that HA will try to start elsewhere */
static GPtrArray *
stop_vms(const Prediction *prediction, HaWorld *world, const char *node, bool evacuates,
         const char *frozen_by)
{
    g_autofree HaConfig **configs = q_sorted_values(world->configs);
    GPtrArray *failing_over = g_ptr_array_new();
    JsonArray *list = prediction->consequences;

    for (guint i = 0; configs[i] != NULL; i++) {
        HaConfig *config = configs[i];
        const char *runs_on = prediction_runs_on(prediction, config->sid);
        uint32_t vmid = ha_sid_vmid(config->sid);

        if (runs_on == NULL)
            continue;
        if (g_strcmp0(config->node, node) != 0) {
            if (strcmp(runs_on, node) == 0)
                predict_departure(prediction, config, node, evacuates);
        } else if (prediction_service(world, config->sid) == NULL) {
            bool is_ha = !config->unmanaged && config->state != HA_REQUEST_IGNORED;

            FINDING_ADD(list, FINDING_WILL_STOP, .vmid = vmid, .node = is_ha ? NULL : node,
                        .cause = is_ha ? "requested" : "not-ha",
                        .reason = is_ha ? "HA is requested to stop it" : NOT_HA);
            set_aside(world, config);
        } else if (frozen_by != NULL) {
            g_autofree char *why = g_strdup_printf("the shutdown policy is '%s'", frozen_by);

            FINDING_ADD(list, FINDING_WILL_STOP, .vmid = vmid, .node = node, .cause = "policy",
                        .reason = why);
            set_aside(world, config);
        } else {
            stop_for_failover(prediction, world, config);
            g_ptr_array_add(failing_over, config->sid);
        }
    }
    return failing_over;
}

/* Returns: (nullable): the node on which the VM runs again in @trial */
static const char *
restarts_on(HaTrial *trial, const char *sid)
{
    const HaService *service = prediction_service(ha_trial_world(trial), sid);

    return service != NULL && !ha_outcome_is_down(trial, service) ? service->node : NULL;
}

/* @view: of @trial. Returns: whether the VM stays down in it */
static bool
predict_stays_down(const Prediction *prediction, HaTrial *trial, HaView *view, const char *sid,
                   const char *node)
{
    const HaService *service = prediction_service(ha_trial_world(trial), sid);

    if (service == NULL || !ha_outcome_is_down(trial, service))
        return false;
    g_autoptr(JsonObject) down = ha_outcome_stays_down(trial, view, service);
    FINDING_ADD(prediction->consequences, FINDING_WILL_STOP, .vmid = ha_sid_vmid(sid), .node = node,
                .cause = q_json_string(down, "cause", NULL),
                .reason = q_json_string(down, "reason", NULL));
    return true;
}

static bool
has_shared_and_local_vms(const HaWorld *world, const GPtrArray *sids)
{
    guint shared = 0;

    for (guint i = 0; i < sids->len; i++)
        shared += ha_world_config(world, sids->pdata[i])->copies == NULL;
    return shared > 0 && shared < sids->len;
}

/* HA recovers a replicated VM once its node has left. It recovers a VM on shared storage earlier if
 * the node is slow to leave, and the order can change the targets. So a target is named only if it
 * is the same for a quick and for a slow shutdown. @trial continues with the quick one. */
static void
predict_failovers(const Prediction *prediction, HaTrial *trial, const GPtrArray *sids,
                  const char *node)
{
    g_autoptr(HaTrial) slow =
        has_shared_and_local_vms(ha_trial_world(trial), sids) ? ha_trial_fork(trial) : NULL;

    power_off(prediction, trial, node);
    if (slow != NULL) {
        ha_trial_stop_lrm(slow, node);
        ha_trial_run(slow);
        power_off(prediction, slow, node);
    }
    HaTrial *other = slow != NULL ? slow : trial;
    g_autoptr(HaView) view = ha_trial_view(trial);
    g_autoptr(HaView) other_view = ha_trial_view(other);

    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i], *target = restarts_on(trial, sid);

        if (predict_stays_down(prediction, trial, view, sid, node)
            || predict_stays_down(prediction, other, other_view, sid, node) || target == NULL)
            continue;
        FINDING_ADD(prediction->consequences, FINDING_WILL_RESTART, .vmid = ha_sid_vmid(sid),
                    .node = node,
                    .target = g_strcmp0(target, restarts_on(other, sid)) == 0 ? target : NULL);
    }
}

static bool
has_partner_on(const Prediction *prediction, HaView *view, const char *sid, const char *node)
{
    GPtrArray *together = ha_affinity_together(ha_view_round(view)->crm->affinity, sid);

    for (guint i = 0; together != NULL && i < together->len; i++) {
        if (g_strcmp0(prediction_runs_on(prediction, together->pdata[i]), node) == 0)
            return true;
    }
    return false;
}

/* The VMs of other nodes that follow one of @node, or make room for it. */
static void
predict_partner_moves(const Prediction *prediction, HaTrial *before, HaTrial *after,
                      const char *node)
{
    g_autofree const HaConfig **configs = q_sorted_values(ha_trial_world(after)->configs);
    g_autoptr(HaView) view = ha_trial_view(before);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *config = configs[i];
        const char *runs_on = prediction_runs_on(prediction, config->sid);
        const char *settled = ha_world_config(ha_trial_world(before), config->sid)->node;
        uint32_t vmid = ha_sid_vmid(config->sid);

        if (runs_on == NULL || config->node == NULL || strcmp(runs_on, node) == 0
            || strcmp(runs_on, config->node) == 0 || g_strcmp0(settled, node) == 0
            || !ha_world_online(ha_trial_world(after), runs_on))
            continue;
        if (g_strcmp0(settled, config->node) != 0
            || has_partner_on(prediction, view, config->sid, node))
            FINDING_ADD(prediction->consequences, FINDING_WILL_MIGRATE, .vmid = vmid,
                        .node = runs_on, .target = config->node);
    }
}

/* A VM that waits for its node may lack something there, such as the bridge of a pending NIC. */
static void
predict_failed_returns(const Prediction *prediction, const char *node)
{
    g_autofree const HaConfig **configs = q_sorted_values(prediction->world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        uint32_t vmid = ha_sid_vmid(configs[i]->sid);
        const char *obstacle = configs[i]->corruption != NULL
                                   ? configs[i]->corruption
                                   : ha_obstacles_at(configs[i]->obstacles, node)->start;
        JsonObject *stop =
            obstacle != NULL ? consequence_find(prediction->consequences, "vm-stops", vmid) : NULL;

        if (stop != NULL && json_object_has_member(stop, "node")) {
            json_object_remove_member(stop, "node");
            FINDING_ADD(prediction->consequences, FINDING_WILL_NOT_START, .vmid = vmid,
                        .reason = obstacle);
        }
    }
}

static void
predict_disarmed_returns(const Prediction *prediction)
{
    for (guint i = 0; i < json_array_get_length(prediction->consequences); i++) {
        JsonObject *stop = json_array_get_object_element(prediction->consequences, i);

        if (strcmp(q_json_string(stop, "kind", ""), "vm-stops") == 0
            && q_is_word_of("policy disarmed", q_json_string(stop, "cause", ""))) {
            json_object_remove_member(stop, "node");
            json_object_set_string_member(stop, "cause", "disarmed");
            json_object_set_string_member(stop, "reason",
                                          "HA is disarmed, and starts it only after: ha-manager "
                                          "crm-command arm-ha");
        }
    }
}

static void
predict_stops_without_quorum(const Prediction *prediction, const char *node)
{
    g_autofree const HaConfig **configs = q_sorted_values(prediction->world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaRun *run = configs[i]->run;

        if (run != NULL && !run->stated_dead && strcmp(run->node, node) == 0)
            FINDING_ADD(prediction->consequences, FINDING_WILL_STOP,
                        .vmid = ha_sid_vmid(configs[i]->sid), .cause = "no-quorum",
                        .reason = "no VM starts without quorum");
    }
}

/* As plan_shutdown() of the LRM. */
void
predict_node_down(const Prediction *prediction, const char *node, bool reboots)
{
    const HaWorld *world = prediction->world;
    const char *policy = world->datacenter->shutdown_policy;

    if (!prediction_check_quorate(prediction))
        predict_stops_without_quorum(prediction, node);
    if (!world->quorate || !ha_world_online(world, node))
        return;
    g_autoptr(HaTrial) before = prediction_settle(prediction, world);
    g_autoptr(HaTrial) after = ha_trial_fork(before);
    bool migrates = strcmp(policy, "migrate") == 0
                    || g_hash_table_contains(ha_trial_world(before)->status->requests, node);
    bool freezes =
        !migrates
        && (strcmp(policy, "freeze") == 0 || (reboots && strcmp(policy, "failover") != 0));

    if (migrates)
        begin_maintenance(after, node);
    g_autoptr(GPtrArray) failing_over =
        stop_vms(prediction, ha_trial_world(after), node, migrates, freezes ? policy : NULL);
    predict_failovers(prediction, after, failing_over, node);
    predict_partner_moves(prediction, before, after, node);
    predict_failed_returns(prediction, node);
    if (world->status->disarm_mode != NULL)
        predict_disarmed_returns(prediction);
    predict_rest(prediction, before, after, node, true);
}

/* ------------------------------------------------------------------ maintenance and updates */

void
predict_maintenance(const Prediction *prediction, const char *node)
{
    const char *const nodes[] = { node, NULL };

    if (!prediction_check_quorate(prediction) || !ha_world_online(prediction->world, node))
        return;
    predict_moves(prediction, prediction->world, &(HaQuestion){ .maintenance = nodes });
    g_autofree const HaConfig **configs = q_sorted_values(prediction->world->configs);
    for (guint i = 0; configs[i] != NULL; i++) {
        if ((configs[i]->unmanaged || configs[i]->state == HA_REQUEST_IGNORED)
            && g_strcmp0(prediction_runs_on(prediction, configs[i]->sid), node) == 0)
            FINDING_ADD(prediction->consequences, FINDING_WILL_STAY,
                        .vmid = ha_sid_vmid(configs[i]->sid), .node = node, .cause = "not-ha",
                        .reason = NOT_HA);
    }
    g_autoptr(HaTrial) before = prediction_settle(prediction, prediction->world);
    g_autoptr(HaTrial) after = ha_trial_fork(before);
    begin_maintenance(after, node);
    predict_protection(prediction, before, after, node);
}

/* @view: of a trial in which the maintenance of @home has ended */
static void
predict_no_return(const Prediction *prediction, HaView *view, const char *sid, const char *home)
{
    HaRound *round = ha_view_round(view);
    const HaService *service = ha_status_service(round->status, sid);
    g_autoptr(GPtrArray) verdicts = ha_view_verdicts(view, service);
    bool fails_back = round_failback(round, round_config(round, sid));
    g_autofree char *why = fails_back ? NULL : g_strdup("its failback is off");

    for (guint i = 0; why == NULL && i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];

        if (strcmp(verdict->node, home) == 0)
            why = round->status->disarm_mode != NULL
                      ? g_strdup("HA is disarmed")
                      : g_strdup_printf("%s: %s", home, verdict->text);
    }
    FINDING_ADD(prediction->consequences, FINDING_WILL_STAY, .vmid = ha_sid_vmid(sid),
                .node = service->node, .cause = fails_back ? "no-return" : "failback",
                .reason = why);
}

/* As evacuation_return(). A VM that was migrated by hand meanwhile stays. */
static void
predict_evacuated_return(const Prediction *prediction, const HaConfig *config, const char *home,
                         JsonObject *evacuated)
{
    g_autofree char *vmid = g_strdup_printf("%u", ha_sid_vmid(config->sid));
    const char *target = evacuated != NULL ? q_json_string(evacuated, vmid, NULL) : NULL;

    if (target != NULL && g_strcmp0(config->node, target) == 0)
        FINDING_ADD(prediction->consequences, FINDING_WILL_MIGRATE,
                    .vmid = ha_sid_vmid(config->sid), .node = target, .target = home);
    else if (g_strcmp0(target, "") == 0 && prediction_runs_on(prediction, config->sid) == NULL)
        FINDING_ADD(prediction->consequences, FINDING_WILL_START, .vmid = ha_sid_vmid(config->sid),
                    .node = config->node);
}

void
predict_maintenance_end(const Prediction *prediction, const char *node, JsonObject *evacuated)
{
    if (!prediction_check_quorate(prediction) || ha_world_node(prediction->world, node) == NULL)
        return;
    g_autoptr(HaTrial) before = prediction_settle(prediction, prediction->world);
    g_autoptr(HaTrial) after = ha_trial_fork(before);
    g_autofree char *line = g_strconcat("disable-node-maintenance ", node, NULL);
    g_autofree const HaConfig **configs = q_sorted_values(prediction->world->configs);

    ha_trial_command(after, line);
    ha_trial_run(after);
    g_autoptr(HaView) view = ha_trial_view(after);
    for (guint i = 0; configs[i] != NULL; i++) {
        const char *sid = configs[i]->sid;
        const HaService *old = prediction_service(ha_trial_world(before), sid);
        const HaService *new = prediction_service(ha_trial_world(after), sid);

        if (old == NULL || new == NULL)
            predict_evacuated_return(prediction, configs[i], node, evacuated);
        else if (prediction_runs_on(prediction, sid) == NULL)
            continue;
        else if (strcmp(old->node, new->node) != 0)
            FINDING_ADD(prediction->consequences, FINDING_WILL_MIGRATE, .vmid = ha_sid_vmid(sid),
                        .node = old->node, .target = new->node);
        else if (g_strcmp0(old->maintenance_node, node) == 0 && strcmp(new->node, node) != 0)
            predict_no_return(prediction, view, sid, node);
    }
    predict_overcommit(prediction, before, after);
}

/* Returns: whether the VM leaves the node */
static bool
add_planned_vm(const Prediction *prediction, const PredictedEvacuation *evacuation, JsonObject *vm)
{
    uint32_t vmid = (uint32_t)q_json_int(vm, "vmid", 0);
    const char *why = q_json_string(vm, "reason", NULL), *lock = q_json_string(vm, "lock", NULL);

    if (why != NULL) {
        FINDING_ADD(prediction->consequences,
                    evacuation->allow_shutdown && lock == NULL ? FINDING_WILL_STOP
                                                               : FINDING_WILL_STAY,
                    .vmid = vmid, .node = evacuation->node, .cause = "no-target", .reason = why);
        return false;
    }
    g_autofree char *waits =
        lock != NULL ? g_strdup_printf("it waits for the task with the lock '%s'", lock) : NULL;
    FINDING_ADD(prediction->consequences, FINDING_WILL_MIGRATE, .vmid = vmid,
                .node = evacuation->node, .target = q_json_string(vm, "target", NULL),
                .cause = q_json_bool(vm, "ha", false) ? NULL : "not-ha", .reason = waits);
    return true;
}

void
predict_evacuation(const Prediction *prediction, const PredictedEvacuation *evacuation)
{
    if (!prediction_check_quorate(prediction)
        || !ha_world_online(prediction->world, evacuation->node))
        return;
    g_autoptr(HaTrial) before = prediction_settle(prediction, prediction->world);
    g_autoptr(HaTrial) after = ha_trial_fork(before);
    HaWorld *world = ha_trial_world(after);

    for (guint i = 0; i < json_array_get_length(evacuation->vms); i++) {
        JsonObject *vm = json_array_get_object_element(evacuation->vms, i);
        g_autofree char *sid = g_strdup_printf("vm:%u", (uint32_t)q_json_int(vm, "vmid", 0));
        HaConfig *config = g_hash_table_lookup(world->configs, sid);

        if (!add_planned_vm(prediction, evacuation, vm) && config != NULL)
            set_aside(world, config);
    }
    begin_maintenance(after, evacuation->node);
    if (evacuation->reboots)
        power_off(prediction, after, evacuation->node);
    /* An update that would lose the quorum is refused, and its plan says so. */
    if (world->quorate)
        predict_rest(prediction, before, after, evacuation->node, true);
}

/* ------------------------------------------------------------------ members */

void
predict_leave(const Prediction *prediction, const char *node)
{
    if (ha_world_node(prediction->world, node) == NULL || !prediction_check_quorate(prediction))
        return;
    g_autoptr(HaTrial) before = prediction_settle(prediction, prediction->world);
    g_autoptr(HaTrial) after = ha_trial_fork(before);
    HaWorld *world = ha_trial_world(after);
    g_autofree const HaConfig **configs = q_sorted_values(prediction->world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        HaConfig *settled = g_hash_table_lookup(world->configs, configs[i]->sid);
        const char *home = settled != NULL ? settled->node : configs[i]->node;
        uint32_t vmid = ha_sid_vmid(configs[i]->sid);

        if (g_strcmp0(home, node) == 0) {
            FINDING_ADD(prediction->consequences, FINDING_WILL_BE_ORPHANED, .vmid = vmid,
                        .node = node);
            if (settled != NULL)
                set_aside(world, settled);
        } else if (preflight_replicates(prediction->replication_jobs, vmid, home, node)) {
            FINDING_ADD(prediction->consequences, FINDING_WILL_LOSE_REPLICA, .vmid = vmid,
                        .node = node);
            if (settled != NULL && settled->copies != NULL)
                g_hash_table_remove(settled->copies, node);
        }
    }
    ((HaNode *)g_hash_table_lookup(world->nodes, node))->weight = 0;
    power_off(prediction, after, node);
    predict_rest(prediction, before, after, node, false);
}

void
predict_join(const Prediction *prediction, const char *node, int votes)
{
    g_autoptr(HaWorld) before = ha_world_copy(prediction->world);
    HaNode *added = g_new0(HaNode, 1);

    g_hash_table_remove(before->nodes, node); /* a joining node is listed without a vote */
    g_autoptr(HaWorld) after = ha_world_copy(before);
    *added = (HaNode){ .name = g_strdup(node), .online = true, .weight = votes };
    g_hash_table_insert(after->nodes, g_strdup(node), added);
    predict_votes(prediction, before, after);
}
