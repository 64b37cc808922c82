#include "replication/target/receive_write.h"
#include <errno.h>
#include <fcntl.h>
#include <stdckdint.h>
#include <string.h>
#include <unistd.h>
#include "guest/volume/image_locks.h"
#include "replication/target/receive_priv.h"
#include "storage/files/open_volume.h"
#include "sys/space.h"

/*
 * Raw images are written with O_DIRECT, and all others through qemu-nbd. The page cache takes the
 * writes that are unaligned, and small ones that share a flush: the disk then gets those at once,
 * instead of one after the other. Linux keeps both kinds coherent, also with other processes,
 * because no two of them are in flight at the same time.
 */

enum {
    ALIGN_BYTES = 4096,
    LARGE_BYTES = 256 * 1024,
    CACHED_MAX_BYTES = 16 * 1024 * 1024,
    DEVICE_CHECK_MS = 1000,
};

/* Checks the space of a device in a thread, because that runs `zfs get`. */
typedef struct {
    const char *path;
    GThread *thread;
    GMutex mutex; /* for all below */
    GCond changed;
    bool has_verdict, is_due, must_exit;
    GError *verdict; /* NULL: there is space */
} SpaceMonitor;

typedef struct {
    int fd, direct_fd; /* of a raw image; -1: not open */
    int lock_fd;       /* excludes other writers; -1: not locked */
    bool dirty;
    uint64_t cached_bytes;
    SpaceMonitor *space; /* (nullable) */
} Target;

struct ReplicaWriter {
    GPtrArray *volumes;
    Target *targets;
    char *aligned; /* (nullable): REPLICATION_PAYLOAD_MAX bytes */
};

/* ------------------------------------------------------------------ space */

static gpointer
monitor_space(gpointer data)
{
    SpaceMonitor *space = data;

    g_mutex_lock(&space->mutex);
    while (!space->must_exit) {
        if (space->is_due) {
            GError *verdict = NULL;

            space->is_due = false;
            g_mutex_unlock(&space->mutex);
            (void)q_space_check(space->path, REPLICATION_PAYLOAD_MAX, 0, &verdict);
            g_mutex_lock(&space->mutex);
            g_clear_error(&space->verdict);
            space->verdict = verdict;
            space->has_verdict = true;
            g_cond_broadcast(&space->changed);
        }
        int64_t end_us = g_get_monotonic_time() + DEVICE_CHECK_MS * G_TIME_SPAN_MILLISECOND;
        while (!space->must_exit && g_cond_wait_until(&space->changed, &space->mutex, end_us)) {
        }
    }
    g_mutex_unlock(&space->mutex);
    return NULL;
}

static SpaceMonitor *
space_monitor_new(const char *path)
{
    SpaceMonitor *space = g_new(SpaceMonitor, 1);

    *space = (SpaceMonitor){ .path = path, .is_due = true };
    g_mutex_init(&space->mutex);
    g_cond_init(&space->changed);
    space->thread = g_thread_new("space", monitor_space, space);
    return space;
}

static void
space_monitor_free(SpaceMonitor *space)
{
    g_mutex_lock(&space->mutex);
    space->must_exit = true;
    g_cond_broadcast(&space->changed);
    g_mutex_unlock(&space->mutex);
    g_thread_join(space->thread);
    g_mutex_clear(&space->mutex);
    g_cond_clear(&space->changed);
    g_clear_error(&space->verdict);
    g_free(space);
}

/* For a file this is one statvfs() for each MiB. */
static bool
check_space(Volume *volume, const Target *target, uint64_t bytes, GError **error)
{
    SpaceMonitor *space = target->space;

    if (space == NULL) {
        return !q_space_is_due(&volume->unchecked_bytes, bytes)
               || q_space_check(volume->path, bytes, 0, error);
    }
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&space->mutex);
    while (!space->has_verdict) { /* else each retry of a session would fill the pool further */
        g_cond_wait(&space->changed, &space->mutex);
    }
    space->is_due = true;
    if (space->verdict != NULL) {
        g_propagate_error(error, g_error_copy(space->verdict));
    }
    return space->verdict == NULL;
}

/* ------------------------------------------------------------------ raw images */

static bool
open_raw(const Volume *volume, Target *target, GError **error)
{
    if (target->fd >= 0) {
        return true;
    }
    target->fd = storage_open_volume(volume->path, O_RDWR, NULL);
    if (target->fd < 0) {
        return q_set_error_errno(error, errno, "cannot open '%s'", volume->path);
    }
    target->direct_fd = storage_open_volume(volume->path, O_WRONLY | O_DIRECT, NULL); /* may fail */
    return true;
}

/* Returns: 0, or an errno */
static int
write_all(int fd, const char *data, uint64_t length, uint64_t offset)
{
    for (uint64_t done = 0; done < length;) {
        ssize_t written = pwrite(fd, data + done, length - done, (off_t)(offset + done));

        if (written == 0 || (written < 0 && errno != EINTR)) {
            return written < 0 ? errno : ENOSPC;
        }
        done += (uint64_t)MAX(written, 0);
    }
    return 0;
}

static const char *
align_data(ReplicaWriter *writer, const char *data, uint64_t length)
{
    if ((uintptr_t)data % ALIGN_BYTES == 0) {
        return data;
    }
    if (writer->aligned == NULL) {
        writer->aligned = g_aligned_alloc(REPLICATION_PAYLOAD_MAX, 1, ALIGN_BYTES);
    }
    return memcpy(writer->aligned, data, length);
}

static bool
write_raw(ReplicaWriter *writer, const Volume *volume, Target *target,
          const ReplicationMessage *message, GError **error)
{
    const char *data = g_bytes_get_data(message->payload, NULL);
    uint64_t length = message->length, offset = message->offset;
    int code = EINVAL;

    if (target->direct_fd >= 0 && (length | offset) % ALIGN_BYTES == 0
        && length <= REPLICATION_PAYLOAD_MAX && (!target->dirty || length >= LARGE_BYTES)) {
        code = write_all(target->direct_fd, align_data(writer, data, length), length, offset);
    }
    if (code == EINVAL) { /* also if the storage needs a greater alignment */
        code = write_all(target->fd, data, length, offset);
        target->cached_bytes += MAX(length, ALIGN_BYTES);
    }
    return code == 0 || q_set_error_errno(error, code, "cannot write to '%s'", volume->path);
}

/* Blocks that read as zero are not written, so the image does not grow. */
static bool
overwrite_with_zeroes(Volume *volume, Target *target, uint64_t offset, uint64_t end, GError **error)
{
    g_autofree char *zeroes = offset < end ? g_malloc0(REPLICATION_BLOCK_BYTES) : NULL;
    g_autofree char *found = offset < end ? g_malloc(REPLICATION_BLOCK_BYTES) : NULL;

    while (offset < end) {
        uint64_t length =
            MIN(end - offset, REPLICATION_BLOCK_BYTES - (offset % REPLICATION_BLOCK_BYTES));
        bool is_zero = pread(target->fd, found, length, (off_t)offset) == (ssize_t)length
                       && memcmp(found, zeroes, length) == 0;

        if (!is_zero && !check_space(volume, target, length, error)) {
            return false;
        }
        int code = is_zero ? 0 : write_all(target->fd, zeroes, length, offset);
        if (code != 0) {
            return q_set_error_errno(error, code, "cannot write to '%s'", volume->path);
        }
        target->cached_bytes += length;
        offset += length;
    }
    return true;
}

/* A device accepts a hole only if that reads as zero (fallocate(2)), and only of whole sectors. */
static bool
zero_raw(Volume *volume, Target *target, uint64_t offset, uint64_t end, GError **error)
{
    uint64_t first = (offset + ALIGN_BYTES - 1) / ALIGN_BYTES * ALIGN_BYTES;
    uint64_t last = end / ALIGN_BYTES * ALIGN_BYTES;

    if (first < last
        && fallocate(target->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)first,
                     (off_t)(last - first))
               == 0) {
        return overwrite_with_zeroes(volume, target, offset, first, error)
               && overwrite_with_zeroes(volume, target, last, end, error);
    }
    return overwrite_with_zeroes(volume, target, offset, end, error);
}

static bool
flush_raw(const Volume *volume, Target *target, GError **error)
{
    if (fdatasync(target->fd) != 0) {
        return q_set_error_errno(error, errno, "cannot write '%s' to disk", volume->path);
    }
    if (target->cached_bytes >= CACHED_MAX_BYTES) {
        posix_fadvise(target->fd, 0, 0, POSIX_FADV_DONTNEED);
        target->cached_bytes = 0;
    }
    return true;
}

/* ------------------------------------------------------------------ the writer */

static Target
target_of(const Volume *volume)
{
    return (Target){
        .fd = -1,
        .direct_fd = -1,
        .lock_fd = -1,
        .space = q_space_check_is_slow(volume->path) ? space_monitor_new(volume->path) : NULL,
    };
}

void
replica_writer_extend(ReplicaWriter *writer)
{
    guint last = writer->volumes->len - 1;

    writer->targets = g_renew(Target, writer->targets, last + 1);
    writer->targets[last] = target_of(writer->volumes->pdata[last]);
}

ReplicaWriter *
replica_writer_new(GPtrArray *volumes)
{
    ReplicaWriter *writer = g_new(ReplicaWriter, 1);

    *writer = (ReplicaWriter){ .volumes = volumes, .targets = g_new(Target, volumes->len) };
    for (guint i = 0; i < volumes->len; i++) {
        writer->targets[i] = target_of(volumes->pdata[i]);
    }
    return writer;
}

/* While a device is open with O_EXCL, neither it nor its partitions can be mounted. Only that
 * descriptor can always punch a hole, so it is the one that writes. The host may have claimed the
 * device without using it, as when it has activated the guest's own LVM. */
static void
claim_device(const Volume *volume, Target *target)
{
    bool is_raw_device = S_ISBLK(volume->noted.st_mode) && strcmp(volume->format, "raw") == 0;
    int fd = is_raw_device && open_raw(volume, target, NULL)
                 ? open(volume->path, O_RDWR | O_EXCL | O_CLOEXEC)
                 : -1;

    if (fd >= 0) {
        close(target->fd);
        target->fd = fd;
    }
}

void
replica_writer_lock(ReplicaWriter *writer)
{
    for (guint i = 0; i < writer->volumes->len; i++) {
        const Volume *volume = writer->volumes->pdata[i];

        writer->targets[i].lock_fd = image_exclude_writers(volume->path);
        claim_device(volume, &writer->targets[i]);
    }
}

static void
unlock(Target *target)
{
    if (target->lock_fd >= 0) {
        close(target->lock_fd);
        target->lock_fd = -1;
    }
}

void
replica_writer_free(ReplicaWriter *writer)
{
    if (writer == NULL) {
        return;
    }
    for (guint i = 0; i < writer->volumes->len; i++) {
        Target *target = &writer->targets[i];

        if (target->fd >= 0) {
            close(target->fd);
        }
        if (target->direct_fd >= 0) {
            close(target->direct_fd);
        }
        unlock(target);
        g_clear_pointer(&target->space, space_monitor_free);
    }
    g_aligned_free(writer->aligned);
    g_free(writer->targets);
    g_free(writer);
}

static bool
write_through_qemu(Volume *volume, Target *target, const ReplicationMessage *message,
                   GError **error)
{
    if (volume->image == NULL) {
        unlock(target); /* qemu-nbd takes its own lock on such a format */
        volume->image = replication_image_open(volume->path, volume->format, true, error);
    }
    if (volume->image == NULL) {
        return false;
    }
    return message->kind == REPLICATION_DATA
               ? replication_image_write(volume->image, g_bytes_get_data(message->payload, NULL),
                                         message->length, message->offset, error)
               : replication_image_zero(volume->image, message->length, message->offset, error);
}

bool
replica_writer_write(ReplicaWriter *writer, const ReplicationMessage *message, GError **error)
{
    Volume *volume =
        message->volume < writer->volumes->len ? writer->volumes->pdata[message->volume] : NULL;
    bool has_data = message->kind == REPLICATION_DATA;
    uint64_t end = 0;

    if (volume == NULL || ckd_add(&end, message->offset, message->length) || end > volume->size) {
        return q_set_error(error, Q_ERROR_INVALID, "a write is outside of the VM's volumes");
    }
    Target *target = &writer->targets[message->volume];
    bool is_raw = volume->path[0] == '/' && strcmp(volume->format, "raw") == 0;
    if (message->length == 0) {
        return true;
    }
    if ((has_data && !check_space(volume, target, message->length, error))
        || (is_raw && !open_raw(volume, target, error))) {
        return false;
    }
    write_stamp_begin(volume->stamp);
    bool written = !is_raw    ? write_through_qemu(volume, target, message, error)
                   : has_data ? write_raw(writer, volume, target, message, error)
                              : zero_raw(volume, target, message->offset, end, error);
    write_stamp_end(volume->stamp);
    target->dirty = is_raw || volume->image != NULL;
    return written;
}

bool
replica_writer_flush(ReplicaWriter *writer, GError **error)
{
    for (guint i = 0; i < writer->volumes->len; i++) {
        const Volume *volume = writer->volumes->pdata[i];
        Target *target = &writer->targets[i];

        if (target->dirty
            && !(target->fd >= 0 ? flush_raw(volume, target, error)
                                 : replication_image_flush(volume->image, error))) {
            return false;
        }
        target->dirty = false;
    }
    return true;
}
