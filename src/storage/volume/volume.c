#include "storage/volume/volume.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/activation.h"
#include "storage/config/lock.h"
#include "storage/core/volume_id.h"
#include "storage/node/command.h"
#include "storage/plugins/plugin.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/lvm_space.h"
#include "storage/volume/reserve.h"
#include "storage/volume_handle.h"
#include "sys/process.h"

/* A volume, found in its storage. */
typedef struct {
    const char *volid; /* borrowed */
    VolumeId *id;
    Storage *storage;
    const StoragePlugin *plugin;
    const QSection *section;
    const char *name;
    char *format;
    uint32_t vmid;
    StorageOf of;
} Volume;

static void
volume_clear(Volume *volume)
{
    volume_id_free(volume->id);
    g_free(volume->format);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Volume, volume_clear)

/* "base-100-disk-0", "100/base-100-disk-0.raw"; not the base in front of a linked clone's name */
static bool
is_template(const char *name)
{
    const char *slash = strrchr(name, '/');

    return g_str_has_prefix(slash != NULL ? slash + 1 : name, "base-");
}

static bool
find(StorageSet *set, const char *volid, Volume *volume, GError **error)
{
    volume->volid = volid;
    volume->id = volume_id_parse(volid, error);
    volume->storage =
        volume->id != NULL ? storage_get(set, volume_id_storage(volume->id), error) : NULL;
    if (volume->storage == NULL) {
        return false;
    }
    volume->plugin = storage_plugin(volume->storage);
    volume->section = storage_section(volume->storage);
    volume->name = volume_id_name(volume->id);
    volume->of = is_template(volume->name) ? STORAGE_OF_TEMPLATE : STORAGE_OF_CURRENT;
    g_autofree char *content = NULL;
    g_autofree char *path = volume->plugin->path(volume->section, volume->name, &volume->format,
                                                 &volume->vmid, &content, error);
    return path != NULL
           && (g_strcmp0(content, "images") == 0
               || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a disk image", volid));
}

static bool
volume_can(const Volume *volume, StorageAbility ability, const char *snapshot)
{
    return storage_section_can(volume->section, volume->format, ability,
                               snapshot != NULL ? STORAGE_OF_SNAPSHOT : volume->of);
}

/* Finds a volume for some work: of that kind, on a storage that answers. */
static bool
open_for(StorageSet *set, const char *volid, StorageAbility ability, const char *snapshot,
         const char *what, Volume *volume, GError **error)
{
    if (!find(set, volid, volume, error)) {
        return false;
    }
    if (!volume_can(volume, ability, snapshot)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "'%s' cannot be %s: storage type '%s' does not do that with %s%s", volid,
                           what, q_section_type(volume->section),
                           snapshot != NULL                    ? "snapshots of format "
                           : volume->of == STORAGE_OF_TEMPLATE ? "templates of format "
                                                               : "volumes of format ",
                           volume->format);
    }
    return storage_activate(volume->storage, error);
}

bool
storage_can(StorageSet *set, const char *volid, StorageAbility ability, const char *snapshot)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, NULL) && volume_can(&volume, ability, snapshot);
}

bool
storage_snapshot_by_qemu(StorageSet *set, const char *volid)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, NULL)
           && storage_section_snapshots_by_qemu(volume.section, volume.format);
}

bool
storage_resize_by_qemu(StorageSet *set, const char *volid)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, NULL) && storage_section_resizes_by_qemu(volume.section);
}

/* ------------------------------------------------------------------ snapshots */

static GPtrArray *
list_snapshots(const Volume *volume, GError **error)
{
    g_autoptr(GPtrArray) found = storage_snapshots_new();

    if (!volume->plugin->snapshots(volume->section, volume->name, found, error)) {
        return NULL;
    }
    storage_snapshots_sort(found);
    return g_steal_pointer(&found);
}

GPtrArray *
storage_snapshots_and_points(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    if (!find(set, volid, &volume, error) || !storage_activate(volume.storage, error)) {
        return NULL;
    }
    return volume_can(&volume, STORAGE_CAN_SNAPSHOT, NULL) ? list_snapshots(&volume, error)
                                                           : storage_snapshots_new();
}

GPtrArray *
storage_snapshots(StorageSet *set, const char *volid, GError **error)
{
    GPtrArray *snapshots = storage_snapshots_and_points(set, volid, error);

    for (guint i = snapshots != NULL ? snapshots->len : 0; i-- > 0;) {
        if (storage_is_point(((StorageSnapshot *)snapshots->pdata[i])->name)) {
            g_ptr_array_remove_index(snapshots, i);
        }
    }
    return snapshots;
}

static bool
discard_snapshot(const Volume *volume, const StorageSnapshot *snapshot, GError **error)
{
    const StoragePlugin *plugin = volume->plugin;
    g_autoptr(GError) cause = NULL;

    if (snapshot->is_held) {
        return plugin->snapshot_defer(volume->section, volume->name, snapshot->name, error);
    }
    return plugin->snapshot_remove(volume->section, volume->name, snapshot->name, &cause)
           || (plugin->snapshot_defer != NULL
               && plugin->snapshot_defer(volume->section, volume->name, snapshot->name, NULL))
           || q_propagate_error(error, &cause);
}

/* @since: (nullable): only those that are younger than this snapshot */
static bool
remove_points(const Volume *volume, const char *since, GError **error)
{
    if (!volume_can(volume, STORAGE_CAN_REPLICATE, NULL)) {
        return true;
    }
    g_autoptr(GPtrArray) snapshots = list_snapshots(volume, error);
    for (guint i = snapshots != NULL ? snapshots->len : 0; i-- > 0;) {
        const char *name = ((StorageSnapshot *)snapshots->pdata[i])->name;

        if (g_strcmp0(name, since) == 0) {
            break;
        }
        if (storage_is_point(name) && !discard_snapshot(volume, snapshots->pdata[i], error)) {
            return q_prefix_error(error, "removing snapshot '%s' of '%s': ", name, volume->volid);
        }
    }
    return snapshots != NULL;
}

/* Returns: (transfer full): the snapshots of @volume, which is opened to change them */
static GPtrArray *
open_snapshots(StorageSet *set, const char *volid, Volume *volume, GError **error)
{
    return open_for(set, volid, STORAGE_CAN_SNAPSHOT, NULL, "snapshotted", volume, error)
               ? list_snapshots(volume, error)
               : NULL;
}

bool
storage_snapshot(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };
    g_autoptr(GPtrArray) snapshots = open_snapshots(set, volid, &volume, error);

    if (snapshots == NULL) {
        return false;
    }
    if (storage_snapshots_find(snapshots, name) != NULL) {
        return q_set_error(error, Q_ERROR_EXISTS, "'%s' already has a snapshot '%s'", volid, name);
    }
    return volume.plugin->snapshot(volume.section, volume.name, name, error)
           || q_prefix_error(error, "snapshot '%s' of '%s': ", name, volid);
}

bool
storage_snapshot_remove(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };
    g_autoptr(GPtrArray) snapshots = open_snapshots(set, volid, &volume, error);

    return snapshots != NULL
           && (storage_snapshots_find(snapshots, name) == NULL
               || volume.plugin->snapshot_remove(volume.section, volume.name, name, error)
               || q_prefix_error(error, "removing snapshot '%s' of '%s': ", name, volid));
}

bool
storage_snapshot_discard(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };
    g_autoptr(GPtrArray) snapshots = open_snapshots(set, volid, &volume, error);

    if (snapshots == NULL) {
        return false;
    }
    const StorageSnapshot *snapshot = storage_snapshots_find(snapshots, name);
    return snapshot == NULL || discard_snapshot(&volume, snapshot, error)
           || q_prefix_error(error, "removing snapshot '%s' of '%s': ", name, volid);
}

bool
storage_snapshot_hold(StorageSet *set, const char *volid, const char *name)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, NULL) && volume.plugin->hold != NULL
           && volume.plugin->hold(volume.section, volume.name, name, NULL);
}

void
storage_snapshot_release(StorageSet *set, const char *volid, const char *name)
{
    g_auto(Volume) volume = { 0 };

    if (find(set, volid, &volume, NULL) && volume.plugin->release != NULL) {
        volume.plugin->release(volume.section, volume.name, name);
    }
}

char *
storage_snapshot_open(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };
    g_autofree char *inside = NULL;

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "read", &volume, error)
               ? volume.plugin->open_snapshot(volume.section, volume.name, name, &inside, error)
               : NULL;
}

void
storage_snapshot_close(StorageSet *set, const char *volid, const char *name)
{
    g_auto(Volume) volume = { 0 };

    if (find(set, volid, &volume, NULL) && volume.plugin->close_snapshot != NULL) {
        volume.plugin->close_snapshot(volume.section, volume.name, name);
    }
}

static bool
open_to_roll_back(StorageSet *set, const char *volid, const char *name, Volume *volume,
                  GError **error)
{
    g_autoptr(GString) younger = g_string_new(NULL);

    if (!open_for(set, volid, STORAGE_CAN_SNAPSHOT, NULL, "rolled back", volume, error)) {
        return false;
    }
    g_autoptr(GPtrArray) snapshots = list_snapshots(volume, error);
    if (snapshots == NULL) {
        return false;
    }
    if (storage_snapshots_find(snapshots, name) == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' has no snapshot '%s'", volid, name);
    }
    for (guint i = snapshots->len;
         i-- > 0 && strcmp(((StorageSnapshot *)snapshots->pdata[i])->name, name) != 0;) {
        const StorageSnapshot *snapshot = snapshots->pdata[i];
        if (!storage_is_point(snapshot->name)) {
            g_string_append_printf(younger, " '%s'", snapshot->name);
        }
    }
    return !volume->plugin->rolls_back_to_newest || younger->len == 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "'%s': storage type '%s' rolls back to the newest snapshot only: remove "
                          "first%s",
                          volid, q_section_type(volume->section), younger->str);
}

bool
storage_check_rollback(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_to_roll_back(set, volid, name, &volume, error);
}

bool
storage_rollback(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_to_roll_back(set, volid, name, &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_ROLLBACK, error)
           && (!volume.plugin->rolls_back_to_newest || remove_points(&volume, name, error))
           && (volume.plugin->rollback(volume.section, volume.name, name, error)
               || q_prefix_error(error, "rolling '%s' back to '%s': ", volid, name));
}

bool
storage_restore(StorageSet *set, const char *volid, const char *name, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_SNAPSHOT, NULL, "rolled back", &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)
           && (volume.plugin->rollback(volume.section, volume.name, name, error)
               || q_prefix_error(error, "rolling '%s' back to '%s': ", volid, name));
}

/* ------------------------------------------------------------------ size, owner, clones */

bool
storage_check_growth(StorageSet *set, CfsClient *cfs, const char *volid, uint64_t from_bytes,
                     uint64_t to_bytes, GError **error)
{
    g_auto(Volume) volume = { 0 };
    StorageStatus status;

    if (!open_for(set, volid, STORAGE_CAN_RESIZE, NULL, "resized", &volume, error)) {
        return false;
    }
    lvm_space_sweep(volume.storage, cfs);
    storage_status(volume.storage, &status);
    g_autofree char *why = status.why;
    uint64_t room = volume_can(&volume, STORAGE_CAN_SPARSE, NULL) ? status.total_bytes
                                                                  : status.avail_bytes + from_bytes;
    g_autofree char *wanted = g_format_size_full(to_bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *there = g_format_size_full(room, G_FORMAT_SIZE_IEC_UNITS);
    if (!status.active) {
        q_set_error(error, Q_ERROR_IO, "storage '%s': %s", storage_id(volume.storage),
                    why != NULL ? why : "is not usable");
        return q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
    }
    if (to_bytes <= room) {
        return true;
    }
    q_set_error(error, Q_ERROR_FULL,
                "storage '%s' has space for %s: a disk of %s could never be filled",
                storage_id(volume.storage), there, wanted);
    lvm_space_explain_full(volume.storage, error);
    return false;
}

bool
storage_resize(StorageSet *set, CfsClient *cfs, const char *volid, uint64_t size_bytes,
               GError **error)
{
    g_auto(Volume) volume = { 0 };

    if (!open_for(set, volid, STORAGE_CAN_RESIZE, NULL, "resized", &volume, error)) {
        return false;
    }
    g_autoptr(StorageVolume) stat = volume.plugin->stat(volume.section, volume.name, error);
    if (stat == NULL || stat->size_bytes == size_bytes) {
        return stat != NULL;
    }
    if (stat->size_bytes > size_bytes) {
        g_autofree char *now = q_size_text(stat->size_bytes);
        return q_set_error(error, Q_ERROR_INVALID,
                           "shrinking disks is not supported: '%s' already has %s", volid, now);
    }
    if (lvm_space_is_needed(volume.storage)) {
        return lvm_space_grow(volume.storage, cfs, volume.name, stat->size_bytes, size_bytes, error)
               || q_prefix_error(error, "resizing '%s': ", volid);
    }
    /* Nothing else keeps two nodes from changing the metadata of a shared volume group at once. */
    g_autoptr(StorageLock) lock = storage_lock(cfs, volume.section, STORAGE_LOCK_WAIT_MS, error);
    return (lock != NULL && volume.plugin->resize(volume.section, volume.name, size_bytes, error))
           || q_prefix_error(error, "resizing '%s': ", volid);
}

bool
storage_unreserve(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, error)
           && (volume.plugin->unreserve == NULL
               || volume.plugin->unreserve(volume.section, volume.name, error));
}

static char *
new_id(const Volume *volume, const char *name, const char *what, GError **error)
{
    if (name == NULL) {
        q_prefix_error(error, "%s '%s': ", what, volume->volid);
        return NULL;
    }
    return g_strdup_printf("%s:%s", storage_id(volume->storage), name);
}

char *
storage_make_template(StorageSet *set, CfsClient *cfs, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    if (!open_for(set, volid, STORAGE_CAN_TEMPLATE, NULL, "made a template", &volume, error)
        || !deletion_gate_pass(set, cfs, volid, DELETION_RENAME, error)
        || !remove_points(&volume, NULL, error)) {
        return NULL;
    }
    g_autoptr(StorageLock) lock = storage_lock(cfs, volume.section, STORAGE_LOCK_WAIT_MS, error);
    g_autofree char *name =
        lock != NULL ? volume.plugin->make_template(volume.section, volume.name, error) : NULL;
    return new_id(&volume, name, "making a template of", error);
}

char *
storage_clone(StorageSet *set, CfsClient *cfs, const char *volid, const char *snapshot,
              uint32_t vmid, GError **error)
{
    return storage_clone_recorded(set, cfs, volid, snapshot, vmid, NULL, NULL, error);
}

/* The plugin takes the first name that is free on the storage, reserved or not. */
char *
storage_clone_recorded(StorageSet *set, CfsClient *cfs, const char *volid, const char *snapshot,
                       uint32_t vmid, StorageRecord record, gpointer data, GError **error)
{
    g_auto(Volume) volume = { 0 };

    if (!open_for(set, volid, STORAGE_CAN_CLONE, snapshot, "cloned", &volume, error)) {
        return NULL;
    }
    g_autoptr(StorageLock) lock = storage_lock(cfs, volume.section, STORAGE_LOCK_WAIT_MS, error);
    g_autofree char *next = lock != NULL && record != NULL
                                ? storage_next_name(volume.storage, NULL, vmid, error)
                                : NULL;
    g_autofree char *future = g_strconcat(storage_id(volume.storage), ":", next, NULL);
    g_autofree char *name =
        lock != NULL && (record == NULL || (next != NULL && record(future, data, error)))
            ? volume.plugin->clone(volume.section, volume.name, snapshot, vmid, error)
            : NULL;
    return new_id(&volume, name, "cloning", error);
}

bool
storage_check_unused(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, error)
           && (volume.of != STORAGE_OF_TEMPLATE
               || (storage_activate(volume.storage, error)
                   && (volume.plugin->check_unused != NULL
                           ? volume.plugin->check_unused(volume.section, volume.name, error)
                           : storage_has_no_clones(volume.section, volume.plugin->list, volume.name,
                                                   error))));
}

char *
storage_rename(StorageSet *set, CfsClient *cfs, const char *volid, uint32_t vmid, const char *name,
               GError **error)
{
    g_auto(Volume) volume = { 0 };

    if (!open_for(set, volid, STORAGE_CAN_RENAME, NULL, "renamed", &volume, error)
        || !deletion_gate_pass(set, cfs, volid, DELETION_RENAME, error)
        || (vmid != volume.vmid && !remove_points(&volume, NULL, error))) {
        return NULL;
    }
    g_autoptr(StorageLock) lock = storage_lock(cfs, volume.section, STORAGE_LOCK_WAIT_MS, error);
    g_autofree char *given =
        lock != NULL ? volume.plugin->rename(volume.section, volume.name, vmid, name, error) : NULL;
    return new_id(&volume, given, "renaming", error);
}

/* ------------------------------------------------------------------ copies */

typedef struct {
    uint64_t size_bytes;
    bool (*progress)(uint64_t done, uint64_t all, gpointer data);
    gpointer data;
} Progress;

typedef struct {
    const StorageHandle *handle;
    const char *snapshot; /* (nullable): inside the image */
    bool is_in_use, is_direct;
} CopySource;

/* qemu-img -p prints "    (12.34/100%)" again and again, with carriage returns. */
static bool
on_tick(const char *out, gpointer data)
{
    const Progress *progress = data;
    const char *last = strrchr(out, '(');
    double percent = last != NULL ? g_ascii_strtod(last + 1, NULL) : 0;

    return progress->progress((uint64_t)(progress->size_bytes * (CLAMP(percent, 0, 100) / 100)),
                              progress->size_bytes, progress->data);
}

/* qemu-img ignores a failure of its last flush. Linux reports that error only to the descriptors
 * that were open at the time. */
static bool
run_and_flush(const char *const *argv, const QRunOptions *options, const StorageHandle *from,
              const StorageHandle *to, uint64_t size_bytes, GError **error)
{
    const char *target = storage_handle_address(to);
    int fd = target[0] == '/' ? open(target, O_RDONLY | O_CLOEXEC) : -1;
    bool ok = storage_handle_write(argv, options, from, to, size_bytes, error);

    if (fd >= 0) {
        ok = ok
             && (fdatasync(fd) == 0
                 || q_set_error_errno(error, errno, "cannot write '%s' to disk", target));
        close(fd);
    }
    return ok;
}

static bool
convert(const Volume *from, const CopySource *source, const Volume *to, const StorageHandle *target,
        int64_t kib_s, Progress *progress, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);
    QRunOptions options = { .tick = progress->progress != NULL ? on_tick : NULL, .data = progress };
    /* The default for the target is "unsafe": what was copied would not be on the disk yet. */
    const char *const words[] = { "qemu-img", "convert", "-p", "-n",       "-t", "writeback",
                                  "-f",       NULL,      "-O", to->format, NULL };

    for (size_t i = 0; i < G_N_ELEMENTS(words) - 1; i++) {
        g_ptr_array_add(argv, g_strdup(words[i] != NULL ? words[i] : from->format));
    }
    if (storage_section_can(to->section, to->format, STORAGE_CAN_SPARSE, STORAGE_OF_CURRENT)) {
        g_ptr_array_add(argv, g_strdup("--target-is-zero"));
    }
    if (kib_s > 0) {
        g_ptr_array_add(argv, g_strdup("-r"));
        g_ptr_array_add(argv, g_strdup_printf("%" G_GINT64_FORMAT "K", kib_s));
    }
    /* A running VM may have the image; what it writes leaves a snapshot as it is. */
    if (source->is_in_use || source->snapshot != NULL) {
        g_ptr_array_add(argv, g_strdup("-U"));
    }
    if (source->snapshot != NULL) {
        g_ptr_array_add(argv, g_strdup("-l"));
        g_ptr_array_add(argv, g_strdup_printf("snapshot.name=%s", source->snapshot));
    }
    if (source->is_direct) {
        g_ptr_array_add(argv, g_strdup("-T"));
        g_ptr_array_add(argv, g_strdup("none"));
    }
    storage_add_secrets(argv, storage_handle_address(source->handle),
                        storage_handle_address(target));
    g_ptr_array_add(argv, g_strdup(storage_handle_address(source->handle)));
    g_ptr_array_add(argv, g_strdup(storage_handle_address(target)));
    g_ptr_array_add(argv, NULL);
    return run_and_flush((const char *const *)argv->pdata, &options, source->handle, target,
                         progress->size_bytes, error);
}

bool
storage_copy(StorageSet *set, const char *from, const char *snapshot, const char *to, int64_t kib_s,
             bool (*progress)(uint64_t done, uint64_t all, gpointer data), gpointer data,
             GError **error)
{
    g_auto(Volume) source = { 0 }, target = { 0 };
    g_autofree char *inside = NULL, *read_at = NULL;

    if (!open_for(set, from, STORAGE_CAN_COPY, snapshot, "copied", &source, error)
        || !find(set, to, &target, error) || !storage_activate(target.storage, error)
        || !deletion_gate_pass(set, NULL, to, DELETION_OVERWRITE, error)) {
        return false;
    }
    g_autoptr(StorageVolume) stat = source.plugin->stat(source.section, source.name, error);
    g_autoptr(StorageUse) writing = stat != NULL ? storage_use(set, to, error) : NULL;
    g_autoptr(StorageUse) reading =
        writing != NULL && snapshot == NULL ? storage_use(set, from, error) : NULL;
    if (writing != NULL && snapshot != NULL) {
        read_at =
            source.plugin->open_snapshot(source.section, source.name, snapshot, &inside, error);
    }
    if (reading == NULL && read_at == NULL) {
        return false;
    }
    g_autoptr(StorageHandle) earlier = NULL;
    if (reading == NULL) {
        earlier = inside != NULL
                      ? storage_handle_at(set, from, read_at, error)
                      : storage_handle_open(source.section, read_at, source.format, error);
    }
    CopySource copied = { reading != NULL ? storage_use_handle(reading) : earlier, inside };
    Progress told = { stat->size_bytes, progress, data };
    bool ok =
        (copied.handle != NULL
         && convert(&source, &copied, &target, storage_use_handle(writing), kib_s, &told, error))
        || q_prefix_error(error, "copying '%s' to '%s': ", from, to);
    if (snapshot != NULL && source.plugin->close_snapshot != NULL) {
        source.plugin->close_snapshot(source.section, source.name, snapshot);
    }
    return ok;
}

bool
storage_copy_in_use(StorageSet *set, const char *from, bool is_direct, const char *to,
                    int64_t kib_s, bool (*progress)(uint64_t done, uint64_t all, gpointer data),
                    gpointer data, GError **error)
{
    g_auto(Volume) source = { 0 }, target = { 0 };

    if (!open_for(set, from, STORAGE_CAN_COPY, NULL, "copied", &source, error)
        || !find(set, to, &target, error)) {
        return false;
    }
    g_autoptr(StorageVolume) stat = source.plugin->stat(source.section, source.name, error);
    g_autofree char *read_at =
        stat != NULL ? storage_open_path(set, from, NULL, NULL, error) : NULL;
    g_autofree char *write_at =
        read_at != NULL ? storage_open_path(set, to, NULL, NULL, error) : NULL;
    g_autoptr(StorageHandle) input =
        write_at != NULL ? storage_handle_at(set, from, read_at, error) : NULL;
    g_autoptr(StorageHandle) output =
        input != NULL ? storage_handle_at(set, to, write_at, error) : NULL;
    if (output == NULL) {
        return false;
    }
    Progress told = { stat->size_bytes, progress, data };
    CopySource reading = { input, .is_in_use = true, .is_direct = is_direct };
    return convert(&source, &reading, &target, output, kib_s, &told, error)
           || q_prefix_error(error, "copying '%s' to '%s': ", from, to);
}

bool
storage_send(StorageSet *set, const char *volid, const char *base, const char *snapshot, int fd,
             GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "sent", &volume, error)
           && (volume.plugin->send(volume.section, volume.name, base, snapshot, fd, error)
               || q_prefix_error(error, "sending '%s': ", volid));
}

bool
storage_receive(StorageSet *set, const char *volid, const char *base, const char *snapshot, int fd,
                GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "received", &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_OVERWRITE, error)
           && (volume.plugin->receive(volume.section, volume.name, base, snapshot, fd, error)
               || q_prefix_error(error, "receiving '%s': ", volid));
}

/* ------------------------------------------------------------------ stages */

bool
storage_check_send(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, error)
           && (volume.plugin->check_send == NULL
               || volume.plugin->check_send(volume.section, volume.name, error));
}

bool
storage_streams(StorageSet *set, const char *volid, const char *storage)
{
    g_auto(Volume) volume = { 0 };

    if (!find(set, volid, &volume, NULL) || !volume_can(&volume, STORAGE_CAN_REPLICATE, NULL)) {
        return false;
    }
    const QSection *there =
        storage != NULL ? storage_set_section(set, storage, NULL) : volume.section;
    if (there == NULL || !storage_section_streams(volume.section, volume.format, there)) {
        return false;
    }
    /* A pool that does not respond fails the stream later, and must not change the method. */
    g_autoptr(GError) fault = NULL;
    return storage_check_send(set, volid, &fault) || fault->code != Q_ERROR_UNSUPPORTED;
}

bool
storage_stage_begin(StorageSet *set, const char *volid, const char *base, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "received", &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)
           && (volume.plugin->stage->begin(volume.section, volume.name, base, error)
               || q_prefix_error(error, "making room beside '%s': ", volid));
}

bool
storage_stage_receive(StorageSet *set, const char *volid, const char *snapshot, int fd,
                      GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "received", &volume, error)
           && (volume.plugin->stage->receive(volume.section, volume.name, snapshot, fd, error)
               || q_prefix_error(error, "receiving '%s': ", volid));
}

bool
storage_stage_commit(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "received", &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)
           && (volume.plugin->stage->commit(volume.section, volume.name, error)
               || q_prefix_error(error, "applying the new replica of '%s': ", volid));
}

bool
storage_stage_drop(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Volume) volume = { 0 };

    return open_for(set, volid, STORAGE_CAN_REPLICATE, NULL, "received", &volume, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)
           && (volume.plugin->stage->drop(volume.section, volume.name, error)
               || q_prefix_error(error, "removing the incomplete replica of '%s': ", volid));
}

bool
storage_is_unwritten(StorageSet *set, const char *volid)
{
    g_auto(Volume) volume = { 0 };

    return find(set, volid, &volume, NULL) && volume.plugin->stage != NULL
           && volume.plugin->stage->is_unwritten != NULL
           && volume.plugin->stage->is_unwritten(volume.section, volume.name);
}

bool
storage_pass_on(StorageSet *set, const char *from, const char *base, const char *snapshot,
                const char *to, GError **error)
{
    g_auto(Volume) source = { 0 }, target = { 0 };

    return open_for(set, from, STORAGE_CAN_REPLICATE, NULL, "sent", &source, error)
           && find(set, to, &target, error)
           && deletion_gate_pass(set, NULL, to, DELETION_REPLICA, error)
           && (source.plugin->stage->pass_on(source.section, source.name, base, snapshot,
                                             target.name, error)
               || q_prefix_error(error, "giving snapshot '%s' of '%s' to '%s': ", snapshot, from,
                                 to));
}
