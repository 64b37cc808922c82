#include "block/foreign_writes.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <unistd.h>
#include "block/server.h"
#include "sys/file.h"

enum { EVENTS_AT_ONCE = 32, STATUS_MAX_BYTES = 65536 };

typedef struct {
    dev_t device;
    ino_t inode;
} FileId;

/* The kernel merges the events of one process and file, so the queue stays short. */
struct ForeignWrites {
    int fd;          /* -1: nothing is watched */
    GArray *written; /* FileId */
};

ForeignWrites *
foreign_writes_new(void)
{
    ForeignWrites *watch = g_new(ForeignWrites, 1);

    watch->fd = -1;
    watch->written = g_array_new(FALSE, FALSE, sizeof(FileId));
    return watch;
}

void
foreign_writes_free(ForeignWrites *watch)
{
    if (watch == NULL) {
        return;
    }
    if (watch->fd >= 0) {
        close(watch->fd);
    }
    g_array_unref(watch->written);
    g_free(watch);
}

bool
foreign_writes_watch(ForeignWrites *watch, const char *path, GError **error)
{
    if (watch->fd < 0) {
        watch->fd =
            fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_CLOEXEC);
    }
    if (watch->fd < 0 && errno == EMFILE) {
        return q_set_error(error, Q_ERROR_IO,
                           "too many files are watched: raise fs.fanotify.max_user_groups");
    }
    return (watch->fd >= 0
            && fanotify_mark(watch->fd, FAN_MARK_ADD, FAN_MODIFY, AT_FDCWD, path) == 0)
           || q_set_error_errno(error, errno, "fanotify failed");
}

/* Returns: 0 if it has exited, or is in another PID namespace */
static pid_t
parent_of(pid_t pid)
{
    static const char label[] = "\nPPid:";
    g_autofree char *path = g_strdup_printf("/proc/%d/status", pid);
    g_autofree char *text = q_file_read(path, STATUS_MAX_BYTES, NULL, NULL);
    const char *line = text != NULL ? strstr(text, label) : NULL;

    return line != NULL ? (pid_t)g_ascii_strtoll(line + strlen(label), NULL, 10) : 0;
}

/* qemu-nbd writes to a qcow2 image when it closes it, and may be gone when we read that event. */
static bool
is_ours(pid_t pid)
{
    if (block_server_has_ended(pid)) {
        return true;
    }
    while (pid > 0 && pid != getpid()) {
        pid = parent_of(pid);
    }
    return pid > 0;
}

static bool
is_written(const ForeignWrites *watch, const struct stat *file)
{
    for (guint i = 0; i < watch->written->len; i++) {
        const FileId *id = &g_array_index(watch->written, FileId, i);

        if (id->device == file->st_dev && id->inode == file->st_ino) {
            return true;
        }
    }
    return false;
}

static void
take_event(ForeignWrites *watch, const struct fanotify_event_metadata *event)
{
    struct stat file;

    if (event->fd < 0) {
        return;
    }
    if (!is_ours(event->pid) && fstat(event->fd, &file) == 0 && !is_written(watch, &file)) {
        FileId id = { file.st_dev, file.st_ino };

        g_array_append_val(watch->written, id);
    }
    close(event->fd);
}

void
foreign_writes_collect(ForeignWrites *watch)
{
    struct fanotify_event_metadata events[EVENTS_AT_ONCE];
    bool has_more = watch != NULL && watch->fd >= 0;

    while (has_more) {
        ssize_t length = read(watch->fd, events, sizeof events);

        has_more = length == sizeof events;
        for (struct fanotify_event_metadata *event = events; FAN_EVENT_OK(event, length);
             event = FAN_EVENT_NEXT(event, length)) {
            take_event(watch, event);
        }
    }
}

bool
foreign_writes_seen(ForeignWrites *watch, const char *path)
{
    struct stat file;

    foreign_writes_collect(watch);
    return watch != NULL && watch->written->len > 0 && stat(path, &file) == 0
           && is_written(watch, &file);
}
