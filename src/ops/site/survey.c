#include "ops/site/survey.h"
#include <string.h>
#include "backup/archive.h"
#include "backup/identity.h"
#include "backup/vm_config.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/core/restore_lock.h"
#include "guest/core/volumes.h"
#include "guest/device/resources.h"
#include "needs/needs.h"
#include "ops/site/nodes.h"
#include "storage/core/volume_id.h"
#include "sys/clock.h"

enum { OVERHEAD_MIB = 128, UP_MAX_S = 3600 }; /* the overhead is QEMU's and restic's */

void
site_survey_clear(SiteSurvey *survey)
{
    recovery_plan_free(survey->plan);
    g_clear_pointer(&survey->nodes, g_ptr_array_unref);
    g_clear_pointer(&survey->space, g_hash_table_unref);
    g_clear_pointer(&survey->uuids, g_hash_table_unref);
    g_clear_pointer(&survey->state, json_object_unref);
    g_clear_pointer(&survey->backups, g_array_unref);
    g_clear_pointer(&survey->volumes, g_ptr_array_unref);
    g_free(survey->cluster);
    restic_catalog_free(survey->catalog);
    restic_store_free(survey->store);
    storage_set_free(survey->set);
}

/* ------------------------------------------------------------------ the cluster */

/* A rehearsal needs no name if there is one other cluster, or only this one. */
static bool
find_cluster(SiteSurvey *survey, GError **error)
{
    const SiteRecovery *options = survey->options;
    g_autoptr(GPtrArray) names = restic_site_names(survey->catalog);
    g_autofree char *own = restic_site_own_name(survey->ops->cfs);
    guint index = 0;

    if (names->len == 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' has no backups",
                           options->storage);
    }
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = 0; i < names->len; i++) {
        g_string_append_printf(list, "%s'%s'", i > 0 ? ", " : "", (char *)names->pdata[i]);
    }
    if (options->cluster != NULL) {
        ResticName name = restic_name_first(options->cluster, 0, 0);

        survey->cluster = restic_name_cluster(&name);
        return g_ptr_array_find_with_equal_func(names, survey->cluster, g_str_equal, NULL)
               || q_set_error(error, Q_ERROR_INVALID,
                              "storage '%s' has no backups of cluster '%s', only of %s",
                              options->storage, options->cluster, list->str);
    }
    if (!options->rehearses && !options->dry_run) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "a VM would run twice if its site is still on: make sure that it is "
                           "off, and give its cluster as --site-is-off. Storage '%s' has backups "
                           "of %s",
                           options->storage, list->str);
    }
    if (names->len > 1 && g_ptr_array_find_with_equal_func(names, own, g_str_equal, &index)) {
        g_ptr_array_remove_index(names, index);
    }
    survey->cluster = g_strdup(names->pdata[0]);
    return names->len == 1
           || q_set_error(error, Q_ERROR_INVALID,
                          "storage '%s' has backups of %s: choose one with --cluster",
                          options->storage, list->str);
}

bool
site_survey_begin(SiteSurvey *survey, Ops *ops, const SiteRecovery *options, GError **error)
{
    survey->ops = ops;
    survey->options = options;
    survey->set = ops_cfs(ops, error) != NULL ? storage_set_read(ops->cfs, error) : NULL;
    Storage *storage =
        survey->set != NULL ? storage_get(survey->set, options->storage, error) : NULL;
    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    survey->section = storage_section(storage);
    survey->store = restic_store_open(survey->section, NULL, error);
    survey->catalog = survey->store != NULL ? restic_catalog_open(survey->store, error) : NULL;
    return survey->catalog != NULL && find_cluster(survey, error);
}

static bool
list_backups(SiteSurvey *survey, GError **error)
{
    survey->volumes = g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    survey->backups = g_array_new(FALSE, FALSE, sizeof(SiteBackup));
    if (!restic_backups_list(survey->catalog, 0, survey->volumes, error)) {
        return false;
    }
    for (guint i = 0; i < survey->volumes->len; i++) {
        const ResticBackup *found = restic_backup_of(survey->volumes->pdata[i]);
        SiteBackup backup = {
            .series = found->name.series,
            .vmid = found->name.vmid,
            .time_s = found->volume.ctime_s,
            .written_s = found->written_s,
            .period_s = found->period_s,
            .destroyed_s = restic_catalog_destroyed_s(survey->catalog, found->name.series),
            .data = found,
        };

        if (restic_site_has(survey->cluster, &found->name)) {
            g_array_append_val(survey->backups, backup);
        }
    }
    return true;
}

/* The list leaves out a repository that cannot be opened, and its VM must not be missed silently.
 */
static void
warn_of_lost_repositories(const SiteSurvey *survey)
{
    for (guint i = 0; survey->options->vmids == NULL && i < survey->catalog->entries->len; i++) {
        const ResticEntry *entry = survey->catalog->entries->pdata[i];
        g_autoptr(GError) error = NULL;

        if (restic_site_has(survey->cluster, &entry->name)
            && restic_catalog_newest(survey->catalog, entry->name.series) == entry
            && restic_catalog_destroyed_s(survey->catalog, entry->name.series) == 0) {
            restic_repository_free(restic_repository_open(survey->store, entry->text, &error));
        }
        if (error != NULL) {
            ops_warn(survey->ops, "backups of VM %u are unreadable: %s", entry->name.vmid,
                     error->message);
        }
    }
}

/* ------------------------------------------------------------------ earlier recoveries */

static char *
record_name(uint32_t vmid)
{
    return g_strdup_printf("recovered %u", vmid);
}

/* Returns: (nullable) */
static JsonObject *
find_record(const SiteSurvey *survey, uint32_t vmid, const char *series)
{
    g_autofree char *name = record_name(vmid);
    JsonObject *record = q_json_object(survey->state, name);

    return record != NULL && strcmp(q_json_string(record, "series", ""), series) == 0 ? record
                                                                                      : NULL;
}

bool
site_survey_record(const SiteSurvey *survey, const RecoveryVm *vm, GError **error)
{
    g_autofree char *name = record_name(vm->vmid);
    JsonObject *record = q_json_with_string("series", vm->backup->series);

    json_object_set_int_member(record, "time", vm->backup->time_s);
    json_object_set_string_member(record, "uuid",
                                  g_hash_table_lookup(survey->uuids, GUINT_TO_POINTER(vm->vmid)));
    return restic_state_store(survey->ops->cfs, survey->options->storage, name,
                              q_json_node_object(record), error);
}

bool
site_vm_is_unfinished(const GuestSection *section)
{
    const char *lock = guest_get(section, "lock");

    return lock != NULL && q_is_word_of("create " GUEST_LOCK_LIVE_RESTORE, lock);
}

bool
site_vm_runs(Ops *ops, const char *node, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/status/current", node, vmid);
    g_autoptr(JsonObject) none = json_object_new();
    g_autoptr(JsonNode) response = ops->host->call_node(ops->data, node, "GET", path, none, NULL);

    return response != NULL
           && q_is_word_of("running paused",
                           q_json_string(json_node_get_object(response), "qmpstatus", "stopped"));
}

/* Until its disks are there, a VM that is being created has a lock and nothing else. */
static RecoveryId
identify(const SiteSurvey *survey, const RecoveryVm *vm, const GuestFile *file)
{
    const GuestSection *section = guest_config_main(file->config);
    JsonObject *record = find_record(survey, vm->vmid, vm->backup->series);
    g_autoptr(JsonObject) identity = backup_identity(section);
    g_autofree char *own = restic_site_own_name(survey->ops->cfs);
    ResticName name = restic_name_first(own, vm->vmid, guest_created_s(section));
    const char *uuid = q_json_string(identity, "uuid", "");
    bool is_locked = site_vm_is_unfinished(section);

    if (record == NULL
        || (strcmp(uuid, q_json_string(record, "uuid", "")) != 0
            && !(is_locked && *uuid == '\0'))) {
        return strcmp(name.series, vm->backup->series) == 0 ? RECOVERY_ID_ORIGINAL
                                                            : RECOVERY_ID_TAKEN;
    }
    if (q_json_int(record, "time", 0) == vm->backup->time_s) {
        return is_locked ? RECOVERY_ID_UNFINISHED : RECOVERY_ID_RESTORED;
    }
    return site_vm_runs(survey->ops, file->node, vm->vmid) ? RECOVERY_ID_RUNS : RECOVERY_ID_STALE;
}

static bool
judge_id(const SiteSurvey *survey, RecoveryVm *vm, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *node = guest_find_node(survey->ops->cfs, vm->vmid, &cause);
    g_autoptr(GuestFile) file =
        node != NULL ? guest_file_read(survey->ops->cfs, node, vm->vmid, NULL) : NULL;

    if (cause != NULL) {
        return q_propagate_error(error, &cause);
    }
    vm->starts = !((const ResticBackup *)vm->backup->data)->was_stopped;
    recovery_judge(survey->plan, vm,
                   node == NULL   ? RECOVERY_ID_FREE
                   : file == NULL ? RECOVERY_ID_TAKEN
                                  : identify(survey, vm, file));
    if (((const ResticBackup *)vm->backup->data)->is_suspect) {
        ops_warn(
            survey->ops,
            "the backup of VM %u is suspect: a later comparison found changes that it may lack",
            vm->vmid);
    }
    if (vm->action == RECOVERY_CONTINUE) {
        vm->node = g_intern_string(node);
    }
    return true;
}

/* ------------------------------------------------------------------ B12 */

/* Our own restores lock the repositories of a storage that is not read-only. */
static GArray *
read_locks(const SiteSurvey *survey, GError **error)
{
    g_autoptr(GArray) locks = g_array_new(FALSE, FALSE, sizeof(int64_t));

    for (guint i = 0; i < survey->catalog->entries->len; i++) {
        const ResticEntry *entry = survey->catalog->entries->pdata[i];
        bool may_be_ours = !survey->store->read_only
                           && find_record(survey, entry->name.vmid, entry->name.series) != NULL;

        if (restic_site_has(survey->cluster, &entry->name) && !may_be_ours
            && !restic_site_read_locks(survey->catalog, entry, locks, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&locks);
}

static bool
check_arrivals(const SiteSurvey *survey, GError **error)
{
    g_autoptr(GArray) locks = read_locks(survey, error);
    ArrivalsWatch watch;

    if (locks == NULL
        || !restic_site_observe(survey->ops->cfs, survey->catalog, survey->cluster, 0, &watch,
                                error)) {
        return false;
    }
    int64_t now_s = q_clock_wall_s();
    ArrivalsVerdict verdict = arrivals_judge(survey->backups, locks, &watch, now_s);
    g_autofree char *last = restic_time_text(verdict.last_s);
    g_autofree char *allowed = restic_time_text(verdict.allowed_s);
    if (verdict.has_bad_dates) {
        ops_warn(survey->ops,
                 "cluster '%s' has backups that are dated in the future: its clock or ours is "
                 "wrong, or they are forged",
                 survey->cluster);
    }
    return now_s >= verdict.allowed_s
           || q_set_error(error, Q_ERROR_BUSY,
                          "the backups of cluster '%s' still arrive: %s at %s. If no more arrive, "
                          "the recovery is allowed from %s, in %" G_GINT64_FORMAT " s",
                          survey->cluster,
                          verdict.is_locked ? "a repository was locked" : "the last one was seen",
                          last, allowed, verdict.allowed_s - now_s);
}

/* ------------------------------------------------------------------ what a VM needs */

/* The backup knows its data only as a sum. */
static void
add_disk(const SiteSurvey *survey, RecoveryVm *vm, const char *original, const char *format,
         uint64_t size_bytes)
{
    const StorageVolume *volume = vm->backup->data;
    g_autofree char *id = guest_storage_there(survey->options->storage_map, original);
    const Storage *storage = storage_get(survey->set, id, NULL);
    double share = (double)MIN(volume->used_bytes, volume->size_bytes) / MAX(volume->size_bytes, 1);
    bool is_thin = storage == NULL || storage_is_thin(storage, format != NULL ? format : "raw");
    RecoveryDisk disk = { g_intern_string(id),
                          (int64_t)((double)size_bytes * (is_thin ? share : 1)) };

    g_array_append_val(vm->disks, disk);
}

static void
add_needs_of_key(const SiteSurvey *survey, RecoveryVm *vm, const GuestSection *section,
                 const char *key)
{
    g_autofree char *volume = backup_key_is_drive(key) ? guest_volume_of(section, key) : NULL;
    g_autoptr(VolumeId) id =
        volume != NULL && guest_volume_is_cloudinit(volume) ? volume_id_parse(volume, NULL) : NULL;
    g_autoptr(QPropertyString) nic = guest_key_find(key, NULL)->properties == guest_net_rows
                                         ? guest_get_properties(section, key, NULL)
                                         : NULL;
    const char *bridge = nic != NULL ? q_property_get(nic, "bridge", NULL) : NULL;

    if (id != NULL) {
        add_disk(survey, vm, volume_id_storage(id), NULL, 0);
    }
    if (bridge != NULL) {
        char *mapped = guest_storage_there(survey->options->bridge_map, bridge);

        g_ptr_array_add(vm->bridges, mapped);
        if (!survey->options->rehearses) {
            q_property_set(nic, "bridge", mapped);
            g_ptr_array_add(vm->nics, g_steal_pointer(&nic));
        }
    }
}

static void
add_needs(const SiteSurvey *survey, RecoveryVm *vm, const RestoreConfig *contents)
{
    const GuestSection *section = guest_config_main(contents->config);
    g_autoptr(QPropertyString) startup = guest_get_properties(section, "startup", NULL);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(GPtrArray) devices = guest_local_devices(section);

    vm->order = startup != NULL ? q_property_int(startup, "order", -1) : -1;
    vm->up_s = startup != NULL ? CLAMP(q_property_int(startup, "up", 0), 0, UP_MAX_S) : 0;
    vm->memory_bytes = (CLAMP(guest_config_memory_mib(section), 0, G_MAXINT32) + OVERHEAD_MIB)
                       << 20;
    for (guint i = 0; i < contents->disks->len; i++) {
        const RestoreDisk *disk = contents->disks->pdata[i];

        add_disk(survey, vm, disk->storage != NULL ? disk->storage : "local", disk->format,
                 disk->device->size_bytes);
    }
    for (guint i = 0; i < keys->len; i++) {
        add_needs_of_key(survey, vm, section, keys->pdata[i]);
    }
    for (guint i = 0; vm->starts && i < devices->len; i++) {
        ops_warn(survey->ops, "VM %u starts only if this site has its device %s", vm->vmid,
                 (char *)devices->pdata[i]);
    }
}

/* A backup does not contain them, and a rehearsal runs without them. */
static void
check_snippets(const SiteSurvey *survey, const RecoveryVm *vm, const GuestConfig *config)
{
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, vm->vmid);
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);

    for (guint i = 0; i < resources->len; i++) {
        const char *resource = resources->pdata[i];
        g_autoptr(GError) cause = NULL;

        if ((g_str_has_prefix(resource, "hook ") || g_str_has_prefix(resource, "snippet "))
            && !guest_resource_check(survey->ops->cfs, survey->set, NULL, resource, true, &cause)) {
            g_ptr_array_add(
                survey->options->rehearses ? survey->plan->warnings : survey->plan->problems,
                g_strdup_printf(
                    "VM %u would not start without '%s', which is not in its backup: "
                    "%s. Create that file at this site, or leave the VM out with --vmid",
                    vm->vmid, strchr(resource, ' ') + 1, cause->message));
        }
    }
}

static bool
read_backup(const SiteSurvey *survey, RecoveryVm *vm, GError **error)
{
    const ResticBackup *backup = vm->backup->data;
    g_autoptr(BackupArchive) archive =
        backup_archive_open_unlocked(survey->set, backup->volume.volid, error);
    g_autoptr(RestoreConfig) contents =
        archive != NULL ? restore_config_read(backup_archive_header(archive), error) : NULL;

    if (contents == NULL) {
        return false;
    }
    g_autoptr(JsonObject) identity = backup_identity(guest_config_main(contents->config));
    g_hash_table_insert(survey->uuids, GUINT_TO_POINTER(vm->vmid),
                        g_strdup(q_json_string(identity, "uuid", "")));
    if (backup->verification.failed) {
        ops_warn(survey->ops, "VM %u: the repository of its backup has failed verification",
                 vm->vmid);
    }
    add_needs(survey, vm, contents);
    if (vm->starts) {
        check_snippets(survey, vm, contents->config);
    }
    return true;
}

static bool
survey_vm(const SiteSurvey *survey, RecoveryVm *vm, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (!judge_id(survey, vm, error)) {
        return false;
    }
    if (vm->action == RECOVERY_SKIP) {
        return true;
    }
    ops_log(survey->ops, "reading %s", ((const StorageVolume *)vm->backup->data)->volid);
    if (!read_backup(survey, vm, &cause)
        || !survey->options->permit(survey->ops->data, vm, &cause)) {
        vm->action = RECOVERY_SKIP;
        g_ptr_array_add(survey->plan->problems,
                        g_strdup_printf("VM %u cannot be recovered: %s", vm->vmid, cause->message));
    }
    return true;
}

bool
site_survey_plan(SiteSurvey *survey, GError **error)
{
    const SiteRecovery *options = survey->options;
    g_autoptr(GError) arriving = NULL;

    survey->state = restic_state_read(options->storage, error);
    if (survey->state == NULL || !list_backups(survey, error)) {
        return false;
    }
    if (!options->rehearses && !check_arrivals(survey, &arriving)) {
        if (!options->dry_run) {
            return q_propagate_error(error, &arriving);
        }
        ops_log(survey->ops, "%s", arriving->message);
    }
    warn_of_lost_repositories(survey);
    survey->plan = recovery_plan_new(survey->backups, options->vmids,
                                     options->before_s != 0 ? options->before_s
                                                            : q_clock_wall_s() + ARRIVALS_SKEW_S,
                                     options->rehearses);
    survey->uuids = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    for (guint i = 0; i < survey->plan->vms->len; i++) {
        if (!survey_vm(survey, survey->plan->vms->pdata[i], error)) {
            return false;
        }
    }
    survey->space = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    survey->nodes = site_nodes_read(survey->ops, options->uses_other_nodes, survey->space, error);
    if (survey->nodes != NULL) {
        recovery_place(survey->plan, survey->nodes);
    }
    return survey->nodes != NULL;
}
