#include "api/replication/methods.h"
#include <string.h>
#include "api/ha/ha_priv.h"
#include "api/inherit.h"
#include "api/preflight/preflight.h"
#include "api/qemu/qemu_priv.h"
#include "api/replication/cautions.h"
#include "api/replication/removal.h"
#include "guest/config/file.h"
#include "replication/core/calendar.h"
#include "replication/state/files.h"
#include "replication/replica/points.h"
#include "replication/state/sync_record.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "storage/medium.h"
#include "sys/clock.h"

/* The jobs of the cluster: /cluster/replication. Who may see a guest sees its jobs; who may
 * replicate it changes them. */

#define JOBS "/cluster/replication"

typedef struct {
    char *id, *type, *target, *digest;
    char *schedule, *verify_schedule, *comment, *source, *remove_job;
    double rate;
    int64_t sync_timeout;
    bool disable, sync, keep, force;
    char **delete;
} JobArgs;

static bool
check_id(const char *name, const char *value, GError **error)
{
    g_autofree char *id = replication_id_parse(value, NULL, NULL);

    return id != NULL
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' is not a replication job; expected VMID-NUMBER, like 100-0", value);
}

static bool
check_schedule(const char *name, const char *value, GError **error)
{
    g_autoptr(Calendar) calendar = calendar_parse(value, error);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();

    if (calendar == NULL) {
        return false;
    }
    if (!calendar_has_date(calendar)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "calendar event '%s' never occurs: there is no such date", value);
    }
    return calendar_next(calendar, q_clock_wall_s(), zone) != 0
           || q_set_error(error, Q_ERROR_INVALID, "calendar event '%s' never occurs in the future",
                          value);
}

#define PARAM_ID                                                                                   \
    API_PARAM(JobArgs, id, API_TEXT, .format = "pve-replication-job-id", .check = check_id,        \
              .doc = "Job ID: the VM ID, '-', and a number.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(JobArgs, schedule, API_TEXT, .optional = true, .def = REPLICATION_SCHEDULE,          \
              .max_length = 128, .format = "pve-calendar-event", .check = check_schedule,          \
              .doc = "Schedule: a calendar event, such as '*/15' or '*:*:0/10' (every 10 s)."),    \
        API_PARAM(JobArgs, rate, API_NUMBER, .optional = true, API_MIN(1),                         \
                  .doc = "Rate limit in megabytes (10^6) per second."),                            \
        API_PARAM(JobArgs, comment, API_STRING, .optional = true, .max_length = 4096,              \
                  .doc = "Free-form description."),                                                \
        API_PARAM(JobArgs, disable, API_BOOLEAN, .optional = true, .doc = "The job is disabled."), \
        API_PARAM(JobArgs, sync, API_BOOLEAN, .optional = true,                                    \
                  .doc = "Replicate synchronously: a write completes when the target has it."),    \
        API_PARAM(JobArgs, sync_timeout, API_INTEGER, API_NAME("sync-timeout"), .optional = true,  \
                  .def = G_STRINGIFY(REPLICATION_SYNC_TIMEOUT_S), API_MIN(1),                      \
                  API_MAX(REPLICATION_SYNC_TIMEOUT_MAX_S),                                         \
                  .doc = "Seconds that a write waits for the target before the VM leaves sync."),  \
        API_PARAM(JobArgs, verify_schedule, API_TEXT, API_NAME("verify-schedule"),                 \
                  .optional = true, .max_length = 128, .format = "pve-calendar-event",             \
                  .check = check_schedule,                                                         \
                  .doc = "When to compare the replica with its source: a calendar event. "         \
                         "Default: weekly, at low priority."),                                     \
        API_PARAM(JobArgs, source, API_NODE, .optional = true,                                     \
                  .doc = "Source node; set automatically."),                                       \
        API_PARAM(JobArgs, remove_job, API_ENUM, .optional = true, API_VALUES("local", "full"),    \
                  .doc = "Mark the job for removal: with its replica (full), or without (local).")

static uint32_t
guest_of(const char *id)
{
    uint32_t vmid = 0;
    g_autofree char *plain = replication_id_parse(id, &vmid, NULL);

    return plain != NULL ? vmid : 0;
}

static JsonObject *
job_json(const ApiSection *s)
{
    uint32_t vmid = 0, number = 0;
    g_autofree char *id = replication_id_parse(q_section_id(s->section), &vmid, &number);

    if (s->place != 0 && (id == NULL || !api_require(s->call, "VM.Audit", NULL, "/vms/%u", vmid))) {
        return NULL;
    }
    JsonObject *row = api_section_json(s);
    const char *comment = q_section_get(s->section, "comment", NULL);
    g_autofree char *plain = comment != NULL ? g_uri_unescape_string(comment, NULL) : NULL;
    json_object_set_int_member(row, "guest", vmid);
    json_object_set_int_member(row, "jobnum", number);
    q_json_set_optional(row, "comment", plain);
    if (s->place != 0) {
        json_object_remove_member(row, "digest");
    }
    return row;
}

/* ------------------------------------------------------------------ reading */

static int
by_guest(gconstpointer a, gconstpointer b)
{
    uint32_t vmid[2] = { 0 }, number[2] = { 0 };
    g_autofree char *one = replication_id_parse(q_section_id(*(QSection *const *)a), vmid, number);
    g_autofree char *other =
        replication_id_parse(q_section_id(*(QSection *const *)b), vmid + 1, number + 1);

    return vmid[0] != vmid[1] ? (vmid[0] > vmid[1]) - (vmid[0] < vmid[1])
                              : (number[0] > number[1]) - (number[0] < number[1]);
}

static const ApiColumn job_columns[] = {
    { "id", API_STRING, .doc = "Job ID." },
    { "type", API_STRING, .doc = "Always local: between nodes of this cluster." },
    { "guest", API_INTEGER, .doc = "VM id." },
    { "jobnum", API_INTEGER, .doc = "Number of the job among those of the VM." },
    { "target", API_STRING, .optional = true, .doc = "Target node." },
    { "schedule", API_STRING, .optional = true, .doc = "Calendar event; */15 if not given." },
    { "rate", API_NUMBER, .optional = true, .doc = "Limit in MB/s." },
    { "source", API_STRING, .optional = true, .doc = "Node that had the VM last." },
    { "disable", API_BOOLEAN, .optional = true, .doc = "The job is disabled." },
    { "sync", API_BOOLEAN, .optional = true, .doc = "The job is synchronous." },
    { "sync-timeout", API_INTEGER, .optional = true, .doc = "In seconds; 5 if not given." },
    { "verify-schedule", API_STRING, .optional = true, .doc = "When the replica is verified." },
    { "remove_job", API_STRING, .optional = true, .doc = "It is being removed." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { 0 },
};

/* ------------------------------------------------------------------ changing */

static bool
apply_settings(ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;
    char rate[G_ASCII_DTOSTR_BUF_SIZE];

    if (api_given(s->call, "rate")) {
        api_section_replace_value(
            s, "rate", g_strdup(g_ascii_formatd(rate, sizeof rate, "%.15g", args->rate)));
    }
    if (args->comment != NULL) {
        api_section_replace_value(s, "comment", replication_comment_encode(args->comment));
    }
    return api_section_apply(s, NULL, error);
}

/* Before the settings are applied. A job that is synchronous already can always be sent back. */
static bool
check_sync(const QSectionConfig *jobs, const JobArgs *args, GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs, NULL);
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(args->id, &vmid, NULL);

    for (guint i = 0; args->sync && i < present->len; i++) {
        const ReplicationJob *job = present->pdata[i];

        if (job->vmid == vmid && job->sync) {
            return strcmp(job->id, id) == 0
                   || api_blame(error, "sync", "VM %u already has the synchronous job '%s'", vmid,
                                job->id);
        }
    }
    return true;
}

/* A VM has one synchronous job. If another job has taken that role since, it keeps it. */
static bool
check_inherited_sync(const QSectionConfig *jobs, QSection *section, GError **error)
{
    if (!q_section_get_bool(section, "sync", false)) {
        return true;
    }
    g_autoptr(GPtrArray) present = replication_jobs(jobs, NULL);
    const char *id = q_section_id(section);

    for (guint i = 0; i < present->len; i++) {
        const ReplicationJob *job = present->pdata[i];

        if (job->vmid != guest_of(id) || !job->sync || strcmp(job->id, id) == 0) {
            continue;
        }
        q_section_set(section, "sync", NULL);
        return job->remove_job == NULL
               || q_set_error(error, Q_ERROR_BUSY,
                              "job '%s' replaces the synchronous job '%s', which is still being "
                              "removed: try again later",
                              id, job->id);
    }
    return true;
}

/* A copy must be possible: a disk that is here alone, on storages that the target has as well. */
static bool
check_volumes(ApiCall *call, CfsClient *cfs, const char *node, const char *target, uint32_t vmid,
              GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, node, vmid, error) : NULL;
    g_autoptr(GPtrArray) volumes =
        file != NULL ? replication_volumes(set, file->config, vmid, false, error) : NULL;

    if (volumes == NULL) {
        return false;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];
        g_autofree char *storage = g_strndup(volid, strcspn(volid, ":"));
        if (!qemu_check_space(call, storage, error)) {
            return false;
        }
        if (!storage_available_on(set, storage, target, error)) {
            return q_prefix_error(error, "volume '%s' cannot be replicated: ", volid);
        }
        if (storage_is_same_on(set, storage, node, target)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "volume '%s' cannot be replicated: storage '%s' is the same "
                               "directory on both nodes, so HA needs no replica. Mark it with "
                               "'pvesm set %s --shared 1'",
                               volid, storage, storage);
        }
    }
    return volumes->len > 0
           || q_set_error(
               error, Q_ERROR_INVALID,
               "No replicatable volumes found: the disks of VM %u are shared, or it has none",
               vmid);
}

/* One job for each guest and target. */
static bool
check_target(CfsClient *cfs, const QSectionConfig *jobs, const char *node, const char *target,
             uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs, NULL);

    if (!ha_check_node(cfs, "target", target, false, error)) {
        return false;
    }
    if (strcmp(target, node) == 0) {
        return api_blame(error, "target", "VM %u is on node '%s' itself", vmid, node);
    }
    for (guint i = 0; i < present->len; i++) {
        const ReplicationJob *job = present->pdata[i];
        if (job->vmid == vmid && strcmp(job->target, target) == 0) {
            return api_blame(error, "target", "job '%s' already replicates VM %u to that node",
                             job->id, vmid);
        }
    }
    return true;
}

static bool
check_count(CfsClient *cfs, const QSectionConfig *jobs, const char *source, const char *target,
            GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs, NULL);
    g_autoptr(GArray) vmids = guest_list(cfs, source, error);
    g_autoptr(GHashTable) here = g_hash_table_new(NULL, NULL);
    int sent = 0, received = 0;

    if (vmids == NULL) {
        return false;
    }
    for (guint i = 0; i < vmids->len; i++) {
        g_hash_table_add(here, GUINT_TO_POINTER(g_array_index(vmids, uint32_t, i)));
    }
    for (guint i = 0; i < present->len; i++) {
        const ReplicationJob *job = present->pdata[i];

        sent += g_hash_table_contains(here, GUINT_TO_POINTER(job->vmid));
        received += strcmp(job->target, target) == 0;
    }
    bool is_source = sent >= REPLICATION_JOBS_MAX;
    return MAX(sent, received) < REPLICATION_JOBS_MAX
           || q_set_error(error, Q_ERROR_FULL,
                          "node '%s' has reached the limit of %d replication jobs as their %s",
                          is_source ? source : target, REPLICATION_JOBS_MAX,
                          is_source ? "source" : "target");
}

/* Returns: (transfer full): the node of the new job's VM */
static char *
find_source(const ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;
    uint32_t vmid, number;
    g_autofree char *id = replication_id_parse(s->id, &vmid, &number);
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(s->cfs, vmid, &unknown);

    if (unknown != NULL) {
        q_propagate_error(error, &unknown);
    } else if (node == NULL) {
        api_blame(error, "id", "there is no VM %u", vmid);
    } else if (number == REPLICATION_MOVING) {
        api_blame(error, "id", "job number %u is reserved for migrations: choose another", number);
    } else if (args->target == NULL) {
        api_blame(error, "target", "property is missing and it is not optional");
    } else if (args->source != NULL && strcmp(args->source, node) != 0) {
        api_blame(error, "source", "VM %u is on node '%s'", vmid, node);
    } else {
        return g_steal_pointer(&node);
    }
    return NULL;
}

static bool
add_job(ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;
    uint32_t vmid = guest_of(s->id);
    g_autofree char *node = find_source(s, error);
    g_auto(ApiInherited) inherited = { 0 };

    if (node == NULL || !check_target(s->cfs, s->config, node, args->target, vmid, error)
        || !check_count(s->cfs, s->config, node, args->target, error)
        || !check_volumes(s->call, s->cfs, node, args->target, vmid, error)
        || !check_sync(s->config, args, error) || !api_section_add(s, error)) {
        return false;
    }
    q_section_set(s->section, "target", args->target);
    if (!api_inherit(s->call, vmid, s->config, s->section, &inherited, error)
        || !check_inherited_sync(s->config, s->section, error) || !apply_settings(s, error)) {
        return false;
    }
    q_section_set(s->section, "source", node);
    q_section_arrange(s->section, "target");
    /* The scheduler does so, too, but not between a deletion by force and this. */
    replication_forget_ended(s->id);
    verify_record_remove(s->cfs, s->id);
    if (!api_section_commit(s, error)) {
        return false;
    }
    api_inherit_end(s->call, vmid, s->section, &inherited);
    points_warn_staying(s->cfs, vmid, api_say, s->call);
    api_sync_caution_job(s->call, s->id);
    return true;
}

static bool
check_removal(ApiCall *call, const QSection *section, bool force, GError **error)
{
    g_autofree char *action = g_strdup_printf("delete job '%s'", q_section_id(section));
    Removal removal = { .action = action,
                        .force = force,
                        .vmid = guest_of(q_section_id(section)),
                        .node = q_section_get(section, "target", ""),
                        .spares_own = true,
                        .spares_diverged = true };

    return api_check_removal(call, &removal, error);
}

static bool
change_job(ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;
    bool becomes_sync = args->sync && !q_section_get_bool(s->section, "sync", false);

    if (!check_sync(s->config, args, error)
        || (args->remove_job != NULL && !check_removal(s->call, s->section, false, error))
        || !apply_settings(s, error)
        || (args->remove_job != NULL
            && !api_inherit_retain(s->call, guest_of(s->id), s->section, error))
        || !api_section_commit(s, error)) {
        return false;
    }
    if (becomes_sync) {
        api_sync_caution_job(s->call, s->id);
    }
    return true;
}

static bool
erase_job(ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;

    if (!check_removal(s->call, s->section, args->force, error)) {
        return false;
    }
    /* No node has a guest that is gone, to end its jobs; copies that nobody wants go by themselves.
     */
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(s->cfs, guest_of(s->id), &unknown);
    bool is_gone = node == NULL && unknown == NULL;
    if (!is_gone && !api_inherit_retain(s->call, guest_of(s->id), s->section, error)) {
        return false;
    }
    if (args->force || (is_gone && !args->keep)) {
        return api_section_erase(s, error);
    }
    q_section_set(s->section, "remove_job", args->keep ? "local" : "full");
    return api_section_commit(s, error);
}

static bool
begin(ApiSection *s, GError **error)
{
    const JobArgs *args = s->args;
    ApiVerb verb = s->call->method->verb;
    uint32_t vmid = 0;

    g_free(s->id);
    s->id = replication_id_parse(args->id, &vmid, NULL);
    if (!api_require(s->call, verb == API_GET ? "VM.Audit" : "VM.Replicate", error, "/vms/%u",
                     vmid)) {
        return false;
    }
    if (args->keep && args->force) {
        return api_blame(error, "keep", "cannot be used together with 'force'");
    }
    if (verb == API_DELETE || (verb == API_PUT && args->remove_job != NULL)) {
        api_preflight(s->call, &(PreflightRequest){ PREFLIGHT_REMOVE_REPLICATION, .id = args->id });
    }
    return true;
}

/* ------------------------------------------------------------------ the rows */

static const ApiParam one_params[] = { PARAM_ID, { 0 } };
static const ApiParam create_params[] = {
    PARAM_ID,
    API_PARAM(JobArgs, type, API_ENUM, API_VALUES("local"),
              .doc = "Between nodes of this cluster."),
    API_PARAM(JobArgs, target, API_NODE, .optional = true, .doc = "Target node."),
    PARAMS_SETTINGS,
    { 0 },
};
static const ApiParam update_params[] = {
    PARAM_ID,
    PARAMS_SETTINGS,
    API_PARAM(JobArgs, delete, API_LIST, .optional = true, .max_length = 4096,
              .doc = "Settings to delete."),
    API_PARAM(JobArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};
static const ApiParam delete_params[] = {
    PARAM_ID,
    API_PARAM(JobArgs, keep, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Keep the replica on the target."),
    API_PARAM(JobArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Delete the job immediately, without cleaning up, even if its replica is the "
                     "newest copy."),
    { 0 },
};

const ApiSectionFile api_replication_jobs = {
    API_SECTION_LIST(JOBS, .columns = job_columns, .access = "all+",
                     .doc = "Replication jobs of the cluster."),
    API_SECTION_READ(JOBS "/{id}", .params = one_params, .columns = job_columns, .access = "all+",
                     .doc = "One replication job."),
    API_SECTION_CREATE(JOBS, .params = create_params, .access = "all+",
                       .doc = "Create a job that replicates a VM's disks to another node."),
    API_SECTION_UPDATE(JOBS "/{id}", .params = update_params, .access = "all+",
                       .doc = "Change a replication job."),
    API_SECTION_DELETE(JOBS "/{id}", .params = delete_params, .access = "all+",
                       .doc = "Mark a replication job and its replica for removal."),
    .path = REPLICATION_CFG,
    .id = "id",
    .keys = "schedule verify-schedule rate comment disable sync sync-timeout source remove_job",
    .stripped = "schedule verify-schedule",
    .flags = "disable sync",
    .missing = "no such job '%s': it does not exist", /* Terraform looks for "does not exist" */
    .exists = "job '%s' already exists",
    .blames_id = true,
    .invalid_is_on = true,
    .begin = begin,
    .to_json = job_json,
    .compare = by_guest,
    .add = add_job,
    .change = change_job,
    .erase = erase_job,
};
