#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include "backup/helper_priv.h"
#include "backup/identity.h"
#include "backup/retention.h"
#include "backup/sha256.h"
#include "storage/backup.h"
#include "storage/medium.h"
#include "storage/plugins/plugin.h"
#include "sys/clock.h"
#include "sys/process.h"

/* The directory of archives, in the helper process. */

#define TIME_PATTERN "\\d{4}_\\d\\d_\\d\\d-\\d\\d_\\d\\d_\\d\\d"

enum { STALE_S = 24 * 3600, NAME_TRIES = 50, NAME_WAIT_US = 100 * 1000 };

static Files *
open_storage(JsonObject *request, bool activate, char **directory, GError **error)
{
    g_autofree char *node = q_node_name();
    g_autoptr(StorageSet) set =
        storage_set_parse(q_json_string(request, "storage-cfg", NULL), node);
    Storage *storage = storage_get(set, q_json_string(request, "storage", ""), error);

    storage_set_expect(set, q_json_string(request, "storage-media", NULL));
    if (storage == NULL
        || (activate
            && (!storage_activate(storage, error)
                || !storage_check_mounted(storage, "backup", error)))) {
        return NULL;
    }
    *directory = storage_section_folder(storage_section(storage), "backup");
    if (*directory == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "storage '%s' cannot hold backup archives",
                    storage_id(storage));
        return NULL;
    }
    return files_open(storage_section(storage), error);
}

Files *
target_open(JsonObject *request, bool activate, char **directory, GError **error)
{
    g_autofree char *found = g_strdup(q_json_string(request, "dumpdir", NULL));
    Files *files =
        found != NULL ? files_open_at(&found) : open_storage(request, activate, &found, error);

    if (files != NULL && directory != NULL) {
        *directory = g_steal_pointer(&found);
    }
    return files;
}

/* Returns: (transfer full) (element-type utf8): the paths of the VM's files whose names end in
 * @suffix, a regular expression */
static GPtrArray *
files_of_vm(Files *files, const char *directory, uint32_t vmid, const char *suffix)
{
    g_autoptr(GPtrArray) names = files_names(files, directory);
    g_autofree char *pattern = g_strdup_printf("vzdump-qemu-%u-" TIME_PATTERN "%s", vmid, suffix);
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < names->len; i++) {
        if (q_matches(pattern, names->pdata[i])) {
            g_ptr_array_add(paths, g_build_filename(directory, names->pdata[i], NULL));
        }
    }
    return paths;
}

static GPtrArray *
archives_of_vm(Files *files, const char *directory, uint32_t vmid)
{
    return files_of_vm(files, directory, vmid, "\\.vma(\\.(gz|lzo|zst|bz2))?");
}

static bool
is_protected(Files *files, const char *path)
{
    g_autofree char *marker = g_strconcat(path, ".protected", NULL);

    return files_exist(files, marker);
}

static StorageOwner
owner_of(Files *files, const char *path)
{
    g_autofree char *log = backup_log_path(path);

    return storage_backup_owner(files, log);
}

static bool
may_be_of_other_vm(const Helper *helper, const char *path, GError **unreadable)
{
    JsonObject *request = helper->request;
    const char *id = q_json_string(request, "storage", NULL);
    g_autofree char *node = q_node_name(), *name = g_path_get_basename(path);
    g_autofree char *volid = id != NULL ? g_strdup_printf("%s:backup/%s", id, name) : NULL;
    g_autoptr(StorageSet) set =
        id != NULL ? storage_set_parse(q_json_string(request, "storage-cfg", NULL), node) : NULL;

    return backup_may_be_of_other_vm(set, id != NULL ? volid : path,
                                     q_json_object(request, "identity"), unreadable);
}

/* ------------------------------------------------------------------ before the backup */

static bool
check_counts(const Helper *helper, Files *files, const char *directory, GError **error)
{
    g_autoptr(GPtrArray) archives = archives_of_vm(files, directory, helper->vmid);
    int64_t count_max = q_json_int(helper->request, "count-max", -1), count = 0;
    int64_t protected_max = q_json_int(helper->request, "protected-max", -1), protected = 0;
    StorageOwner own = backup_retention_owner(helper->request);

    for (guint i = 0; i < archives->len; i++) {
        bool has_protection = is_protected(files, archives->pdata[i]);
        StorageOwner owner = count_max >= 0 ? owner_of(files, archives->pdata[i]) : own;

        protected += has_protection;
        count += count_max >= 0 && !has_protection && storage_owner_equal(&owner, &own)
                 && !may_be_of_other_vm(helper, archives->pdata[i], NULL);
    }
    if (count_max >= 0 && count >= count_max) {
        return q_set_error(error, Q_ERROR_FULL,
                           "There is a max backup limit of %" PRId64 " enforced by the target "
                           "storage or the vzdump parameters: delete an archive, or use remove=1",
                           count_max);
    }
    return protected_max < 0 || protected < protected_max
           || q_set_error(error, Q_ERROR_FULL,
                          "The number of protected backups per guest is limited to %" PRId64
                          " on storage '%s'",
                          protected_max, q_json_string(helper->request, "storage", ""));
}

static void
remove_stale_partials(Files *files, const char *directory, uint32_t vmid)
{
    g_autoptr(GPtrArray) partials = files_of_vm(files, directory, vmid, "(\\.vma)?\\.dat");

    for (guint i = 0; i < partials->len; i++) {
        const char *path = partials->pdata[i];
        FileInfo info;

        if (files_stat(files, path, &info) == 0 && q_clock_wall_s() - info.mtime_s > STALE_S
            && files_remove(files, path) == 0) {
            helper_log("info", "deleted the stale partial archive '%s'", path);
        }
    }
}

static bool
is_taken(GPtrArray *paths, const char *stem)
{
    for (guint i = 0; i < paths->len; i++) {
        if (g_str_has_prefix(paths->pdata[i], stem)) {
            return true;
        }
    }
    return false;
}

/* A name has one second's resolution. The previous backup may have been faster than that, and
 * another cluster may want the same name, so the empty log reserves it. */
static char *
unused_stem(Files *files, const char *directory, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) paths = files_of_vm(files, directory, vmid, ".*");

    for (int i = 0; i < NAME_TRIES; i++) {
        g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
        g_autofree char *time = g_date_time_format(now, "%Y_%m_%d-%H_%M_%S");
        g_autofree char *name = g_strdup_printf("vzdump-qemu-%u-%s", vmid, time);
        g_autofree char *stem = g_build_filename(directory, name, NULL);
        g_autofree char *log = g_strconcat(stem, ".log", NULL);
        int failed = is_taken(paths, stem) ? EEXIST : files_create(files, log);

        if (failed == 0) {
            return g_steal_pointer(&stem);
        }
        if (failed != EEXIST) {
            q_set_error_errno(error, failed, "cannot create '%s'", log);
            return NULL;
        }
        g_usleep(NAME_WAIT_US);
    }
    q_set_error(error, Q_ERROR_EXISTS, "'%s' already has archives with the current time",
                directory);
    return NULL;
}

bool
target_prepare(Helper *helper, GError **error)
{
    g_autofree char *directory = NULL;
    g_autoptr(Files) files = target_open(helper->request, true, &directory, error);
    FileInfo info;

    if (files == NULL) {
        return false;
    }
    if (files_stat(files, directory, &info) != 0 || !info.is_folder) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "directory '%s' does not exist", directory);
    }
    remove_stale_partials(files, directory, helper->vmid);
    g_autofree char *stem = check_counts(helper, files, directory, error)
                                ? unused_stem(files, directory, helper->vmid, error)
                                : NULL;
    if (stem != NULL) {
        json_object_set_string_member(helper->result, "stem", stem);
    }
    return stem != NULL;
}

/* ------------------------------------------------------------------ after the backup */

static bool
write_beside(Files *files, const char *path, const char *suffix, const char *text)
{
    g_autofree char *name = g_strconcat(path, suffix, NULL);
    int failed = files_write(files, name, text);

    if (failed != 0) {
        helper_log("warn", "cannot write '%s': %s", name, g_strerror(failed));
    }
    return failed == 0;
}

static void
write_log(const Helper *helper, Files *files)
{
    write_beside(files, q_json_string(helper->request, "stem", ""), ".log",
                 q_json_string(helper->request, "log", ""));
}

static bool
remove_archive(Files *files, const char *path)
{
    g_autofree char *notes = g_strconcat(path, ".notes", NULL), *log = backup_log_path(path);
    int failed = files_remove(files, path);

    if (failed != 0) {
        helper_log("warn", "cannot prune '%s': %s", path, g_strerror(failed));
        return false;
    }
    files_remove(files, notes);
    files_remove(files, log);
    helper_log("info", "removing backup '%s'", path);
    return true;
}

static bool
is_log_of_failure(Files *files, const char *path, uint32_t vmid)
{
    enum { TAIL_BYTES = 64 * 1024 };
    g_autofree char *tail = g_malloc0(TAIL_BYTES + 1);
    g_autofree char *mark = g_strdup_printf("ERROR: Backup of VM %u failed", vmid);
    FileInfo info;

    if (files_stat(files, path, &info) != 0) {
        return false;
    }
    if (info.size_bytes == 0) { /* of a backup that was killed, or that is still running */
        return q_clock_wall_s() - info.mtime_s > STALE_S;
    }
    return files_read(files, path, tail, TAIL_BYTES,
                      info.size_bytes - MIN(info.size_bytes, TAIL_BYTES))
               > 0
           && strstr(tail, mark) != NULL;
}

/* The log of an archive that was moved elsewhere has its SHA-256, and stays. */
static void
prune_failure_logs(Helper *helper, Files *files, const char *directory)
{
    g_autoptr(GPtrArray) logs = files_of_vm(files, directory, helper->vmid, "\\.log");
    g_autoptr(GPtrArray) archives = archives_of_vm(files, directory, helper->vmid);

    for (guint i = 0; i < logs->len; i++) {
        const char *path = logs->pdata[i];
        g_autofree char *stem = g_strndup(path, strlen(path) - strlen(".log"));

        if (!is_taken(archives, stem) && is_log_of_failure(files, path, helper->vmid)
            && files_remove(files, path) == 0) {
            helper_log("info", "removing the log of a failed backup, '%s'", path);
        }
        helper->ticks++;
    }
}

static bool
is_of_this_vm(const Helper *helper, const char *path)
{
    g_autoptr(GError) unreadable = NULL;

    if (!may_be_of_other_vm(helper, path, &unreadable)) {
        return true;
    }
    if (unreadable != NULL) {
        helper_log("warn", "keeping '%s', which may be of another VM that had this ID: %s", path,
                   unreadable->message);
    } else {
        helper_log("info", "keeping '%s': it is of another VM that had this ID", path);
    }
    return false;
}

static void
prune(Helper *helper, Files *files, const char *directory, const char *retention)
{
    g_autoptr(GPtrArray) paths = archives_of_vm(files, directory, helper->vmid);
    g_autoptr(GPtrArray) backups = g_ptr_array_new_with_free_func(g_free);
    StoragePrune keep = { 0 };
    int removed = 0;

    helper_log("info", "prune older backups with retention: %s", retention);
    for (guint i = 0; i < paths->len; i++) {
        StorageBackup backup = { .volid = paths->pdata[i],
                                 .is_protected = is_protected(files, paths->pdata[i]),
                                 .owner = owner_of(files, paths->pdata[i]) };

        /* The advice for orphans must not lead to another VM's archives. */
        if (backup.is_protected || !backup_retention_is_orphan(helper->request, &backup.owner)
            || is_of_this_vm(helper, backup.volid)) {
            g_ptr_array_add(backups, g_memdup2(&backup, sizeof backup));
        }
        helper->ticks++;
    }
    backup_retention_select(helper->request, backups);
    storage_prune_parse(retention, &keep, NULL); /* the worker has checked it */
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
    storage_prune(&keep, backups, now);
    for (guint i = 0; i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];

        /* Never the new archive, even if one of the next minute has taken its place. */
        if (strcmp(backup->mark, "remove") == 0
            && strcmp(backup->volid, q_json_string(helper->request, "path", "")) != 0
            && is_of_this_vm(helper, backup->volid)) {
            bool is_removed = remove_archive(files, backup->volid);

            removed += is_removed;
            if (!is_removed) {
                json_object_set_boolean_member(helper->result, "unpruned", true);
            }
        }
        helper->ticks++;
    }
    helper_log("info", "pruned %d backup(s)", removed);
}

bool
target_commit(Helper *helper, GError **error)
{
    JsonObject *request = helper->request;
    const char *path = q_json_string(request, "path", "");
    const char *notes = q_json_string(request, "notes", "");
    const char *retention = q_json_string(request, "prune", NULL);
    g_autofree char *directory = NULL;
    g_autoptr(Files) files = target_open(request, false, &directory, error);

    if (files == NULL) {
        return false;
    }
    write_log(helper, files); /* first, as it has the SHA-256 */
    int failed = files_publish(files, q_json_string(request, "partial", ""), path);
    if (failed != 0) {
        return q_set_error_errno(error, failed, "cannot rename the archive to '%s'", path);
    }
    if (q_json_bool(request, "protected", false) && write_beside(files, path, ".protected", "")) {
        helper_log("info", "marked the backup as protected");
    }
    if (*notes != '\0') {
        write_beside(files, path, ".notes", notes);
    }
    if (retention != NULL) {
        prune(helper, files, directory, retention);
        prune_failure_logs(helper, files, directory);
    }
    return true;
}

bool
target_finish(Helper *helper, GError **error)
{
    g_autoptr(Files) files = target_open(helper->request, false, NULL, error);

    if (files != NULL) {
        files_remove(files, q_json_string(helper->request, "partial", ""));
        write_log(helper, files);
    }
    return files != NULL;
}
