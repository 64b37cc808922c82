#include "backup/jobs.h"
#include <string.h>
#include "api/backup/backup_priv.h"
#include "api/backup/config.h"
#include "api/backup/follow_up.h"
#include "api/hidden_vms.h"
#include "api/inherit.h"
#include "api/preflight/preflight.h"
#include "api/qemu/qemu_priv.h"
#include "api/section_file.h"
#include "api/storage/site.h"
#include "backup/config_job.h"
#include "backup/options.h"
#include "base/json_write.h"
#include "base/section_repeat.h"
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/device/hook_script.h"
#include "ops/ha/files.h"
#include "ops/site/config.h"
#include "ops/vm/retained.h"
#include "replication/core/calendar.h"
#include "sys/clock.h"

#define JOBS "/cluster/backup"
#define JOB_KEYS "schedule enabled node comment repeat-missed exclude-path " BACKUP_CONFIG_KEYS
#define DAYS "(mon|tue|wed|thu|fri|sat|sun)"

/* ------------------------------------------------------------------ reading */

typedef struct {
    char *id;
} IdArgs;

static const ApiParam id_params[] = { BACKUP_PARAM_ID(IdArgs), { 0 } };

static const ApiColumn job_columns[] = {
    { "id", API_STRING, .doc = "The job." },
    { "type", API_STRING, .doc = "vzdump." },
    { "schedule", API_STRING, .optional = true, .doc = "Calendar event." },
    { "enabled", API_BOOLEAN, .doc = "Whether it runs on its schedule." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "node", API_STRING, .optional = true, .doc = "Only VMs on this node." },
    { "all", API_BOOLEAN, .optional = true, .doc = "All VMs." },
    { "vmid", API_STRING, .optional = true, .doc = "These VMs." },
    { "exclude", API_STRING, .optional = true, .doc = "Not these VMs." },
    { "pool", API_STRING, .optional = true, .doc = "The VMs of this pool." },
    BACKUP_OPTION_COLUMNS,
    { "prune-backups", API_OBJECT, .optional = true, .doc = "Retention." },
    { "repeat-missed", API_BOOLEAN, .optional = true, .doc = "Whether a missed run is made up." },
    { BACKUP_CONFIG_DIR, API_STRING, .optional = true,
      .doc = "Directory for the archives of the configuration." },
    { BACKUP_CONFIG_STORAGE, API_STRING, .optional = true, .doc = "Restic storage for them." },
    { "next-run", API_INTEGER, .optional = true,
      .doc = "Next time of its schedule, even if it is disabled.", .renderer = "timestamp" },
    { "last-run", API_INTEGER, .optional = true, .doc = "Start of the newest run.",
      .renderer = "timestamp" },
    { "last-result", API_STRING, .optional = true,
      .doc = "OK, or what failed in the last complete run." },
    { "pending", API_INTEGER, .optional = true,
      .doc = "VMs of the newest run that have no result yet." },
    { 0 },
};

/* "keep-last=3,keep-daily=7" as an object. */
static JsonObject *
properties_json(const char *text)
{
    JsonObject *object = json_object_new();
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);

    for (char **part = parts; *part != NULL; part++) {
        char *equals = strchr(g_strstrip(*part), '=');
        const char *name = equals != NULL ? *part : "enabled";
        const char *value = equals != NULL ? equals + 1 : *part;
        bool flag = false;

        if (equals != NULL) {
            *equals = '\0';
        }
        if (strcmp(name, "storage") == 0) {
            json_object_set_string_member(object, name, value);
        } else {
            json_object_set_int_member(
                object, name, q_parse_bool(value, &flag) ? flag : g_ascii_strtoll(value, NULL, 10));
        }
    }
    return object;
}

static void
put_key(JsonObject *row, const QSection *job, const char *key)
{
    const char *value = q_section_get(job, key, "");

    if (q_is_word_of("prune-backups fleecing performance", key)) {
        json_object_set_object_member(row, key, properties_json(value));
    } else if (strcmp(key, "exclude-path") == 0) {
        g_auto(GStrv) paths = q_section_get_all(job, key);
        JsonArray *list = json_array_new();

        for (char **path = paths; *path != NULL; path++) {
            json_array_add_string_element(list, *path);
        }
        json_object_set_array_member(row, key, list);
    } else if (strcmp(key, "comment") == 0) {
        g_autofree char *decoded = guest_decode_text(value);

        json_object_set_string_member(row, key, decoded);
    } else if (backup_option_find(key) != NULL || q_is_word_of(JOB_KEYS, key)) {
        api_backup_put_option(row, key, value);
    }
}

static JsonObject *
job_json(const ApiSection *s)
{
    const QSection *job = s->section;

    if (strcmp(q_section_type(job), BACKUP_JOB_TYPE) != 0) {
        return NULL;
    }
    JsonObject *row = json_object_new();
    g_autoptr(GPtrArray) keys = q_section_keys(job);
    g_autoptr(BackupJobState) state = backup_job_state_read(s->cfs, q_section_id(job), NULL, NULL);
    int64_t next_s = backup_job_next(q_section_get(job, "schedule", ""), q_clock_wall_s());

    for (guint i = 0; i < keys->len; i++) {
        put_key(row, job, keys->pdata[i]);
    }
    json_object_set_int_member(row, "enabled", q_section_get_bool(job, "enabled", true));
    json_object_set_string_member(row, "id", q_section_id(job));
    json_object_set_string_member(row, "type", BACKUP_JOB_TYPE);
    q_json_set_nonzero(row, "next-run", next_s);
    if (state != NULL && state->run_s != 0) {
        json_object_set_int_member(row, "last-run", state->run_s);
        json_object_set_int_member(row, "pending", state->pending->len);
    }
    if (state != NULL && state->result != NULL) {
        json_object_set_string_member(row, "last-result", state->result);
    }
    return row;
}

QSection *
api_backup_find_job(const QSectionConfig *config, const char *id, GError **error)
{
    QSection *job = backup_jobs_find(config, id, NULL);

    if (job == NULL) {
        /* Terraform recognizes a deleted job by status 500 and "does not exist". */
        q_set_error(error, Q_ERROR_NOT_FOUND, "No such job '%s': it does not exist", id);
    }
    return job;
}

static QSection *
find_job(const ApiSection *s, GError **error)
{
    return api_backup_find_job(s->config, s->id, error);
}

/* ------------------------------------------------------------------ writing */

typedef struct {
    char *id;
    GHashTable *options;
    char **exclude_path;
    char *schedule, *starttime, *dow, *comment, *node, *config_dir, *config_storage;
    bool enabled, repeat_missed;
    char **delete;
} JobArgs;

#define JOB_PARAMS                                                                                 \
    API_PARAM(JobArgs, options, API_SPLICE, .splice = &api_backup_options),                        \
        BACKUP_PARAM_EXCLUDE_PATH(JobArgs),                                                        \
        API_PARAM(JobArgs, schedule, API_STRING, .optional = true, .max_length = 128,              \
                  .format = "pve-calendar-event", .doc = "When it runs, as a calendar event."),    \
        API_PARAM(JobArgs, starttime, API_STRING, .optional = true,                                \
                  .pattern = "\\d{1,2}:\\d{1,2}", .doc = "With dow, an older form of schedule."),  \
        API_PARAM(JobArgs, comment, API_STRING, .optional = true, .max_length = 512,               \
                  .doc = "Free-form description."),                                                \
        API_PARAM(JobArgs, node, API_NODE, .optional = true, .doc = "Only VMs on this node."),     \
        API_PARAM(JobArgs, config_dir, API_STRING, API_NAME(BACKUP_CONFIG_DIR), .optional = true,  \
                  .format = "pve-storage-path",                                                    \
                  .doc = "Also save the configuration, in this directory (root@pam only)."),       \
        API_PARAM(JobArgs, config_storage, API_STORAGE, API_NAME(BACKUP_CONFIG_STORAGE),           \
                  .optional = true,                                                                \
                  .doc = "Also save the configuration, on this restic storage (root@pam only)."),  \
        API_PARAM(JobArgs, enabled, API_BOOLEAN, .optional = true, .def = "1",                     \
                  .doc = "Run it on its schedule."),                                               \
        API_PARAM(JobArgs, repeat_missed, API_BOOLEAN, API_NAME("repeat-missed"),                  \
                  .optional = true, .def = "0",                                                    \
                  .doc = "Make up a run that was due while the cluster had no quorum.")

#define PARAM_DOW(...)                                                                             \
    API_PARAM(JobArgs, dow, API_STRING, .optional = true, .requires = "starttime",                 \
              .pattern = DAYS "([,; ]" DAYS ")*", .doc = "Days of the week.", __VA_ARGS__)

static const ApiParam create_params[] = {
    API_PARAM(JobArgs, id, API_STRING, .optional = true, .format = "pve-configid",
              .doc = "Name of the job, at most 50 characters; default: a UUID."),
    JOB_PARAMS,
    PARAM_DOW(.def = "mon,tue,wed,thu,fri,sat,sun"),
    { 0 },
};

static const ApiParam update_params[] = {
    BACKUP_PARAM_ID(JobArgs),
    JOB_PARAMS,
    PARAM_DOW(),
    API_PARAM(JobArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list",
              .doc = "Options to remove."),
    { 0 },
};

static bool
set_schedule(ApiCall *call, QSection *job, const JobArgs *args, GError **error)
{
    g_autofree char *days =
        g_strdelimit(g_strdup(api_given(call, "dow") ? args->dow : ""), "; ", ',');
    g_autofree char *schedule = args->starttime != NULL
                                    ? g_strstrip(g_strdup_printf("%s %s", days, args->starttime))
                                    : g_strdup(args->schedule);
    g_autoptr(GError) cause = NULL;

    if (args->schedule != NULL && args->starttime != NULL) {
        return api_blame(error, "schedule", "option conflicts with option 'starttime'");
    }
    if (schedule == NULL) {
        return q_section_get(job, "schedule", NULL) != NULL
               || api_blame(error, "schedule", "neither 'starttime' nor 'schedule' were set");
    }
    g_autoptr(Calendar) calendar = calendar_parse(schedule, &cause);
    if (calendar == NULL || !calendar_has_date(calendar)) {
        return api_blame(error, args->schedule != NULL ? "schedule" : "starttime", "%s",
                         cause != NULL ? cause->message : "no day matches this schedule");
    }
    /* A job whose date has passed can still be edited. */
    if (g_strcmp0(g_strstrip(schedule), q_section_get(job, "schedule", NULL)) != 0
        && backup_job_next(schedule, q_clock_wall_s()) == 0) {
        return api_blame(error, "schedule", "calendar event '%s' never occurs in the future",
                         schedule);
    }
    q_section_set(job, "schedule", schedule);
    return true;
}

/* The archive holds the cluster's keys. @directory: (nullable) */
static bool
set_config_dir(ApiCall *call, QSection *job, const char *directory, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (g_strcmp0(directory, q_section_get(job, BACKUP_CONFIG_DIR, NULL)) == 0) {
        return true;
    }
    if (!api_is_root(call)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "only root may use the option '" BACKUP_CONFIG_DIR "'");
    }
    if (directory != NULL && !config_job_check_directory(api_cfs(call, NULL), directory, &cause)) {
        return api_blame(error, BACKUP_CONFIG_DIR, "%s", cause->message);
    }
    q_section_set(job, BACKUP_CONFIG_DIR, directory);
    return true;
}

/* @storage: (nullable) */
static bool
set_config_storage(ApiCall *call, QSection *job, const char *storage, GError **error)
{
    if (g_strcmp0(storage, q_section_get(job, BACKUP_CONFIG_STORAGE, NULL)) == 0) {
        return true;
    }
    if (!api_is_root(call)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "only root may use the option '" BACKUP_CONFIG_STORAGE "'");
    }
    q_section_set(job, BACKUP_CONFIG_STORAGE, storage);
    return storage == NULL
           || api_site_check_restic(call, BACKUP_CONFIG_STORAGE, storage, true, error);
}

/* Only the request that names one of the storages approves them for the cluster's keys. */
static bool
approve_config_storages(ApiCall *call, const QSection *job, GError **error)
{
    const char *storage = q_section_get(job, BACKUP_CONFIG_STORAGE, NULL);
    const char *target = q_section_get(job, "sync-to", NULL);

    return storage == NULL || !api_is_root(call)
           || ((!api_given(call, BACKUP_CONFIG_STORAGE)
                || site_config_approve(api_ops(call), storage, error))
               && (target == NULL || !api_given(call, "sync-to")
                   || site_config_approve(api_ops(call), target, error)));
}

static bool
delete_keys(ApiCall *call, QSection *job, char **names, GError **error)
{
    for (char **name = names; name != NULL && *name != NULL; name++) {
        if (backup_option_find(*name) == NULL && !q_is_word_of(JOB_KEYS " dow starttime", *name)) {
            return api_blame(error, "delete", "unknown option '%s'", *name);
        }
        if (strcmp(*name, BACKUP_CONFIG_DIR) == 0 && !set_config_dir(call, job, NULL, error)) {
            return false;
        }
        if (strcmp(*name, BACKUP_CONFIG_STORAGE) == 0
            && !set_config_storage(call, job, NULL, error)) {
            return false;
        }
        if (api_given(call, *name)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *name);
        }
        q_section_set_all(job, *name, NULL);
    }
    return true;
}

/* Each option replaces the stored ones that cannot be combined with it. */
static void
drop_replaced(QSection *job, GHashTable *given)
{
    static const char *const rows[][2] = {
        { "vmid", "all exclude pool" },  { "all", "vmid pool" },          { "exclude", "vmid" },
        { "pool", "vmid all exclude" },  { "storage", "dumpdir" },        { "dumpdir", "storage" },
        { "maxfiles", "prune-backups" }, { "prune-backups", "maxfiles" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const char *value = g_hash_table_lookup(given, rows[i][0]);
        g_auto(GStrv) replaced = g_strsplit(rows[i][1], " ", -1);

        for (char **name = replaced;
             value != NULL && *value != '\0' && strcmp(value, "0") != 0 && *name != NULL; name++) {
            q_section_set(job, *name, NULL);
        }
    }
}

static void
set_keys(ApiCall *call, QSection *job, const JobArgs *args)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(args->options);

    drop_replaced(job, args->options);
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *value = g_strdup(g_hash_table_lookup(args->options, names->pdata[i]));

        q_section_set(job, names->pdata[i], g_strstrip(value));
    }
    if (args->exclude_path != NULL) {
        q_section_set_all(job, "exclude-path", (const char *const *)args->exclude_path);
    }
    if (args->comment != NULL) {
        g_autofree char *encoded = guest_encode_text(args->comment);

        q_section_set(job, "comment", g_strchug(encoded));
    }
    if (args->node != NULL) {
        q_section_set(job, "node", args->node);
    }
    if (api_given(call, "enabled") || q_section_get(job, "enabled", NULL) == NULL) {
        q_section_set(job, "enabled", args->enabled ? "1" : "0");
    }
    if (api_given(call, "repeat-missed")) {
        q_section_set(job, "repeat-missed", args->repeat_missed ? "1" : "0");
    }
}

/* A job runs as root, so a user who changes it needs the privileges for what it does. */
static bool
check_privileges(ApiCall *call, const QSection *job, GError **error)
{
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    const char *storage = backup_options_storage(options, defaults);
    const char *pool = backup_option(options, "pool");

    return api_backup_check_options(call, options, error)
           && api_follow_up_check_privileges(call, options, storage, error)
           && (storage == NULL
               || api_require(call, "Datastore.Allocate", error, "/storage/%s", storage))
           && (pool == NULL || api_require(call, "VM.Backup", error, "/pool/%s", pool));
}

static bool
check_storage(ApiCall *call, const char *id, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(api_cfs(call, NULL), error);

    if (set == NULL || !qemu_check_storage(call, id, error)) {
        return false;
    }
    const QSection *section = storage_set_section(set, id, error);
    g_auto(GStrv) content = section != NULL ? storage_section_content(section) : NULL;
    return content != NULL
           && (g_strv_contains((const char *const *)content, "backup")
               || api_blame(error, "storage",
                            "storage '%s' does not have the content type 'backup'", id));
}

/* A job without VMs syncs only the configuration. A job whose storage is gone can still be edited.
 */
static bool
check_follow_up(ApiCall *call, GHashTable *options, GError **error)
{
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    bool has_vms = g_hash_table_contains(options, "vmid") || g_hash_table_contains(options, "pool")
                   || g_hash_table_contains(options, "exclude")
                   || backup_option_bool(options, "all");
    bool has_changed = api_given(call, "verify") || api_given(call, "sync-to")
                       || api_given(call, "rehearse") || api_given(call, "storage")
                       || api_given(call, "dumpdir");

    return !has_changed
           || api_follow_up_check(call, options,
                                  has_vms ? backup_options_storage(options, defaults)
                                          : g_hash_table_lookup(options, BACKUP_CONFIG_STORAGE),
                                  error);
}

static bool
check_job(ApiCall *call, const QSection *job, const JobArgs *args, GError **error)
{
    g_autoptr(GHashTable) options = backup_job_options(job);
    const char *storage = api_given(call, "storage") ? backup_option(options, "storage") : NULL;

    if (g_hash_table_contains(options, "storage") && g_hash_table_contains(options, "dumpdir")) {
        return api_blame(error, "dumpdir", "option conflicts with option 'storage'");
    }
    return check_privileges(call, job, error) && backup_selection_check(options, error)
           && (storage == NULL || check_storage(call, storage, error))
           && check_follow_up(call, options, error)
           && (!api_given(call, "pool")
               || api_backup_check_pool(call, backup_option(options, "pool"), error));
}

static bool
fill_job(ApiCall *call, QSection *job, const JobArgs *args, GError **error)
{
    if (args->node != NULL && g_strcmp0(args->node, q_section_get(job, "node", NULL)) != 0
        && !ha_check_node(api_cfs(call, NULL), "node", args->node, false, error)) {
        return false;
    }
    if (args->config_dir != NULL && !set_config_dir(call, job, args->config_dir, error)) {
        return false;
    }
    if (args->config_storage != NULL
        && !set_config_storage(call, job, args->config_storage, error)) {
        return false;
    }
    g_autofree char *old_script = g_strdup(q_section_get(job, "script", NULL));
    set_keys(call, job, args);
    if (!set_schedule(call, job, args, error) || !check_job(call, job, args, error)
        || !approve_config_storages(call, job, error)) {
        return false;
    }
    q_section_arrange(job, "schedule");
    /* Only root can set a script. A form sends an unchanged one too, which approves nothing. */
    const char *script = q_section_get(job, "script", "");
    return script[0] != '/' || g_strcmp0(script, old_script) == 0
           || hook_script_approve(api_cfs(call, NULL), script, error);
}

static bool
add_job(ApiSection *s, GError **error)
{
    g_autoptr(QSectionConfig) successors = q_section_config_parse(NULL);
    QSection *successor = q_section_config_add(successors, BACKUP_JOB_TYPE, s->id, NULL);
    g_auto(ApiInherited) inherited = { 0 };

    /* Another user would decide when the archives are written and pruned, so only root inherits. */
    if (!api_section_add(s, error)
        || (api_is_root(s->call)
            && !api_inherit(s->call, RETAINED_BACKUP_JOBS, successors, successor, &inherited,
                            error))
        || !set_config_dir(s->call, s->section, q_section_get(successor, BACKUP_CONFIG_DIR, NULL),
                           error)
        || !fill_job(s->call, s->section, s->args, error) || !api_section_commit(s, error)) {
        return false;
    }
    api_inherit_end(s->call, RETAINED_BACKUP_JOBS, successor, &inherited);
    return true;
}

/* Returns: (transfer full): the options that decide which archives the job writes and deletes */
static char *
archive_policy(const QSection *job)
{
    g_auto(GStrv) rules = q_split_list(q_section_get(job, "prune-backups", ""));
    g_autoptr(GHashTable) set = g_hash_table_new(g_str_hash, g_str_equal);

    for (char **rule = rules; *rule != NULL; rule++) {
        g_hash_table_add(set, *rule);
    }
    g_autoptr(GPtrArray) sorted = q_sorted_keys(set);
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < sorted->len; i++) {
        g_string_append_printf(text, ",%s", (char *)sorted->pdata[i]);
    }
    g_string_append_printf(
        text, "\n%s\n%s\n%s\n%s\n%d%d%d", q_section_get(job, "maxfiles", ""),
        q_section_get(job, BACKUP_CONFIG_STORAGE, NULL) != NULL ? q_section_get(job, "sync-to", "")
                                                                : "",
        q_section_get(job, "schedule", ""), q_section_get(job, "node", ""),
        q_section_get_bool(job, "remove", true), q_section_get_bool(job, "enabled", true),
        q_section_get_bool(job, "repeat-missed", false));
    return g_string_free(text, FALSE);
}

static bool
check_config_job(ApiCall *call, const QSection *job, const char *action, GError **error)
{
    return api_is_root(call) || !backup_job_saves_config(job)
           || q_set_error(
               error, Q_ERROR_DENIED, "only root may %s a job with the option '%s'", action,
               q_section_get(job, BACKUP_CONFIG_DIR, NULL) != NULL ? BACKUP_CONFIG_DIR
                                                                   : BACKUP_CONFIG_STORAGE);
}

bool
api_backup_check_may_run(ApiCall *call, const QSection *job, GError **error)
{
    return check_privileges(call, job, error) && check_config_job(call, job, "run", error);
}

static bool
change_job(ApiSection *s, GError **error)
{
    ApiCall *call = s->call;
    const JobArgs *args = s->args;
    QSection *job = s->section;
    g_autofree char *before = archive_policy(job);
    g_autofree char *vmid = g_strdup(q_section_get(job, "vmid", NULL));
    g_autofree char *exclude = g_strdup(q_section_get(job, "exclude", NULL));

    if (!check_privileges(call, job, error) || !delete_keys(call, job, args->delete, error)
        || !fill_job(call, job, args, error)
        || !api_hidden_vms_check_kept(call, "vmid", vmid, q_section_get(job, "vmid", NULL), error)
        || !api_hidden_vms_check_kept(call, "exclude", exclude, q_section_get(job, "exclude", NULL),
                                      error)) {
        return false;
    }
    g_autofree char *after = archive_policy(job);
    return (strcmp(before, after) == 0
            || check_config_job(call, job,
                                "change the schedule, node, state, target or retention of", error))
           && api_section_commit(s, error);
}

static bool
erase_job(ApiSection *s, GError **error)
{
    bool has_archives = q_section_get(s->section, BACKUP_CONFIG_DIR, NULL) != NULL;

    if (!check_config_job(s->call, s->section, "delete", error)) {
        return false;
    }
    if (has_archives ? !retained_store(s->cfs, RETAINED_BACKUP_JOBS, s->section, error)
                     : !retained_forget(s->cfs, RETAINED_BACKUP_JOBS, s->id, error)) {
        return false;
    }
    if (has_archives) {
        api_caution(s->call, "this job backed up the cluster's configuration; only a new job with "
                             "its ID keeps the option '" BACKUP_CONFIG_DIR "'");
    }
    if (!api_section_erase(s, error)) {
        return false;
    }
    g_autofree char *path = backup_job_state_path(s->id);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_remove(txn, path);
    Q_BEST_EFFORT(cfs_txn_commit(s->cfs, txn, NULL, NULL)); /* or quorate-schedd removes it */
    return true;
}

static bool
begin(ApiSection *s, GError **error)
{
    if (s->call->method->verb == API_DELETE) {
        api_preflight(s->call, &(PreflightRequest){ PREFLIGHT_REMOVE_BACKUP, .id = s->id });
    }
    s->id = s->id != NULL ? s->id : g_uuid_string_random();
    return !s->is_new || strlen(s->id) <= 50
           || api_blame(error, "id", "value may only be 50 characters long");
}

static const ApiSectionFile jobs = {
    API_SECTION_LIST(JOBS, .columns = job_columns, .access = "perm(/, Sys.Audit)", .as_root = true,
                     .doc = "List the backup jobs."),
    API_SECTION_READ(JOBS "/{id}", .params = id_params, .columns = job_columns,
                     .access = "perm(/, Sys.Audit)", .as_root = true, .doc = "Read a backup job."),
    API_SECTION_CREATE(JOBS, .params = create_params, .access = "perm(/, Sys.Modify)+",
                       .doc = "Create a backup job."),
    API_SECTION_UPDATE(JOBS "/{id}", .params = update_params, .access = "perm(/, Sys.Modify)+",
                       .doc = "Change a backup job."),
    API_SECTION_DELETE(JOBS "/{id}", .params = id_params, .access = "perm(/, Sys.Modify)",
                       .doc =
                           "Delete a backup job. Its backups stay, and no retention deletes them."),
    .path = BACKUP_JOBS_FILE,
    .id = "id",
    .type = BACKUP_JOB_TYPE,
    .exists = "Job '%s' already exists",
    .blames_id = true,
    .begin = begin,
    .find = find_job,
    .to_json = job_json,
    .add = add_job,
    .change = change_job,
    .erase = erase_job,
};

const ApiMethod *const api_backup_job_methods[] = {
    API_SECTION_METHODS(jobs),
    &api_backup_job_run,
    &api_backup_config_now,
    &api_backup_config_scheduled,
    NULL,
};
