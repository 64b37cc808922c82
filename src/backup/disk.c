#include "backup/disk.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "backup/core/vma_header.h"
#include "backup/read_ahead.h"
#include "storage/files/open_volume.h"
#include "sys/space.h"

static_assert((int)VMA_CLUSTER_BYTES == (int)REPLICATION_BLOCK_BYTES);

enum {
    WRITEBACK_BYTES = 16 * 1024 * 1024,
    FORGET_BYTES = 16 * 1024 * 1024,
    RELEASE_BYTES = 1024 * 1024 * 1024, /* of one request */
    LONG_HOLE_BYTES = 1024 * 1024 * 1024
};

struct BackupDisk {
    ReplicationImage *image; /* NULL: @fd */
    int fd;
    uint64_t size;
    char *path;                    /* NULL: a running VM's */
    uint64_t unchecked_bytes;      /* see q_space_is_due() */
    uint64_t dirty_bytes;          /* written since writeback was last started */
    ReadAhead *ahead;              /* during a pass over @image */
    uint64_t forgotten;            /* the offset up to which it is */
    uint64_t hole_start, hole_end; /* of the last hole that a pass has found */
};

BackupDisk *
backup_disk_of(ReplicationImage *image)
{
    BackupDisk *disk = g_new0(BackupDisk, 1);

    disk->image = image;
    disk->fd = -1;
    disk->size = replication_image_size(image);
    return disk;
}

BackupDisk *
backup_disk_open(const char *path, const char *format, bool writable, GError **error)
{
    if (path[0] != '/' || strcmp(format, "raw") != 0) {
        ReplicationImage *image = replication_image_open(path, format, writable, error);
        BackupDisk *disk = image != NULL ? backup_disk_of(image) : NULL;

        if (disk != NULL) {
            disk->path = g_strdup(path);
        }
        return disk;
    }
    g_autoptr(BackupDisk) disk = g_new0(BackupDisk, 1);
    disk->fd = storage_open_volume(path, (writable ? O_WRONLY : O_RDONLY) | O_NOCTTY, NULL);
    off_t end = disk->fd >= 0 ? lseek(disk->fd, 0, SEEK_END) : -1;
    if (end < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
        return NULL;
    }
    disk->size = (uint64_t)end;
    disk->path = g_strdup(path);
    posix_fadvise(disk->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    return g_steal_pointer(&disk);
}

void
backup_disk_close(BackupDisk *disk)
{
    if (disk == NULL) {
        return;
    }
    read_ahead_free(disk->ahead);
    replication_image_close(disk->image);
    if (disk->fd >= 0) {
        close(disk->fd);
    }
    g_free(disk->path);
    g_free(disk);
}

uint64_t
backup_disk_size(const BackupDisk *disk)
{
    return disk->size;
}

ReplicationImage *
backup_disk_image(const BackupDisk *disk)
{
    return disk->image;
}

/* Where holes cannot be found, as on a device, everything is data. */
static void
map_file(const BackupDisk *disk, uint64_t first, size_t count, uint8_t *flags)
{
    memset(flags, 0, count);
    for (uint64_t cluster = first; cluster < first + count;) {
        off_t at = (off_t)(cluster * VMA_CLUSTER_BYTES), data = lseek(disk->fd, at, SEEK_DATA);

        if (data < 0 && errno == ENXIO) {
            return;
        }
        off_t hole = data >= 0 ? lseek(disk->fd, data, SEEK_HOLE) : -1;
        uint64_t from = (uint64_t)MAX(data, at) / VMA_CLUSTER_BYTES;
        uint64_t to = hole > data ? ((uint64_t)hole + VMA_CLUSTER_BYTES - 1) / VMA_CLUSTER_BYTES
                                  : first + count;

        cluster = MIN(to, first + count);
        if (from < cluster) {
            memset(flags + (from - first), REPLICATION_HAS_DATA, (size_t)(cluster - from));
        }
    }
}

static bool
map_image(BackupDisk *disk, uint64_t offset, size_t count, uint8_t *flags, GError **error)
{
    if (disk->hole_end <= offset) {
        disk->hole_start = offset;
        if (!replication_image_seek(disk->image, offset, REPLICATION_HAS_DATA, &disk->hole_end,
                                    error)) {
            return false;
        }
    }
    if (disk->hole_end < MIN(offset + count * VMA_CLUSTER_BYTES, disk->size)) {
        return replication_image_map(disk->image, offset, count, flags, error);
    }
    memset(flags, 0, count);
    return true;
}

bool
backup_disk_map(BackupDisk *disk, uint64_t first, size_t count, uint8_t *flags, GError **error)
{
    if (disk->image == NULL) {
        map_file(disk, first, count, flags);
    } else if (!map_image(disk, first * VMA_CLUSTER_BYTES, count, flags, error)) {
        return false;
    }
    if (disk->ahead != NULL) {
        read_ahead_plan(disk->ahead, first, count, flags);
    }
    return true;
}

bool
backup_disk_map_changed(BackupDisk *disk, uint64_t first, size_t count, uint8_t *flags,
                        GError **error)
{
    for (size_t at = 0, end; at < count; at = end + 1) {
        const uint8_t *unchanged = memchr(flags + at, 0, count - at);

        end = unchanged != NULL ? (size_t)(unchanged - flags) : count;
        if (end == at) {
            continue;
        }
        if (disk->image == NULL) {
            map_file(disk, first + at, end - at, flags + at);
        } else if (!replication_image_map(disk->image, (first + at) * VMA_CLUSTER_BYTES, end - at,
                                          flags + at, error)) {
            return false;
        }
        for (size_t i = at; i < end; i++) {
            flags[i] |= REPLICATION_CHANGED;
        }
    }
    if (disk->ahead != NULL) {
        read_ahead_plan(disk->ahead, first, count, flags);
    }
    return true;
}

void
backup_disk_release(BackupDisk *disk, uint64_t offset, uint64_t end)
{
    end = MIN(end, disk->size) / VMA_CLUSTER_BYTES * VMA_CLUSTER_BYTES;
    for (uint64_t at = MAX(offset, VMA_CLUSTER_BYTES); disk->image != NULL && at < end;
         at += RELEASE_BYTES) {
        replication_image_forget(disk->image, MIN(end - at, RELEASE_BYTES), at);
    }
}

void
backup_disk_begin_pass(BackupDisk *disk, bool deep)
{
    disk->ahead = disk->image != NULL ? read_ahead_new(disk->image, deep) : NULL;
    disk->forgotten = VMA_CLUSTER_BYTES;
    disk->hole_start = disk->hole_end = 0;
}

/* Long holes are left out: QEMU would take time by their length, and saves no data for them. */
void
backup_disk_passed(BackupDisk *disk, uint64_t offset)
{
    bool in_hole = offset > disk->hole_start && offset <= disk->hole_end
                   && disk->hole_end - disk->hole_start >= LONG_HOLE_BYTES;
    uint64_t passed = MIN(offset, disk->size) / VMA_CLUSTER_BYTES * VMA_CLUSTER_BYTES;
    uint64_t end = in_hole ? disk->hole_start : passed;

    if (disk->image != NULL && end > disk->forgotten
        && (end - disk->forgotten >= FORGET_BYTES || in_hole || offset >= disk->size)) {
        backup_disk_release(disk, disk->forgotten, end);
        disk->forgotten = end;
    }
    disk->forgotten = in_hole ? MAX(disk->forgotten, passed) : disk->forgotten;
}

void
backup_disk_end_pass(BackupDisk *disk)
{
    g_clear_pointer(&disk->ahead, read_ahead_free);
}

bool
backup_disk_read(BackupDisk *disk, void *buffer, size_t length, uint64_t offset, GError **error)
{
    size_t inside = offset < disk->size ? (size_t)MIN(length, disk->size - offset) : 0;

    memset((char *)buffer + inside, 0, length - inside);
    if (disk->ahead != NULL) {
        return read_ahead_take(disk->ahead, buffer, inside, offset, error);
    }
    if (disk->image != NULL) {
        return replication_image_read(disk->image, buffer, inside, offset, error);
    }
    for (size_t done = 0; done < inside;) {
        ssize_t got = pread(disk->fd, (char *)buffer + done, inside - done, (off_t)(offset + done));

        if (got <= 0) {
            return q_set_error_errno(error, got < 0 ? errno : EIO, "cannot read the disk");
        }
        done += (size_t)got;
    }
    return true;
}

static bool
write_file(BackupDisk *disk, const char *bytes, size_t length, uint64_t offset, GError **error)
{
    for (size_t done = 0; done < length;) {
        ssize_t written = pwrite(disk->fd, bytes + done, length - done, (off_t)(offset + done));

        if (written < 0 && errno != EINTR) {
            return q_set_error_errno(error, errno, "cannot write the disk");
        }
        done += (size_t)MAX(written, 0);
    }
    /* The disk works meanwhile, and little is left for the flush. */
    disk->dirty_bytes += length;
    if (disk->dirty_bytes >= WRITEBACK_BYTES) {
        sync_file_range(disk->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        disk->dirty_bytes = 0;
    }
    return true;
}

static bool
zero_file(BackupDisk *disk, size_t length, uint64_t offset, GError **error)
{
    static const char zeros[VMA_CLUSTER_BYTES];
    bool ok = true;

    if (fallocate(disk->fd, FALLOC_FL_ZERO_RANGE, (off_t)offset, (off_t)length) == 0) {
        return true;
    }
    for (size_t done = 0; ok && done < length; done += sizeof zeros) {
        ok = write_file(disk, zeros, MIN(length - done, sizeof zeros), offset + done, error);
    }
    return ok;
}

bool
backup_disk_write(BackupDisk *disk, const void *bytes, size_t length, uint64_t offset,
                  GError **error)
{
    if (bytes != NULL && q_space_is_due(&disk->unchecked_bytes, length)
        && !q_space_check(disk->path, length, disk->size - MIN(offset + length, disk->size),
                          error)) {
        return false;
    }
    if (disk->image != NULL) {
        return bytes != NULL ? replication_image_write(disk->image, bytes, length, offset, error)
                             : replication_image_zero(disk->image, length, offset, error);
    }
    return bytes != NULL ? write_file(disk, bytes, length, offset, error)
                         : zero_file(disk, length, offset, error);
}

bool
backup_disk_flush(BackupDisk *disk, GError **error)
{
    if (disk->image != NULL) {
        return replication_image_flush(disk->image, error);
    }
    return fsync(disk->fd) == 0 || q_set_error_errno(error, errno, "cannot write the disk");
}
