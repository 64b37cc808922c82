#include "storage/volume/move_note.h"
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "storage/config/lock.h"
#include "storage/core/volume_id.h"
#include "storage/files/files.h"
#include "storage/files/open.h"
#include "storage/node/command.h"
#include "storage/plugins/rbd_meta.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/fd.h"
#include "sys/file.h"

/* A note is "TIME=VOLUME", which has only characters that LVM allows in a tag. */
#define ATTRIBUTE "user.quorate.moved"
#define PROPERTY "quorate:moved" /* of ZFS; also the key of RBD, and with "=" the tag's prefix */

enum { NOTE_MAX_BYTES = 512 };

typedef enum { PLACE_NONE, PLACE_FILE, PLACE_ZFS, PLACE_LVM, PLACE_RBD } PlaceKind;

typedef struct {
    PlaceKind kind;
    Storage *storage;
    char *name; /* the path, the dataset, "GROUP/VOLUME", or the image's name */
} Place;

static void
place_clear(Place *place)
{
    g_free(place->name);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Place, place_clear)

static Place
locate(StorageSet *set, const char *volid)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, NULL);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), NULL) : NULL;
    const StoragePlugin *plugin = storage != NULL ? storage_plugin(storage) : NULL;
    g_autofree char *path =
        plugin != NULL ? storage_path(set, volid, NULL, NULL, NULL, NULL) : NULL;

    if (path == NULL) {
        return (Place){ PLACE_NONE };
    }
    if (plugin == &storage_zfspool) {
        return (Place){ PLACE_ZFS, storage,
                        zfs_dataset(storage_section(storage), volume_id_name(id)) };
    }
    if (plugin == &storage_rbd) {
        return (Place){ PLACE_RBD, storage, g_strdup(volume_id_name(id)) };
    }
    if (g_str_has_prefix(path, "/dev/")) {
        bool is_lvm = plugin == &storage_lvm || plugin == &storage_lvmthin;

        return (Place){ is_lvm ? PLACE_LVM : PLACE_NONE, storage,
                        g_strdup(path + strlen("/dev/")) };
    }
    return (Place){ path[0] == '/' ? PLACE_FILE : PLACE_NONE, storage, g_strdup(path) };
}

/* For a file system without extended attributes, such as NFS before version 4.2. */
static char *
note_path(const char *image)
{
    g_autofree char *directory = g_path_get_dirname(image), *name = g_path_get_basename(image);

    return g_strdup_printf("%s/.%s.moved", directory, name);
}

static bool
write_to_file(const Place *place, const char *note, GError **error)
{
    g_autofree char *path = note_path(place->name);
    g_autofree char *root = storage_untrusted_root(storage_section(place->storage));
    g_auto(StoragePin) image = { 0 };
    int failed = storage_pin(root, place->name, &image);

    if (failed != 0) {
        return storage_open_error(error, failed, place->name);
    }
    if (setxattr(image.path, ATTRIBUTE, note, strlen(note), 0) == 0) {
        return q_sync_path(image.path, 0, error);
    }
    g_autoptr(Files) files = files_open(storage_section(place->storage), error);
    failed = files != NULL ? files_write(files, path, note) : 0;
    return files != NULL && (failed == 0 || storage_open_error(error, failed, path));
}

static bool
write_tag(const Place *place, CfsClient *cfs, const char *tag, GError **error)
{
    g_autoptr(StorageLock) lock =
        storage_lock(cfs, storage_section(place->storage), STORAGE_LOCK_WAIT_MS, error);

    return lock != NULL
           && storage_command(NULL, error, "lvchange", "--addtag", tag, place->name, NULL);
}

bool
storage_move_note_write(StorageSet *set, CfsClient *cfs, const char *volid, const char *to,
                        int64_t time_s, GError **error)
{
    g_auto(Place) place = locate(set, volid);
    g_autofree char *note = g_strdup_printf("%" G_GINT64_FORMAT "=%s", time_s, to);
    g_autofree char *assignment = g_strconcat(PROPERTY "=", note, NULL);

    switch (place.kind) {
    case PLACE_FILE:
        return write_to_file(&place, note, error);
    case PLACE_ZFS:
        return ZFS(error, "set", assignment, place.name);
    case PLACE_LVM:
        return write_tag(&place, cfs, assignment, error);
    case PLACE_RBD:
        return rbd_meta_set(storage_section(place.storage), place.name, PROPERTY, note, error);
    case PLACE_NONE:
        break;
    }
    return q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot have a note", volid);
}

static char *
read_from_file(const Place *place)
{
    g_autofree char *path = note_path(place->name);
    g_autofree char *root = storage_untrusted_root(storage_section(place->storage));
    g_auto(StoragePin) image = { 0 }, beside = { 0 };
    char buffer[NOTE_MAX_BYTES] = "";

    if (storage_pin(root, place->name, &image) == 0
        && getxattr(image.path, ATTRIBUTE, buffer, sizeof buffer - 1) > 0) {
        return g_strdup(buffer);
    }
    return storage_pin(root, path, &beside) == 0
               ? q_file_read(beside.path, NOTE_MAX_BYTES, NULL, NULL)
               : NULL;
}

/* Each move adds a tag. */
static char *
read_latest_tag(const char *volume)
{
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "lv_tags", volume, NULL);

    if (rows == NULL || json_array_get_length(rows) == 0) {
        return NULL;
    }
    g_auto(GStrv) tags =
        g_strsplit(q_json_string(json_array_get_object_element(rows, 0), "lv_tags", ""), ",", -1);
    const char *latest = NULL;
    for (char **tag = tags; *tag != NULL; tag++) {
        if (g_str_has_prefix(*tag, PROPERTY "=") && g_strcmp0(*tag, latest) > 0) {
            latest = *tag;
        }
    }
    return latest != NULL ? g_strdup(latest + strlen(PROPERTY "=")) : NULL;
}

static char *
read_note(const Place *place)
{
    switch (place->kind) {
    case PLACE_FILE:
        return read_from_file(place);
    case PLACE_ZFS:
        return zfs_get_one(place->name, PROPERTY, NULL);
    case PLACE_LVM:
        return read_latest_tag(place->name);
    case PLACE_RBD:
        return rbd_meta_get(storage_section(place->storage), place->name, PROPERTY);
    case PLACE_NONE:
        break;
    }
    return NULL;
}

char *
storage_move_note_read(StorageSet *set, const char *volid, int64_t since_s)
{
    g_auto(Place) place = locate(set, volid);
    bool is_reachable = place.kind != PLACE_NONE && !storage_is_lost(place.storage)
                        && storage_activate(place.storage, NULL);
    g_autofree char *note = is_reachable ? read_note(&place) : NULL;
    char *rest = NULL;

    if (note == NULL || !g_str_is_ascii(note) || g_ascii_strtoll(note, &rest, 10) < since_s
        || *rest != '=') {
        return NULL;
    }
    return g_strstrip(g_strdup(rest + 1));
}

void
storage_move_note_forget(StorageSet *set, const char *volid)
{
    g_auto(Place) place = locate(set, volid);
    g_autofree char *path = place.kind == PLACE_FILE ? note_path(place.name) : NULL;
    g_autoptr(Files) files = path != NULL ? files_open(storage_section(place.storage), NULL) : NULL;

    if (files != NULL) {
        files_remove(files, path);
    }
}
