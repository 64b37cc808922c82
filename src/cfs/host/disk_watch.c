#include "cfs/host/disk_watch.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "base/disk_stall.h"
#include "base/node_condition.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/system_disk.h"

enum {
    TICK_MS = 1000,
    HUNG_TICKS = REPLICA_DISK_HUNG_MS / TICK_MS, /* ticks, so that a frozen host is not misjudged */
    CLEAR_TICKS = 3, /* a log that is rotated frees space only for a moment */
    FULL_BYTES = 1024 * 1024,
    BLOCK_BYTES = 4096,
};

/* Shared by the main loop and the thread, either of which may be the last to need it. */
struct CfsDiskWatch {
    CfsHost *host;
    CfsStatus *status;
    guint timer;
    char *published; /* NULL: no condition */
    int healthy_ticks;
    bool hung, failed;
    QDiskState state;

    GMutex mutex; /* guards the rest */
    GCond wanted;
    int probing_ticks;                 /* 0: no probe is running */
    int database_errno, records_errno; /* of the last probe */
    bool stopped;
};

/* ------------------------------------------------------------------ the thread */

/*
 * An idle node must not wear its disk, so this writes nothing once the file exists. The open fails
 * on a read-only file system, the empty write blocks on a frozen one, and the direct read reaches
 * the device. Returns: 0 or an errno value
 */
static int
probe_file(const char *path)
{
    _Alignas(BLOCK_BYTES) char block[BLOCK_BYTES] = "quorate-cfsd reads this to check the disk.\n";
    int fd = open(path, O_RDWR | O_CREAT | O_NOATIME | O_CLOEXEC, 0600);
    struct stat info;

    if (fd < 0) {
        return errno;
    }
    bool ok = fstat(fd, &info) == 0 && pwrite(fd, block, info.st_size > 0 ? 0 : BLOCK_BYTES, 0) >= 0
              && (fcntl(fd, F_SETFL, O_DIRECT | O_NOATIME) != 0
                  || pread(fd, block, BLOCK_BYTES, 0) >= 0 || errno == EINVAL);
    int code = ok ? 0 : errno;
    close(fd);
    return code;
}

/* Returns: 0, ENOSPC, EROFS or EIO */
static int
probe_directory(const char *directory)
{
    g_autofree char *path = g_build_filename(directory, CFS_DISK_PROBE_FILE, NULL);
    int code = probe_file(path);
    struct statvfs fs;

    if (code == EDQUOT
        || (code == 0 && statvfs(directory, &fs) == 0 && fs.f_blocks > 0
            && (fs.f_bavail * fs.f_frsize < FULL_BYTES || (fs.f_files > 0 && fs.f_favail == 0)))) {
        return ENOSPC;
    }
    return code == ENOSPC || code == EROFS || code == EIO ? code : 0;
}

static void
watch_clear(gpointer data)
{
    CfsDiskWatch *watch = data;

    g_free(watch->published);
    g_mutex_clear(&watch->mutex);
    g_cond_clear(&watch->wanted);
}

static gpointer
run_probes(gpointer data)
{
    CfsDiskWatch *watch = data;

    g_mutex_lock(&watch->mutex);
    while (!watch->stopped) {
        if (watch->probing_ticks == 0) {
            g_cond_wait(&watch->wanted, &watch->mutex);
            continue;
        }
        g_mutex_unlock(&watch->mutex);
        int database_errno = probe_directory(Q_DB_DIR);
        int records_errno = probe_directory(Q_STATE_DIR);
        if (records_errno == 0) {
            q_system_disk_reserve();
        }
        g_mutex_lock(&watch->mutex);
        watch->database_errno = database_errno;
        watch->records_errno = records_errno;
        watch->probing_ticks = 0;
    }
    g_mutex_unlock(&watch->mutex);
    g_atomic_rc_box_release_full(watch, watch_clear);
    return NULL;
}

/* ------------------------------------------------------------------ the main loop */

static void
publish(CfsDiskWatch *watch, const char *cause)
{
    g_autoptr(GPtrArray) conditions = node_conditions_new();

    if (cause != NULL) {
        node_conditions_add(conditions, NODE_CANNOT_WRITE, NULL, "%s", cause);
        q_err("this node cannot write, and takes no new VMs: %s", cause);
    } else {
        q_notice("this node can write again");
    }
    g_autofree char *text = node_conditions_text(conditions);
    cfs_status_set_own(watch->status, NODE_CONDITIONS_SOURCE_PREFIX "disk", text, NULL);
    g_free(watch->published);
    watch->published = g_strdup(cause);
}

/* Returns: (transfer full) (nullable) */
static char *
cause_of(const CfsDiskWatch *watch, int database_errno, int records_errno)
{
    int code = database_errno != 0 ? database_errno : records_errno;
    g_autofree char *write_error = cfs_host_disk_error(watch->host);

    if (watch->hung) {
        return g_strdup(DISK_STALL_TEXT);
    }
    if (code != 0) {
        return g_strdup_printf("the file system of %s %s",
                               database_errno != 0 ? Q_DB_DIR : Q_STATE_DIR,
                               code == ENOSPC  ? "is full"
                               : code == EROFS ? "is read-only"
                                               : "reports I/O errors");
    }
    return write_error != NULL ? g_strdup("the database config.db cannot be written") : NULL;
}

static gboolean
on_tick(gpointer data)
{
    CfsDiskWatch *watch = data;

    g_mutex_lock(&watch->mutex);
    bool hung = watch->probing_ticks >= HUNG_TICKS;
    int database_errno = watch->database_errno, records_errno = watch->records_errno;
    watch->probing_ticks = MIN(watch->probing_ticks + 1, HUNG_TICKS);
    g_cond_signal(&watch->wanted);
    g_mutex_unlock(&watch->mutex);

    hung = hung || replica_disk_hangs(cfs_host_replica(watch->host));
    watch->hung = hung;
    QDiskState state = records_errno == EROFS || records_errno == EIO ? Q_DISK_FAILS
                       : hung                                         ? Q_DISK_HANGS
                                                                      : Q_DISK_WORKS;
    if (state != watch->state) {
        watch->state = state;
        q_system_disk_set_state(state);
    }
    watch->failed = hung || (database_errno != 0 && database_errno != ENOSPC);
    g_autofree char *cause = cause_of(watch, database_errno, records_errno);
    watch->healthy_ticks = cause != NULL ? 0 : MIN(watch->healthy_ticks + 1, CLEAR_TICKS);
    if (g_strcmp0(cause, watch->published) != 0
        && (cause != NULL || watch->healthy_ticks == CLEAR_TICKS)) {
        publish(watch, cause);
    }
    return G_SOURCE_CONTINUE;
}

CfsDiskWatch *
cfs_disk_watch_new(CfsHost *host, CfsStatus *status)
{
    CfsDiskWatch *watch = g_atomic_rc_box_new0(CfsDiskWatch);

    watch->host = host;
    watch->status = status;
    watch->probing_ticks = 1;
    g_mutex_init(&watch->mutex);
    g_cond_init(&watch->wanted);
    q_system_disk_set_state(Q_DISK_WORKS);
    watch->timer = g_timeout_add(TICK_MS, on_tick, watch);
    g_thread_unref(g_thread_new("disk-watch", run_probes, g_atomic_rc_box_acquire(watch)));
    return watch;
}

bool
cfs_disk_watch_has_failed(const CfsDiskWatch *watch)
{
    return watch->failed;
}

void
cfs_disk_watch_free(CfsDiskWatch *watch)
{
    if (watch == NULL) {
        return;
    }
    g_source_remove(watch->timer);
    q_system_disk_set_state(Q_DISK_WORKS);
    g_mutex_lock(&watch->mutex);
    watch->stopped = true;
    g_cond_signal(&watch->wanted);
    g_mutex_unlock(&watch->mutex);
    g_atomic_rc_box_release_full(watch, watch_clear);
}
