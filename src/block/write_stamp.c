#include "block/write_stamp.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include "block/image_seal.h"
#include "storage/files/open_volume.h"

#define NS_PER_S G_GINT64_CONSTANT(1000000000)

#define CLOCK_TICK_NS (NS_PER_S / 100)

typedef struct {
    int64_t until_ns; /* none of our writes has a later time; 0: not known */
    int64_t seen_ns;  /* the image's time at the last look */
    int32_t is_writing, is_edited;
} Shared;

struct WriteStamp {
    int fd; /* locked, also by the recorder */
    int image_fd;
    volatile Shared *shared;
    bool has_written;
    GPid recorder;   /* 0: none */
    int recorder_fd; /* its input */
};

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
    return stamp;
}

void
write_stamp_free(WriteStamp *stamp)
{
    if (stamp == NULL) {
        return;
    }
    if (stamp->recorder != 0) {
        kill(stamp->recorder, SIGKILL);
        waitpid(stamp->recorder, NULL, 0);
        close(stamp->recorder_fd);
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
        stamp->shared->seen_ns = modified_ns_of(stamp);
        stamp->shared->is_edited = shows_edit(*stamp->shared, stamp->shared->seen_ns);
    }
    return stamp != NULL && stamp->shared->is_edited;
}

/* If this process is killed in a write, that write may set its time much later, but not after the
 * exit. A shell waits for that and appends a byte to the stamp, whose own time then is the limit.
 */
static void
start_exit_recorder(WriteStamp *stamp)
{
    const char *argv[] = { "/bin/sh", "-c", "trap '' TERM; read -r line; echo", NULL };

    stamp->has_written = true;
    if (!g_spawn_async_with_pipes_and_fds(
            NULL, argv, NULL,
            G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_CLOEXEC_PIPES | G_SPAWN_STDERR_TO_DEV_NULL, NULL,
            NULL, -1, stamp->fd, -1, NULL, NULL, 0, &stamp->recorder, &stamp->recorder_fd, NULL,
            NULL, NULL)) {
        stamp->recorder = 0;
    }
}

void
write_stamp_begin(WriteStamp *stamp)
{
    if (stamp == NULL) {
        return;
    }
    if (!stamp->has_written) {
        start_exit_recorder(stamp);
    }
    write_stamp_shows_edit(stamp);
    stamp->shared->is_writing = true;
}

void
write_stamp_end(WriteStamp *stamp)
{
    if (stamp != NULL) {
        stamp->shared->until_ns = stamp->shared->seen_ns = modified_ns_of(stamp);
        stamp->shared->is_writing = false;
    }
}

bool
write_stamp_left_shows_edit(const char *path, const struct timespec *modified)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    Shared shared;
    struct stat file;

    if (fd < 0) {
        return false;
    }
    bool is_left = flock(fd, LOCK_SH | LOCK_NB) == 0
                   && read(fd, &shared, sizeof shared) == sizeof shared && fstat(fd, &file) == 0;
    close(fd);
    if (is_left && shared.is_writing) {
        bool has_exit = file.st_size > (off_t)sizeof shared;

        shared.until_ns = has_exit ? MAX(shared.until_ns, ns_of(&file.st_mtim) + CLOCK_TICK_NS) : 0;
    }
    /* No watch has seen what has set the time back. It may have restored an old file. */
    return is_left
           && (shows_edit(shared, ns_of(modified))
               || (!shared.is_writing && ns_of(modified) < shared.seen_ns));
}
