#include "storage/volume_handle.h"
#include <string.h>
#include "storage/core/type.h"
#include "storage/files/open.h"
#include "storage/plugins/dir_priv.h"

/* Returns: (nullable): the section of @volid, if that storage has files */
static const QSection *
section_of(StorageSet *set, const char *volid)
{
    g_autoptr(VolumeId) id = volid[0] != '/' ? volume_id_parse(volid, NULL) : NULL;
    const QSection *section =
        id != NULL ? storage_set_section(set, volume_id_storage(id), NULL) : NULL;

    return section != NULL && storage_type_of(section)->layout == STORAGE_LAYOUT_FILES ? section
                                                                                       : NULL;
}

static const QSection *
untrusted_section(StorageSet *set, const char *volid)
{
    const QSection *section = section_of(set, volid);

    return section != NULL && !storage_is_trusted(section) ? section : NULL;
}

StorageHandle *
storage_handle_of(StorageSet *set, const char *volid, GError **error)
{
    const QSection *section = section_of(set, volid);
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(set, volid, &format, NULL, NULL, error);
    g_auto(FileVolume) parsed = { 0 };

    if (path == NULL) {
        return NULL;
    }
    if (section != NULL && files_by_nfs(section)) {
        if (!file_volume_parse(strchr(volid, ':') + 1, &parsed, error)) {
            return NULL;
        }
        g_free(path);
        path = dir_volume_path(section, &parsed);
    }
    return storage_handle_open(section, path, format != NULL ? format : "raw", error);
}

StorageHandle *
storage_handle_at(StorageSet *set, const char *volid, const char *address, GError **error)
{
    return untrusted_section(set, volid) != NULL || q_matches(".*\\.(qcow2|vmdk)", address)
               ? storage_handle_of(set, volid, error)
               : storage_handle_open(NULL, address, "raw", error);
}

bool
storage_check_beneath(StorageSet *set, const char *volid, const char *path, const char *format,
                      GError **error)
{
    const QSection *section = untrusted_section(set, volid);
    g_autoptr(GError) cause = NULL;

    if (section == NULL) {
        return true;
    }
    g_autoptr(StorageHandle) handle = path != NULL
                                          ? storage_handle_open(section, path, format, &cause)
                                          : storage_handle_of(set, volid, &cause);
    return handle != NULL || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
}

char *
storage_read_volume(StorageSet *set, const char *volid, size_t max_bytes, size_t *length,
                    GError **error)
{
    g_autoptr(StorageHandle) handle = storage_handle_of(set, volid, error);

    return handle != NULL
               ? storage_handle_read(handle, section_of(set, volid), max_bytes, length, error)
               : NULL;
}

bool
storage_handle_fill(StorageSet *set, const char *volid, const char *source,
                    const QRunOptions *options, GError **error)
{
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(set, volid, &format, NULL, NULL, error);
    g_autoptr(StorageHandle) to = path != NULL ? storage_handle_at(set, volid, path, error) : NULL;

    if (to == NULL) {
        return false;
    }
    g_autoptr(StorageHandle) from = storage_handle_open(NULL, source, "raw", NULL);
    const char *target = storage_handle_address(to);
    const char *const argv[] = { "qemu-img", "convert", "-n",   "-t",   "writeback", "-f",
                                 "raw",      "-O",      format, source, target,      NULL };
    return storage_handle_run(argv, options, from, to, NULL, error);
}
