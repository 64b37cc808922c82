#include <string.h>
#include "api/backup/backup_priv.h"
#include "api/backup/follow_up.h"
#include "api/qemu/qemu_priv.h"
#include "backup/archive.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/report.h"
#include "backup/task.h"

/* ------------------------------------------------------------------ making backups */

typedef struct {
    char *node;
    GHashTable *options;
    char **exclude_path;
    char *job_id;
    bool to_stdout;
    bool compare;
} VzdumpArgs;

static const ApiParam vzdump_params[] = {
    API_PARAM(VzdumpArgs, node, API_NODE, .optional = true, .def = "localhost",
              .doc = "Node whose VMs are backed up."),
    API_PARAM(VzdumpArgs, options, API_SPLICE, .splice = &api_backup_options),
    BACKUP_PARAM_EXCLUDE_PATH(VzdumpArgs),
    API_PARAM(VzdumpArgs, job_id, API_STRING, API_NAME("job-id"), .optional = true,
              .max_length = 50, .pattern = "\\S+",
              .doc = "The field job-id of the notification (root@pam only)."),
    API_PARAM(VzdumpArgs, compare, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Read all data, also if dirty bitmaps allow an incremental backup to a "
                     "restic storage, and check those bitmaps."),
    API_PARAM(VzdumpArgs, to_stdout, API_BOOLEAN, API_NAME("stdout"), .optional = true,
              .doc = "Write the archive of one VM to standard output (the command only)."),
    { 0 },
};

static bool
has_selection(GHashTable *options)
{
    return g_hash_table_contains(options, "vmid") || g_hash_table_contains(options, "pool")
           || g_hash_table_contains(options, "exclude") || backup_option_bool(options, "all");
}

/* The command names its standard output as `dumpdir`. */
static const char *
stream_of(const VzdumpArgs *args)
{
    const char *path = backup_option(args->options, "dumpdir");

    return args->to_stdout && path != NULL && backup_is_stream_path(path) ? path : NULL;
}

static bool
check_combination(const VzdumpArgs *args, GError **error)
{
    GHashTable *given = args->options;
    g_autoptr(GArray) vmids = backup_vmid_list(backup_option(given, "vmid"));
    bool to_directory = g_hash_table_contains(given, "dumpdir");

    if (args->to_stdout && (stream_of(args) == NULL || vmids->len != 1)) {
        return api_blame(error, "stdout", "only the command vzdump can do this, and for one VM");
    }
    if (to_directory && g_hash_table_contains(given, "storage")) {
        return api_blame(error, args->to_stdout ? "stdout" : "dumpdir",
                         "option conflicts with option 'storage'");
    }
    if (g_hash_table_contains(given, "maxfiles") && g_hash_table_contains(given, "prune-backups")) {
        return api_blame(error, "maxfiles", "option conflicts with option 'prune-backups'");
    }
    if (args->to_stdout
        && (backup_option_bool(given, "protected")
            || g_hash_table_contains(given, "notes-template"))) {
        return api_blame(error, "stdout", "a stream cannot have notes or protection");
    }
    return (backup_option_bool(given, "stop") && !has_selection(given))
           || backup_selection_check(given, error);
}

static bool
check_privileges(ApiCall *call, const VzdumpArgs *args, GError **error)
{
    GHashTable *given = args->options;
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    const char *storage = backup_options_storage(given, defaults);
    bool prunes =
        g_hash_table_contains(given, "prune-backups") || g_hash_table_contains(given, "maxfiles");

    if (!api_is_root(call) && (args->job_id != NULL || storage == NULL)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root may use the option '%s'",
                           args->job_id != NULL ? "job-id" : "dumpdir");
    }
    if (backup_option_bool(given, "stop")
        && !api_require(call, "Sys.Modify", error, "/nodes/%s", call->node)) {
        return false;
    }
    return api_backup_check_options(call, given, error)
           && api_follow_up_check_privileges(call, given, storage, error)
           && (storage == NULL || !has_selection(given)
               || (qemu_check_space(call, storage, error)
                   && (!prunes
                       || api_require(call, "Datastore.Allocate", error, "/storage/%s", storage))));
}

/* Returns: (transfer full): the VMs of this node. An ID that no node has stays in the list, so that
 * it fails visibly. */
static GArray *
select_vms(ApiCall *call, GHashTable *given, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) guests = cfs != NULL ? backup_guests(cfs, error) : NULL;
    bool listed = g_hash_table_contains(given, "vmid");
    bool skips = !listed && !g_hash_table_contains(given, "pool");

    if (guests == NULL) {
        return NULL;
    }
    g_autoptr(GArray) vmids = listed ? backup_vmid_list(backup_option(given, "vmid"))
                                     : backup_guests_select(guests, given);
    g_autoptr(GArray) here = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        const BackupGuest *guest = backup_guests_find(guests, vmid);
        bool allowed = api_require(call, "VM.Backup", skips ? NULL : error, "/vms/%u", vmid);

        if (!allowed && !skips) {
            return NULL;
        }
        if (allowed && (guest == NULL || strcmp(guest->node, call->node) == 0)) {
            g_array_append_val(here, vmid);
        }
    }
    return g_steal_pointer(&here);
}

/* The request is valid and permitted, so its failure is a missing backup: nobody may be watching a
 * command that cron has started. */
static bool
report_refusal(const VzdumpArgs *args, GError **cause, GError **error)
{
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    g_autoptr(GHashTable) options = backup_options_merge(args->options, defaults, NULL);
    g_autofree char *failure = g_strconcat("cannot start the backup: ", (*cause)->message, NULL);

    if (has_selection(args->options)) {
        backup_report_failure(args->job_id, options, failure);
    }
    return q_propagate_error(error, cause);
}

/* The same command may run on all nodes, so one that has none of the VMs starts no task. */
static bool
has_no_work(GHashTable *given, const GArray *vmids)
{
    return vmids->len == 0 && !backup_option_bool(given, "all")
           && !g_hash_table_contains(given, "exclude");
}

static bool
vzdump_prepare(ApiCall *call, const void *data, GError **error)
{
    const VzdumpArgs *args = data;
    GHashTable *given = args->options;
    g_autoptr(GError) cause = NULL;

    api_backup_drop_empty(given);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    if (!check_privileges(call, args, error) || !check_combination(args, error)
        || !api_follow_up_check(call, given, backup_options_storage(given, defaults), error)) {
        return false;
    }
    if (!ops_check_quorum(api_ops(call), &cause)
        || !api_backup_check_pool(call, backup_option(given, "pool"), &cause)) {
        return report_refusal(args, &cause, error);
    }
    g_autoptr(GArray) vmids = select_vms(call, given, error);
    if (vmids == NULL) {
        return false;
    }
    if (vmids->len == 0 && args->to_stdout) {
        return api_blame(error, "vmid", "the VM is on another node");
    }
    if (has_no_work(given, vmids)) {
        api_skip_task(call, "OK");
        return !backup_option_bool(given, "stop") || backup_task_stop_running(error);
    }
    g_autofree char *id =
        vmids->len == 1 ? g_strdup_printf("%u", g_array_index(vmids, uint32_t, 0)) : NULL;
    g_autoptr(GHashTable) options = backup_task_options(api_cfs(call, NULL), given, NULL, &cause);
    api_set_task(call, NULL, id);
    return options != NULL || report_refusal(args, &cause, error);
}

static void
print_line(const char *line, gpointer call)
{
    if (g_str_has_prefix(line, "WARN: ")) {
        api_warn(call, "%s", line + strlen("WARN: "));
    } else {
        api_say(line, call);
    }
}

static JsonNode *
vzdump_run(ApiCall *call, const void *data, GError **error)
{
    const VzdumpArgs *args = data;
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    BackupTask task = {
        .given = args->options, .job_id = args->job_id, .print = print_line, .data = call
    };

    task.follow_up = api_follow_up_run;
    api_backup_drop_empty(args->options);
    const char *storage = backup_options_storage(args->options, defaults);
    task.stream = stream_of(args);
    if (args->compare) {
        backup_options_set(args->options, "compare", "1");
    }
    task.may_allocate =
        storage == NULL || api_require(call, "Datastore.Allocate", NULL, "/storage/%s", storage);
    g_autoptr(GArray) vmids = select_vms(call, args->options, error);
    if (vmids != NULL && has_no_work(args->options, vmids)) {
        g_autoptr(GError) cause = NULL;

        q_set_error(&cause, Q_ERROR_CONFLICT, "the VM has just moved to another node");
        report_refusal(args, &cause, error);
        return NULL;
    }
    return vmids != NULL && qemu_guest_call(call, 0, &task.guest, error)
                   && backup_task_run(&task, vmids, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_vzdump = {
    .verb = API_POST,
    .path = "/nodes/{node}/vzdump",
    .doc = "Back up VMs of this node. VMs of other nodes are skipped.",
    .params = vzdump_params,
    .returns = API_UPID,
    .task = "vzdump",
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .prepare = vzdump_prepare,
    .run = vzdump_run,
};

/* ------------------------------------------------------------------ the task of a scheduled job */

typedef struct {
    char *id;
} JobArgs;

static const ApiParam job_params[] = {
    API_PARAM(JobArgs, id, API_STRING, .doc = "The job."),
    { 0 },
};

static JsonNode *
job_run(ApiCall *call, const void *data, GError **error)
{
    const JobArgs *args = data;
    BackupTask task = { .job_id = args->id,
                        .may_allocate = true,
                        .print = print_line,
                        .follow_up = api_follow_up_run,
                        .data = call };

    return qemu_guest_call(call, 0, &task.guest, error) && backup_task_run_job(&task, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiMethod vzdump_job = {
    .name = BACKUP_JOB_METHOD,
    .doc = "Back up the VMs of this node that are pending in a job; started by quorate-schedd.",
    .params = job_params,
    .returns = API_UPID,
    .task = "vzdump",
    .access = "root",
    .as_root = true,
    .run = job_run,
};

/* ------------------------------------------------------------------ defaults */

typedef struct {
    char *node;
    char *storage;
} DefaultsArgs;

static const ApiParam defaults_params[] = {
    API_PARAM(DefaultsArgs, node, API_NODE, .doc = "Node whose vzdump.conf is read."),
    API_PARAM(DefaultsArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage whose retention applies."),
    { 0 },
};

static const ApiColumn defaults_columns[] = {
    BACKUP_OPTION_COLUMNS,
    { "prune-backups", API_STRING, .optional = true, .doc = "Retention." },
    { 0 },
};

static bool
may_see_storage(ApiCall *call, const char *storage, GError **error)
{
    return api_require(call, "Datastore.AllocateSpace", NULL, "/storage/%s", storage)
           || api_require(call, "Datastore.Audit", error, "/storage/%s", storage);
}

static JsonNode *
defaults_run(ApiCall *call, const void *data, GError **error)
{
    const DefaultsArgs *args = data;
    g_autoptr(GHashTable) given = backup_options_new();
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    bool audits = api_require(call, "Sys.Audit", NULL, "/nodes/%s", call->node);

    if (args->storage != NULL) {
        backup_options_set(given, "storage", args->storage);
    }
    const char *id = backup_options_storage(given, defaults);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    if (set == NULL
        || (args->storage != NULL
            && !(may_see_storage(call, id, error) && qemu_check_storage(call, id, error)))) {
        return NULL;
    }
    bool sees_storage = id != NULL && may_see_storage(call, id, NULL);
    const QSection *section = sees_storage ? storage_set_section(set, id, NULL) : NULL;
    g_autoptr(GHashTable) options = backup_options_merge(
        given, defaults, section != NULL ? q_section_get(section, "prune-backups", NULL) : NULL);
    JsonObject *row = json_object_new();
    for (const QKey *option = backup_options; option->name != NULL; option++) {
        const char *value = backup_option(options, option->name);

        if (value != NULL && (sees_storage || strcmp(option->name, "storage") != 0)
            && (audits || !q_is_word_of("mailto ionice dumpdir tmpdir script", option->name))) {
            api_backup_put_option(row, option->name, value);
        }
    }
    return q_json_node_object(row);
}

static const ApiMethod vzdump_defaults = {
    .verb = API_GET,
    .path = "/nodes/{node}/vzdump/defaults",
    .doc = "The options that a backup on this node has unless others are given.",
    .params = defaults_params,
    .returns = API_OBJECT,
    .columns = defaults_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = defaults_run,
};

/* ------------------------------------------------------------------ an archive's configuration */

typedef struct {
    char *node;
    char *volume;
} ExtractArgs;

static const ApiParam extract_params[] = {
    API_PARAM(ExtractArgs, node, API_NODE, .doc = "Node that can read the archive."),
    API_PARAM(ExtractArgs, volume, API_STRING, .doc = "The archive, as STORAGE:backup/FILE."),
    { 0 },
};

static JsonNode *
extract_run(ApiCall *call, const void *data, GError **error)
{
    const ExtractArgs *args = data;
    uint32_t owner = qemu_volume_owner(args->volume);

    if (!api_backup_check_archive(call, args->volume, error)
        || (owner != 0 && !api_require(call, "VM.Backup", error, "/vms/%u", owner))) {
        return NULL;
    }
    if (backup_is_stream_path(args->volume)) {
        api_blame(error, "volume", "is not a file");
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autofree char *config = set != NULL ? backup_archive_config(set, args->volume, error) : NULL;
    return config != NULL ? q_json_node_string(config) : NULL;
}

static const ApiMethod vzdump_extract_config = {
    .verb = API_GET,
    .path = "/nodes/{node}/vzdump/extractconfig",
    .doc = "The VM configuration that is stored in a backup archive.",
    .params = extract_params,
    .returns = API_STRING,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = extract_run,
};

const ApiMethod *const api_vzdump_methods[] = {
    &api_vzdump,
    &vzdump_job,
    &vzdump_defaults,
    &vzdump_extract_config,
    &api_qmrestore,
    &api_qmrestore_continue,
    NULL,
};
