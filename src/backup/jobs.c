#include "backup/jobs.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "access/core/user_cfg.h"
#include "backup/core/age.h"
#include "base/round_trip.h"
#include "cfs/client/constants.h"
#include "cfs/client/queries.h"
#include "guest/volume/live_restore.h"
#include "replication/core/calendar.h"
#include "storage/restic/in_use.h"
#include "sys/paths.h"

#define LOCK_DIR Q_RUN_DIR "/backup"

QSectionConfig *
backup_jobs_read(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, BACKUP_JOBS_FILE, NULL, error);

    return text != NULL ? q_section_config_parse(text) : NULL;
}

GPtrArray *
backup_jobs_list(const QSectionConfig *config)
{
    GPtrArray *sections = q_section_config_sections(config), *jobs = g_ptr_array_new();

    for (guint i = 0; i < sections->len; i++) {
        if (strcmp(q_section_type(sections->pdata[i]), BACKUP_JOB_TYPE) == 0) {
            g_ptr_array_add(jobs, sections->pdata[i]);
        }
    }
    return jobs;
}

QSection *
backup_jobs_find(const QSectionConfig *config, const char *id, GError **error)
{
    QSection *job = q_section_config_find(config, id);

    if (job == NULL || strcmp(q_section_type(job), BACKUP_JOB_TYPE) != 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "backup job '%s' does not exist", id);
        return NULL;
    }
    return job;
}

int64_t
backup_job_next(const char *schedule, int64_t after_s)
{
    g_autoptr(Calendar) calendar = calendar_parse(schedule, NULL);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();

    return calendar != NULL ? calendar_next(calendar, after_s, zone) : 0;
}

/* ------------------------------------------------------------------ the state of a job */

/* An ID that was written into jobs.cfg by hand may have any character. */
static char *
file_name_of(const char *id)
{
    g_autofree char *escaped = g_uri_escape_string(id, NULL, FALSE);

    return escaped[0] == '.' ? g_strconcat("%2E", escaped + 1, NULL) : g_steal_pointer(&escaped);
}

char *
backup_job_state_path(const char *id)
{
    g_autofree char *name = file_name_of(id);

    return g_strconcat(BACKUP_STATE_DIR "/", name, NULL);
}

BackupJobState *
backup_job_state_read(CfsClient *cfs, const char *id, uint64_t *version, GError **error)
{
    g_autofree char *path = backup_job_state_path(id);
    g_autofree char *text = cfs_read_or_empty(cfs, path, version, error);

    return text != NULL ? backup_job_state_parse(text) : NULL;
}

bool
backup_job_state_write(CfsClient *cfs, const char *id, const BackupJobState *state,
                       uint64_t version, GError **error)
{
    g_autofree char *path = backup_job_state_path(id), *text = backup_job_state_text(state);

    if (version == CFS_ABSENT) {
        cfs_try_mkdir(cfs, BACKUP_STATE_DIR);
    }
    return cfs_write(cfs, path, text, version, error);
}

QFileLock *
backup_job_lock(const char *id, int wait_ms, GError **error)
{
    g_autofree char *name = file_name_of(id);
    g_autofree char *path = g_strdup_printf(LOCK_DIR "/job-%s.lock", name);

    return q_file_make_dir(LOCK_DIR, 0700, error) ? q_file_lock(path, wait_ms, error) : NULL;
}

/* ------------------------------------------------------------------ the VMs of the cluster */

static void
guest_free(gpointer data)
{
    BackupGuest *guest = data;

    g_free(guest->node);
    g_free(guest->pool);
    g_free(guest);
}

static int
compare_guests(gconstpointer a, gconstpointer b)
{
    uint32_t left = (*(BackupGuest *const *)a)->vmid, right = (*(BackupGuest *const *)b)->vmid;

    return (left > right) - (left < right);
}

const BackupGuest *
backup_guests_find(GPtrArray *guests, uint32_t vmid)
{
    const BackupGuest *wanted = &(BackupGuest){ .vmid = vmid };
    BackupGuest **found = guests->len > 0 ? bsearch(&wanted, guests->pdata, guests->len,
                                                    sizeof(gpointer), compare_guests)
                                          : NULL;

    return found != NULL ? *found : NULL;
}

static bool
add_pools(CfsClient *cfs, GPtrArray *guests, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, "user.cfg", NULL, error);
    g_autoptr(UserCfg) users = user_cfg_parse(text);
    GHashTableIter pools, members;
    gpointer name, pool, id;

    g_hash_table_iter_init(&pools, users->pools);
    while (g_hash_table_iter_next(&pools, &name, &pool)) {
        g_hash_table_iter_init(&members, ((AccessPool *)pool)->vms);
        while (g_hash_table_iter_next(&members, &id, NULL)) {
            BackupGuest *guest =
                (BackupGuest *)backup_guests_find(guests, (uint32_t)g_ascii_strtoull(id, NULL, 10));

            if (guest != NULL && guest->pool == NULL) {
                guest->pool = g_strdup(name);
            }
        }
    }
    return text != NULL;
}

/* B11: no job covers the temporary VM of a rehearsal. */
static void
remove_rehearsals(CfsClient *cfs, GPtrArray *guests)
{
    g_autoptr(GPtrArray) records = cfs_list(cfs, RESTIC_RESTORES_DIR, NULL);

    for (guint i = 0; records != NULL && i < records->len; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(((CfsEntry *)records->pdata[i])->name, NULL, 10);

        if (live_restore_is_rehearsal(cfs, vmid)) {
            g_ptr_array_remove(guests, (gpointer)backup_guests_find(guests, vmid));
        }
    }
}

/* One request, so that a VM which migrates meanwhile is neither missed nor listed twice. */
GPtrArray *
backup_guests(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) guests = g_ptr_array_new_with_free_func(guest_free);
    g_autofree char *text = cfs_read(cfs, ".vmlist", NULL, NULL, error);
    g_autoptr(JsonObject) list = text != NULL ? q_json_parse_object(text, -1, error) : NULL;
    JsonObject *ids = list != NULL ? q_json_object(list, "ids") : NULL;
    g_autoptr(GList) names = ids != NULL ? json_object_get_members(ids) : NULL;

    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *row = q_json_object(ids, name->data);

        if (strcmp(q_json_string(row, "type", ""), "qemu") == 0) {
            BackupGuest *guest = g_new0(BackupGuest, 1);

            guest->vmid = (uint32_t)g_ascii_strtoull(name->data, NULL, 10);
            guest->node = g_strdup(q_json_string(row, "node", ""));
            g_ptr_array_add(guests, guest);
        }
    }
    g_ptr_array_sort(guests, compare_guests);
    remove_rehearsals(cfs, guests);
    return list != NULL && add_pools(cfs, guests, error) ? g_steal_pointer(&guests) : NULL;
}

GArray *
backup_guests_select(GPtrArray *guests, GHashTable *options)
{
    g_autoptr(BackupSelection) selection = backup_selection_new(options);
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; i < guests->len; i++) {
        const BackupGuest *guest = guests->pdata[i];

        if (backup_selection_has(selection, guest->vmid, guest->node, guest->pool)) {
            g_array_append_val(vmids, guest->vmid);
        }
    }
    return vmids;
}

/* ------------------------------------------------------------------ the last success of each VM */

typedef struct {
    const char *id;
    int64_t started_s;          /* 0: remove the entry */
    bool is_new;                /* a backup has just been made */
    const char *weakness;       /* (nullable): of that */
    const char *storage, *node; /* (nullable): where it was written */
    const char *format;         /* (nullable): of its archive, if the size is known */
    int64_t size_bytes;
} Success;

/* One good backup clears the mark. Later weak ones, as of a second job, do not set it again. */
static void
mark_weakness(JsonObject *times, const Success *success)
{
    JsonObject *weak = q_json_object(times, BACKUP_SUCCESS_WEAK);
    bool is_marked = weak != NULL && json_object_has_member(weak, success->id);

    if (success->weakness != NULL && (is_marked || !json_object_has_member(times, success->id))) {
        if (weak == NULL) {
            weak = json_object_new();
            json_object_set_object_member(times, BACKUP_SUCCESS_WEAK, weak);
        }
        json_object_set_string_member(weak, success->id, success->weakness);
    } else if (is_marked && (success->is_new || success->started_s == 0)) {
        json_object_remove_member(weak, success->id);
    }
}

static void
set_place(JsonObject *times, const Success *success)
{
    JsonObject *places = q_json_object(times, BACKUP_SUCCESS_PLACES);

    if (success->storage != NULL) {
        JsonObject *place = q_json_with_string("storage", success->storage);

        if (places == NULL) {
            places = json_object_new();
            json_object_set_object_member(times, BACKUP_SUCCESS_PLACES, places);
        }
        json_object_set_string_member(place, "node", success->node);
        if (success->format != NULL) {
            json_object_set_int_member(place, success->format, success->size_bytes);
        }
        json_object_set_object_member(places, success->id, place);
    } else if (places != NULL && json_object_has_member(places, success->id)) {
        json_object_remove_member(places, success->id);
    }
}

static char *
change_success(const char *text, gpointer data, GError **error)
{
    const Success *success = data;
    g_autoptr(JsonObject) times = q_json_parse_object(text, -1, NULL);
    const char *id = success->id;

    times = times != NULL ? times : json_object_new();
    mark_weakness(times, success);
    set_place(times, success);
    if (success->started_s != 0) {
        json_object_set_int_member(times, id, success->started_s);
    } else if (json_object_has_member(times, id)) {
        json_object_remove_member(times, id);
    }
    return backup_success_text(times, TREE_FILE_MAX);
}

bool
backup_record_success(CfsClient *cfs, uint32_t vmid, int64_t started_s, const char *storage,
                      GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);

    return cfs_modify(cfs, BACKUP_SUCCESS_FILE, change_success,
                      &(Success){ id, started_s, .storage = storage, .node = cfs_client_node(cfs) },
                      error);
}

bool
backup_record_new(CfsClient *cfs, uint32_t vmid, int64_t started_s, const char *weakness,
                  const char *storage, const char *path, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    Success success = { id, started_s, true, weakness, storage, cfs_client_node(cfs) };
    const char *extension = g_strrstr(path, ".vma");
    struct stat archive;

    if (extension != NULL && stat(path, &archive) == 0 && S_ISREG(archive.st_mode)) {
        success.format = extension + 1;
        success.size_bytes = archive.st_size;
    }
    return cfs_modify(cfs, BACKUP_SUCCESS_FILE, change_success, &success, error);
}

typedef struct {
    const char *id;
    int64_t made_s, found_s;
} Found;

static char *
change_found(const char *text, gpointer data, GError **error)
{
    const Found *found = data;
    g_autoptr(JsonObject) times = q_json_parse_object(text, -1, NULL);
    JsonObject *places = times != NULL ? q_json_object(times, BACKUP_SUCCESS_PLACES) : NULL;
    JsonObject *place = places != NULL ? q_json_object(places, found->id) : NULL;

    if (place == NULL || q_json_int(times, found->id, 0) != found->made_s) {
        return g_strdup(text);
    }
    json_object_set_int_member(place, "found", found->found_s);
    return backup_success_text(times, TREE_FILE_MAX);
}

bool
backup_record_found(CfsClient *cfs, uint32_t vmid, int64_t made_s, int64_t found_s, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);

    return cfs_modify(cfs, BACKUP_SUCCESS_FILE, change_found, &(Found){ id, made_s, found_s },
                      error);
}

typedef struct {
    const GArray *vmids;
    int64_t time_s;
} Seen;

static char *
change_seen(const char *text, gpointer data, GError **error)
{
    const Seen *seen = data;
    g_autoptr(JsonObject) times = q_json_parse_object(text, -1, nullptr);
    JsonObject *places = times != nullptr ? q_json_object(times, BACKUP_SUCCESS_PLACES) : nullptr;

    for (guint i = 0; places != nullptr && i < seen->vmids->len; i++) {
        g_autofree char *id = g_strdup_printf("%u", g_array_index(seen->vmids, uint32_t, i));
        JsonObject *place = q_json_object(places, id);

        if (place != nullptr) {
            json_object_set_int_member(place, BACKUP_PLACE_SEEN, seen->time_s);
        }
    }
    return places != nullptr ? backup_success_text(times, TREE_FILE_MAX) : g_strdup(text);
}

bool
backup_record_seen(CfsClient *cfs, const GArray *vmids, int64_t time_s, GError **error)
{
    return vmids->len == 0
           || cfs_modify(cfs, BACKUP_SUCCESS_FILE, change_seen, &(Seen){ vmids, time_s }, error);
}

bool
backup_record_config_success(CfsClient *cfs, int64_t started_s, GError **error)
{
    return cfs_modify(cfs, BACKUP_SUCCESS_FILE, change_success,
                      &(Success){ BACKUP_SUCCESS_CONFIG, started_s }, error);
}

bool
backup_has_config_success(CfsClient *cfs)
{
    g_autofree char *text = cfs_read_or_empty(cfs, BACKUP_SUCCESS_FILE, NULL, NULL);
    g_autoptr(JsonObject) times = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return times != NULL && json_object_has_member(times, BACKUP_SUCCESS_CONFIG);
}

/* Returns: whether that has emptied the list */
static bool
remove_from_list(QSection *job, const char *key, const char *id)
{
    g_auto(GStrv) ids = q_split_list(q_section_get(job, key, ""));
    g_autoptr(GString) rest = g_string_new(NULL);

    if (!g_strv_contains((const char *const *)ids, id)) {
        return false;
    }
    for (char **each = ids; *each != NULL; each++) {
        if (strcmp(*each, id) != 0) {
            g_string_append_printf(rest, "%s%s", rest->len > 0 ? "," : "", *each);
        }
    }
    q_section_set(job, key, rest->str);
    return rest->len == 0;
}

static char *
remove_from_jobs(const char *text, gpointer id, GError **error)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);

    for (guint i = 0; i < jobs->len; i++) {
        QSection *job = jobs->pdata[i];
        g_autofree char *job_id = g_strdup(q_section_id(job));

        if (remove_from_list(job, "exclude", id) && q_section_get(job, "pool", NULL) == NULL) {
            q_section_set(job, "all", "1"); /* which `exclude` has implied */
        }
        if (remove_from_list(job, "vmid", id) && !backup_job_saves_config(job)) {
            q_section_config_remove(config, job_id);
        }
    }
    return q_section_config_checked_text(config, error);
}

static bool
mentions(CfsClient *cfs, const char *path, const char *id)
{
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);

    return text != NULL && strstr(text, id) != NULL;
}

bool
backup_forget_vm(CfsClient *cfs, uint32_t vmid, bool purge, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);

    return (!mentions(cfs, BACKUP_SUCCESS_FILE, id)
            || backup_record_success(cfs, vmid, 0, NULL, error))
           && (!purge || !mentions(cfs, BACKUP_JOBS_FILE, id)
               || cfs_modify(cfs, BACKUP_JOBS_FILE, remove_from_jobs, id, error));
}
