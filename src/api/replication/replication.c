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

static const char *const number_keys[] = { "rate", "sync-timeout", NULL };
static const char *const boolean_keys[] = { "disable", "sync", NULL };
static const char *const optional_keys[] = { "comment",  "disable",      "rate",
                                             "schedule", "source",       "remove_job",
                                             "sync",     "sync-timeout", "verify-schedule",
                                             NULL };

typedef struct {
    char *id;
    char *type;
    char *target;
    char *schedule, *verify_schedule;
    char *comment;
    char *source;
    char *remove_job;
    double rate;
    bool disable, sync;
    int64_t sync_timeout;
    char **delete;
    char *digest;
    bool keep, force;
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

static bool
may(ApiCall *call, const char *id, const char *privilege)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", guest_of(id));

    return api_may(call, path, privilege);
}

static bool
check_may(ApiCall *call, const char *id, const char *privilege, GError **error)
{
    return may(call, id, privilege)
           || q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/vms/%u, %s)",
                          guest_of(id), privilege);
}

static QSection *
find_job(const HaSections *jobs, const char *given, GError **error)
{
    g_autofree char *id = replication_id_parse(given, NULL, NULL);
    QSection *section = q_section_config_find(jobs->config, id);

    if (section == NULL) {
        /* Terraform recognizes a deleted job by "does not exist". */
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such job '%s': it does not exist", id);
    }
    return section;
}

static JsonObject *
job_json(const QSection *section, const char *digest)
{
    JsonObject *row = ha_section_json(section, number_keys, boolean_keys);
    const char *comment = q_section_get(section, "comment", NULL);
    g_autofree char *plain = comment != NULL ? g_uri_unescape_string(comment, NULL) : NULL;
    uint32_t vmid = 0, number = 0;
    g_autofree char *id = replication_id_parse(q_section_id(section), &vmid, &number);

    json_object_set_string_member(row, "id", q_section_id(section));
    json_object_set_string_member(row, "type", q_section_type(section));
    json_object_set_int_member(row, "guest", vmid);
    json_object_set_int_member(row, "jobnum", number);
    q_json_set_optional(row, "comment", plain);
    if (q_section_get(section, "rate", NULL) != NULL) {
        json_object_set_double_member(row, "rate",
                                      g_ascii_strtod(q_section_get(section, "rate", "0"), NULL));
    }
    q_json_set_optional(row, "digest", digest);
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

static JsonNode *
index_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) jobs = cfs != NULL ? ha_sections_read(cfs, REPLICATION_CFG, error) : NULL;

    if (jobs == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    GPtrArray *sections = q_section_config_sections(jobs->config);
    g_ptr_array_sort(sections, by_guest);
    for (guint i = 0; i < sections->len; i++) {
        const char *id = q_section_id(sections->pdata[i]);
        if (guest_of(id) != 0 && may(call, id, "VM.Audit")) {
            json_array_add_object_element(rows, job_json(sections->pdata[i], NULL));
        }
    }
    return q_json_node_array(rows);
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

const ApiMethod api_replication_index = {
    .verb = API_GET,
    .path = "/cluster/replication",
    .doc = "Replication jobs of the cluster.",
    .returns = API_ROWS,
    .columns = job_columns,
    .access = "all+",
    .run = index_run,
};

static const ApiParam one_params[] = { PARAM_ID, { 0 } };

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const JobArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !check_may(call, args->id, "VM.Audit", error)) {
        return NULL;
    }
    g_autoptr(HaSections) jobs = ha_sections_read(cfs, REPLICATION_CFG, error);
    QSection *section = jobs != NULL ? find_job(jobs, args->id, error) : NULL;
    return section != NULL ? q_json_node_object(job_json(section, jobs->digest)) : NULL;
}

const ApiMethod api_replication_read = {
    .verb = API_GET,
    .path = "/cluster/replication/{id}",
    .doc = "One replication job.",
    .params = one_params,
    .returns = API_OBJECT,
    .columns = job_columns,
    .access = "all+",
    .run = read_run,
};

/* ------------------------------------------------------------------ changing */

static void
apply_settings(ApiCall *call, const JobArgs *args, QSection *section)
{
    if (api_given(call, "schedule")) {
        g_autofree char *schedule = g_strstrip(g_strdup(args->schedule));
        q_section_set(section, "schedule", schedule);
    }
    if (api_given(call, "verify-schedule")) {
        g_autofree char *schedule = g_strstrip(g_strdup(args->verify_schedule));
        q_section_set(section, "verify-schedule", schedule);
    }
    if (api_given(call, "rate")) {
        char text[G_ASCII_DTOSTR_BUF_SIZE];
        q_section_set(section, "rate", g_ascii_formatd(text, sizeof text, "%.15g", args->rate));
    }
    if (api_given(call, "comment")) {
        g_autofree char *encoded = replication_comment_encode(args->comment);
        q_section_set(section, "comment", encoded);
    }
    if (api_given(call, "disable")) {
        q_section_set(section, "disable", args->disable ? "1" : NULL);
    }
    if (api_given(call, "sync")) {
        q_section_set(section, "sync", args->sync ? "1" : NULL);
    }
    if (api_given(call, "sync-timeout")) {
        g_autofree char *seconds = g_strdup_printf("%" G_GINT64_FORMAT, args->sync_timeout);
        q_section_set(section, "sync-timeout", seconds);
    }
    if (api_given(call, "source")) {
        q_section_set(section, "source", args->source);
    }
    if (api_given(call, "remove_job")) {
        q_section_set(section, "remove_job", args->remove_job);
    }
}

/* Before the settings are applied. A job that is synchronous already can always be sent back. */
static bool
check_sync(const HaSections *jobs, const JobArgs *args, GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs->config, NULL);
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
check_inherited_sync(const HaSections *jobs, QSection *section, GError **error)
{
    if (!q_section_get_bool(section, "sync", false)) {
        return true;
    }
    g_autoptr(GPtrArray) present = replication_jobs(jobs->config, NULL);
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
check_target(ApiCall *call, CfsClient *cfs, const HaSections *jobs, const char *node,
             const char *target, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs->config, NULL);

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
check_count(CfsClient *cfs, const HaSections *jobs, const char *source, const char *target,
            GError **error)
{
    g_autoptr(GPtrArray) present = replication_jobs(jobs->config, NULL);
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

static bool
add_job(ApiCall *call, CfsClient *cfs, const JobArgs *args, GError **error)
{
    uint32_t vmid, number;
    g_autofree char *id = replication_id_parse(args->id, &vmid, &number);
    g_autoptr(GError) unknown = NULL;
    g_autoptr(HaSections) jobs = ha_sections_read(cfs, REPLICATION_CFG, &unknown);
    g_autofree char *node = jobs != NULL ? guest_find_node(cfs, vmid, &unknown) : NULL;

    if (unknown != NULL) {
        return q_propagate_error(error, &unknown);
    }
    if (node == NULL) {
        return api_blame(error, "id", "there is no VM %u", vmid);
    }
    if (number == REPLICATION_MOVING) {
        return api_blame(error, "id", "job number %u is reserved for migrations: choose another",
                         number);
    }
    if (args->target == NULL) {
        return api_blame(error, "target", "property is missing and it is not optional");
    }
    if (args->source != NULL && strcmp(args->source, node) != 0) {
        return api_blame(error, "source", "VM %u is on node '%s'", vmid, node);
    }
    if (q_section_config_find(jobs->config, id) != NULL) {
        return api_blame(error, "id", "job '%s' already exists", id);
    }
    if (!check_target(call, cfs, jobs, node, args->target, vmid, error)
        || !check_count(cfs, jobs, node, args->target, error)
        || !check_volumes(call, cfs, node, args->target, vmid, error)
        || !check_sync(jobs, args, error)) {
        return false;
    }
    QSection *section = q_section_config_add(jobs->config, "local", id, error);
    g_auto(ApiInherited) inherited = { 0 };
    q_section_set(section, "target", args->target);
    if (!api_inherit(call, vmid, jobs->config, section, &inherited, error)
        || !check_inherited_sync(jobs, section, error)) {
        return false;
    }
    apply_settings(call, args, section);
    q_section_set(section, "source", node);
    q_section_arrange(section, "target");
    /* The scheduler does so, too, but not between a deletion by force and this. */
    replication_forget_ended(id);
    verify_record_remove(cfs, id);
    if (!ha_sections_commit(jobs, cfs, error)) {
        return false;
    }
    api_inherit_end(call, vmid, section, &inherited);
    return true;
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const JobArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(args->id, &vmid, NULL);

    if (cfs == NULL || !check_may(call, args->id, "VM.Replicate", error)
        || !add_job(call, cfs, args, error)) {
        return NULL;
    }
    points_warn_staying(cfs, vmid, api_say, call);
    api_sync_caution_job(call, id);
    return q_json_node_null();
}

static const ApiParam create_params[] = {
    PARAM_ID,
    API_PARAM(JobArgs, type, API_ENUM, API_VALUES("local"),
              .doc = "Between nodes of this cluster."),
    API_PARAM(JobArgs, target, API_NODE, .optional = true, .doc = "Target node."),
    PARAMS_SETTINGS,
    { 0 },
};

const ApiMethod api_replication_create = {
    .verb = API_POST,
    .path = "/cluster/replication",
    .doc = "Create a job that replicates a VM's disks to another node.",
    .params = create_params,
    .access = "all+",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = create_run,
};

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

static const ApiParam update_params[] = {
    PARAM_ID,
    PARAMS_SETTINGS,
    API_PARAM(JobArgs, delete, API_LIST, .optional = true, .max_length = 4096,
              .doc = "Settings to delete."),
    API_PARAM(JobArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const JobArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !check_may(call, args->id, "VM.Replicate", error)) {
        return NULL;
    }
    if (args->remove_job != NULL) {
        api_preflight(call, &(PreflightRequest){ PREFLIGHT_REMOVE_REPLICATION, .id = args->id });
    }
    g_autoptr(HaSections) jobs = ha_sections_read(cfs, REPLICATION_CFG, error);
    QSection *section = jobs != NULL ? find_job(jobs, args->id, error) : NULL;
    if (section == NULL || !ha_sections_check_digest(jobs, args->digest, error)
        || !check_sync(jobs, args, error)
        || (args->remove_job != NULL && !check_removal(call, section, false, error))
        || !ha_delete_keys(call, section, args->delete, optional_keys, error)) {
        return NULL;
    }
    bool becomes_sync = args->sync && !q_section_get_bool(section, "sync", false);
    apply_settings(call, args, section);
    if ((args->remove_job != NULL && !api_inherit_retain(call, guest_of(args->id), section, error))
        || !ha_sections_commit(jobs, cfs, error)) {
        return NULL;
    }
    if (becomes_sync) {
        api_sync_caution_job(call, q_section_id(section));
    }
    return q_json_node_null();
}

const ApiMethod api_replication_update = {
    .verb = API_PUT,
    .path = "/cluster/replication/{id}",
    .doc = "Change a replication job.",
    .params = update_params,
    .access = "all+",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = update_run,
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

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const JobArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !check_may(call, args->id, "VM.Replicate", error)) {
        return NULL;
    }
    if (args->keep && args->force) {
        api_blame(error, "keep", "cannot be used together with 'force'");
        return NULL;
    }
    api_preflight(call, &(PreflightRequest){ PREFLIGHT_REMOVE_REPLICATION, .id = args->id });
    g_autoptr(HaSections) jobs = ha_sections_read(cfs, REPLICATION_CFG, error);
    QSection *section = jobs != NULL ? find_job(jobs, args->id, error) : NULL;
    if (section == NULL || !check_removal(call, section, args->force, error)) {
        return NULL;
    }
    /* No node has a guest that is gone, to end its jobs; copies that nobody wants go by themselves.
     */
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(cfs, guest_of(args->id), &unknown);
    bool is_gone = node == NULL && unknown == NULL;
    if (!is_gone && !api_inherit_retain(call, guest_of(args->id), section, error)) {
        return NULL;
    }
    if (args->force || (is_gone && !args->keep)) {
        q_section_config_remove(jobs->config, q_section_id(section));
    } else {
        q_section_set(section, "remove_job", args->keep ? "local" : "full");
    }
    return ha_sections_commit(jobs, cfs, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_delete = {
    .verb = API_DELETE,
    .path = "/cluster/replication/{id}",
    .doc = "Mark a replication job and its replica for removal.",
    .params = delete_params,
    .access = "all+",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = delete_run,
};
