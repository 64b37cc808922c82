#include "backup/ages.h"
#include <stdlib.h>
#include <string.h>
#include "backup/core/age.h"
#include "backup/identity.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "sys/clock.h"

static void
age_free(gpointer data)
{
    BackupAge *age = data;

    g_free(age->node);
    g_ptr_array_unref(age->targets);
    g_clear_pointer(&age->options, g_hash_table_unref);
    g_free(age->ended_job);
    g_free(age->overdue_job);
    g_free(age->weakness);
    g_free(age->storage);
    g_free(age->writer);
    g_clear_pointer(&age->place, json_object_unref);
    g_free(age);
}

static int64_t
next_time(int64_t after_s, gpointer schedule)
{
    return backup_job_next(schedule, after_s);
}

static int64_t
created_s(CfsClient *cfs, const BackupGuest *guest)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, guest->node, guest->vmid, NULL);

    return file != NULL ? guest_created_s(guest_config_main(file->config)) : 0;
}

/* @ages: in the order of @guests */
static bool
mark_overdue(CfsClient *cfs, const QSection *job, GPtrArray *guests, GPtrArray *ages,
             GError **error)
{
    const char *id = q_section_id(job), *schedule = q_section_get(job, "schedule", "");
    g_autoptr(BackupJobState) state = backup_job_state_read(cfs, id, NULL, error);
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(BackupSelection) selection = backup_selection_new(options);
    BackupJobClock clock = { .next = next_time,
                             .data = (char *)schedule,
                             .now_s = q_clock_wall_s() };
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    bool runs_again = backup_job_next(schedule, clock.now_s) != 0;

    for (guint i = 0; state != NULL && i < guests->len; i++) {
        const BackupGuest *guest = guests->pdata[i];
        BackupAge *age = ages->pdata[i];
        BackupVmTimes vm = { guest->vmid, age->last_s };

        if (!backup_selection_has(selection, guest->vmid, guest->node, guest->pool)) {
            continue;
        }
        age->is_selected = true;
        if (runs_again) {
            g_ptr_array_add(age->targets, g_strdup(backup_options_storage(options, defaults)));
            age->options = age->options ?: g_hash_table_ref(options);
        } else if (age->ended_job == NULL) {
            age->ended_job = g_strdup(id);
        }
        if (age->overdue_job != NULL || !backup_is_overdue(&vm, state, &clock)) {
            continue;
        }
        vm.created_s = vm.last_s == 0 ? created_s(cfs, guest) : 0; /* costs a read */
        if (backup_is_overdue(&vm, state, &clock)) {
            age->overdue_job = g_strdup(id);
            g_clear_pointer(&age->options, g_hash_table_unref);
            age->options = g_hash_table_ref(options);
        }
    }
    return state != NULL;
}

static void
read_place(JsonObject *places, const char *id, BackupAge *age)
{
    JsonObject *place = places != NULL ? q_json_object(places, id) : NULL;

    age->made_s = age->last_s;
    if (place != NULL) {
        age->storage = g_strdup(q_json_string(place, "storage", NULL));
        age->writer = g_strdup(q_json_string(place, "node", NULL));
        age->place = json_object_ref(place);
        age->last_s = q_json_int(place, "found", age->made_s);
    }
}

GPtrArray *
backup_ages(CfsClient *cfs, GError **error)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(cfs, error);
    g_autoptr(GPtrArray) guests = config != NULL ? backup_guests(cfs, error) : NULL;
    g_autofree char *text =
        guests != NULL ? cfs_read_or_empty(cfs, BACKUP_SUCCESS_FILE, NULL, error) : NULL;

    if (text == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) successes = q_json_parse_object(text, -1, NULL);
    JsonObject *weak = successes != NULL ? q_json_object(successes, BACKUP_SUCCESS_WEAK) : NULL;
    JsonObject *places = successes != NULL ? q_json_object(successes, BACKUP_SUCCESS_PLACES) : NULL;
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    g_autoptr(GPtrArray) ages = g_ptr_array_new_with_free_func(age_free);
    for (guint i = 0; i < guests->len; i++) {
        const BackupGuest *guest = guests->pdata[i];
        g_autofree char *id = g_strdup_printf("%u", guest->vmid);
        BackupAge age = { guest->vmid, g_strdup(guest->node),
                          successes != NULL ? q_json_int(successes, id, 0) : 0 };

        age.targets = g_ptr_array_new_with_free_func(g_free);
        age.weakness = weak != NULL ? g_strdup(q_json_string(weak, id, NULL)) : NULL;
        read_place(places, id, &age);
        g_ptr_array_add(ages, g_memdup2(&age, sizeof age));
    }
    for (guint i = 0; i < jobs->len; i++) {
        if (q_section_get_bool(jobs->pdata[i], "enabled", true)
            && !mark_overdue(cfs, jobs->pdata[i], guests, ages, error)) {
            return NULL;
        }
    }
    return g_steal_pointer(&ages);
}

static int
compare_vmid(const void *vmid, const void *age)
{
    uint32_t wanted = *(const uint32_t *)vmid, found = (*(const BackupAge *const *)age)->vmid;

    return (wanted > found) - (wanted < found);
}

const BackupAge *
backup_ages_find(const GPtrArray *ages, uint32_t vmid)
{
    const BackupAge *const *found =
        ages->len > 0 ? bsearch(&vmid, ages->pdata, ages->len, sizeof(gpointer), compare_vmid)
                      : NULL;

    return found != NULL ? *found : NULL;
}

bool
backup_is_truncated(const StorageVolume *backup, const BackupAge *age)
{
    g_autofree char *storage = g_strndup(backup->volid, strcspn(backup->volid, ":"));
    bool is_last =
        age != NULL && backup->ctime_s == age->made_s && g_strcmp0(storage, age->storage) == 0;
    int64_t least_bytes = is_last ? q_json_int(age->place, backup->format, 1) : 1;

    return g_str_has_prefix(backup->format, "vma") && (int64_t)backup->size_bytes < least_bytes;
}

char *
backup_lack_text(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) ages = backup_ages(cfs, NULL);
    const BackupAge *age = ages != NULL ? backup_ages_find(ages, vmid) : NULL;

    if (age == NULL || (age->last_s != 0 && age->overdue_job == NULL)) {
        return NULL;
    }
    if (age->last_s != 0) {
        return g_strdup_printf("VM %u has no recent backup: see the last result of job '%s'", vmid,
                               age->overdue_job);
    }
    return g_strdup_printf("VM %u has no backup, and HA does not protect against deleted or "
                           "damaged data. For the command that makes one, run: pvecm verdict",
                           vmid);
}

/* Returns: (transfer full) (element-type StorageVolume) */
static GPtrArray *
list_backups(StorageSet *set, uint32_t vmid)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(storage_set_config(set));
    GPtrArray *all = g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    for (guint i = 0; i < ids->len; i++) {
        Storage *storage = storage_get(set, ids->pdata[i], NULL);
        g_auto(GStrv) content =
            storage != NULL ? storage_section_content(storage_set_section(set, ids->pdata[i], NULL))
                            : NULL;
        g_autoptr(GPtrArray) backups = content != NULL && storage_is_readable(storage)
                                               && g_strv_contains((const char **)content, "backup")
                                           ? storage_list(storage, "backup", vmid, NULL)
                                           : NULL;

        for (guint k = backups != NULL ? backups->len : 0; k > 0; k--) {
            if (!backup_is_truncated(backups->pdata[k - 1], NULL)) {
                g_ptr_array_add(all, g_ptr_array_steal_index(backups, k - 1));
            }
        }
    }
    return all;
}

bool
backup_age_correct(CfsClient *cfs, StorageSet *set, const StorageVolume *deleted, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, BACKUP_SUCCESS_FILE, NULL, error);
    g_autoptr(JsonObject) successes = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    g_autofree char *id = g_strdup_printf("%u", deleted->vmid);
    int64_t last_s = successes != NULL ? q_json_int(successes, id, 0) : 0;

    if (last_s == 0 || deleted->ctime_s < last_s) {
        return text != NULL;
    }
    g_autoptr(GPtrArray) backups = list_backups(set, deleted->vmid);
    const StorageVolume *newest = backup_newest_own(cfs, set, deleted->vmid, backups);
    if (newest == NULL) {
        return backup_record_success(cfs, deleted->vmid, 0, NULL, error);
    }
    g_autofree char *storage = g_strndup(newest->volid, strcspn(newest->volid, ":"));
    return newest->ctime_s >= last_s
           || backup_record_success(cfs, deleted->vmid, newest->ctime_s, storage, error);
}
