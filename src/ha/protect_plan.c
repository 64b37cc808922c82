#include "ha/protect_plan.h"
#include <string.h>
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/domains.h"
#include "ha/core/model/snapshot.h"
#include "ha/core/rules/affinity.h"
#include "ha/world/fitness.h"
#include "replication/core/plan.h"

/* What a recovery costs, in order to compare targets. */
enum { COST_WARNING = 1, COST_MIGRATION = 2, COST_OVERCOMMIT = 4, COST_OTHER_VM = 8 };

static void
job_free(gpointer data)
{
    ProtectJob *job = data;

    g_free(job->id);
    g_free(job->target);
    g_free(job);
}

static ProtectPlan *
empty_plan(void)
{
    ProtectPlan plan = { .problems = g_ptr_array_new_with_free_func(g_free),
                         .warnings = g_ptr_array_new_with_free_func(g_free),
                         .unknown = g_ptr_array_new_with_free_func(g_free),
                         .jobs = g_ptr_array_new_with_free_func(job_free) };

    return g_memdup2(&plan, sizeof plan);
}

void
protect_plan_free(ProtectPlan *plan)
{
    if (plan == NULL) {
        return;
    }
    g_ptr_array_unref(plan->problems);
    g_ptr_array_unref(plan->warnings);
    g_ptr_array_unref(plan->unknown);
    g_ptr_array_unref(plan->jobs);
    g_free(plan->outcome);
    g_free(plan);
}

static void add_once(GPtrArray *texts, const char *format, ...) G_GNUC_PRINTF(2, 3);

static void
add_once(GPtrArray *texts, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    if (!g_ptr_array_find_with_equal_func(texts, text, g_str_equal, NULL)) {
        g_ptr_array_add(texts, g_steal_pointer(&text));
    }
}

const char *
protect_plan_state(const HaConfig *config, bool running)
{
    if (config->unmanaged || config->state == HA_REQUEST_IGNORED) {
        return running ? "started" : "stopped";
    }
    return config->state == HA_REQUEST_DISABLED ? "stopped" : NULL;
}

/* ------------------------------------------------------------------ one prediction */

typedef struct {
    HaWorld *world; /* a copy */
    HaConfig *config;
    const HaTiming *timing;
    const char *only_node; /* (nullable): obstacles on other nodes are not reported */
    bool is_assumed;       /* the VM does not run under HA in this way yet */
    bool needs_sync;
    bool tries_domain; /* the loss of the VM's failure domain as well */
} Scenario;

static Scenario
scenario_of(const HaWorld *world, const HaTiming *timing, const char *sid)
{
    HaWorld *copy = ha_world_copy(world);

    return (Scenario){ .world = copy,
                       .config = g_hash_table_lookup(copy->configs, sid),
                       .timing = timing };
}

static void
scenario_clear(Scenario *scenario)
{
    ha_world_free(scenario->world);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Scenario, scenario_clear)

/* An idle node holds no lease, and would need no fencing. */
static void
assume_lease(HaWorld *world, const char *node)
{
    const HaLeaseView *present = ha_world_agent_lease(world, node);
    const char *boot = ha_world_node(world, node)->boot;

    if (present != NULL && present->state == HA_LEASE_HELD) {
        return;
    }
    HaLeaseView lease = { .state = HA_LEASE_HELD,
                          .node = g_strdup(node),
                          .boot = g_strdup(boot != NULL ? boot : ""),
                          .generation = { 1, 1 } };
    g_hash_table_replace(world->leases, ha_agent_lease(node), g_memdup2(&lease, sizeof lease));
}

static void
assume_started(Scenario *scenario)
{
    HaConfig *config = scenario->config;
    HaService *service = ha_service_new(config->sid, HA_STATE_STARTED, config->node);

    scenario->is_assumed = true;
    config->failback = config->failback || config->unmanaged;
    config->unmanaged = config->runs = config->disks.shutdown = false;
    config->state = HA_REQUEST_STARTED;
    ha_run_free(g_steal_pointer(&config->run));
    service->uid = g_strdup("assumed");
    g_hash_table_replace(scenario->world->status->services, g_strdup(config->sid), service);
    assume_lease(scenario->world, config->node);
}

/* A migration reverses the job. */
static void
assume_migrated(Scenario *scenario, const char *to)
{
    HaConfig *config = scenario->config;
    gpointer name, copy;

    if (config->copies != NULL && g_hash_table_steal_extended(config->copies, to, &name, &copy)) {
        g_free(name);
        g_hash_table_replace(config->copies, g_strdup(config->node), copy);
    }
    g_free(config->node);
    config->node = g_strdup(to);
    scenario->only_node = NULL;
    assume_started(scenario);
}

static JsonObject *
find_row(JsonObject *answer, const char *list, const char *key, const char *value)
{
    JsonArray *rows = q_json_array(answer, list);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, key, ""), value) == 0) {
            return row;
        }
    }
    return NULL;
}

static const char *
remedy(const Scenario *scenario, JsonObject *answer, JsonObject *unplaced)
{
    if (!q_json_bool(answer, "quorate", true) && !scenario->world->witness
        && g_hash_table_size(scenario->world->nodes) == 2) {
        return "; two nodes need a witness: pvecm qdevice setup";
    }
    return scenario->is_assumed && json_object_has_member(unplaced, "hold")
                   && scenario->config->max_loss_s != HA_LOSS_AUTO
               ? "; use --sync 1 or a shorter --schedule, or raise max-loss"
               : "";
}

static void
report_unplaced(const Scenario *scenario, JsonObject *answer, JsonObject *row, ProtectPlan *plan)
{
    const HaConfig *config = scenario->config;
    const char *why = q_json_string(row, "why", "");
    bool is_by_node =
        strcmp(why, q_json_string(q_json_object(row, "statement"), "detail", "")) != 0;
    JsonArray *verdicts = q_json_array(row, "nodes");

    add_once(plan->problems, "if %s fails, %s%s", config->node, why, remedy(scenario, answer, row));
    for (guint i = 0; i < json_array_get_length(verdicts); i++) {
        JsonObject *verdict = json_array_get_object_element(verdicts, i);
        const char *node = q_json_string(verdict, "node", "");
        const char *text = is_by_node ? q_json_string(verdict, "text", NULL)
                                      : ha_obstacles_at(config->obstacles, node)->start;

        if (text != NULL && strcmp(node, config->node) != 0
            && (scenario->only_node == NULL || strcmp(node, scenario->only_node) == 0)) {
            add_once(plan->problems, "%s: %s", node, text);
        }
    }
}

/* Returns: the cost */
static guint
report_recovery(const Scenario *scenario, JsonObject *answer, JsonObject *move, ProtectPlan *plan)
{
    const char *to = q_json_string(move, "to", "");
    JsonObject *overcommitted = find_row(answer, "overcommitted", "node", to);
    JsonArray *unknown = q_json_array(answer, "unknown");
    guint cost = COST_OTHER_VM * json_array_get_length(q_json_array(answer, "unplaced"));
    bool is_local = scenario->config->copies != NULL;
    bool in_sync = q_json_bool(move, "in-sync", false);
    bool needs_hook = ha_obstacles_at(scenario->config->obstacles, to)->risk != NULL;

    if (scenario->needs_sync && is_local && !in_sync) {
        add_once(plan->problems, "its replica on %s is not in sync", to);
    }
    if (json_object_has_member(move, "warning")) {
        add_once(plan->warnings, "in a recovery on %s: %s", to, q_json_string(move, "warning", ""));
        cost += COST_WARNING;
    }
    if (find_row(answer, "moves", "from", to) != NULL) { /* a rule makes another VM give way */
        cost += COST_MIGRATION;
    }
    if (overcommitted != NULL) {
        g_autofree char *text = ha_outcome_overcommit_text(overcommitted);
        add_once(plan->warnings, "a recovery overcommits memory: %s", text);
        cost += COST_OVERCOMMIT;
    }
    if (json_object_has_member(answer, "warning")) {
        add_once(plan->warnings, "%s", q_json_string(answer, "warning", ""));
    }
    for (guint i = 0; i < json_array_get_length(unknown); i++) {
        add_once(plan->unknown, "%s", q_json_string_at(unknown, i));
    }
    if (needs_hook) {
        add_once(plan->unknown, "whether its hook script creates what %s lacks", to);
    }
    plan->outcome = g_strdup_printf(
        "if %s fails, it restarts on %s%s and loses %s", scenario->config->node, to,
        needs_hook ? ", provided that its hook script creates what that node lacks," : "",
        is_local && !in_sync ? "the writes since the last replication" : "no completed write");
    return cost;
}

static JsonObject *
lose_node(const HaWorld *world, const HaTiming *timing, const char *node, ProtectPlan *plan)
{
    HaQuestion question = { .fail = (const char *const[]){ node, NULL } };
    g_autoptr(GError) error = NULL;
    JsonObject *answer = ha_what_if(world, timing, &question, &error);

    if (answer == NULL) {
        add_once(plan->problems, "%s", error->message);
    }
    return answer;
}

/* @before: what-if without the plan */
static void
report_displaced(JsonObject *before, JsonObject *answer, ProtectPlan *plan)
{
    JsonArray *rows = q_json_array(answer, "unplaced");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *sid = q_json_string(row, "sid", "");

        if (find_row(before, "moves", "sid", sid) != NULL) {
            add_once(plan->problems, "%s would lose its protection: %s", sid,
                     q_json_string(q_json_object(row, "statement"), "detail", ""));
        }
    }
}

/* The VM survives the loss of its node. A cluster in one domain cannot do better. */
static void
report_domain(const Scenario *scenario, ProtectPlan *plan)
{
    const HaConfig *config = scenario->config;
    const char *label = ha_domain_of(scenario->world, config->node);
    g_auto(GStrv) nodes = label != NULL ? ha_domain_nodes(scenario->world, label) : NULL;

    if (nodes == NULL || g_strv_length(nodes) == 1
        || g_strv_length(nodes) == g_hash_table_size(scenario->world->nodes)) {
        return;
    }
    HaQuestion question = { .fail = (const char *const *)nodes };
    g_autoptr(JsonObject) answer = ha_what_if(scenario->world, scenario->timing, &question, NULL);
    JsonObject *row = answer != NULL ? find_row(answer, "unplaced", "sid", config->sid) : NULL;
    if (row != NULL) {
        g_autofree char *outcome = plan->outcome;

        add_once(plan->warnings, "it would not restart if failure domain '%s' fails: %s", label,
                 q_json_string(q_json_object(row, "statement"), "detail", ""));
        plan->outcome =
            g_strdup_printf("%s, but it stays down if all of '%s' fails", outcome, label);
    }
}

/* @before: (nullable). Returns: the cost of the recovery, unless @plan gets a problem */
static guint
predict(Scenario *scenario, JsonObject *before, ProtectPlan *plan)
{
    const HaConfig *config = scenario->config;
    g_autoptr(JsonObject) answer = lose_node(scenario->world, scenario->timing, config->node, plan);
    JsonObject *pending = answer != NULL ? find_row(answer, "pending", "sid", config->sid) : NULL;

    if (pending != NULL && scenario->is_assumed) {
        add_once(plan->warnings, "HA will migrate the running VM to %s",
                 q_json_string(pending, "to", ""));
        assume_migrated(scenario, q_json_string(pending, "to", ""));
        json_object_unref(answer);
        answer = lose_node(scenario->world, scenario->timing, config->node, plan);
    }
    if (answer == NULL) {
        return 0;
    }
    JsonObject *unplaced = find_row(answer, "unplaced", "sid", config->sid);
    JsonObject *move = find_row(answer, "moves", "sid", config->sid);
    if (unplaced != NULL) {
        report_unplaced(scenario, answer, unplaced, plan);
        return 0;
    }
    if (move == NULL || strcmp(q_json_string(move, "action", ""), "recover") != 0) {
        add_once(plan->problems, "HA has not settled it on %s: see ha-manager explain %s",
                 config->node, config->sid);
        return 0;
    }
    if (before != NULL) {
        report_displaced(before, answer, plan);
    }
    guint cost = report_recovery(scenario, answer, move, plan);
    if (scenario->tries_domain) {
        report_domain(scenario, plan);
    }
    return cost;
}

/* Reports what assume_started() would hide. Returns: (nullable): NULL if nothing can be predicted
 */
static const HaConfig *
check_home(const HaWorld *world, uint32_t vmid, ProtectPlan *plan)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    const HaConfig *config = ha_world_config(world, sid);
    const HaService *service = ha_status_service(world->status, sid);

    if (config == NULL || config->node == NULL || !ha_world_online(world, config->node)) {
        add_once(plan->problems, "it is not on an online node with quorum");
        return NULL;
    }
    if (g_hash_table_size(world->nodes) < 2) {
        add_once(plan->problems, "the cluster has no other node");
        return NULL;
    }
    const char *fault = ha_world_refusal(world, config->node);
    fault = fault != NULL ? fault : ha_world_node(world, config->node)->readiness.lrm_fault;
    if (fault != NULL) {
        add_once(plan->problems, "%s takes no part in HA: %s", config->node, fault);
    }
    if (service != NULL && service->state == HA_STATE_ERROR) {
        add_once(plan->problems, "it is in state error; first: ha-manager set %s --state disabled",
                 sid);
    }
    return config;
}

ProtectPlan *
protect_plan_verdict(const HaWorld *world, const HaTiming *timing, uint32_t vmid, bool sync)
{
    ProtectPlan *plan = empty_plan();
    const HaConfig *config = check_home(world, vmid, plan);

    if (config == NULL) {
        return plan;
    }
    if (protect_plan_state(config, false) != NULL
        || ha_status_service(world->status, config->sid) == NULL) {
        add_once(plan->problems, "HA does not manage it");
        return plan;
    }
    g_auto(Scenario) scenario = scenario_of(world, timing, config->sid);
    scenario.needs_sync = sync;
    scenario.tries_domain = true;
    if (config->state == HA_REQUEST_STOPPED) {
        assume_started(&scenario);
    }
    predict(&scenario, NULL, plan);
    return plan;
}

/* ------------------------------------------------------------------ targets */

typedef enum { JOB_NONE, JOB_DISABLED, JOB_ENABLED, JOB_HAS_REPLICA, JOB_SYNC } JobRank;

typedef struct {
    const char *node;
    const ReplicationJob *job; /* (nullable): of the VM to this node */
    JobRank rank;
    int priority; /* by the VM's node rules */
    int received; /* jobs of all VMs to this node */
    bool chosen, sync;
    bool is_near; /* in the VM's failure domain */
} Target;

typedef struct {
    const ProtectQuery *query;
    const HaConfig *config;
    GArray *disks;      /* GuestLocalDisk */
    GPtrArray *targets; /* Target: all other nodes, the preferred one first */
    JsonObject *before; /* what-if without the plan */
    ProtectPlan *plan;
} Planner;

static Target *
target_new(const Planner *planner, const GuestNode *node, const HaGroup *group)
{
    const ProtectQuery *query = planner->query;
    Target target = { .node = node->name, .priority = ha_group_priority(group, node->name) };
    GuestReplica replica;

    for (guint i = 0; i < query->jobs->len; i++) {
        const ReplicationJob *job = query->jobs->pdata[i];
        bool is_ours = job->vmid == query->vmid;
        bool will_reverse = is_ours && strcmp(job->target, planner->config->node) == 0;

        if (g_strcmp0(will_reverse ? job->source : job->target, node->name) == 0) {
            target.received++;
            target.job = is_ours ? job : target.job;
        }
    }
    target.is_near = ha_domain_is_shared(query->world, planner->config->node, node->name);
    target.sync = target.job != NULL && target.job->sync;
    target.rank = target.job == NULL                                ? JOB_NONE
                  : target.job->disabled                            ? JOB_DISABLED
                  : target.sync                                     ? JOB_SYNC
                  : guest_node_replica(node, query->vmid, &replica) ? JOB_HAS_REPLICA
                                                                    : JOB_ENABLED;
    return g_memdup2(&target, sizeof target);
}

static int
by_preference(gconstpointer first, gconstpointer second)
{
    const Target *a = *(Target *const *)first, *b = *(Target *const *)second;

    if (a->is_near != b->is_near) {
        return a->is_near - b->is_near;
    }
    if (a->rank != b->rank) {
        return a->rank > b->rank ? -1 : 1;
    }
    if (a->priority != b->priority) {
        return a->priority > b->priority ? -1 : 1;
    }
    return a->received != b->received ? a->received - b->received : strcmp(a->node, b->node);
}

static void
list_targets(Planner *planner)
{
    const ProtectQuery *query = planner->query;
    g_autoptr(GPtrArray) rules = ha_rules_parse(query->world->rules_text, NULL);
    g_autoptr(GPtrArray) names = q_sorted_keys(query->world->nodes);

    g_ptr_array_unref(ha_rules_transform(rules, names));
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, NULL);
    const HaGroup *group = ha_affinity_group(affinity, planner->config->sid);
    for (guint i = 0; i < query->nodes->len; i++) {
        const GuestNode *node = query->nodes->pdata[i];

        if (strcmp(node->name, planner->config->node) != 0) {
            g_ptr_array_add(planner->targets, target_new(planner, node, group));
        }
    }
    g_ptr_array_sort(planner->targets, by_preference);
}

static Target *
find_target(const Planner *planner, const char *node)
{
    for (guint i = 0; i < planner->targets->len; i++) {
        Target *target = planner->targets->pdata[i];

        if (strcmp(target->node, node) == 0) {
            return target;
        }
    }
    return NULL;
}

/* (nullable). A VM has at most one synchronous job. */
static const Target *
sync_target(const Planner *planner)
{
    for (guint i = 0; i < planner->targets->len; i++) {
        if (((const Target *)planner->targets->pdata[i])->sync) {
            return planner->targets->pdata[i];
        }
    }
    return NULL;
}

/* A max-loss in seconds must hold at any time, not only just after a run. */
static int64_t
assumed_age_s(const Planner *planner, const Target *target)
{
    const ProtectQuery *query = planner->query;
    bool keeps_schedule = target->job != NULL && query->schedule == NULL;
    const char *schedule = keeps_schedule ? target->job->schedule : query->schedule;

    if (schedule != NULL && planner->config->max_loss_s > 0) {
        return MIN(calendar_longest_gap_s(schedule, query->world->wall_s),
                   query->world->wall_s - 1);
    }
    return keeps_schedule ? 0 : query->interval_s;
}

/* (transfer full): what @target will publish, just before its job's next run */
static JsonObject *
assumed_replicas(const Planner *planner, const Target *target)
{
    const ProtectQuery *query = planner->query;
    int64_t age_s = assumed_age_s(planner, target);
    JsonObject *replicas = json_object_new();
    JsonObject *row = q_json_with_int("time", query->world->wall_s - age_s);
    g_autoptr(GString) tags = g_string_new(NULL);

    for (guint i = 0; i < planner->disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(planner->disks, GuestLocalDisk, i);
        g_autofree char *tag = guest_replica_tag(disk->volume);

        g_string_append(tags, disk->replicate ? tag : "");
    }
    json_object_set_string_member(row, "has", tags->str);
    json_object_set_int_member(row, "max_loss", G_MAXINT32); /* `auto` follows the schedule */
    json_object_set_object_member(replicas, planner->config->sid + strlen("vm:"), row);
    return replicas;
}

/* @only: (nullable): it has the only replica. Otherwise the chosen ones join those that exist. */
static guint
predict_with(const Planner *planner, const Target *only, ProtectPlan *plan)
{
    const ProtectQuery *query = planner->query;
    g_auto(Scenario) scenario = scenario_of(query->world, query->timing, planner->config->sid);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func(g_free); /* shallow copies */
    g_autoptr(JsonArray) assumed = json_array_new();

    for (guint i = 0; i < query->nodes->len; i++) {
        GuestNode *node = g_memdup2(query->nodes->pdata[i], sizeof *node);
        const Target *target = find_target(planner, node->name);

        if (target != NULL && (only != NULL ? target == only : target->chosen)) {
            node->replicas = assumed_replicas(planner, target);
            json_array_add_object_element(assumed, node->replicas);
        } else if (only != NULL) {
            node->replicas = NULL;
        }
        g_ptr_array_add(nodes, node);
    }
    ha_fitness_apply(scenario.config, query->needs, nodes, false);
    const Target *synced = only != NULL && query->sync ? only : sync_target(planner);
    if (synced != NULL && (synced == only || synced->chosen || synced->rank == JOB_SYNC)) {
        ha_copies_sync(scenario.config->copies, synced->node, 1, NULL);
    }
    scenario.only_node = only != NULL ? only->node : NULL;
    scenario.tries_domain = only == NULL;
    assume_started(&scenario);
    return predict(&scenario, planner->before, plan);
}

/* (nullable): why no job can replicate to @target */
static const char *
why_no_job(const Planner *planner, const Target *target)
{
    const ProtectQuery *query = planner->query;

    if (target->job != NULL && target->job->remove_job != NULL) {
        return "its job is still being removed";
    }
    if (target->job == NULL && target->received >= REPLICATION_JOBS_MAX) {
        return "it has reached the limit of replication jobs";
    }
    return query->no_room != NULL ? g_hash_table_lookup(query->no_room, target->node) : NULL;
}

/* Returns: whether the VM recovers from a replica on @target; if not, @problems gets the reasons */
static bool
try_target(const Planner *planner, const Target *target, GPtrArray *problems, guint *cost)
{
    g_autoptr(ProtectPlan) trial = empty_plan();
    const char *why = why_no_job(planner, target);

    *cost = predict_with(planner, target, trial);
    for (guint i = 0; i < trial->problems->len; i++) {
        add_once(problems, "%s", (const char *)trial->problems->pdata[i]);
    }
    if (why != NULL) {
        add_once(problems, "%s: %s", target->node, why);
    }
    return why == NULL && trial->problems->len == 0;
}

static void
choose(Planner *planner, Target *target)
{
    target->chosen = true;
    target->sync = target->sync || (planner->query->sync && sync_target(planner) == NULL);
}

/* A job that serves is kept whatever it costs, so that a second run changes nothing. A target in
 * the VM's failure domain is the last resort, even if it has a job. */
static void
choose_best(Planner *planner)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    const Target *required = planner->query->sync ? sync_target(planner) : NULL;
    Target *best = NULL;
    guint lowest = G_MAXUINT, cost;

    for (guint i = 0; lowest > 0 && i < planner->targets->len; i++) {
        Target *target = planner->targets->pdata[i];

        if (best != NULL && target->is_near && !best->is_near) {
            break;
        }
        if ((required == NULL || target == required) && try_target(planner, target, problems, &cost)
            && cost < lowest) {
            best = target;
            lowest = target->job != NULL ? 0 : cost;
        }
    }
    if (best != NULL) {
        choose(planner, best);
    } else {
        g_ptr_array_extend_and_steal(planner->plan->problems, g_steal_pointer(&problems));
    }
}

static void
choose_named(Planner *planner)
{
    guint cost;

    for (char **name = planner->query->targets; *name != NULL; name++) {
        Target *target = find_target(planner, *name);

        if (target == NULL) {
            add_once(planner->plan->problems, "target '%s' is not another node of the cluster",
                     *name);
        } else if (try_target(planner, target, planner->plan->problems, &cost)) {
            choose(planner, target);
        }
    }
}

static char *
next_job_id(const ProtectQuery *query, guint *number)
{
    for (;;) {
        g_autofree char *id = g_strdup_printf("%u-%u", query->vmid, (*number)++);

        if (replication_jobs_find((GPtrArray *)query->jobs, id) == NULL) {
            return g_steal_pointer(&id);
        }
    }
}

static void
plan_jobs(Planner *planner)
{
    const ProtectQuery *query = planner->query;
    guint number = 0;

    for (guint i = 0; i < planner->targets->len; i++) {
        const Target *target = planner->targets->pdata[i];
        const ReplicationJob *old = target->job;

        if (target->chosen) {
            ProtectJob job = {
                .id = old != NULL ? g_strdup(old->id) : next_job_id(query, &number),
                .target = g_strdup(target->node),
                .create = old == NULL,
                .enable = old != NULL && old->disabled,
                .make_sync = target->sync && (old == NULL || !old->sync),
                .reschedule = old != NULL && query->schedule != NULL
                              && g_strcmp0(old->schedule, query->schedule) != 0,
            };
            g_ptr_array_add(planner->plan->jobs, g_memdup2(&job, sizeof job));
        } else if (query->sync && old != NULL && old->sync) {
            add_once(planner->plan->problems,
                     "job %s to %s is its one synchronous job; to use another node, first: pvesr "
                     "update %s --sync 0",
                     old->id, target->node, old->id);
        }
    }
}

ProtectPlan *
protect_plan_new(const ProtectQuery *query)
{
    ProtectPlan *plan = empty_plan();
    const HaConfig *config = check_home(query->world, query->vmid, plan);
    g_autoptr(JsonObject) before =
        config != NULL ? lose_node(query->world, query->timing, config->node, plan) : NULL;

    if (before == NULL) {
        return plan;
    }
    if (ha_config_is_locked(config) && protect_plan_state(config, false) != NULL) {
        add_once(plan->problems, "it is locked (%s): try again when that has ended", config->lock);
        return plan;
    }
    g_autoptr(GArray) disks = guest_needs_local_disks(query->needs, query->nodes->pdata[0]);
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    Planner planner = { query, config, disks, targets, before, plan };
    if (disks->len > 0) {
        list_targets(&planner);
        if (query->targets != NULL && query->targets[0] != NULL) {
            choose_named(&planner);
        } else {
            choose_best(&planner);
        }
        plan_jobs(&planner);
    }
    if (disks->len == 0 || plan->problems->len == 0) {
        predict_with(&planner, NULL, plan);
    }
    return plan;
}
