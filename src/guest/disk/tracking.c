#include "guest/disk/tracking.h"
#include <string.h>
#include <unistd.h>
#include "guest/qemu/changes_files.h"
#include "guest/qemu/zvol_mark.h"
#include "sys/file.h"

/* ------------------------------------------------------------------ on the node */

static char *
marker_path(uint32_t vmid, const char *storage)
{
    g_autofree char *directory = changes_directory(vmid);

    return g_strconcat(directory, "/" CHANGES_TRACKED, storage, NULL);
}

void
tracking_want(uint32_t vmid, const char *storage)
{
    g_autofree char *path = marker_path(vmid, storage);

    if (access(path, F_OK) != 0) {
        guest_changes_want(vmid);
        g_file_set_contents_full(path, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    }
}

GPtrArray *
tracking_storages(uint32_t vmid)
{
    g_autofree char *directory = changes_directory(vmid);
    GPtrArray *names = q_dir_names(directory, CHANGES_TRACKED "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *file = names->pdata[i];

        names->pdata[i] = g_strdup(file + strlen(CHANGES_TRACKED));
    }
    return names;
}

bool
tracking_is_wanted(uint32_t vmid)
{
    g_autoptr(GPtrArray) storages = tracking_storages(vmid);

    return storages->len > 0;
}

void
tracking_remove_saved(uint32_t vmid, TrackingFilter is_stale, gconstpointer data)
{
    g_autofree char *directory = changes_directory(vmid);
    g_autoptr(GPtrArray) files = q_dir_names(directory, TRACKING_PREFIX "*");

    for (guint i = 0; i < files->len; i++) {
        const char *file = files->pdata[i];
        g_autofree char *text = g_strndup(file, strcspn(file, "."));
        g_autofree char *path = g_build_filename(directory, file, NULL);
        TrackingName name;

        if (tracking_name_parse(text, &name) && is_stale(&name, data)) {
            unlink(path);
        }
    }
}

static bool
is_of_storage(const TrackingName *name, gconstpointer storage)
{
    return storage == NULL || strcmp(name->storage, storage) == 0;
}

void
tracking_forget(uint32_t vmid, const char *storage)
{
    g_autoptr(GPtrArray) storages = tracking_storages(vmid);
    guint kept = 0;

    tracking_remove_saved(vmid, is_of_storage, storage);
    for (guint i = 0; i < storages->len; i++) {
        kept += storage != NULL && strcmp(storages->pdata[i], storage) != 0;
    }
    g_autofree char *directory = changes_directory(vmid);
    if (kept == 0 && !zvol_marks_remove(directory)) {
        return; /* the markers stay, so that this is retried */
    }
    for (guint i = 0; i < storages->len; i++) {
        g_autofree char *path = marker_path(vmid, storages->pdata[i]);

        if (storage == NULL || strcmp(storages->pdata[i], storage) == 0) {
            unlink(path);
        }
    }
}

/* ------------------------------------------------------------------ in QEMU */

static const char *
name_at(const LiveDisk *disk, guint index)
{
    return q_json_string(json_array_get_object_element(disk->all_bitmaps, index), "name", "");
}

int64_t
tracking_count(const LiveDisk *disk, const char *name)
{
    for (guint i = 0; i < json_array_get_length(disk->all_bitmaps); i++) {
        JsonObject *row = json_array_get_object_element(disk->all_bitmaps, i);

        if (strcmp(name_at(disk, i), name) == 0 && q_json_bool(row, "recording", false)) {
            return q_json_int(row, "count", -1);
        }
    }
    return -1;
}

GPtrArray *
tracking_names(const LiveDisk *disk)
{
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; i < json_array_get_length(disk->all_bitmaps); i++) {
        const char *name = name_at(disk, i);

        if (tracking_name_parse(name, NULL) && tracking_count(disk, name) >= 0) {
            g_ptr_array_add(names, (char *)name);
        }
    }
    return names;
}

bool
tracking_copy(Qmp *qmp, const LiveDisk *disk, const char *from, const char *to, GError **error)
{
    return changes_unite(qmp, &(ChangesBitmap){ disk->format, to },
                         &(ChangesBitmap){ disk->format, from }, NULL, error);
}

void
tracking_remove_live(Qmp *qmp, const LiveDisk *disk, TrackingFilter is_stale, gconstpointer data)
{
    for (guint i = 0; i < json_array_get_length(disk->all_bitmaps); i++) {
        TrackingName name;

        if (tracking_name_parse(name_at(disk, i), &name) && is_stale(&name, data)) {
            live_bitmap_remove(qmp, disk, name_at(disk, i));
        }
    }
}

void
tracking_remove_temporary(Qmp *qmp, const LiveDisk *disk)
{
    for (guint i = 0; i < json_array_get_length(disk->all_bitmaps); i++) {
        if (g_str_has_prefix(name_at(disk, i), TRACKING_TEMPORARY)) {
            live_bitmap_remove(qmp, disk, name_at(disk, i));
        }
    }
}
