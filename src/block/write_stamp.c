#include "block/write_stamp.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "block/image_seal.h"
#include "storage/open_volume.h"

#define NS_PER_S G_GINT64_CONSTANT(1000000000)

/* A write sets the time when it begins. After SIGKILL in a write, that time is not known. A write
 * that was delayed for longer counts as an edit, unless a reader has seen it hang. */
#define WRITE_DELAY_NS (NS_PER_S / 10)

typedef struct {
    int64_t until_ns; /* none of our writes has a later time; 0: not known */
    int32_t is_writing, is_edited;
} Shared;

struct WriteStamp {
    int fd; /* locked */
    int image_fd;
    volatile Shared *shared;
};

static volatile Shared *volatile writing; /* (nullable) */

bool
write_stamp_is_possible(const char *image)
{
    static const uint32_t types[] = { EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                      ZFS_MAGIC,        TMPFS_MAGIC,     OVERLAYFS_SUPER_MAGIC };
    struct statfs system;
    bool is_known = statfs(image, &system) == 0;

    for (size_t i = 0; is_known && i < G_N_ELEMENTS(types); i++) {
        if ((uint32_t)system.f_type == types[i]) {
            return true;
        }
    }
    return false;
}

/* Far enough from an overflow for any time that a tool can set. */
static int64_t
ns_of(const struct timespec *time)
{
    return (CLAMP(time->tv_sec, 0, G_MAXINT64 / NS_PER_S - 1) * NS_PER_S) + time->tv_nsec;
}

/* Returns: 0 after an error */
static int64_t
modified_ns_of(const WriteStamp *stamp)
{
    struct stat file;

    return fstat(stamp->image_fd, &file) == 0 ? ns_of(&file.st_mtim) : 0;
}

static void
allow_write_until_now(volatile Shared *shared)
{
    struct timespec now;
    int64_t until_ns = shared->until_ns; /* later if the clock was set back */

    clock_gettime(CLOCK_REALTIME, &now);
    shared->until_ns = MAX(until_ns, ns_of(&now) + WRITE_DELAY_NS);
}

/* A handler runs only after the write has returned, however slow the disk is. */
static void
on_terminate(int number)
{
    if (writing != NULL) {
        allow_write_until_now(writing);
    }
    raise(number);
}

static bool
open_files(WriteStamp *stamp, const char *path, const char *image)
{
    g_autofree char *directory = g_path_get_dirname(path);

    stamp->image_fd = storage_open_volume(image, O_RDONLY, NULL);
    if (stamp->image_fd < 0 || g_mkdir_with_parents(directory, 0700) != 0) {
        return false;
    }
    unlink(path);
    stamp->fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    /* The write reserves the page, so a full file system cannot raise SIGBUS. */
    if (stamp->fd < 0 || flock(stamp->fd, LOCK_EX) != 0
        || write(stamp->fd, &(Shared){ 0 }, sizeof(Shared)) != sizeof(Shared)) {
        return false;
    }
    void *shared = mmap(NULL, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, stamp->fd, 0);
    stamp->shared = shared != MAP_FAILED ? shared : NULL;
    return stamp->shared != NULL;
}

WriteStamp *
write_stamp_new(const char *path, const char *image, GError **error)
{
    WriteStamp *stamp = g_new(WriteStamp, 1);

    *stamp = (WriteStamp){ .fd = -1, .image_fd = -1 };
    if (!open_files(stamp, path, image)) {
        q_set_error_errno(error, errno, "cannot create '%s'", path);
        write_stamp_free(stamp);
        return NULL;
    }
    write_stamp_end(stamp);
    sigaction(SIGTERM, &(struct sigaction){ .sa_handler = on_terminate, .sa_flags = SA_RESETHAND },
              NULL);
    return stamp;
}

void
write_stamp_free(WriteStamp *stamp)
{
    if (stamp == NULL) {
        return;
    }
    if (stamp->shared != NULL) {
        munmap((void *)stamp->shared, sizeof(Shared));
    }
    if (stamp->fd >= 0) {
        close(stamp->fd);
    }
    if (stamp->image_fd >= 0) {
        close(stamp->image_fd);
    }
    g_free(stamp);
}

/* An earlier time is no edit: a backup tool may restore the one that it has read. */
static bool
shows_edit(Shared shared, int64_t modified_ns)
{
    return shared.is_edited || (shared.until_ns != 0 && modified_ns > shared.until_ns);
}

bool
write_stamp_shows_edit(WriteStamp *stamp)
{
    if (stamp != NULL) {
        stamp->shared->is_edited = shows_edit(*stamp->shared, modified_ns_of(stamp));
    }
    return stamp != NULL && stamp->shared->is_edited;
}

void
write_stamp_begin(WriteStamp *stamp)
{
    if (stamp != NULL && !write_stamp_shows_edit(stamp)) {
        writing = stamp->shared;
        stamp->shared->is_writing = true;
        allow_write_until_now(stamp->shared);
    }
}

void
write_stamp_end(WriteStamp *stamp)
{
    if (stamp != NULL) {
        stamp->shared->until_ns = modified_ns_of(stamp);
        stamp->shared->is_writing = false;
        writing = NULL;
    }
}

bool
write_stamp_left_shows_edit(const char *path, const struct timespec *modified)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    Shared shared;

    if (fd < 0) {
        return false;
    }
    bool is_left = flock(fd, LOCK_SH | LOCK_NB) == 0;
    bool is_read = read(fd, &shared, sizeof shared) == sizeof shared;
    if (is_read && !is_left && shared.is_writing && g_get_real_time() * 1000 > shared.until_ns) {
        const int64_t unknown_ns = 0;

        Q_BEST_EFFORT(pwrite(fd, &unknown_ns, sizeof unknown_ns, offsetof(Shared, until_ns)) > 0);
    }
    close(fd);
    return is_read && is_left && shows_edit(shared, ns_of(modified));
}

void
write_stamp_excuse_write(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    Shared shared;

    if (fd < 0) {
        return;
    }
    if (read(fd, &shared, sizeof shared) == sizeof shared && shared.is_writing) {
        unlink(path);
    }
    close(fd);
}
