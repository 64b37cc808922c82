#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "block/image_seal.h"
#include "guest/volume/image_locks.h"
#include "guest/volume/release.h"
#include "replication/replica/damaged.h"
#include "replication/target/receive_priv.h"
#include "replication/target/repair_backup.h"
#include "storage/files/handle.h"
#include "storage/files/open_volume.h"
#include "storage/volume/allocate.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/fork.h"
#include "storage/volume/volume.h"
#include "sys/log.h"
#include "sys/process.h"

/* What the volumes of a copy are written to: images made or fitted before it comes. */

#define WIDE_TABLES_FROM_BYTES ((uint64_t)256 << 30)

enum { FORMAT_MS = 20000 };

/* The image as it is, or an empty one of the right name and form. */
bool
receive_make_image(Receiver *receiver, Volume *volume, GError **error)
{
    g_autofree char *storage = g_strndup(volume->volid, strcspn(volume->volid, ":"));
    g_autofree char *name = g_path_get_basename(strchr(volume->volid, ':') + 1);
    g_autofree char *made =
        storage_alloc_replica(receiver->set, receiver->cfs, storage, receiver->vmid, name,
                              volume->format, volume->size, error);

    volume->is_new = made != NULL;
    return made != NULL;
}

/* The disk has grown since: changes beyond the end of a device could not be put into place. What is
 * in it stays the complete copy. */
static bool
grow_copy(Receiver *receiver, const Volume *volume, GError **error)
{
    g_autoptr(StorageVolume) there = storage_volume_stat(receiver->set, volume->volid, error);
    bool as_left = replica_is_as_left(receiver->replica, volume->volid, volume->path);

    if (there == NULL || there->size_bytes >= volume->size) {
        return there != NULL;
    }
    if (!storage_resize(receiver->set, receiver->cfs, volume->volid, volume->size, error)
        || !replication_image_seal(volume->path, error)) {
        return false;
    }
    if (as_left) {
        replica_mark_image(receiver->replica, volume->volid, volume->path);
    }
    return replica_write(receiver->replica, error);
}

/* What is there to go on from has the size that the guest sees now. */
static bool
fit_image(Receiver *receiver, Volume *volume, GError **error)
{
    g_autoptr(StorageVolume) there = storage_volume_stat(receiver->set, volume->volid, error);

    if (there == NULL) {
        return false;
    }
    if (there->size_bytes > volume->size) {
        /* A fork of diverged data saves the space and the traffic of a new image. */
        return storage_fork_shrink(receiver->set, volume->volid, volume->size, NULL)
               || (guest_free_volume(receiver->set, receiver->cfs, receiver->vmid, volume->volid,
                                     error)
                   && receive_make_image(receiver, volume, error));
    }
    return there->size_bytes == volume->size
           || storage_resize(receiver->set, receiver->cfs, volume->volid, volume->size, error);
}

/* An image of the complete copy cannot be used: the others stay, this one comes in full. */
static bool
forget_image(Receiver *receiver, Volume *volume, GError **error)
{
    volume->known = false;
    volume->base = NULL;
    receiver->is_other = true;
    replica_lose(receiver->replica, volume->volid);
    return replica_write(receiver->replica, error);
}

/* An image that comes as a file: whatever was there of it is of no use. From here on it is taken
 * for what it is, bytes, which read as zero. */
static bool
make_file(Receiver *receiver, Volume *volume, bool there, GError **error)
{
    if ((volume->known && !forget_image(receiver, volume, error))
        || (!there && !receive_make_image(receiver, volume, error))) {
        return false;
    }
    g_autoptr(StorageHandle) file = storage_handle_for(volume->path, "raw", error);
    if (file == NULL) {
        return false;
    }
    const char *path = storage_handle_address(file);
    if (truncate(path, 0) != 0 || truncate(path, (off_t)volume->file_bytes) != 0) {
        return q_set_error_errno(error, errno, "'%s'", volume->path);
    }
    g_free(volume->format);
    volume->format = g_strdup("raw");
    return true;
}

/* A snapshot stream creates its own image. The stage is recorded first, so that the next run can
 * remove it, or resume it if it is a first transfer. */
static bool
expect_snapshots(Receiver *receiver, Volume *volume, bool there, GError **error)
{
    if (volume->first == NULL) {
        replica_stage(receiver->replica, volume->volid, "");
    }
    return volume->known && !there ? forget_image(receiver, volume, error)
                                   : replica_write(receiver->replica, error);
}

static bool
prepare_image(Receiver *receiver, Volume *volume, GError **error)
{
    bool there;

    if (!replica_find(receiver->set, volume->volid, &there, error)
        || !deletion_gate_pass(receiver->set, receiver->cfs, volume->volid,
                               volume->file_bytes > 0 ? DELETION_OVERWRITE : DELETION_REPLICA,
                               error)) {
        return false;
    }
    unlink(volume->changes); /* of a run that was dropped while the storage was away */
    if (there && volume->known) {
        repair_backup_save(receiver->cfs, receiver->job, volume->volid, volume->path,
                           volume->format);
    }
    if (volume->offered != NULL && !receive_weigh_offer(receiver, volume, there, error)) {
        return false;
    }
    if (volume->offered != NULL) {
        return expect_snapshots(receiver, volume, there, error);
    }
    if (volume->file_bytes > 0) {
        return make_file(receiver, volume, there, error);
    }
    /* A run without changes does not open the image. */
    if (there && damaged_has_bad_header(receiver->set, volume->volid)) {
        return q_set_error(error, Q_ERROR_IO, "its qcow2 header is damaged");
    }
    if (there && volume->known
        && !replica_is_as_left(receiver->replica, volume->volid, volume->path)) {
        q_notice("VM %u: the replica of '%s' was modified; comparing it in full", receiver->vmid,
                 volume->volid);
        receiver->is_other = true;
    }
    if (there) {
        return volume->known ? grow_copy(receiver, volume, error)
                             : fit_image(receiver, volume, error);
    }
    if (volume->known) {
        q_warn("VM %u: replica of '%s' is missing, starting a full sync", receiver->vmid,
               volume->volid);
    }
    if (storage_streams(receiver->set, volume->volid, NULL)) {
        storage_stage_drop(receiver->set, volume->volid, NULL); /* an unfinished first transfer */
    }
    return (!volume->known || forget_image(receiver, volume, error))
           && receive_make_image(receiver, volume, error);
}

static bool
check_unlocked(const Receiver *receiver, const Volume *volume, ImageLockers lockers, GError **error)
{
    g_autofree char *tool = image_lock_tool(volume->path, lockers);
    g_autofree char *vm = image_lock_other_vm(volume->path, lockers, receiver->vmid);

    return (tool == NULL && vm == NULL)
           || q_set_error(error, Q_ERROR_BUSY, "%s on node '%s' has locked the replica '%s'; %s",
                          tool != NULL ? tool : vm, cfs_client_node(receiver->cfs), volume->path,
                          tool != NULL ? "end that program" : "detach the disk from that VM");
}

bool
receive_check_unlocked(const Receiver *receiver, bool vm_follows, GError **error)
{
    bool is_sync = receiver->mode == RECEIVE_SESSION || receiver->mode == RECEIVE_RESYNC;

    for (guint i = 0; (vm_follows || is_sync) && i < receiver->volumes->len; i++) {
        if (!check_unlocked(receiver, receiver->volumes->pdata[i],
                            vm_follows ? IMAGE_ANY_LOCKER : IMAGE_WRITER, error)) {
            return false;
        }
    }
    return true;
}

bool
receive_prepare_images(Receiver *receiver, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        if (!prepare_image(receiver, volume, error)) {
            return q_prefix_error(error, "replica of '%s': ", volume->volid);
        }
    }
    return true;
}

/* Changes to a complete copy are written beside it. Applying them takes a step for each L2 table
 * that the file could have. With these clusters one covers 4 GiB, and a block still needs no data
 * of the backing file. */
static bool
make_overlay(const Volume *volume, const char *path, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, volume->size);
    const char *layout =
        volume->size >= WIDE_TABLES_FROM_BYTES ? "-ocluster_size=256k,extended_l2=on" : NULL;
    const char *const argv[] = { "qemu-img", "create",       "-q", "-f",         "qcow2",
                                 "-F",       volume->format, "-b", volume->path, path,
                                 size,       layout,         NULL };
    QRunOptions options = { .timeout_ms = FORMAT_MS };
    int fd = storage_open_volume(path, O_WRONLY | O_CREAT, error);

    if (fd < 0) {
        return false;
    }
    close(fd);
    g_autoptr(StorageHandle) base = storage_handle_for(volume->path, volume->format, error);
    g_autoptr(StorageHandle) overlay = base != NULL ? storage_handle_for(path, "raw", error) : NULL;
    return overlay != NULL && storage_handle_run(argv, &options, base, overlay, NULL, error);
}

bool
receive_is_staged(const Receiver *receiver, const Volume *volume)
{
    return volume->known
           && (receiver->mode == RECEIVE_STAGED
               || (receiver->mode == RECEIVE_RESYNC && volume->has_shrunk));
}

ReplicationImage *
receive_open_image(const Receiver *receiver, Volume *volume, GError **error)
{
    bool beside = receive_is_staged(receiver, volume);
    g_autoptr(GError) cause = NULL;

    if (volume->image == NULL && beside && !make_overlay(volume, volume->changes, error)) {
        return NULL;
    }
    if (volume->image == NULL) {
        volume->image = replication_image_open(beside ? volume->changes : volume->path,
                                               beside ? "qcow2" : volume->format, true, &cause);
    }
    if (volume->image == NULL && check_unlocked(receiver, volume, IMAGE_ANY_LOCKER, error)) {
        q_propagate_error(error, &cause);
    }
    /* qemu-nbd shares a raw image with other writers. */
    if (volume->image != NULL && receive_mode_has_undo(receiver->mode) && !beside
        && !volume->has_lock) {
        volume->lock_fd = image_exclude_writers(volume->path);
        volume->has_lock = volume->lock_fd >= 0;
    }
    return volume->image;
}
