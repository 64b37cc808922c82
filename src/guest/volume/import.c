#include "guest/volume/import.h"
#include <errno.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/stat.h>
#include "base/plural.h"
#include "guest/core/pending.h"
#include "guest/operation/hold.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "guest/qemu/process.h"
#include "storage/activation.h"
#include "storage/files/image.h"
#include "storage/files/open.h"
#include "storage/volume/volume.h"
#include "sys/stop.h"

typedef struct {
    char *path;
    StorageImage is;
    StorageUse *use; /* NULL for a path */
    StoragePin pin;  /* of a path */
} Image;

static void
image_clear(Image *image)
{
    g_free(image->path);
    storage_use_end(image->use);
    storage_pin_clear(&image->pin);
    storage_image_clear(&image->is);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Image, image_clear)

static bool
look_at(const char *path, const char *source, const char *format, Image *image, GError **error)
{
    struct stat file;

    if (stat(path, &file) < 0) {
        return q_set_error_errno(error, errno, "'%s'", source);
    }
    if (!S_ISREG(file.st_mode) && !S_ISBLK(file.st_mode)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is neither a file nor a disk", source);
    }
    if (!storage_image_look(path, format, &image->is, error)) {
        return q_prefix_error(error, "'%s' cannot be imported: ", source);
    }
    image->path = g_strdup(path);
    return image->is.size_bytes > 0 || q_set_error(error, Q_ERROR_INVALID, "'%s' is empty", source);
}

static bool
find_image(StorageSet *set, const char *source, Image *image, GError **error)
{
    g_autofree char *format = NULL, *content = NULL;

    if (source[0] == '/') {
        g_autofree char *root = NULL;
        g_autofree char *located = storage_locate_path(source, &root);
        int failed = storage_pin(root, located, &image->pin);

        return failed == 0 ? look_at(image->pin.path, source, NULL, image, error)
                           : storage_open_error(error, failed, source);
    }
    if (strchr(source, ':') == NULL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "import-from needs an absolute path or STORAGE:VOLUME, not '%s'",
                           source);
    }
    g_autofree char *path = storage_path(set, source, &format, NULL, &content, error);
    if (path == NULL) {
        return false;
    }
    if (!q_is_word_of("images import iso", content)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a disk image", source);
    }
    image->use = storage_use(set, source, error);
    if (image->use == NULL) {
        return false;
    }
    /* A name says what an image is; what it says itself may be a trick. */
    const char *dot = strrchr(path, '.');
    const char *named = strcmp(content, "images") == 0 ? format : dot != NULL ? dot + 1 : "raw";
    if (q_is_word_of("ova ovf", named)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "'%s' is an archive: unpack it, and import the disk in it", source);
    }
    return look_at(storage_use_path(image->use), source,
                   q_is_word_of("qcow2 vmdk", named) ? named : "raw", image, error);
}

typedef struct {
    const GuestCall *call;
    uint64_t size_bytes;
    int seconds;
    bool ends_with_vm; /* HA could not start the VM again during the import */
} Progress;

static bool
on_tick(const char *out, gpointer data)
{
    Progress *progress = data;
    const char *last = strrchr(out, '(');

    if (last != NULL && ++progress->seconds % 5 == 0) {
        guest_say(progress->call, "transferred %.2f%% of %.1f GiB", g_ascii_strtod(last + 1, NULL),
                  progress->size_bytes / 1073741824.0);
    }
    return !progress->ends_with_vm || guest_running(progress->call->vmid);
}

static bool
copy(const GuestCall *call, const Image *image, const char *to, const char *format, bool zeroed,
     GError **error)
{
    g_auto(GuestHa) ha = { 0 };
    bool is_guarded =
        guest_running(call->vmid) && guest_ha_read(call->cfs, call->vmid, &ha, NULL) && ha.managed;
    Progress progress = { call, image->is.size_bytes, 0, is_guarded };
    StorageImageCopy options = { .source = image->path,
                                 .source_format = image->is.format,
                                 .target = to,
                                 .target_format = format,
                                 .target_is_zero = zeroed,
                                 .tick = on_tick,
                                 .data = &progress };

    return storage_image_copy(&options, error)
           || (is_guarded && !guest_running(call->vmid)
               && q_prefix_error(
                   error, "VM %u has exited, and could not start during the copy: ", call->vmid));
}

char *
guest_import(const GuestCall *call, StorageSet *set, const char *source, const char *storage,
             const char *format, GError **error)
{
    g_auto(Image) image = { 0 };
    g_autofree char *made = NULL;

    if (!find_image(set, source, &image, error)) {
        return NULL;
    }
    int64_t bytes = 0; /* QEMU's sizes have a sign */
    if (ckd_add(&bytes, image.is.size_bytes, -image.is.size_bytes % 4096)) {
        q_set_error(error, Q_ERROR_INVALID, "the image '%s' is too large", source);
        return NULL;
    }
    g_autofree char *volume = operation_alloc_target(call, set, storage, format, bytes, error);
    g_autoptr(StorageUse) target = volume != NULL ? storage_use(set, volume, error) : NULL;
    g_autofree char *path =
        target != NULL ? storage_path(set, volume, &made, NULL, NULL, error) : NULL;
    if (volume == NULL) {
        return NULL;
    }
    guest_say(call, "importing '%s' to '%s'", source, volume);
    if (image.is.snapshots > 0) {
        guest_say(call, "WARN: importing only the current state; the image's %d %s not imported",
                  image.is.snapshots, q_plural(image.is.snapshots, "snapshot is", "snapshots are"));
    }
    q_stop_hold();
    bool done = path != NULL
                && copy(call, &image, storage_use_path(target), made,
                        storage_can(set, volume, STORAGE_CAN_SPARSE, NULL), error);
    q_stop_release();
    g_clear_pointer(&target, storage_use_end);
    return done ? g_steal_pointer(&volume) : NULL;
}

/* Returns: (transfer full): the key that has @volume now */
static char *
put_in(const GuestCall *call, StorageSet *set, const char *volume, const char *key, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    GuestChange change = { call->vmid, guest_running(call->vmid), freed };

    if (file == NULL) {
        return NULL;
    }
    if (key == NULL) {
        guest_keep_volume(file->config, volume, call->vmid);
    } else {
        g_autoptr(StorageVolume) stat = storage_volume_stat(set, volume, NULL);
        g_autofree char *size = stat != NULL ? q_size_text(stat->size_bytes) : NULL;
        g_autofree char *value = g_strconcat(volume, size != NULL ? ",size=" : NULL, size, NULL);
        guest_change_set(file->config, key, value, &change);
    }
    g_autofree char *place = g_strdup(key != NULL ? key : "unused");
    for (int n = 0; key == NULL && n < 256; n++) {
        g_autofree char *unused = g_strdup_printf("unused%d", n);

        if (g_strcmp0(guest_get(guest_config_main(file->config), unused), volume) == 0) {
            g_free(place);
            place = g_steal_pointer(&unused);
        }
    }
    return guest_file_write(call->cfs, file, error) ? g_steal_pointer(&place) : NULL;
}

char *
guest_import_disk(const GuestCall *call, const char *source, const char *storage,
                  const char *format, const char *key, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file =
        operation_begin_read(call, OPERATION_DISK_IMPORT, &operation, error);
    g_autoptr(StorageSet) set = file != NULL && guest_file_check_lock(file, call->skiplock, error)
                                    ? storage_set_read(call->cfs, error)
                                    : NULL;
    g_autoptr(GuestHold) hold = set != NULL ? guest_hold_beside(call, error) : NULL;
    g_autofree char *volume =
        hold != NULL ? guest_import(call, set, source, storage, format, error) : NULL;
    g_autofree char *place = volume != NULL ? put_in(call, set, volume, key, error) : NULL;

    if (place == NULL) {
        return NULL;
    }
    return g_strdup_printf("%s: successfully imported disk '%s'", place, volume);
}
