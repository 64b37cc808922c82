#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "storage/files/files_priv.h"
#include "storage/files/open.h"
#include "sys/space.h"

enum {
    FILE_MODE = 0640,
    PIPE_WAIT_MS = 200,
    WINDOW_BYTES = 8 * 1024 * 1024, /* handed to the disk at once */
    WINDOWS_IN_FLIGHT = 8,
};

struct FileStream {
    NfsFiles *nfs; /* NULL: @fd */
    struct nfsfh *file;
    int fd;
    bool is_regular;
    uint64_t offset;
    uint64_t submitted; /* bytes whose writeback has begun */
};

FileStream *
files_stream_of(int fd)
{
    FileStream *stream = g_new0(FileStream, 1);
    struct stat info;

    stream->fd = fd;
    stream->is_regular = fd >= 0 && fstat(fd, &info) == 0 && S_ISREG(info.st_mode);
    return stream;
}

static int
open_local(const char *root, const char *path, bool create, FileStream **result)
{
    /* Without O_NONBLOCK, opening a FIFO would wait. */
    int flags = create ? O_WRONLY | O_CREAT | O_EXCL : O_RDONLY | O_NONBLOCK | O_NOCTTY;
    struct stat info;

    if (!create && root == NULL && stat(path, &info) == 0 && !S_ISREG(info.st_mode)) {
        return S_ISDIR(info.st_mode) ? EISDIR : EINVAL; /* opening a device can have effects */
    }
    int fd = storage_open_beneath(root, path, flags, FILE_MODE);
    if (fd < 0) {
        return errno;
    }
    posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    *result = files_stream_of(fd);
    return 0;
}

int
files_stream_open(Files *files, const char *path, bool create, FileStream **stream)
{
    struct nfsfh *file = NULL;

    if (files->nfs == NULL) {
        return open_local(files->root, path, create, stream);
    }
    int failed = nfs_file_open(files->nfs, path, create, &file);
    if (failed == 0) {
        *stream = files_stream_of(-1);
        (*stream)->nfs = files->nfs;
        (*stream)->file = file;
    }
    return failed;
}

void
files_stream_close(FileStream *stream)
{
    if (stream == NULL) {
        return;
    }
    if (stream->nfs != NULL) {
        nfs_file_close(stream->nfs, stream->file);
    } else {
        close(stream->fd);
    }
    g_free(stream);
}

int
files_stream_read(FileStream *stream, void *into, size_t length, size_t *got)
{
    struct pollfd ready = { .fd = stream->fd, .events = POLLIN };
    ssize_t count;

    if (stream->nfs != NULL) {
        count = nfs_file_read(stream->nfs, stream->file, into, length, stream->offset);
    } else if (!stream->is_regular && poll(&ready, 1, PIPE_WAIT_MS) <= 0) {
        count = -EAGAIN;
    } else {
        count = read(stream->fd, into, length);
        count = count >= 0 ? count : errno == EINTR ? -EAGAIN : -errno;
    }
    if (count < 0) {
        return (int)-count;
    }
    stream->offset += (uint64_t)count;
    *got = (size_t)count;
    return 0;
}

/* Bounds the dirty pages, which would otherwise slow down the VMs' own writes. An error that the
 * wait reports is not reported again by fsync(). */
static int
write_behind(FileStream *stream)
{
    const uint64_t lag = (uint64_t)WINDOWS_IN_FLIGHT * WINDOW_BYTES;

    for (; stream->submitted + WINDOW_BYTES <= stream->offset; stream->submitted += WINDOW_BYTES) {
        sync_file_range(stream->fd, (off_t)stream->submitted, WINDOW_BYTES, SYNC_FILE_RANGE_WRITE);
        if (stream->submitted >= lag
            && sync_file_range(stream->fd, (off_t)(stream->submitted - lag), WINDOW_BYTES,
                               SYNC_FILE_RANGE_WAIT_BEFORE)
                   != 0
            && errno != ENOSYS && errno != EINVAL) {
            return errno;
        }
    }
    return 0;
}

/* A descriptor that was handed to us may be non-blocking. */
static ssize_t
write_some(FileStream *stream, const char *bytes, size_t length)
{
    if (stream->nfs != NULL) {
        int count = nfs_file_write(stream->nfs, stream->file, bytes, length, stream->offset);

        return count != 0 ? count : -EIO;
    }
    ssize_t count = write(stream->fd, bytes, length);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
        poll(&(struct pollfd){ .fd = stream->fd, .events = POLLOUT }, 1, PIPE_WAIT_MS);
        return 0;
    }
    return count >= 0 ? count : -errno;
}

bool
files_stream_has_room(FileStream *stream, size_t length, GError **error)
{
    struct statvfs fs;

    if (stream->nfs == NULL) {
        return q_space_check_fd(stream->fd, length, 0, error);
    }
    return nfs_files_room(stream->nfs, &fs) != 0
           || q_space_check_counted("the file on the NFS server",
                                    (uint64_t)fs.f_blocks * fs.f_frsize,
                                    (uint64_t)fs.f_bavail * fs.f_frsize, length, 0, error);
}

int
files_stream_write(FileStream *stream, const void *bytes, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t count = write_some(stream, (const char *)bytes + done, length - done);

        if (count < 0) {
            return (int)-count;
        }
        done += (size_t)count;
        stream->offset += (uint64_t)count;
    }
    return stream->is_regular ? write_behind(stream) : 0;
}

int
files_stream_sync(FileStream *stream)
{
    if (stream->nfs != NULL) {
        return nfs_file_sync(stream->nfs, stream->file);
    }
    return !stream->is_regular || fsync(stream->fd) == 0 ? 0 : errno;
}

/* NFS cannot rename without replacing, and some file systems have no hard links either. */
static int
rename_new(Files *files, const char *from, const char *to)
{
    const char *root = files->nfs == NULL ? files->root : NULL;
    g_auto(StoragePin) old = { 0 }, new = { 0 };
    int failed = storage_pin_entry(root, from, &old);

    failed = failed != 0 ? failed : storage_pin_entry(root, to, &new);
    if (failed != 0) {
        return failed;
    }
    if (files->nfs == NULL
        && renameat2(AT_FDCWD, old.path, AT_FDCWD, new.path, RENAME_NOREPLACE) == 0) {
        return 0;
    }
    if (files->nfs != NULL ? nfs_files_link(files->nfs, from, to) == 0
                           : link(old.path, new.path) == 0) {
        files_remove(files, from);
        return 0;
    }
    return files_exist(files, to) ? EEXIST : files_rename(files, from, to);
}

int
files_publish(Files *files, const char *from, const char *to)
{
    int failed = rename_new(files, from, to);

    if (failed != 0 || files->nfs != NULL) {
        return failed; /* an NFS server has stored the name when it responds */
    }
    return files_sync_name(files, to);
}

int
files_sync_name(Files *files, const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    int fd = storage_open_beneath(files->root, directory, O_RDONLY | O_DIRECTORY, 0);
    int failed = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL) ? 0 : errno;
    if (fd >= 0) {
        close(fd);
    }
    return failed;
}
