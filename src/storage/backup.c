#include "storage/backup.h"
#include <errno.h>
#include <string.h>
#include "storage/core/volume_id.h"
#include "storage/plugins/dir_priv.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/backups.h"

#define NO_LIMIT (-1)

/* The file beside a backup: "F.notes", "F.protected". @files (out): open, to be closed */
static char *
find_beside(StorageSet *set, const char *volid, const char *ending, Files **files, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;
    g_auto(FileVolume) parsed = { 0 };

    if (storage == NULL || !storage_activate(storage, error)) {
        return NULL;
    }
    if (!file_volume_parse(volume_id_name(id), &parsed, NULL)
        || strcmp(parsed.content, "backup") != 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "'%s' is not a backup: only backups have notes and protection", volid);
        return NULL;
    }
    g_autofree char *path = dir_volume_path(storage_section(storage), &parsed);
    *files = files_open(storage_section(storage), error);
    if (*files == NULL) {
        return NULL;
    }
    if (!files_exist(*files, path)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
        g_clear_pointer(files, files_close);
        return NULL;
    }
    return g_strconcat(path, ending, NULL);
}

static bool
put(StorageSet *set, const char *volid, const char *ending, const char *text, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, NULL);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), NULL) : NULL;

    if (storage != NULL && restic_is_storage(storage_section(storage))) {
        /* Its tags are named like the endings of these files. */
        return storage_activate(storage, error)
               && restic_backup_set_tag(storage_section(storage), volume_id_name(id), ending + 1,
                                        text, error);
    }
    Files *files = NULL;
    g_autofree char *path = find_beside(set, volid, ending, &files, error);
    if (path == NULL) {
        return false;
    }
    int failed = text != NULL ? files_write(files, path, text) : files_remove(files, path);
    files_close(files);
    return failed == 0 || (text == NULL && failed == ENOENT)
           || q_set_error_errno(error, failed, "'%s'", path);
}

bool
storage_backup_note(StorageSet *set, const char *volid, const char *notes, GError **error)
{
    return put(set, volid, ".notes", *notes != '\0' ? notes : NULL, error);
}

/* `max-protected-backups`: so many of one guest. */
static bool
check_limit(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;
    int64_t most = storage != NULL ? q_section_get_int(storage_section(storage),
                                                       "max-protected-backups", NO_LIMIT)
                                   : NO_LIMIT;
    uint32_t vmid = 0;
    g_autofree char *path =
        storage != NULL ? storage_path(set, volid, NULL, &vmid, NULL, error) : NULL;
    int64_t count = 0;

    if (path == NULL || most <= NO_LIMIT || vmid == 0) {
        return path != NULL;
    }
    g_autoptr(GPtrArray) backups = storage_list(storage, "backup", vmid, error);
    for (guint i = 0; backups != NULL && i < backups->len; i++) {
        const StorageVolume *backup = backups->pdata[i];
        count += backup->is_protected && strcmp(backup->volid, volid) != 0;
    }
    return backups != NULL
           && (count < most
               || q_set_error(
                   error, Q_ERROR_CONFLICT,
                   "The number of protected backups per VM is limited to %" G_GINT64_FORMAT
                   " on storage '%s'",
                   most, storage_id(storage)));
}

bool
storage_backup_protect(StorageSet *set, const char *volid, bool on, GError **error)
{
    return (!on || check_limit(set, volid, error))
           && put(set, volid, ".protected", on ? "" : NULL, error);
}

StorageOwner
storage_backup_owner(Files *files, const char *log_path)
{
    char head[1024] = "";
    FileInfo info;

    /* An empty file may as well be a FIFO or a device. */
    if (log_path == nullptr || files_stat(files, log_path, &info) != 0 || info.size_bytes == 0
        || files_read(files, log_path, head, sizeof head - 1, 0) <= 0) {
        return (StorageOwner){};
    }
    return storage_owner_from_log(head);
}
