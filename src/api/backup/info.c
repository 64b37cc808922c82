#include "api/backup/backup_priv.h"
#include "api/index.h"
#include "backup/ages.h"
#include "backup/jobs.h"
#include "backup/vm_config.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/volume/live_restore.h"
#include "sys/clock.h"

/* What the backup jobs cover, and what they do not. */

static const ApiColumn index_columns[] = {
    { "subdir", API_STRING, .doc = "The next part of the path." },
    { 0 },
};

static const ApiMethod info_index = {
    .verb = API_GET,
    .path = "/cluster/backup-info",
    .doc = "Directory index.",
    .returns = API_ROWS,
    .columns = index_columns,
    .access = "root",
    .run = api_index_run,
};

/* ------------------------------------------------------------------ VMs without a job */

static JsonNode *
uncovered_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *jobs =
        cfs != NULL ? cfs_read_or_empty(cfs, BACKUP_JOBS_FILE, NULL, error) : NULL;
    ClusterView *view = jobs != NULL ? api_view(call, error) : NULL;
    g_autoptr(GPtrArray) vms = view != NULL ? backup_guests(cfs, error) : NULL;
    g_autoptr(GBytes) text = vms != NULL ? view_text(view, call->user, "vm") : NULL;
    g_autoptr(JsonNode) visible = text != NULL ? q_json_parse(g_bytes_get_data(text, NULL),
                                                              (gssize)g_bytes_get_size(text), error)
                                               : NULL;

    if (visible == NULL) {
        return NULL;
    }
    g_autoptr(BackupCoverage) coverage = backup_coverage_new(jobs);
    JsonArray *rows = json_array_new(), *guests = json_node_get_array(visible);
    for (guint i = 0; i < json_array_get_length(guests); i++) {
        JsonObject *guest = json_array_get_object_element(guests, i);
        const BackupGuest *vm = backup_guests_find(vms, (uint32_t)q_json_int(guest, "vmid", 0));

        if (vm != NULL ? !backup_coverage_has(coverage, vm->vmid, vm->node, vm->pool)
                       : !live_restore_is_rehearsal(cfs, (uint32_t)q_json_int(guest, "vmid", 0))) {
            JsonObject *row = json_object_new();

            json_object_set_int_member(row, "vmid", q_json_int(guest, "vmid", 0));
            json_object_set_string_member(row, "name", q_json_string(guest, "name", ""));
            json_object_set_string_member(row, "type", q_json_string(guest, "type", ""));
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn uncovered_columns[] = {
    { "vmid", API_INTEGER, .doc = "The VM." },
    { "type", API_STRING, .doc = "qemu or lxc." },
    { "name", API_STRING, .optional = true, .doc = "Name of the VM." },
    { 0 },
};

static const ApiMethod not_backed_up = {
    .verb = API_GET,
    .path = "/cluster/backup-info/not-backed-up",
    .doc = "List the VMs that no backup job selects.",
    .returns = API_ROWS,
    .columns = uncovered_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = uncovered_run,
};

/* ------------------------------------------------------------------ the last backup of each VM */

static JsonNode *
ages_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) ages = cfs != NULL ? backup_ages(cfs, error) : NULL;

    if (ages == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];

        if (!api_require(call, "VM.Audit", NULL, "/vms/%u", age->vmid)) {
            continue;
        }
        JsonObject *row = q_json_with_int("vmid", age->vmid);
        if (age->last_s != 0) {
            json_object_set_int_member(row, "last-backup", age->last_s);
            json_object_set_int_member(row, "age", MAX(q_clock_wall_s() - age->last_s, 0));
        }
        json_object_set_int_member(row, "overdue", age->overdue_job != NULL);
        q_json_set_optional(row, "job", age->overdue_job);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiColumn age_columns[] = {
    { "vmid", API_INTEGER, .doc = "The VM." },
    { "last-backup", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "Start of its last successful backup." },
    { "age", API_INTEGER, .optional = true, .renderer = "duration", .doc = "Seconds since then." },
    { "overdue", API_BOOLEAN, .doc = "A job that selects the VM has been due since that backup." },
    { "job", API_STRING, .optional = true, .doc = "That job." },
    { 0 },
};

static const ApiMethod last_backups = {
    .verb = API_GET,
    .path = "/cluster/backup-info/last-backups",
    .doc = "List the time of each VM's last successful backup.",
    .returns = API_ROWS,
    .columns = age_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = ages_run,
};

/* ------------------------------------------------------------------ the volumes of a job */

typedef struct {
    char *id;
} VolumesArgs;

static const ApiParam volumes_params[] = {
    API_PARAM(VolumesArgs, id, API_STRING, .max_length = 50, .pattern = "\\S+", .doc = "The job."),
    { 0 },
};

static const ApiColumn volumes_columns[] = {
    { "children", API_ROWS, .doc = "The VMs, each with its volumes as children." },
    { 0 },
};

static JsonArray *
volumes_json(uint32_t vmid, const GuestSection *section)
{
    g_autoptr(GPtrArray) volumes = backup_volumes(section);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < volumes->len; i++) {
        const BackupVolume *volume = volumes->pdata[i];
        g_autofree char *id = g_strdup_printf("%u:%s", vmid, volume->key);
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "id", id);
        json_object_set_string_member(row, "name", volume->volume);
        json_object_set_int_member(row, "included", volume->included);
        json_object_set_string_member(row, "reason", volume->reason);
        json_object_set_int_member(row, "leaf", 1);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

/* @guest: (nullable): NULL if the job names an ID that does not exist */
static JsonObject *
vm_json(CfsClient *cfs, uint32_t vmid, const BackupGuest *guest)
{
    g_autoptr(GuestFile) file =
        guest != NULL ? guest_file_read(cfs, guest->node, vmid, NULL) : NULL;
    const GuestSection *section = file != NULL ? guest_config_main(file->config) : NULL;
    JsonArray *children = section != NULL ? volumes_json(vmid, section) : json_array_new();
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "id", vmid);
    json_object_set_string_member(row, "type", file != NULL ? "qemu" : "unknown");
    if (section != NULL && guest_get(section, "name") != NULL) {
        json_object_set_string_member(row, "name", guest_get(section, "name"));
    }
    json_object_set_int_member(row, "leaf", json_array_get_length(children) == 0);
    json_object_set_array_member(row, "children", children);
    return row;
}

static JsonNode *
volumes_run(ApiCall *call, const void *data, GError **error)
{
    const VolumesArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) config = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;
    const QSection *job = config != NULL ? api_backup_find_job(config, args->id, error) : NULL;
    g_autoptr(GPtrArray) guests = job != NULL ? backup_guests(cfs, error) : NULL;

    if (guests == NULL) {
        return NULL;
    }
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(BackupSelection) selection = backup_selection_new(options);
    const char *list = q_section_get(job, "vmid", NULL);
    g_autoptr(GArray) vmids =
        list != NULL ? backup_vmid_list(list) : backup_guests_select(guests, options);
    JsonArray *children = json_array_new();
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        const BackupGuest *guest = backup_guests_find(guests, vmid);

        if ((guest == NULL || backup_selection_has(selection, vmid, guest->node, guest->pool))
            && api_require(call, "VM.Audit", NULL, "/vms/%u", vmid)) {
            json_array_add_object_element(children, vm_json(cfs, vmid, guest));
        }
    }
    JsonObject *tree = json_object_new();
    json_object_set_array_member(tree, "children", children);
    return q_json_node_object(tree);
}

static const ApiMethod included_volumes = {
    .verb = API_GET,
    .path = "/cluster/backup/{id}/included_volumes",
    .doc = "List the VMs of a backup job, and which of their volumes it includes.",
    .params = volumes_params,
    .returns = API_OBJECT,
    .columns = volumes_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = volumes_run,
};

const ApiMethod *const api_backup_info_methods[] = {
    &info_index, &not_backed_up, &last_backups, &included_volumes, NULL,
};
