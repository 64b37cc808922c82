#include "storage/restic/shared_lock.h"
#include <string.h>
#include "storage/restic/command.h"
#include "storage/restic/core/lock.h"
#include "sys/clock.h"
#include "sys/cluster_time.h"
#include "sys/file.h"
#include "sys/process.h"

enum { POLL_S = 10, NUMBER_MAX_BYTES = 32 };

struct ResticLock {
    const ResticRepository *repository;
    ResticLockInfo info;
    ResticId id;
    GRWLock renewal; /* held for writing while @id and @info change */
    GThread *renewer;
    GAsyncQueue *stop;
};

static bool
is_of_this_host(const ResticLockInfo *lock)
{
    return strcmp(lock->host, g_get_host_name()) == 0 && lock->pid > 0 && lock->pid <= INT32_MAX;
}

/* Returns: how long ago this node first saw the lock with this @name */
static int64_t
watched_s(const ResticStore *store, const char *name)
{
    g_autofree char *path = g_build_filename(store->watched_locks, name, NULL);
    g_autofree char *first = q_file_read(path, NUMBER_MAX_BYTES, NULL, NULL);
    int64_t now_s = q_clock_boot_ms() / 1000;

    if (first != NULL) {
        return now_s - g_ascii_strtoll(first, NULL, 10);
    }
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT, now_s);
    Q_BEST_EFFORT(q_file_make_dir(store->watched_locks, 0700, NULL)
                  && q_file_write_atomic(path, text, strlen(text), 0600, NULL));
    return 0;
}

/* Each renewal of a lock is a new file. */
static int64_t
unrenewed_s(const ResticRepository *repository, const ResticId *id)
{
    ResticBackend *backend = repository->store->backend;
    ResticIdText name = restic_id_text(id);
    ResticFile file = { repository->name, "locks", name.text };
    int64_t age_s = backend->age_s != NULL ? backend->age_s(backend, file) : -1;

    return age_s >= 0 ? age_s : watched_s(repository->store, name.text);
}

/* A prune whose lock only looks stale would damage a backup. The holder's clock may be wrong, and
 * another machine may have this node's name. */
static bool
is_stale(const ResticRepository *repository, const ResticId *id, const ResticLockInfo *lock)
{
    pid_t pid = (pid_t)lock->pid;
    bool is_dead = is_of_this_host(lock)
                   && !q_process_alive(pid, lock->start_ticks != 0 ? lock->start_ticks
                                                                   : q_process_start_ticks(pid));

    if (!is_dead && lock->time_s - q_clock_wall_s() > RESTIC_LOCK_RENEW_S) {
        return unrenewed_s(repository, id) > RESTIC_LOCK_STALE_S;
    }
    return restic_lock_is_stale(lock, q_clock_wall_s(), is_dead)
           && (!lock->exclusive
               || (is_dead && restic_command_was_started(repository->store, repository->name, pid))
               || unrenewed_s(repository, id) > RESTIC_LOCK_TRUSTED_S);
}

static bool
load_lock(const ResticRepository *repository, const ResticId *id, ResticLockInfo *lock,
          GError **error)
{
    g_autoptr(JsonObject) json = restic_repository_load(repository, "locks", id, error);

    return json != NULL && restic_lock_parse(json, lock, error);
}

/* A lock that cannot be parsed is still being written, and its writer will then see ours.
 * @any: shared locks count too */
static bool
check_others(const ResticRepository *repository, bool any, GError **error)
{
    g_autoptr(GArray) ids = restic_repository_list(repository, "locks", error);

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const ResticId *id = &g_array_index(ids, ResticId, i);
        g_autoptr(GError) cause = NULL;
        ResticLockInfo lock;

        if (!load_lock(repository, id, &lock, &cause)) {
            if (cause->code == Q_ERROR_NOT_FOUND) { /* renewed under another name, or released */
                return q_set_error(error, Q_ERROR_CONFLICT, "the locks of '%s' keep changing",
                                   repository->name);
            }
            /* A server may break off the response for a lock that is being written or removed. */
            if (cause->code == Q_ERROR_UNREACHABLE) {
                return q_wrap_error(error, cause, Q_ERROR_CONFLICT, "%s", cause->message);
            }
            if (cause->code != Q_ERROR_INVALID) {
                return q_propagate_error(error, &cause);
            }
        } else if (is_stale(repository, id, &lock)) {
            if (!restic_repository_remove(repository, "locks", id, error)) {
                return false;
            }
        } else if (any || lock.exclusive) {
            return q_set_error(error, Q_ERROR_BUSY, "repository '%s' is %s by process %d on %s",
                               repository->name,
                               lock.exclusive ? "locked for a check or a prune" : "in use",
                               (int)lock.pid, lock.host);
        }
    }
    return ids != NULL;
}

static bool
check_others_settled(const ResticRepository *repository, bool any, GError **error)
{
    enum { TRIES = 10 };

    for (int try = 1;; try++) {
        g_autoptr(GError) cause = NULL;

        if (check_others(repository, any, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || try == TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

bool
restic_lock_check_clock(GError **error)
{
    int64_t offset_s = q_clock_system_s() - q_clock_wall_s();

    return ABS(offset_s) <= RESTIC_LOCK_RENEW_S
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "this node's clock is %" G_GINT64_FORMAT " s %s cluster time, so other "
                          "nodes would misjudge restic's lock: set the clock, or use another node",
                          ABS(offset_s), offset_s < 0 ? "behind" : "ahead of");
}

bool
restic_lock_check_none(const ResticRepository *repository, GError **error)
{
    return check_others_settled(repository, true, error);
}

bool
restic_lock_check(const ResticRepository *repository, const ResticId *id, GError **error)
{
    g_autoptr(GError) cause = NULL;
    ResticLockInfo lock;

    if (!load_lock(repository, id, &lock, &cause)) {
        return cause->code == Q_ERROR_NOT_FOUND
                   ? q_set_error(error, Q_ERROR_CONFLICT, "the lock of repository '%s' was removed",
                                 repository->name)
                   : q_propagate_error(error, &cause);
    }
    return restic_lock_is_trusted(&lock, q_clock_wall_s())
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "the lock of repository '%s' was not renewed for %d minutes",
                          repository->name, RESTIC_LOCK_TRUSTED_S / 60);
}

static bool
save_lock(const ResticRepository *repository, const ResticLockInfo *info, ResticId *id,
          GError **error)
{
    g_autofree char *text = restic_lock_text(info);

    return restic_repository_save(repository, "locks", text, id, error);
}

/* The new lock counts only if the old one has held until then. A failure is retried, and shows in
 * restic_lock_check() if it lasts. */
static void
renew(ResticLock *lock)
{
    ResticLockInfo info = lock->info;
    ResticId id, obsolete;

    info.time_s = q_clock_wall_s();
    if (!save_lock(lock->repository, &info, &id, NULL)) {
        return;
    }
    obsolete = id;
    if (restic_lock_check(lock->repository, &lock->id, NULL)) {
        g_rw_lock_writer_lock(&lock->renewal);
        obsolete = lock->id;
        lock->id = id;
        lock->info.time_s = info.time_s;
        g_rw_lock_writer_unlock(&lock->renewal);
    }
    restic_repository_remove(lock->repository, "locks", &obsolete, NULL);
}

static gpointer
keep_renewed(gpointer data)
{
    ResticLock *lock = data;

    while (g_async_queue_timeout_pop(lock->stop, POLL_S * G_USEC_PER_SEC) == NULL) {
        int64_t now_s = q_clock_wall_s();

        if (ABS(now_s - lock->info.time_s) >= RESTIC_LOCK_RENEW_S
            && restic_lock_is_trusted(&lock->info, now_s)) {
            renew(lock);
        }
    }
    return NULL;
}

ResticLock *
restic_lock_take(const ResticRepository *repository, pid_t holder, GError **error)
{
    ResticLock lock = { .repository = repository,
                        .info = { .pid = holder, .start_ticks = q_process_start_ticks(holder) } };

    g_strlcpy(lock.info.host, g_get_host_name(), sizeof lock.info.host);
    lock.info.time_s = q_clock_wall_s();
    if (!check_others_settled(repository, false, error)
        || !save_lock(repository, &lock.info, &lock.id, error)) {
        return NULL;
    }
    if (!check_others_settled(repository, false, error)) {
        restic_repository_remove(repository, "locks", &lock.id, NULL);
        return NULL;
    }
    ResticLock *taken = g_memdup2(&lock, sizeof lock);
    g_rw_lock_init(&taken->renewal);
    taken->stop = g_async_queue_new();
    taken->renewer = g_thread_new("restic-lock", keep_renewed, taken);
    return taken;
}

bool
restic_lock_confirm(ResticLock *lock, GError **error)
{
    g_autoptr(GRWLockReaderLocker) locker = g_rw_lock_reader_locker_new(&lock->renewal);

    return restic_lock_check(lock->repository, &lock->id, error);
}

/* Stale locks were removed when @lock was taken. */
bool
restic_lock_is_alone(const ResticLock *lock, bool *is_alone, GError **error)
{
    g_autoptr(GArray) ids = restic_repository_list(lock->repository, "locks", error);

    *is_alone = ids != nullptr;
    for (guint i = 0; *is_alone && i < ids->len; i++) {
        const ResticId *id = &g_array_index(ids, ResticId, i);
        g_autoptr(GError) cause = nullptr;
        ResticLockInfo other;

        /* A power cut can leave an empty lock, which nothing renews or removes. */
        *is_alone = load_lock(lock->repository, id, &other, &cause)
                        ? is_of_this_host(&other) && other.pid == lock->info.pid
                        : cause->code == Q_ERROR_INVALID;
    }
    return ids != nullptr;
}

/* Returns: the ID of its file */
static ResticId
stop_and_free(ResticLock *lock)
{
    g_async_queue_push(lock->stop, lock);
    g_thread_join(lock->renewer);
    g_async_queue_unref(lock->stop);
    g_rw_lock_clear(&lock->renewal);
    ResticId id = lock->id;
    g_free(lock);
    return id;
}

/* A lock that stays becomes stale. */
void
restic_lock_release(ResticLock *lock)
{
    if (lock != NULL) {
        const ResticRepository *repository = lock->repository;
        ResticId id = stop_and_free(lock);

        restic_repository_remove(repository, "locks", &id, NULL);
    }
}

bool
restic_lock_hand_over(ResticLock *lock, ResticId *id, GError **error)
{
    const ResticRepository *repository = lock->repository;

    *id = stop_and_free(lock);
    return restic_lock_check(repository, id, error);
}

void
restic_lock_remove_own(const ResticRepository *repository, pid_t holder)
{
    g_autoptr(GArray) ids = restic_repository_list(repository, "locks", NULL);

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const ResticId *id = &g_array_index(ids, ResticId, i);
        ResticLockInfo lock;

        if (load_lock(repository, id, &lock, NULL) && is_of_this_host(&lock) && lock.pid == holder
            && lock.start_ticks != 0) {
            restic_repository_remove(repository, "locks", id, NULL);
        }
    }
}
