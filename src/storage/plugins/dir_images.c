#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include "base/json.h"
#include "base/property_string.h"
#include "storage/files/handle.h"
#include "storage/files/open.h"
#include "storage/plugins/dir_priv.h"
#include "sys/process.h"
#include "sys/space.h"

/* Images in files: snapshots inside qcow2, growth, templates and their clones, new owners. */

#define QEMU_IMG_MS 600000

typedef struct {
    Files *files;
    FileVolume parsed;
    char *path;
    char *address;         /* by which QEMU knows it */
    StorageHandle *handle; /* for qemu-img, after open_image() */
} Image;

static void
image_clear(Image *image)
{
    files_close(image->files);
    file_volume_clear(&image->parsed);
    g_free(image->path);
    g_free(image->address);
    storage_handle_free(image->handle);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Image, image_clear)

static bool
find(const QSection *section, const char *name, Image *image, GError **error)
{
    if (!file_volume_parse(name, &image->parsed, error)
        || (image->files = files_open(section, error)) == NULL) {
        return false;
    }
    image->path = dir_volume_path(section, &image->parsed);
    image->address = files_address(section, image->path);
    FileInfo info;
    int failed = files_stat(image->files, image->path, &info);
    if (failed == EXDEV) {
        return storage_open_error(error, failed, image->path);
    }
    return failed == 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist",
                          q_section_id(section), name);
}

static bool
open_image(const QSection *section, const char *name, Image *image, GError **error)
{
    if (find(section, name, image, error)) {
        image->handle = storage_handle_open(section, image->path, image->parsed.format, error);
    }
    return image->handle != NULL;
}

static bool
qemu_img(const char *const *argv, const StorageHandle *input, const StorageHandle *output,
         char **out, GError **error)
{
    return storage_handle_run(argv, &(QRunOptions){ .stall_ms = QEMU_IMG_MS }, input, output, out,
                              error);
}

/* ------------------------------------------------------------------ snapshots */

bool
dir_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error)
{
    g_auto(Image) image = { 0 };
    g_autofree char *text = NULL;

    if (!open_image(section, name, &image, error)) {
        return false;
    }
    /* -U: a running guest may have it open. */
    const char *const argv[] = { "qemu-img",
                                 "info",
                                 "-U",
                                 "--output=json",
                                 "-f",
                                 image.parsed.format,
                                 storage_handle_address(image.handle),
                                 NULL };
    g_autoptr(JsonObject) info = qemu_img(argv, image.handle, NULL, &text, error)
                                     ? q_json_parse_object(text, -1, error)
                                     : NULL;
    if (info == NULL) {
        return false;
    }
    JsonArray *list = q_json_array(info, "snapshots");
    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonObject *one = json_array_get_object_element(list, i);
        StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);

        snapshot->name = g_strdup(q_json_string(one, "name", ""));
        snapshot->created_s = q_json_int(one, "date-sec", 0);
        g_ptr_array_add(found, snapshot);
    }
    return true;
}

static bool
change_snapshot(const QSection *section, const char *name, const char *verb, const char *snapshot,
                GError **error)
{
    g_auto(Image) image = { 0 };

    if (!open_image(section, name, &image, error)) {
        return false;
    }
    const char *const argv[] = {
        "qemu-img", "snapshot", verb, snapshot, storage_handle_address(image.handle), NULL
    };
    return qemu_img(argv, NULL, image.handle, NULL, error);
}

bool
dir_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    return change_snapshot(section, name, "-c", snapshot, error);
}

bool
dir_snapshot_remove(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    return change_snapshot(section, name, "-d", snapshot, error);
}

bool
dir_rollback(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    return change_snapshot(section, name, "-a", snapshot, error);
}

char *
dir_open_snapshot(const QSection *section, const char *name, const char *snapshot, char **inside,
                  GError **error)
{
    g_auto(Image) image = { 0 };

    if (!find(section, name, &image, error)) {
        return NULL;
    }
    *inside = g_strdup(snapshot);
    return g_steal_pointer(&image.address);
}

/* ------------------------------------------------------------------ size */

bool
dir_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    const char *preallocation = q_section_get(section, "preallocation", "off");
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, size_bytes);
    g_auto(Image) image = { 0 };

    if (!open_image(section, name, &image, error)) {
        return false;
    }
    struct stat info;
    if (q_is_word_of("falloc full", preallocation) && stat(image.address, &info) == 0
        && !q_space_check(image.address, size_bytes - MIN((uint64_t)info.st_size, size_bytes), 0,
                          error)) {
        return false;
    }
    /* "metadata" is for qcow2 alone, and there growth needs none of it. */
    g_autofree char *option = g_strdup_printf(
        "--preallocation=%s", strcmp(preallocation, "metadata") == 0 ? "off" : preallocation);
    const char *const argv[] = { "qemu-img",
                                 "resize",
                                 "-q",
                                 "-f",
                                 image.parsed.format,
                                 option,
                                 storage_handle_address(image.handle),
                                 size,
                                 NULL };
    return qemu_img(argv, NULL, image.handle, NULL, error);
}

/* ------------------------------------------------------------------ templates and names */

/* The name of @file in the folder of @vmid; a linked clone stays one. */
static char *
image_name(const Image *image, uint32_t vmid, const char *file)
{
    return image->parsed.base != NULL ? g_strdup_printf("%s/%u/%s", image->parsed.base, vmid, file)
                                      : g_strdup_printf("%u/%s", vmid, file);
}

/* Under the storage's lock nobody else makes a name, so that looking first is enough. Folders of
 * guests are neighbours: a backing file named "../100/…" is still found. */
static char *
move_to(const QSection *section, const Image *image, uint32_t vmid, const char *file,
        GError **error)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);
    g_autofree char *target = g_build_filename(folder, file, NULL);
    g_autofree char *old_folder = g_path_get_dirname(image->path);

    if (!dir_make_folder(image->files, folder, error)) {
        return NULL;
    }
    if (files_exist(image->files, target)) {
        q_set_error(error, Q_ERROR_EXISTS, "disk image '%s' already exists", target);
        return NULL;
    }
    int failed = files_rename(image->files, image->path, target);
    if (failed != 0) {
        q_set_error_errno(error, failed, "cannot rename '%s' to '%s'", image->path, target);
        return NULL;
    }
    files_remove_folder(image->files, old_folder); /* only if that was the guest's last image */
    return image_name(image, vmid, file);
}

char *
dir_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
           GError **error)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);
    g_auto(Image) image = { 0 };

    if (!find(section, name, &image, error)
        || (wanted != NULL && !dir_check_wanted(wanted, image.parsed.format, error))) {
        return NULL;
    }
    g_autofree char *file =
        wanted != NULL ? g_strdup(wanted)
                       : dir_free_name(image.files, folder, vmid, image.parsed.format, error);
    return file != NULL ? move_to(section, &image, vmid, file, error) : NULL;
}

char *
dir_make_template(const QSection *section, const char *name, GError **error)
{
    g_auto(Image) image = { 0 };

    if (!find(section, name, &image, error)) {
        return NULL;
    }
    g_autofree char *old = g_path_get_basename(image.path);
    g_autofree char *file =
        g_str_has_prefix(old, "vm-") ? g_strconcat("base-", old + 3, NULL) : g_strdup(old);
    if (strcmp(file, old) == 0) {
        q_set_error(error, Q_ERROR_INVALID, "only images named vm-… can become templates");
        return NULL;
    }
    char *made = move_to(section, &image, image.parsed.vmid, file, error);
    if (made != NULL) {
        g_autofree char *folder = g_path_get_dirname(image.path);
        g_autofree char *path = g_build_filename(folder, file, NULL);

        files_protect(image.files, path, true);
    }
    return made;
}

char *
dir_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
          GError **error)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);
    g_auto(Image) image = { 0 };

    if (!open_image(section, name, &image, error) || !dir_make_folder(image.files, folder, error)) {
        return NULL;
    }
    g_autofree char *file = dir_free_name(image.files, folder, vmid, "qcow2", error);
    if (file == NULL) {
        return NULL;
    }
    g_autofree char *base_file = g_path_get_basename(image.path);
    /* Relative, so that the folder may move; but QEMU's NFS driver cannot go up from a folder. */
    g_autofree char *backing = files_by_nfs(section)
                                   ? g_strdup(image.address)
                                   : g_strdup_printf("../%u/%s", image.parsed.vmid, base_file);
    g_autofree char *path = g_build_filename(folder, file, NULL);
    int failed = files_create(image.files, path);
    if (failed != 0) {
        q_set_error_errno(error, failed, "cannot create '%s'", path);
        return NULL;
    }
    g_autoptr(StorageHandle) clone = storage_handle_open(section, path, "raw", error);
    const char *address = clone != NULL ? storage_handle_address(clone) : NULL;
    const char *const argv[] = { "qemu-img",
                                 "create",
                                 "-q",
                                 "-f",
                                 "qcow2",
                                 "-b",
                                 backing,
                                 "-F",
                                 image.parsed.format,
                                 "-o",
                                 "cluster_size=128k,extended_l2=on",
                                 address,
                                 NULL };
    if (clone == NULL || !qemu_img(argv, image.handle, clone, NULL, error)) {
        files_remove(image.files, path);
        return NULL;
    }
    return g_strdup_printf("%u/%s/%u/%s", image.parsed.vmid, base_file, vmid, file);
}
