#include "ops/ha/protect.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/config/file.h"
#include "guest/device/resources.h"
#include "guest/power/lifecycle.h"
#include "guest/volume/disks.h"
#include "ha/crm_socket.h"
#include "ha/protect_plan.h"
#include "ops/ha/files.h"
#include "ops/ha/recover.h"
#include "ops/ha/protect_room.h"
#include "replication/core/plan.h"
#include "replication/state/files.h"
#include "replication/jobs/job_status.h"
#include "replication/state/sync_record.h"
#include "storage/config/lock.h"
#include "sys/clock.h"
#include "sys/service.h"
#include "sys/wait.h"

enum {
    POLL_MS = 500,
    IDLE_WAIT_MS = 600000,    /* for a job that does not run, and for another task on the VM */
    VERDICT_WAIT_MS = 120000, /* for HA to take the VM over, not counting a migration */
    JOB_FAILURES_MAX = 3,
};

static const char *
schedule_of(const HaProtect *options)
{
    return options->schedule != NULL ? options->schedule : HA_PROTECT_SCHEDULE;
}

static const HaConfig *
config_of(const HaWorld *world, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    return ha_world_config(world, sid);
}

/* Returns: (transfer full) (nullable): the option as it is set */
static char *
read_storage_loss(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);
    const QSection *section = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;

    return section != NULL ? g_strdup(q_section_get(section, "storage-loss", NULL)) : NULL;
}

static bool
changes_storage_loss(CfsClient *cfs, const HaProtect *options)
{
    g_autofree char *present = read_storage_loss(cfs, options->vmid);

    return options->storage_loss != NULL && g_strcmp0(present, options->storage_loss) != 0;
}

/* ------------------------------------------------------------------ the plan */

typedef struct {
    ProtectPlan *plan;
    GPtrArray *steps; /* texts */
    bool replicated;
    bool offers_relocate; /* a dead local disk would stop it, and nobody has chosen that */
} Survey;

static void
survey_clear(Survey *survey)
{
    protect_plan_free(survey->plan);
    if (survey->steps != NULL) {
        g_ptr_array_unref(survey->steps);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Survey, survey_clear)

static GPtrArray *
list_steps(const HaProtect *options, const ProtectPlan *plan, const HaConfig *config)
{
    GPtrArray *steps = g_ptr_array_new_with_free_func(g_free);

    if (plan->problems->len > 0) {
        return steps;
    }
    for (guint i = 0; i < plan->jobs->len; i++) {
        const ProtectJob *job = plan->jobs->pdata[i];

        if (job->create || job->enable) {
            g_ptr_array_add(steps, g_strdup_printf(job->create ? "create replication job %s to %s"
                                                               : "enable replication job %s to %s",
                                                   job->id, job->target));
        }
        if (job->make_sync) {
            g_ptr_array_add(steps, g_strdup_printf("make job %s synchronous", job->id));
        }
        if (job->reschedule || (job->create && !job->make_sync)) {
            g_ptr_array_add(steps, g_strdup_printf("run job %s on the schedule '%s'", job->id,
                                                   schedule_of(options)));
        }
    }
    const char *state = protect_plan_state(config, guest_running(options->vmid));
    if (state != NULL) {
        g_ptr_array_add(steps,
                        g_strdup_printf("put %s under HA in the state %s", config->sid, state));
    }
    return steps;
}

/* Adds what the single steps would refuse to what the planner finds. */
static void
plan_vm(Ops *ops, StorageSet *set, const GuestFile *file, const ProtectQuery *query, Survey *survey)
{
    const GuestSection *section = guest_config_main(file->config);
    g_autoptr(GArray) disks = guest_needs_local_disks(query->needs, query->nodes->pdata[0]);
    g_autoptr(GError) refusal = NULL;

    survey->replicated = disks->len > 0;
    if (guest_get_bool(section, "template", false)) {
        q_set_error(&refusal, Q_ERROR_INVALID, "it is a template, which never runs");
    } else if (guest_disks_fit_ha(ops_cfs(ops, NULL), set, file->vmid, section, &refusal)
               && survey->replicated) {
        (void)protect_room_check(ops, set, file, query, &refusal);
    }
    survey->plan = protect_plan_new(query);
    if (refusal != NULL) {
        g_ptr_array_insert(survey->plan->problems, 0, g_strdup(refusal->message));
    }
}

static bool
survey_vm(Ops *ops, const HaProtect *options, Survey *survey, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GuestFile) file =
        cfs != NULL ? guest_file_read(cfs, NULL, options->vmid, error) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GPtrArray) jobs = set != NULL ? replication_read_jobs(cfs, error) : NULL;
    HaTiming timing;

    if (jobs == NULL) {
        return false;
    }
    guest_facts_wait(cfs, file->version);
    g_autoptr(HaWorld) world = crm_world_ask(&timing, error);
    if (world == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) nodes = guest_nodes_read(cfs, set, NULL);
    if (nodes->len == 0) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "cannot read the nodes of the cluster");
        return false;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GHashTable) no_room = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    ProtectQuery query = {
        .world = world,
        .timing = &timing,
        .vmid = options->vmid,
        .needs = needs,
        .nodes = nodes,
        .jobs = jobs,
        .no_room = no_room,
        .targets = options->targets,
        .sync = options->sync,
        .schedule = options->schedule,
        .interval_s = replication_interval_s(schedule_of(options), q_clock_wall_s(), zone),
    };
    plan_vm(ops, set, file, &query, survey);
    survey->steps = list_steps(options, survey->plan, config_of(world, options->vmid));
    if (survey->plan->problems->len == 0 && changes_storage_loss(cfs, options)) {
        g_ptr_array_add(survey->steps,
                        g_strdup_printf("set storage-loss to %s", options->storage_loss));
    }
    g_autofree char *storage_loss = read_storage_loss(cfs, options->vmid);
    survey->offers_relocate =
        survey->replicated && options->storage_loss == NULL && storage_loss == NULL;
    return true;
}

JsonObject *
ha_protect_preview(Ops *ops, const HaProtect *options, GError **error)
{
    g_auto(Survey) survey = { 0 };

    if (!survey_vm(ops, options, &survey, error)) {
        return NULL;
    }
    const ProtectPlan *plan = survey.plan;
    JsonObject *preview = q_json_with_int("replicated", survey.replicated);
    json_object_set_int_member(preview, "offers-relocate", survey.offers_relocate);
    json_object_set_array_member(preview, "problems", q_json_strings(plan->problems));
    json_object_set_array_member(preview, "warnings", q_json_strings(plan->warnings));
    json_object_set_array_member(preview, "unknown", q_json_strings(plan->unknown));
    json_object_set_array_member(preview, "steps", q_json_strings(survey.steps));
    q_json_set_optional(preview, "outcome", plan->problems->len == 0 ? plan->outcome : NULL);
    return preview;
}

/* ------------------------------------------------------------------ jobs */

static bool
write_job(Ops *ops, const HaProtect *options, const ProtectJob *job, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("id", job->id);
    g_autofree char *path =
        g_strconcat("/cluster/replication", job->create ? NULL : "/", job->id, NULL);

    if (job->create) {
        json_object_set_string_member(parameters, "type", "local");
        json_object_set_string_member(parameters, "target", job->target);
    }
    q_json_set_optional(parameters, "schedule",
                        job->create || job->reschedule ? schedule_of(options) : NULL);
    q_json_set_optional(parameters, "disable", job->enable ? "0" : NULL);
    q_json_set_optional(parameters, "sync", job->make_sync ? "1" : job->create ? "0" : NULL);
    return json_object_get_size(parameters) == 1
           || options->change(ops->data, job->create, path, parameters, error);
}

/* Returns: (transfer full): as of job_status_put(); NULL if the job cannot run */
static JsonObject *
read_job(CfsClient *cfs, const char *id, ReplicationState *state, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);
    g_autoptr(JobStatusReader) reader = jobs != NULL ? job_status_reader_new(cfs, error) : NULL;
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    if (reader == NULL) {
        return NULL;
    }
    const ReplicationJob *job = replication_jobs_find(jobs, id);
    if (job == NULL || job->disabled || job->remove_job != NULL) {
        q_set_error(error, Q_ERROR_CONFLICT, "job %s was disabled or deleted meanwhile", id);
        return NULL;
    }
    if (!g_hash_table_contains(online, job->target)) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "job %s: node '%s' is offline", id, job->target);
        return NULL;
    }
    JsonObject *status = json_object_new();
    replication_read_state(id, state);
    job_status_put(reader, job, state, status);
    return status;
}

/* (nullable) */
static const char *
why_not_replicated(JsonObject *status, const ReplicationState *state)
{
    if (q_json_bool(status, "in-sync", false)) {
        return NULL;
    }
    if (state->error != NULL) {
        return state->error;
    }
    if (q_json_bool(status, "sync", false)) {
        return q_json_string(status, "sync-reason", "it is not in sync");
    }
    return state->last_sync_s == 0 ? "it has not run yet"
                                   : q_json_string(status, "replica-problem", NULL);
}

/* A rule may migrate an HA VM as soon as it has a replica. */
static bool
has_left(Ops *ops, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(ops->cfs, vmid, NULL);

    return node != NULL && strcmp(node, ops->node) != 0;
}

/* The scheduler runs the job, so the transfer outlives this task. */
static bool
await_job(Ops *ops, uint32_t vmid, const ProtectJob *job, GError **error)
{
    g_autoptr(GString) shown = g_string_new(NULL);
    int fail_count = -1, requests = 0, idle_ms = 0;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS); /* only the idle time is limited */

    while (!has_left(ops, vmid)) {
        g_auto(ReplicationState) state = { 0 };
        g_autoptr(JsonObject) status = read_job(ops->cfs, job->id, &state, error);

        if (status == NULL) {
            return false;
        }
        const char *why = why_not_replicated(status, &state);
        if (why == NULL) {
            ops_log(ops, "job %s: the replica on %s is complete", job->id, job->target);
            break;
        }
        bool running = replication_is_running(&state);
        bool is_due = !running && state.fail_count > fail_count;
        idle_ms += running ? 0 : POLL_MS;
        if (idle_ms > IDLE_WAIT_MS || (is_due && requests++ == JOB_FAILURES_MAX)) {
            return q_set_error(error, Q_ERROR_IO, "job %s: %s", job->id, why);
        }
        if (is_due && state.last_try_s != 0 && !replication_request_now(job->id, error)) {
            return false;
        }
        fail_count = running ? fail_count : state.fail_count;
        const char *line = !running                 ? "waiting for the scheduler"
                           : state.progress != NULL ? state.progress
                                                    : "transferring";
        if (strcmp(line, shown->str) != 0) {
            ops_log(ops, "job %s: %s", job->id, g_string_assign(shown, line)->str);
        }
        if (!q_wait_pause(&wait, error)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the resource */

/* A backup starts QEMU for a stopped VM, and a VM that is shutting down still runs. */
static bool
is_changing_state(Ops *ops, const HaConfig *config)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/tasks", ops->node);
    g_autoptr(JsonObject) parameters = q_json_with_string("source", "active");

    json_object_set_int_member(parameters, "vmid", ha_sid_vmid(config->sid));
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, ops->node, "GET", path, parameters, NULL);
    JsonArray *tasks = q_json_rows(response);
    for (guint i = 0; tasks != NULL && i < json_array_get_length(tasks); i++) {
        JsonObject *task = json_array_get_object_element(tasks, i);

        /* The list also has the tasks that have ended last. */
        if (!json_object_has_member(task, "endtime")
            && q_is_word_of("qmstart qmstop qmshutdown qmreboot qmsuspend qmrollback qmigrate",
                            q_json_string(task, "type", ""))) {
            return true;
        }
    }
    return tasks == NULL || ha_config_is_locked(config);
}

static bool
write_resource(Ops *ops, const HaProtect *options, const HaConfig *config, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("sid", config->sid);
    g_autofree char *path =
        g_strconcat("/cluster/ha/resources", config->unmanaged ? NULL : "/", config->sid, NULL);
    const char *state = protect_plan_state(config, guest_running(options->vmid));

    if (has_left(ops, options->vmid)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "it has migrated meanwhile: try again");
    }
    /* HA would keep a VM stopped that is down only for the shutdown. */
    if (guest_cluster_shutdown_is_pending() || q_service_host_plan() != Q_HOST_STAYS) {
        return q_set_error(
            error, Q_ERROR_BUSY,
            "a shutdown, or the startup after it, is in progress: try again afterwards");
    }
    json_object_set_string_member(parameters, "state", state);
    q_json_set_optional(parameters, "storage-loss", options->storage_loss);
    return options->change(ops->data, config->unmanaged, path, parameters, error);
}

static bool
write_storage_loss(Ops *ops, const HaProtect *options, const HaConfig *config, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("sid", config->sid);
    g_autofree char *path = g_strconcat("/cluster/ha/resources/", config->sid, NULL);

    q_json_set_optional(parameters, "storage-loss", options->storage_loss);
    return !changes_storage_loss(ops->cfs, options)
           || options->change(ops->data, false, path, parameters, error);
}

/* The transfer may have taken hours, so the state is chosen now. */
static bool
manage_vm(Ops *ops, const HaProtect *options, GError **error)
{
    QWait wait = q_wait_begin(IDLE_WAIT_MS, POLL_MS);

    for (bool is_first = true; is_first || q_wait_pause(&wait, NULL); is_first = false) {
        HaTiming timing;
        g_autoptr(HaWorld) world = crm_world_ask(&timing, error);
        const HaConfig *config = world != NULL ? config_of(world, options->vmid) : NULL;

        if (config == NULL) {
            return world != NULL && q_set_error(error, Q_ERROR_NOT_FOUND, "it no longer exists");
        }
        if (protect_plan_state(config, false) == NULL) {
            return write_storage_loss(ops, options, config, error);
        }
        if (!is_changing_state(ops, config)) {
            return write_resource(ops, options, config, error);
        }
        if (is_first) {
            ops_log(ops, "waiting for another task on the VM, or for its lock");
        }
    }
    return q_set_error(error, Q_ERROR_BUSY, "it is still locked or busy: try again");
}

/* ------------------------------------------------------------------ the verdict */

static bool
check_problems(const ProtectPlan *plan, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < plan->problems->len; i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? "; " : "", (char *)plan->problems->pdata[i]);
    }
    return text->len == 0 || q_set_error(error, Q_ERROR_CONFLICT, "%s", text->str);
}

static void
log_each(Ops *ops, const char *prefix, const GPtrArray *texts)
{
    for (guint i = 0; i < texts->len; i++) {
        ops_log(ops, "%s: %s", prefix, (const char *)texts->pdata[i]);
    }
}

/* @earlier: (nullable): its warnings are not repeated */
static void
log_warnings(Ops *ops, const ProtectPlan *plan, const ProtectPlan *earlier)
{
    for (guint i = 0; i < plan->warnings->len; i++) {
        const char *text = plan->warnings->pdata[i];

        if (earlier == NULL
            || !g_ptr_array_find_with_equal_func(earlier->warnings, text, g_str_equal, NULL)) {
            ops_warn(ops, "%s", text);
        }
    }
}

static void
log_outcome(Ops *ops, uint32_t vmid, const char *verdict, const ProtectPlan *plan)
{
    for (guint i = 0; i < plan->unknown->len; i++) {
        ops_warn(ops, "UNKNOWN: %s", (const char *)plan->unknown->pdata[i]);
    }
    ops_log(ops, "VM %u %s%s: %s", vmid, verdict,
            plan->unknown->len > 0 ? ", as far as is known" : "", plan->outcome);
}

/* An older replica may satisfy the verdict before the CRM has learned of a new one. */
static bool
knows_replicas(const HaConfig *config, const ProtectPlan *plan)
{
    for (guint i = 0; config != NULL && config->copies != NULL && i < plan->jobs->len; i++) {
        const ProtectJob *job = plan->jobs->pdata[i];

        if (g_strcmp0(job->target, config->node) != 0
            && !g_hash_table_contains(config->copies, job->target)) {
            return false;
        }
    }
    return true;
}

/* By the file, because the CRM's snapshot may not have it yet. */
static bool
is_resource(Ops *ops, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autofree char *state = cfs != NULL ? ha_requested_state(cfs, sid) : NULL;

    return state != NULL && !g_str_equal(state, "ignored");
}

static bool
await_verdict(Ops *ops, const HaProtect *options, const ProtectPlan *plan, GError **error)
{
    QWait wait = q_wait_begin(VERDICT_WAIT_MS, POLL_MS);

    for (;;) {
        HaTiming timing;
        g_autoptr(HaWorld) world = crm_world_ask(&timing, error);

        if (world == NULL) {
            return false;
        }
        const HaConfig *config = config_of(world, options->vmid);
        g_autoptr(ProtectPlan) verdict =
            protect_plan_verdict(world, &timing, options->vmid, options->sync);
        if (verdict->problems->len == 0) {
            if (!knows_replicas(config, plan) && q_wait_pause(&wait, NULL)) {
                continue;
            }
            log_warnings(ops, verdict, plan);
            log_outcome(ops, options->vmid,
                        config->state == HA_REQUEST_STARTED
                            ? "is protected"
                            : "stays stopped, and is protected once it is started",
                        verdict);
            return true;
        }
        if (config != NULL && config->run != NULL && config->run->migrating) {
            wait = q_wait_begin(VERDICT_WAIT_MS, POLL_MS);
        }
        if (!is_resource(ops, options->vmid) || !q_wait_pause(&wait, NULL)) {
            return check_problems(verdict, error);
        }
    }
}

/* @space: (inout): released when the jobs exist, because other plans then count their space */
static bool
carry_out(Ops *ops, const HaProtect *options, const ProtectPlan *plan, StorageLock **space,
          GError **error)
{
    for (guint i = 0; i < plan->jobs->len; i++) {
        if (!write_job(ops, options, plan->jobs->pdata[i], error)) {
            return false;
        }
    }
    storage_unlock(g_steal_pointer(space));
    for (guint i = 0; i < plan->jobs->len; i++) {
        if (!await_job(ops, options->vmid, plan->jobs->pdata[i], error)) {
            return false;
        }
    }
    return manage_vm(ops, options, error) && await_verdict(ops, options, plan, error);
}

bool
ha_protect(Ops *ops, const HaProtect *options, GError **error)
{
    g_auto(Survey) survey = { 0 };
    g_autoptr(StorageLock) space = !options->dry_run && ops_cfs(ops, error) != NULL
                                       ? storage_lock_replica_space(ops->cfs, IDLE_WAIT_MS, error)
                                       : NULL;

    if ((space == NULL && !options->dry_run) || !survey_vm(ops, options, &survey, error)
        || !check_problems(survey.plan, error)) {
        return q_prefix_error(error, "cannot protect VM %u: ", options->vmid);
    }
    if (!survey.replicated) {
        ops_log(ops, "VM %u has no local disk, and needs no replication", options->vmid);
    }
    log_warnings(ops, survey.plan, NULL);
    log_each(ops, "plan", survey.steps);
    if (survey.steps->len == 0) {
        ops_log(ops, "plan: nothing to change");
    }
    if (survey.offers_relocate) {
        ops_log(ops,
                "hint: if its local storage fails while the node keeps running, VM %u stays "
                "there. To start it from the replica then: ha-manager protect %u --storage-loss "
                "relocate",
                options->vmid, options->vmid);
    }
    if (options->dry_run) {
        log_outcome(ops, options->vmid, "is unchanged (dry run). With this plan", survey.plan);
        return true;
    }
    return carry_out(ops, options, survey.plan, &space, error)
           || q_prefix_error(error, "protection of VM %u is incomplete: ", options->vmid);
}
