#include <string.h>
#include "api/files.h"
#include "api/storage/storage_priv.h"
#include "backup/jobs.h"
#include "backup/origin.h"
#include "base/plural.h"
#include "guest/volume/release.h"
#include "storage/backup.h"
#include "storage/core/prune.h"
#include "storage/restic/kept.h"
#include "sys/clock.h"

/* Backups on a storage: notes, protection, and which of them go. */

/* ------------------------------------------------------------------ notes and protection */

typedef struct {
    char *node;
    char *storage;
    char *volume;
    char *notes;
    bool protected;
} MarkArgs;

static const ApiParam mark_params[] = {
    API_PARAM(MarkArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(MarkArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage, if the volume names none."),
    API_PARAM(MarkArgs, volume, API_STRING, .doc = "Backup, STORAGE:backup/FILE."),
    API_PARAM(MarkArgs, notes, API_STRING, .optional = true, .doc = "Text; empty removes it."),
    API_PARAM(MarkArgs, protected, API_BOOLEAN, .optional = true,
              .doc = "Protect it from deletion and pruning."),
    { 0 },
};

static JsonNode *
mark_run(ApiCall *call, const void *data, GError **error)
{
    const MarkArgs *args = data;

    if (args->notes == NULL && !api_given(call, "protected")) {
        api_blame(error, "notes", "nothing to change: specify notes or protected");
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *volid =
        cfs != NULL ? api_storage_volid(args->storage, args->volume, error) : NULL;
    g_autoptr(StorageSet) set = volid != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL || !api_storage_may(call, volid, "Datastore.Allocate", error)
        || (args->notes != NULL && !storage_backup_note(set, volid, args->notes, error))
        || (api_given(call, "protected")
            && !storage_backup_protect(set, volid, args->protected, error))) {
        return NULL;
    }
    return q_json_node_null();
}

const ApiMethod api_storage_mark = {
    .verb = API_PUT,
    .path = "/nodes/{node}/storage/{storage}/content/{volume}",
    .doc = "Set the notes and the protection of a backup.",
    .params = mark_params,
    .returns = API_NULL,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = mark_run,
};

/* ------------------------------------------------------------------ old backups */

typedef struct {
    char *node;
    char *storage;
    char *prune_backups;
    char *type;
    char *owner;
    uint32_t vmid;
} PruneArgs;

#define PARAM_OWNER(Type)                                                                          \
    API_PARAM(Type, owner, API_STRING, .optional = true, .max_length = 160,                        \
              .pattern = "(" STORAGE_OWNER_PATTERN ")",                                            \
              .doc = "Only the backups of this owner: job:ID, manual, unknown or cluster:ID. The " \
                     "default is each owner of this cluster by itself.")

static const ApiParam prune_params[] = {
    API_PARAM(PruneArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(PruneArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(PruneArgs, prune_backups, API_STRING, .optional = true, API_NAME("prune-backups"),
              .doc = "keep-last=N,keep-daily=N,…; the storage's setting by default."),
    API_PARAM(PruneArgs, type, API_ENUM, .optional = true, API_VALUES("qemu", "lxc"),
              .doc = "Only backups of this type."),
    PARAM_OWNER(PruneArgs),
    API_PARAM(PruneArgs, vmid, API_VMID, .optional = true, .doc = "Only this VM's."),
    { 0 },
};

static const ApiColumn prune_columns[] = {
    { "volid", API_STRING, .doc = "Backup.", .title = "Backup" },
    { "ctime", API_INTEGER, .doc = "Creation time.", .renderer = "timestamp" },
    { "mark", API_STRING,
      .doc = "keep, remove, protected, or renamed (it does not have a standard name)." },
    { "type", API_STRING, .doc = "qemu, lxc, or unknown." },
    { "vmid", API_INTEGER, .optional = true, .doc = "VM id." },
    { 0 },
};

/* @volid: borrowed from one of @volumes */
static const StorageVolume *
volume_of(GPtrArray *volumes, const char *volid)
{
    guint i = 0;

    while (((StorageVolume *)volumes->pdata[i])->volid != volid) {
        i++;
    }
    return volumes->pdata[i];
}

typedef struct {
    const PruneArgs *args;
    BackupOrigins *origins;
    const QSectionConfig *jobs;
} Pruning;

/* The storage's retention is for the jobs that have none. */
static bool
selects_owner(const Pruning *pruning, const StorageOwner *owner)
{
    const char *cluster = backup_origins_cluster(pruning->origins);
    g_autofree char *text = storage_owner_text(owner, cluster);
    const QSection *job = backup_jobs_find(pruning->jobs, owner->job, NULL);

    if (pruning->args->owner != NULL) {
        return strcmp(pruning->args->owner, text) == 0;
    }
    return !storage_owner_is_foreign(owner, cluster)
           && (pruning->args->prune_backups != NULL || job == NULL
               || (q_section_get(job, "prune-backups", NULL) == NULL
                   && q_section_get(job, "maxfiles", NULL) == NULL));
}

/* An archive of an earlier VM with the ID has competed with those of the present one. A restic
 * backup has not, but without a recorded owner it may be of another cluster with this name. */
static bool
may_be_of_other_vm(const Pruning *pruning, const StorageVolume *volume, const StorageOwner *owner)
{
    return restic_backup_of(volume) != NULL
               ? owner->cluster[0] == '\0' && backup_origins_is_other_vm(pruning->origins, volume)
               : backup_origins_may_be_other_vm(pruning->origins, volume);
}

static void
keep_those_of_others(const Pruning *pruning, GPtrArray *volumes, GPtrArray *backups)
{
    for (guint i = 0; i < backups->len; i++) {
        StorageBackup *backup = backups->pdata[i];

        if (strcmp(backup->mark, "remove") != 0) {
            continue;
        }
        const StorageVolume *volume = volume_of(volumes, backup->volid);
        StorageOwner owner = backup_origins_owner(pruning->origins, volume);
        if (!selects_owner(pruning, &owner) || may_be_of_other_vm(pruning, volume, &owner)) {
            backup->mark = "keep";
        }
    }
}

/* @volumes (out): what the marks' names are borrowed from
 * @refusal: (out) (optional): why all backups of some VM are kept. Returns: (element-type
 * StorageBackup) */
static GPtrArray *
mark_backups(CfsClient *cfs, StorageSet *set, const PruneArgs *args, GPtrArray **volumes,
             GError **refusal, GError **error)
{
    Storage *storage = storage_get(set, args->storage, error);
    const QSection *section =
        storage != NULL ? storage_set_section(set, args->storage, error) : NULL;
    StoragePrune prune;

    if (section == NULL
        || !storage_prune_parse(args->prune_backups != NULL
                                    ? args->prune_backups
                                    : q_section_get(section, "prune-backups", "keep-all=1"),
                                &prune, error)
        || (*volumes = storage_list(storage, "backup", args->vmid, error)) == NULL) {
        return NULL;
    }
    g_autoptr(BackupOrigins) origins = backup_origins_new(cfs, set, section, error);
    g_autoptr(QSectionConfig) jobs = origins != NULL ? backup_jobs_read(cfs, error) : NULL;
    Pruning pruning = { args, origins, jobs };
    if (jobs == NULL) {
        return NULL;
    }
    if (restic_is_storage(section) && g_strcmp0(args->type, "lxc") != 0) {
        /* Nothing may be announced for removal that the cluster cannot remove. */
        bool is_fixed = q_section_get_bool(section, "append-only", false)
                        || q_section_get_bool(section, "read-only", false);

        if (is_fixed && args->prune_backups != NULL) {
            q_set_error(error, Q_ERROR_DENIED,
                        "storage '%s' is append-only or read-only: retention runs on its server",
                        args->storage);
            return NULL;
        }
        g_autoptr(ResticStore) store = restic_store_open(section, nullptr, error);
        if (store == nullptr) {
            return NULL;
        }
        GPtrArray *backups = restic_backups_mark(&prune, *volumes, q_clock_wall_s());
        keep_those_of_others(&pruning, *volumes, backups);
        (void)restic_kept_check(store, *volumes, backups, refusal); /* the marks obey it */
        return backups;
    }
    GPtrArray *backups = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < (*volumes)->len; i++) {
        const StorageVolume *volume = (*volumes)->pdata[i];
        g_autofree char *kind =
            g_strdup_printf("backup/vzdump-%s-", args->type != NULL ? args->type : "");

        if (args->type == NULL || g_str_has_prefix(strchr(volume->volid, ':') + 1, kind)) {
            StorageBackup *backup = g_new0(StorageBackup, 1);

            backup->volid = volume->volid;
            backup->is_protected = volume->is_protected;
            backup->owner = backup_origins_owner(origins, volume);
            g_ptr_array_add(backups, backup);
        }
    }
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
    storage_prune(&prune, backups, now);
    keep_those_of_others(&pruning, *volumes, backups);
    return backups;
}

static JsonNode *
prune_list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(GPtrArray) volumes = NULL;
    g_autoptr(GPtrArray) backups =
        set != NULL ? mark_backups(api_cfs(call, NULL), set, data, &volumes, nullptr, error) : NULL;

    if (backups == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    bool all = api_storage_may_see_all(call, ((const PruneArgs *)data)->storage);
    for (guint i = 0; i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];
        const StorageVolume *volume = volume_of(volumes, backup->volid);

        if (!all && !api_storage_may_see(call, volume)) {
            continue;
        }
        const char *slash = strchr(backup->guest, '/');
        g_autofree char *type =
            slash != NULL ? g_strndup(backup->guest, slash - backup->guest) : g_strdup("unknown");
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "volid", backup->volid);
        json_object_set_int_member(row, "ctime", volume->ctime_s);
        json_object_set_string_member(row, "mark", backup->mark);
        json_object_set_string_member(row, "type", type);
        if (slash != NULL) {
            json_object_set_int_member(row, "vmid", g_ascii_strtoll(slash + 1, NULL, 10));
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_storage_prune_list = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/prunebackups",
    .doc = "What pruning would do with each backup.",
    .params = prune_params,
    .returns = API_ROWS,
    .columns = prune_columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .run = prune_list_run,
};

static JsonNode *
prune_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GPtrArray) volumes = NULL;
    g_autoptr(GError) refusal = nullptr;
    g_autoptr(GPtrArray) backups =
        set != NULL ? mark_backups(api_cfs(call, NULL), set, data, &volumes, &refusal, error)
                    : NULL;
    int failed = 0;

    for (guint i = 0; backups != NULL && i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];
        g_autoptr(GError) why = NULL;

        if (strcmp(backup->mark, "remove") != 0) {
            continue;
        }
        if (guest_free_volume(set, cfs, 0, backup->volid, &why)) {
            api_log(call, "removed backup '%s'", backup->volid);
        } else {
            api_log(call, "removing backup '%s': %s", backup->volid, why->message);
            failed++;
        }
    }
    if (refusal != nullptr) {
        q_propagate_error(error, &refusal);
        return NULL;
    }
    if (failed > 0) {
        q_set_error(error, Q_ERROR_IO, "%d %s could not be removed", failed,
                    q_plural(failed, "backup", "backups"));
    }
    return backups != NULL && failed == 0 ? q_json_node_null() : NULL;
}

const ApiMethod api_storage_prune = {
    .verb = API_DELETE,
    .path = "/nodes/{node}/storage/{storage}/prunebackups",
    .doc = "Remove old backups.",
    .params = prune_params,
    .returns = API_UPID,
    .task = "prunebackups",
    .task_id = "storage",
    .access = "perm(/storage/{storage}, Datastore.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = prune_run,
};

/* ------------------------------------------------------------------ `pvesm prune-backups` */

typedef struct {
    char *storage;
    bool dry_run;
    int64_t keep_all, keep_last, keep_hourly, keep_daily, keep_weekly, keep_monthly, keep_yearly;
    char *type;
    char *owner;
    uint32_t vmid;
} PruneCommandArgs;

#define KEEP(field, option, text)                                                                  \
    API_PARAM(PruneCommandArgs, field, API_INTEGER, .optional = true, API_NAME(option),            \
              API_MIN(0), API_MAX(100000), .doc = text)

static const ApiParam command_params[] = {
    API_PARAM(PruneCommandArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(PruneCommandArgs, dry_run, API_BOOLEAN, .optional = true, API_NAME("dry-run"),
              .doc = "Only show what would be done."),
    KEEP(keep_all, "keep-all", "1: keep all."),
    KEEP(keep_last, "keep-last", "Keep the last N."),
    KEEP(keep_hourly, "keep-hourly", "Keep one of each of the last N hours."),
    KEEP(keep_daily, "keep-daily", "Keep one of each of the last N days."),
    KEEP(keep_weekly, "keep-weekly", "Keep one of each of the last N weeks."),
    KEEP(keep_monthly, "keep-monthly", "Keep one of each of the last N months."),
    KEEP(keep_yearly, "keep-yearly", "Keep one of each of the last N years."),
    API_PARAM(PruneCommandArgs, type, API_ENUM, .optional = true, API_VALUES("qemu", "lxc"),
              .doc = "Only backups of this type."),
    PARAM_OWNER(PruneCommandArgs),
    API_PARAM(PruneCommandArgs, vmid, API_VMID, .optional = true, .doc = "Only this VM's."),
    { 0 },
};

/* What was given, as `prune-backups` writes it; NULL: nothing was. (transfer full) */
static char *
given_options(ApiCall *call, const PruneCommandArgs *args)
{
    const struct {
        const char *name;
        int64_t value;
    } options[] = { { "keep-all", args->keep_all },       { "keep-last", args->keep_last },
                    { "keep-hourly", args->keep_hourly }, { "keep-daily", args->keep_daily },
                    { "keep-weekly", args->keep_weekly }, { "keep-monthly", args->keep_monthly },
                    { "keep-yearly", args->keep_yearly } };
    g_autoptr(GString) text = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (api_given(call, options[i].name)) {
            g_string_append_printf(text, "%s%s=%" G_GINT64_FORMAT, text->len > 0 ? "," : "",
                                   options[i].name, options[i].value);
        }
    }
    return text->len > 0 ? g_strdup(text->str) : NULL;
}

static JsonNode *
command_run(ApiCall *call, const void *data, GError **error)
{
    const PruneCommandArgs *given = data;
    g_autofree char *options = given_options(call, given);
    PruneArgs args = { .storage = given->storage,
                       .prune_backups = options,
                       .type = given->type,
                       .owner = given->owner,
                       .vmid = given->vmid };
    g_autoptr(JsonNode) marks = prune_list_run(call, &args, error);

    if (marks == NULL) {
        return NULL;
    }
    if (!given->dry_run) {
        g_autoptr(JsonNode) done = prune_run(call, &args, error);

        if (done == NULL) {
            return NULL;
        }
    }
    return g_steal_pointer(&marks);
}

const ApiMethod api_storage_prune_command = {
    .name = "pvesm_prune_backups",
    .doc = "Remove old backups, or show which would go.",
    .params = command_params,
    .returns = API_ROWS,
    .columns = prune_columns,
    .access = "root",
    .run = command_run,
};
