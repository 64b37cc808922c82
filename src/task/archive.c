#include "task/archive.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/file.h" /* NOLINT(readability-duplicate-include): not <sys/file.h> */
#include "sys/space.h"
#include "sys/system_disk.h"
#include "task/list.h"
#include "task/log_priv.h"
#include "task/task.h"

enum {
    WAIT_MS = 1000,
    WAIT_STEP_MS = 5,
    POLL_MS = 1000,
    COPY_BYTES = 64 * 1024,
    BULK_BYTES = 1024 * 1024, /* the rest of a longer log is not written into the reserve */
};

typedef struct {
    const char *upid;
    char *live_path;
    int live, disk; /* -1: not open */
    off_t copied;   /* of the log in memory */
    off_t skipped;  /* of these, what the disk did not take in time */
} Archive;

static void
archive_clear(Archive *archive)
{
    if (archive->live >= 0) {
        close(archive->live);
    }
    if (archive->disk >= 0) {
        close(archive->disk);
    }
    g_free(archive->live_path);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Archive, archive_clear)

/* The lock on the log in memory shows that an archiver is at work. */
static bool
archive_open(Archive *archive, const char *upid)
{
    struct stat info;

    *archive = (Archive){ upid, task_log_live_path(upid), -1, -1, 0, 0 };
    archive->live = archive->live_path != NULL ? open(archive->live_path, O_RDWR | O_CLOEXEC) : -1;
    return archive->live >= 0 && flock(archive->live, LOCK_EX | LOCK_NB) == 0
           && fstat(archive->live, &info) == 0 && info.st_nlink > 0;
}

static bool
is_at_reserve(const Archive *archive)
{
    return archive->copied - archive->skipped >= BULK_BYTES
           && !q_space_check_fd(archive->disk, COPY_BYTES, 0, NULL);
}

static void
skip_to(Archive *archive, off_t offset)
{
    if (offset > archive->copied) {
        archive->skipped += offset - archive->copied;
        archive->copied = offset;
    }
}

/* @is_last: the task has ended. Returns: the disk has the end of the log */
static bool
copy_log(Archive *archive, bool is_last)
{
    g_autofree char *buffer = g_malloc(COPY_BYTES);
    ssize_t got = -1;

    if (archive->disk < 0) {
        g_autofree char *path = task_log_path(archive->upid);

        archive->disk = task_log_create(path, O_TRUNC, NULL);
    }
    skip_to(archive, lseek(archive->live, archive->copied, SEEK_DATA));
    while (archive->disk >= 0) {
        if (is_at_reserve(archive)) {
            if (!is_last) {
                break;
            }
            skip_to(archive, lseek(archive->live, 0, SEEK_END) - COPY_BYTES);
        }
        got = pread(archive->live, buffer, COPY_BYTES, archive->copied);
        if (got <= 0
            || pwrite(archive->disk, buffer, got, archive->copied - archive->skipped) != got) {
            break;
        }
        archive->copied += got;
    }
    /* Of a huge log only the end stays in memory. */
    off_t excess = lseek(archive->live, 0, SEEK_END) - TASK_LOG_LIVE_MAX_BYTES;
    if (excess > 0) {
        (void)fallocate(archive->live, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, excess);
    }
    return got == 0;
}

static bool
store_ended(Archive *archive)
{
    g_autofree char *status = task_log_conclude(archive->upid);
    struct stat info;

    return copy_log(archive, true) && fstat(archive->live, &info) == 0
           && task_list_end(archive->upid, status, info.st_mtime, NULL)
           && unlink(archive->live_path) == 0;
}

/* Of tasks that ended while the disk took no writes. */
static void
store_leftovers(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(task_live_folder(), "UPID:*");

    for (guint i = 0; i < names->len; i++) {
        g_autoptr(Upid) upid = upid_parse(names->pdata[i], NULL);
        g_auto(Archive) archive = { .live = -1, .disk = -1 };

        if (upid != NULL && !task_running(upid) && archive_open(&archive, names->pdata[i])
            && !store_ended(&archive)) {
            return;
        }
    }
}

/* @link: readable when the worker has written its final line. @worker: a pidfd */
static bool
follow_task(const char *upid, int link, int worker)
{
    g_auto(Archive) archive = { .live = -1, .disk = -1 };

    if (!archive_open(&archive, upid)) {
        return false;
    }
    int notify = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    struct pollfd set[] = { { link, POLLIN, 0 }, { worker, POLLIN, 0 }, { notify, POLLIN, 0 } };
    char events[4096];

    inotify_add_watch(notify, archive.live_path, IN_MODIFY);
    if (copy_log(&archive, false)) {
        task_list_add(upid, NULL);
    }
    (void)send(link, "", 1, MSG_NOSIGNAL);
    while (set[0].revents == 0 && set[1].revents == 0) {
        while (notify >= 0 && read(notify, events, sizeof events) > 0) {
        }
        copy_log(&archive, false);
        poll(set, G_N_ELEMENTS(set), POLL_MS);
    }
    return store_ended(&archive);
}

[[noreturn]] static void
run_archiver(const Upid *upid, char *title, int link, int worker)
{
    g_autofree char *text = upid_text(upid);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    setpgid(0, 0); /* stopping the task must not stop its archiver */
    if (null >= 0) {
        dup2(null, STDIN_FILENO);
        dup2(null, STDOUT_FILENO);
    }
    task_set_title(title, "quorate task log");
    bool stored = follow_task(text, link, worker);
    close(link);
    if (stored) {
        store_leftovers();
    }
    _exit(0);
}

static void
wait_for_archiver(int archiver)
{
    char byte;

    if (q_system_disk_check(task_folder(), NULL)
        && poll(&(struct pollfd){ archiver, POLLIN, 0 }, 1, WAIT_MS) > 0) {
        (void)recv(archiver, &byte, 1, 0);
    }
}

int
task_archive_start(const Upid *upid, char *title)
{
    int link[2];

    /* While the disk hangs, each task would leave a blocked process behind. */
    if (!q_system_disk_check(task_folder(), NULL)
        || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link) != 0) {
        return -1;
    }
    int worker = pidfd_open(upid->pid, 0);
    pid_t child = fork();
    if (child == 0) {
        close(link[0]);
        if (fork() == 0) { /* twice: the worker may wait for all its children */
            run_archiver(upid, title, link[1], worker);
        }
        _exit(0);
    }
    close(link[1]);
    close(worker);
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    wait_for_archiver(link[0]);
    return link[0];
}

void
task_archive_finish(int archiver)
{
    char byte;

    if (archiver >= 0) {
        (void)recv(archiver, &byte, 1, MSG_DONTWAIT); /* if the first report came late */
        shutdown(archiver, SHUT_WR);
        wait_for_archiver(archiver);
        close(archiver);
    }
}

void
task_archive_wait(const char *upid)
{
    g_autofree char *path = task_log_live_path(upid);
    int live = q_system_disk_check(task_folder(), NULL) ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    for (int ms = 0; live >= 0 && ms < WAIT_MS && flock(live, LOCK_SH | LOCK_NB) != 0;
         ms += WAIT_STEP_MS) {
        g_usleep(WAIT_STEP_MS * G_TIME_SPAN_MILLISECOND);
    }
    if (live >= 0) {
        close(live);
    }
}
