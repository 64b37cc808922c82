#include "guest/migrate/handover.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/changes_files.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/paths.h"

#define HANDOVER_DIR Q_RUN_DIR "/handover" /* VMID.out, and VMID.ID for an incoming image */

enum { MONITOR_WAIT_MS = 10000 };

void
handover_bitmap_free(HandoverBitmap *bitmap)
{
    g_free(bitmap->name);
    g_clear_pointer(&bitmap->image, g_bytes_unref);
    g_free(bitmap->mark);
    g_free(bitmap);
}

static char *
image_path(uint32_t vmid, const char *suffix)
{
    return g_strdup_printf(HANDOVER_DIR "/%u.%s", vmid, suffix);
}

static GBytes *
read_image(const char *path, GError **error)
{
    size_t length = 0;
    char *bytes = q_file_read(path, HANDOVER_MAX_BYTES, &length, error);

    return bytes != NULL ? g_bytes_new_take(bytes, length) : NULL;
}

static bool
is_of_drive(const char *text, const char *drive)
{
    TrackingName name;

    return tracking_name_parse(text, &name) && strcmp(name.drive, drive) == 0;
}

/* ------------------------------------------------------------------ the source */

/* @image: (transfer full) (nullable) */
static void
append(GPtrArray *bitmaps, const char *name, GBytes *image, int64_t changed_bytes, const char *mark)
{
    HandoverBitmap *bitmap = g_new(HandoverBitmap, 1);

    *bitmap = (HandoverBitmap){ g_strdup(name), image, changed_bytes, g_strdup(mark) };
    g_ptr_array_add(bitmaps, bitmap);
}

bool
handover_export(Qmp *qmp, uint32_t vmid, const LiveDisk *disk, GPtrArray *bitmaps, GError **error)
{
    g_autoptr(GPtrArray) names = tracking_names(disk);
    g_autofree char *path = image_path(vmid, "out");

    for (guint i = 0; i < names->len; i++) {
        ChangesBitmap bitmap = { disk->format, names->pdata[i] };

        if (!is_of_drive(bitmap.name, disk->drive->id)) {
            continue;
        }
        GBytes *image = q_file_make_dir(HANDOVER_DIR, 0700, error)
                                && changes_save(qmp, &bitmap, (int64_t)disk->size, path, error)
                            ? read_image(path, error)
                            : NULL;
        unlink(path);
        if (image == NULL) {
            return q_prefix_error(error, "%s: ", disk->drive->id);
        }
        append(bitmaps, bitmap.name, image, tracking_count(disk, bitmap.name), NULL);
    }
    return true;
}

bool
handover_has_saved(uint32_t vmid)
{
    g_autofree char *directory = changes_directory(vmid);
    g_autoptr(GPtrArray) files = q_dir_names(directory, TRACKING_PREFIX "*");

    return files->len > 0;
}

void
handover_read_saved(uint32_t vmid, const char *drive, const char *path, const char *mark_there,
                    GPtrArray *bitmaps)
{
    g_autofree char *directory = changes_directory(vmid), *mark = guest_changes_mark(path);
    g_autoptr(GPtrArray) files = q_dir_names(directory, TRACKING_PREFIX "*");

    for (guint i = 0; mark != NULL && i < files->len; i++) {
        g_auto(GStrv) parts = g_strsplit(files->pdata[i], ".", -1);
        g_autofree char *file = NULL;
        uint64_t bytes = 0;

        if (g_strv_length(parts) != 3 || !is_of_drive(parts[0], drive)
            || strcmp(parts[1], mark) != 0
            || !guest_changes_find(vmid, parts[0], mark, &file, &bytes)) {
            continue;
        }
        GBytes *image = file != NULL ? read_image(file, NULL) : NULL;
        if (file == NULL || image != NULL) {
            append(bitmaps, parts[0], image, file != NULL ? (int64_t)bytes : -1, mark_there);
        }
    }
}

/* ------------------------------------------------------------------ the target */

static char *
arrival_name(const char *id)
{
    return g_strconcat(TRACKING_TEMPORARY "arrival-", id, NULL);
}

/* A disk that is moved or plugged later has another node, or one without this bitmap. */
static char *
node_of(const char *drive)
{
    return g_strconcat("format-", drive, NULL);
}

void
handover_begin(Qmp *qmp, const char *id, const char *drive)
{
    g_autofree char *node = node_of(drive), *name = arrival_name(id);

    live_bitmap_add(qmp, &(LiveDisk){ .format = node }, name, true, NULL);
}

void
handover_end(Qmp *qmp, const char *id, const char *drive)
{
    g_autofree char *node = node_of(drive), *name = arrival_name(id);

    live_bitmap_remove(qmp, &(LiveDisk){ .format = node }, name);
}

static void
remove_images(uint32_t vmid)
{
    g_autofree char *pattern = g_strdup_printf("%u.*", vmid);
    g_autoptr(GPtrArray) files = q_dir_names(HANDOVER_DIR, pattern);

    for (guint i = 0; i < files->len; i++) {
        g_autofree char *path = g_build_filename(HANDOVER_DIR, files->pdata[i], NULL);

        unlink(path);
    }
}

bool
handover_append(uint32_t vmid, const char *id, uint64_t offset, GBytes *piece, GError **error)
{
    g_autofree char *path = image_path(vmid, id);
    size_t size = g_bytes_get_size(piece);
    struct stat file;

    if (offset == 0) {
        remove_images(vmid);
    }
    if (!q_file_make_dir(HANDOVER_DIR, 0700, error)) {
        return false;
    }
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    bool fits = fstat(fd, &file) == 0 && (uint64_t)file.st_size == offset
                && offset + size <= HANDOVER_MAX_BYTES;
    bool written = fits ? q_write_all(fd, g_bytes_get_data(piece, NULL), size)
                              || q_set_error_errno(error, errno, "cannot write '%s'", path)
                        : q_set_error(error, Q_ERROR_INVALID,
                                      "a piece of the dirty bitmap is missing, or it is too large");
    close(fd);
    if (!written) {
        unlink(path);
    }
    return written;
}

static bool
parse_name(const char *text, TrackingName *name, GError **error)
{
    return tracking_name_parse(text, name)
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a backup's dirty bitmap", text);
}

static bool
merge(uint32_t vmid, const char *id, const char *text, const char *path, GError **error)
{
    TrackingName name;

    if (!parse_name(text, &name, error)) {
        return false;
    }
    g_autofree char *node = node_of(name.drive), *arrival = arrival_name(id);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_WAIT_MS, error);
    if (qmp == NULL
        || !changes_load(qmp, &(ChangesBitmap){ node, text }, path,
                         &(ChangesBitmap){ node, arrival }, error)) {
        return q_prefix_error(error, "%s: ", name.drive);
    }
    g_clear_pointer(&qmp, qmp_free);
    tracking_want(vmid, name.storage);
    return true;
}

bool
handover_merge(uint32_t vmid, const char *id, const char *name, GError **error)
{
    g_autofree char *path = image_path(vmid, id);
    bool merged = merge(vmid, id, name, path, error);

    unlink(path);
    return merged;
}

bool
handover_store(uint32_t vmid, const char *id, const char *name, const char *mark,
               int64_t changed_bytes, GError **error)
{
    g_autofree char *from = image_path(vmid, id);
    g_autoptr(GBytes) image =
        changed_bytes >= 0 ? read_image(from, error) : g_bytes_new_static("", 0);
    TrackingName parsed;

    unlink(from);
    if (image == NULL || !parse_name(name, &parsed, error)) {
        return false;
    }
    if (guest_running(vmid)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u was started meanwhile", vmid);
    }
    g_autofree char *path = changes_path(vmid, name, mark, changed_bytes);
    tracking_want(vmid, parsed.storage);
    return q_file_write_atomic(path, g_bytes_get_data(image, NULL), g_bytes_get_size(image), 0600,
                               error);
}
