#include "replication/source/target_watch.h"
#include "cfs/client/client.h"
#include "guest/operation/operation.h"
#include "replication/state/files.h"
#include "replication/state/flush_lock.h"
#include "replication/state/sync_record.h"

enum { LOOK_MS = 1000, LOOKS = 2 }; /* a membership that changes shows nodes as away for a moment */

struct TargetWatch {
    char *node;
    uint32_t vmid;
    int has_yielded; /* atomic */
    const char *job; /* atomic, (nullable) */
    _Atomic uint64_t *rate_bytes_s;
    const ReplicationJob *preemptible; /* atomic, (nullable) */
    GCancellable *cancel;
    GThread *thread;
    GMutex mutex;
    GCond ended;
    bool ends; /* under the mutex */
};

static bool
wait_or_end(TargetWatch *watch)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&watch->mutex);
    int64_t until = g_get_monotonic_time() + LOOK_MS * G_TIME_SPAN_MILLISECOND;

    while (!watch->ends && g_cond_wait_until(&watch->ended, &watch->mutex, until)) {
    }
    return watch->ends;
}

/* Returns: false if the job has ended */
static bool
follow_job(TargetWatch *watch, CfsClient *cfs)
{
    const char *job = g_atomic_pointer_get(&watch->job);
    g_autoptr(GPtrArray) jobs = job != NULL && cfs != NULL && cfs_quorate(cfs, NULL)
                                    ? replication_read_jobs(cfs, NULL)
                                    : NULL;
    const ReplicationJob *found = jobs != NULL ? replication_jobs_find(jobs, job) : NULL;

    if (!sync_job_is_active(found)) {
        return jobs == NULL;
    }
    *watch->rate_bytes_s = (uint64_t)(found->rate_mb_s * 1e6);
    return true;
}

void
target_watch_follow_job(TargetWatch *watch, const char *job, _Atomic uint64_t *rate_bytes_s)
{
    watch->rate_bytes_s = rate_bytes_s;
    g_atomic_pointer_set(&watch->job, job);
}

void
target_watch_yield_to_shutdown(TargetWatch *watch, const ReplicationJob *job)
{
    g_atomic_pointer_set(&watch->preemptible, job);
}

static gpointer
look_in_thread(gpointer data)
{
    TargetWatch *watch = data;
    g_autoptr(CfsClient) cfs = NULL; /* of this thread alone */
    int away = 0;

    while (away < LOOKS && !wait_or_end(watch)) {
        const ReplicationJob *preemptible = g_atomic_pointer_get(&watch->preemptible);

        if ((watch->vmid != 0 && operation_is_interrupted(watch->vmid))
            || (preemptible != NULL && replication_shutdown_preempts(preemptible))
            || !follow_job(watch, cfs)) {
            g_atomic_int_set(&watch->has_yielded, 1);
            away = LOOKS;
            break;
        }
        cfs = cfs != NULL ? cfs : cfs_client_connect("quorate-replica", NULL);
        away = cfs != NULL && cfs_node_is_away(cfs, watch->node, LOOK_MS) ? away + 1 : 0;
    }
    if (away >= LOOKS) {
        g_cancellable_cancel(watch->cancel);
    }
    return NULL;
}

bool
target_watch_has_yielded(TargetWatch *watch)
{
    return g_atomic_int_get(&watch->has_yielded) != 0;
}

TargetWatch *
target_watch_new(const char *node, uint32_t vmid, GCancellable *cancel)
{
    TargetWatch *watch = g_new0(TargetWatch, 1);

    watch->node = g_strdup(node);
    watch->vmid = vmid;
    watch->cancel = g_object_ref(cancel);
    g_mutex_init(&watch->mutex);
    g_cond_init(&watch->ended);
    watch->thread = g_thread_new("watch", look_in_thread, watch);
    return watch;
}

void
target_watch_free(TargetWatch *watch)
{
    if (watch == NULL) {
        return;
    }
    g_mutex_lock(&watch->mutex);
    watch->ends = true;
    g_cond_signal(&watch->ended);
    g_mutex_unlock(&watch->mutex);
    g_thread_join(watch->thread);
    g_object_unref(watch->cancel);
    g_mutex_clear(&watch->mutex);
    g_cond_clear(&watch->ended);
    g_free(watch->node);
    g_free(watch);
}
