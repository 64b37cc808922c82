#include <string.h>
#include "storage/files/folder.h"
#include "storage/restic/backups.h"

/* The storage type restic. It holds only backups, which backup/restic writes and reads. */

static bool
restic_activate(const QSection *section, GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(GError) cause = NULL;
    StorageStatus status = { 0 };

    if (store == NULL) {
        return false;
    }
    if (store->location[0] == '/') { /* finds a dead server within seconds */
        storage_folder_status_of(store->location, &status);
        g_autofree char *why = status.why;
        if (!status.active) {
            return q_set_error(error, Q_ERROR_IO, "%s", why);
        }
    }
    return restic_catalog_check_present(store, &cause)
           || q_wrap_error(error, cause,
                           cause->code == Q_ERROR_NOT_FOUND ? Q_ERROR_IO : (QError)cause->code,
                           "%s", cause->message);
}

/* Neither protocol reports the space of a server. */
static void
restic_status(const QSection *section, StorageStatus *status)
{
    const char *location = q_section_get(section, "repository", "");

    if (location[0] == '/') {
        storage_folder_status_of(location, status);
    } else {
        status->active = true;
    }
}

static bool
restic_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
            GError **error)
{
    if (content != NULL && strcmp(content, "backup") != 0) {
        return true;
    }
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(ResticCatalog) catalog = store != NULL ? restic_catalog_open(store, error) : NULL;
    return catalog != NULL && restic_backups_list(catalog, vmid, volumes, error);
}

/* A backup is not a file, so its path only identifies it. */
static char *
restic_path(const QSection *section, const char *name, char **format, uint32_t *vmid,
            char **content, GError **error)
{
    uint32_t owner = 0;
    int64_t time_s = 0;

    if (!restic_volume_parse(name, &owner, &time_s, error)) {
        return NULL;
    }
    if (format != NULL) {
        *format = g_strdup(RESTIC_FORMAT);
    }
    if (vmid != NULL) {
        *vmid = owner;
    }
    if (content != NULL) {
        *content = g_strdup("backup");
    }
    return g_strdup_printf("restic:%s#%s", q_section_get(section, "repository", ""), name);
}

static StorageVolume *
restic_stat(const QSection *section, const char *name, GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(ResticCatalog) catalog = store != NULL ? restic_catalog_open(store, error) : NULL;

    return catalog != NULL ? restic_backup_find(catalog, name, error) : NULL;
}

static bool
restic_free(const QSection *section, const char *name, GError **error)
{
    g_autoptr(ResticStore) store = restic_store_open(section, NULL, error);
    g_autoptr(StorageVolume) volume = store != NULL ? restic_stat(section, name, error) : NULL;

    return volume != NULL && restic_backup_forget(store, restic_backup_of(volume), error);
}

const StoragePlugin storage_restic = {
    .type = "restic",
    .activate = restic_activate,
    .status = restic_status,
    .list = restic_list,
    .path = restic_path,
    .stat = restic_stat,
    .free = restic_free,
    .frees_unlocked = true,
};
