#include "storage/volume/label.h"
#include <errno.h>
#include <string.h>
#include <sys/xattr.h>
#include "storage/core/volume_id.h"
#include "storage/files/handle.h"
#include "storage/node/command.h"
#include "storage/volume_handle.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/fd.h"

#define ATTRIBUTE "user.quorate.position"

enum { LABEL_MAX_BYTES = 4096 };

/* Returns: (transfer full): the volume's ZFS dataset, or the absolute path of its file */
static char *
locate(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;

    if (storage == NULL) {
        return NULL;
    }
    if (storage_plugin(storage) == &storage_zfspool) {
        return zfs_dataset(storage_section(storage), volume_id_name(id));
    }
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    if (path != NULL && (path[0] != '/' || g_str_has_prefix(path, "/dev/"))) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot have a label", volid);
        return NULL;
    }
    return path != NULL && storage_check_beneath(set, volid, path, "raw", error)
               ? g_steal_pointer(&path)
               : NULL;
}

/* EPERM: the base image of a template is immutable. */
static bool
attribute_error(const char *volid, int code, GError **error)
{
    return code == ENOTSUP || code == EPERM
               ? q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot have a label", volid)
               : q_set_error_errno(error, code, "label of '%s'", volid);
}

char *
storage_label_read(StorageSet *set, const char *volid, GError **error)
{
    g_autofree char *place = locate(set, volid, error);
    g_autoptr(GError) cause = NULL;
    char buffer[LABEL_MAX_BYTES] = "";

    if (place == NULL) {
        return NULL;
    }
    if (place[0] == '/') {
        ssize_t length = getxattr(place, ATTRIBUTE, buffer, sizeof buffer - 1);

        return length >= 0 || errno == ENODATA || errno == ERANGE
                       || attribute_error(volid, errno, error)
                   ? g_strdup(buffer)
                   : NULL;
    }
    g_autofree char *value = zfs_get_one(place, ZFS_LABEL_PROPERTY, &cause);
    if (cause != NULL) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return g_strdup(value != NULL && strcmp(value, "-") != 0 ? value : "");
}

bool
storage_label_write(StorageSet *set, const char *volid, const char *text, GError **error)
{
    g_autofree char *place = locate(set, volid, error);

    if (place == NULL) {
        return false;
    }
    if (place[0] == '/') {
        return setxattr(place, ATTRIBUTE, text, strlen(text), 0) == 0
                   ? q_sync_path(place, 0, error)
                   : attribute_error(volid, errno, error);
    }
    g_autofree char *assignment = g_strconcat(ZFS_LABEL_PROPERTY "=", text, NULL);
    return ZFS(error, "set", assignment, place);
}

static char *
read_lv_uuid(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volume = g_strconcat(q_section_get(section, "vgname", ""), "/", name, NULL);
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "lv_uuid", volume, error);

    if (rows == NULL || json_array_get_length(rows) == 0) {
        return NULL;
    }
    return g_strdup(q_json_string(json_array_get_object_element(rows, 0), "lv_uuid", NULL));
}

char *
storage_volume_uuid(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;
    g_autoptr(GError) cause = NULL;
    g_autofree char *uuid = NULL;

    if (storage == NULL) {
        return NULL;
    }
    const StoragePlugin *plugin = storage_plugin(storage);
    if (plugin == &storage_lvm || plugin == &storage_lvmthin) {
        uuid = read_lv_uuid(storage_section(storage), volume_id_name(id), &cause);
    } else if (plugin == &storage_zfspool) {
        g_autofree char *dataset = zfs_dataset(storage_section(storage), volume_id_name(id));

        uuid = zfs_get_one(dataset, "guid", &cause);
    }
    if (cause != NULL) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return g_strdup(uuid != NULL ? uuid : "");
}

bool
storage_is_written_since(StorageSet *set, const char *volid, const char *snapshot)
{
    g_autofree char *place = locate(set, volid, NULL);
    g_autofree char *property = g_strconcat("written@", snapshot, NULL);
    g_autofree char *bytes =
        place != NULL && place[0] != '/' ? zfs_get_one(place, property, NULL) : NULL;

    return bytes != NULL && g_ascii_strtoull(bytes, NULL, 10) > 0;
}
