#include "ops/vm/restore_overlay.h"
#include <string.h>
#include "backup/restic/reader.h"
#include "block/image.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/device/resources.h"
#include "guest/volume/live_restore.h"
#include "sys/space.h"
#include "sys/stop.h"

enum {
    CREATE_MS = 60000,
    CLUSTER_MIN_BYTES = 64 << 10,
    CLUSTER_MAX_BYTES = RESTIC_SMALL_CHUNK_BYTES,
    CLUSTERS_MAX = 4 << 20, /* QEMU's default cache holds the tables of that many */
};

/* The firmware's variables and the TPM's state are small, and QEMU cannot copy to a read-only
 * drive. */
bool
restore_overlay_is_wanted(const VmRestorePlan *plan, const RestoreDisk *disk)
{
    g_autoptr(GuestDrive) drive =
        plan->live != NULL && !q_is_word_of("efidisk0 tpmstate0", disk->key)
            ? guest_drive_parse(disk->key, guest_get(plan->section, disk->key), NULL)
            : NULL;

    return drive != NULL
           && (plan->live->is_rehearsal || !q_property_bool(drive->options, "ro", false));
}

/* A local directory has room for images. A shared one can be changed by other hosts. */
static bool
make_directory(VmRestorePlan *plan, const char *id, GError **error)
{
    Storage *storage = id != NULL ? storage_get(plan->set, id, error) : NULL;

    if (id != NULL && (storage == NULL || !storage_activate(storage, error))) {
        return false;
    }
    g_autofree char *images =
        storage != NULL && !storage_is_shared(storage)
            ? storage_section_folder(storage_set_section(plan->set, id, NULL), "images")
            : NULL;
    return live_restore_make_directory(plan->live, images, error)
           && (q_space_check(plan->live->directory, 1, 0, error)
               || q_prefix_error(error, "no space for the VM's writes: "));
}

static bool
create_image(const char *path, uint64_t size_bytes, GError **error)
{
    uint64_t cluster_bytes = CLUSTER_MIN_BYTES;

    while (cluster_bytes < CLUSTER_MAX_BYTES && size_bytes / cluster_bytes > CLUSTERS_MAX) {
        cluster_bytes *= 2;
    }
    g_autofree char *options = g_strdup_printf(
        "cluster_size=%" G_GUINT64_FORMAT ",size=%" G_GUINT64_FORMAT, cluster_bytes, size_bytes);
    const char *const argv[] = { "qemu-img", "create", "-f", "qcow2", "-o", options, path, NULL };
    g_autofree char *output = NULL;
    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = CREATE_MS }, &output, error);
}

/* QEMU then neither reads these ranges from the backup, nor allocates them in the volume. */
static bool
mark_zeros(const char *path, const ResticDisk *disk, GError **error)
{
    g_autoptr(ReplicationImage) image = replication_image_open(path, "qcow2", true, error);
    size_t count = restic_disk_chunks(disk);

    for (size_t first = 0, end; image != NULL && first < count; first = end + 1) {
        for (end = first; end < count && !restic_disk_has_data(disk, end);) {
            end++;
        }
        uint64_t from = (uint64_t)first * disk->chunk_bytes;
        uint64_t to = MIN((uint64_t)end * disk->chunk_bytes, replication_image_size(image));
        if (q_stop_take()) {
            return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
        }
        if (from < to && !replication_image_zero(image, to - from, from, error)) {
            return false;
        }
    }
    return image != NULL && replication_image_flush(image, error);
}

static void
name_overlay(VmRestorePlan *plan, const char *key, const char *path, uint64_t size_bytes)
{
    guest_volume_moved(plan->contents->config, key, path, size_bytes);
    g_autoptr(QPropertyString) drive = guest_get_properties(plan->section, key, NULL);
    q_property_set(drive, "format", "qcow2");
    g_autofree char *text = q_property_string_text(drive);
    guest_set(plan->section, key, text);
}

/* Returns: the space that the copy of @source still needs in @volume */
static uint64_t
missing_bytes(const ResticDisk *source, const StorageVolume *volume)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < restic_disk_chunks(source); i++) {
        bytes += restic_disk_has_data(source, i) ? restic_disk_chunk_length(source, i) : 0;
    }
    return bytes - MIN(bytes, volume->used_bytes);
}

/* The VM would run from its backup for ever. ZFS and btrfs may compress, so only the copy tells. */
static bool
check_fits(VmRestorePlan *plan, const RestoreDisk *disk, uint64_t bytes, const char *volume,
           GError **error)
{
    const QSection *section = storage_set_section(plan->set, disk->storage, NULL);
    g_autofree char *path = storage_path(plan->set, volume, NULL, NULL, NULL, NULL);

    if (path == NULL || section == NULL || q_is_word_of("zfspool btrfs", q_section_type(section))) {
        return true;
    }
    if (plan->pending_bytes == NULL) {
        plan->pending_bytes = json_object_new();
    }
    bytes += (uint64_t)q_json_int(plan->pending_bytes, disk->storage, 0);
    json_object_set_int_member(plan->pending_bytes, disk->storage, (int64_t)bytes);
    return q_space_check(path, bytes, 0, error) || q_prefix_error(error, "%s: ", disk->key);
}

bool
restore_overlay_add(VmRestorePlan *plan, const RestoreDisk *disk, const char *volume,
                    GError **error)
{
    LiveRestore *live = plan->live;
    const ResticDisk *source =
        restic_reader_skip(backup_archive_restic(plan->archive), disk->device);
    g_autoptr(StorageVolume) stat =
        volume != NULL ? storage_volume_stat(plan->set, volume, error) : NULL;

    if ((volume != NULL
         && (stat == NULL || !check_fits(plan, disk, missing_bytes(source, stat), volume, error)))
        || (live->directory == NULL && !make_directory(plan, disk->storage, error))) {
        return false;
    }
    if (strcmp(source->key, disk->key) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "%s: the backup has that disk as '%s'",
                           disk->key, source->key);
    }
    /* A mirror needs equal sizes, and a storage may round a volume up. */
    uint64_t size_bytes = stat != NULL ? stat->size_bytes : source->size_bytes;
    g_autofree char *path = live_restore_overlay(live, disk->key);
    if (!create_image(path, size_bytes, error) || !mark_zeros(path, source, error)
        || !replication_image_sync(live->directory, error)) {
        return q_prefix_error(error, "%s: cannot create the overlay: ", disk->key);
    }
    if (volume == NULL) {
        name_overlay(plan, disk->key, path, size_bytes);
    }
    g_ptr_array_add(live->drives, g_strdup(disk->key));
    g_ptr_array_add(live->volumes, guest_volume_of(plan->section, disk->key));
    return true;
}

/* A hook script may create what is missing. */
static bool
check_can_start(CfsClient *cfs, const VmRestorePlan *plan, GError **error)
{
    if (guest_get(plan->section, "hookscript") != NULL) {
        return true;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(plan->contents->config, plan->args.vmid);
    g_autoptr(GuestNode) node = guest_node_probe(cfs, plan->set, needs);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, true);
    g_autofree char *why = guest_obstacles_text(obstacles, true);

    return why == NULL || q_set_error(error, Q_ERROR_IO, "it cannot start on this node: %s", why);
}

bool
restore_overlay_lock(CfsClient *cfs, VmRestorePlan *plan, GPtrArray *obsolete, GError **error)
{
    LiveRestore *live = plan->live;

    if (!check_can_start(cfs, plan, error)
        || (live->directory == NULL && !make_directory(plan, NULL, error))) {
        return false;
    }
    for (guint i = 0; i < obsolete->len; i++) {
        if (!guest_volume_is_internal(obsolete->pdata[i])) {
            guest_keep_volume(plan->contents->config, obsolete->pdata[i], live->vmid);
            g_ptr_array_add(live->replaced, g_ptr_array_steal_index(obsolete, i--));
        }
    }
    guest_set(plan->section, "lock",
              live->is_rehearsal ? GUEST_LOCK_REHEARSAL : GUEST_LOCK_LIVE_RESTORE);
    g_autofree char *storage = g_strndup(live->backup, strcspn(live->backup, ":"));
    guest_set(plan->section, GUEST_RESTORE_STORAGE, storage);
    return true;
}
