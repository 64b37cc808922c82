#include "replication/sync/sync_queue.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/file.h>
#include <unistd.h>
#include "guest/config/sync.h"
#include "replication/core/sync_turns.h"
#include "sys/clock.h"

/*
 * Each request is a file, "VMID_BYTES_SINCE_XXXXXX", that its process keeps locked. It is empty
 * until the process takes its turn. Files are created, read and marked under the directory's lock.
 * Between two scans a waiter polls only the locks of those that have a turn.
 */

#define QUEUE_DIR GUEST_SYNC_DIR "/queue"

enum { POLL_US = 25000, CONTENDED_US = 2000, SCAN_MS = 500 };

struct SyncTurn {
    char *path; /* NULL until it is in the queue */
    int fd;
};

typedef struct {
    SyncTurn *turn;
    SyncTurnRequest request;
    int limit;
    int dir_fd;
    GArray *holders; /* descriptors of the files of those that have a turn */
    bool must_scan;
} Waiter;

static void
close_descriptor(gpointer fd)
{
    if (*(int *)fd >= 0) {
        close(*(int *)fd);
    }
}

static GArray *
descriptors_new(void)
{
    GArray *fds = g_array_new(FALSE, FALSE, sizeof(int));

    g_array_set_clear_func(fds, close_descriptor);
    return fds;
}

static void
waiter_clear(Waiter *waiter)
{
    sync_turn_end(waiter->turn);
    close_descriptor(&waiter->dir_fd);
    g_array_unref(waiter->holders);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Waiter, waiter_clear)

static bool
is_abandoned(int fd)
{
    return flock(fd, LOCK_SH | LOCK_NB) == 0;
}

static bool
enter(Waiter *waiter, GError **error)
{
    const SyncTurnRequest *request = &waiter->request;
    g_autofree char *path = g_strdup_printf(QUEUE_DIR "/%u_%" PRIu64 "_%" PRId64 "_XXXXXX",
                                            request->vmid, request->bytes, request->since_ms);
    int fd = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot create a file in '%s'", QUEUE_DIR);
    }
    *waiter->turn = (SyncTurn){ g_steal_pointer(&path), fd };
    return flock(fd, LOCK_EX | LOCK_NB) == 0
           || q_set_error_errno(error, errno, "cannot lock '%s'", waiter->turn->path);
}

/* Appends the requests of other live processes, and removes the files of dead ones. */
static bool
read_others(const Waiter *waiter, GArray *requests, GArray *fds, GError **error)
{
    g_autoptr(GPtrArray) names = q_dir_names(QUEUE_DIR, "*_*_*_*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(QUEUE_DIR, names->pdata[i], NULL);

        if (g_str_equal(path, waiter->turn->path)) {
            continue;
        }
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 && errno != ENOENT) {
            return q_set_error_errno(error, errno, "cannot open '%s'", path);
        }
        if (fd < 0 || is_abandoned(fd)) {
            unlink(path);
            close_descriptor(&fd);
            continue;
        }
        g_auto(GStrv) fields = g_strsplit(names->pdata[i], "_", 4);
        SyncTurnRequest request = { .vmid = (uint32_t)g_ascii_strtoull(fields[0], NULL, 10),
                                    .bytes = g_ascii_strtoull(fields[1], NULL, 10),
                                    .since_ms = g_ascii_strtoll(fields[2], NULL, 10),
                                    .has_turn = lseek(fd, 0, SEEK_END) > 0 };
        g_array_append_val(requests, request);
        g_array_append_val(fds, fd);
    }
    return true;
}

/* Takes the turn if it is due. Under the directory's lock. */
static bool
scan(Waiter *waiter, GError **error)
{
    g_autoptr(GArray) requests = g_array_new(FALSE, FALSE, sizeof(SyncTurnRequest));
    g_autoptr(GArray) fds = descriptors_new();

    if ((waiter->turn->path == NULL && !enter(waiter, error))
        || !read_others(waiter, requests, fds, error)) {
        return false;
    }
    g_array_append_val(requests, waiter->request);
    SyncTurnRequest *all = &g_array_index(requests, SyncTurnRequest, 0);
    sync_turns_assign(all, requests->len, waiter->limit, q_clock_mono_ms());
    waiter->request = all[fds->len];
    waiter->must_scan = false;
    g_array_set_size(waiter->holders, 0);
    for (guint i = 0; i < fds->len; i++) {
        int *fd = &g_array_index(fds, int, i);

        if (all[i].has_turn) {
            g_array_append_val(waiter->holders, *fd);
            *fd = -1;
        }
    }
    return !waiter->request.has_turn || ftruncate(waiter->turn->fd, 1) == 0
           || q_set_error_errno(error, errno, "cannot write '%s'", waiter->turn->path);
}

/* Leaves must_scan set while another process has the directory's lock. */
static bool
try_scan(Waiter *waiter, GError **error)
{
    if (flock(waiter->dir_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
               || q_set_error_errno(error, errno, "cannot lock '%s'", QUEUE_DIR);
    }
    bool ok = scan(waiter, error);
    flock(waiter->dir_fd, LOCK_UN);
    return ok;
}

SyncTurn *
sync_turn_wait(uint32_t vmid, uint64_t bytes, int limit, bool (*is_wanted)(gpointer data),
               gpointer data, GError **error)
{
    if (!q_file_make_dir(QUEUE_DIR, 0700, error)) {
        return NULL;
    }
    g_auto(Waiter) waiter = { .turn = g_new0(SyncTurn, 1),
                              .request = { vmid, bytes, q_clock_mono_ms() },
                              .limit = limit,
                              .holders = descriptors_new(),
                              .must_scan = true };
    waiter.dir_fd = open(QUEUE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (waiter.dir_fd < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", QUEUE_DIR);
        return NULL;
    }
    for (int64_t checked_ms = q_clock_mono_ms(); !waiter.must_scan || try_scan(&waiter, error);) {
        if (waiter.request.has_turn) {
            return g_steal_pointer(&waiter.turn);
        }
        g_usleep(waiter.must_scan ? CONTENDED_US : POLL_US);
        for (guint i = 0; i < waiter.holders->len; i++) {
            waiter.must_scan |= is_abandoned(g_array_index(waiter.holders, int, i));
        }
        if (q_clock_mono_ms() - checked_ms >= SCAN_MS) {
            if (!is_wanted(data)) {
                q_set_error(error, Q_ERROR_BUSY,
                            "the resynchronization of VM %u was cancelled while it was queued",
                            vmid);
                return NULL;
            }
            checked_ms = q_clock_mono_ms();
            waiter.must_scan = true;
        }
    }
    return NULL;
}

void
sync_turn_end(SyncTurn *turn)
{
    if (turn != NULL && turn->path != NULL) {
        unlink(turn->path);
        close(turn->fd);
        g_free(turn->path);
    }
    g_free(turn);
}
