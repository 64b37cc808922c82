#include "guest/node/fault_watch.h"
#include "guest/effects.h"
#include "guest/fault/disk_faults.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "storage/node/disk_fault_record.h"
#include "sys/log.h"
#include "sys/wait.h"

constexpr int ROUND_S = 10;
constexpr uint32_t ROUTINE_ROUNDS = 6; /* in which each running VM is examined once */
constexpr int SUSPECT_S = 60;
constexpr int CANCEL_MS = 5000;
constexpr int CANCEL_POLL_MS = 100;
constexpr int THREADS_MAX = 64; /* a storage that hangs delays no VM on another */

struct FaultWatch {
    void (*changed)(gpointer data);
    gpointer data;
    guint source;
    GHashTable *suspects; /* VMID -> seconds left */
    GPtrArray *faults;
};

/* A job may hang, and so outlive the watcher. */
static struct {
    char *program;
    GThreadPool *pool;
    GMutex lock;
    GHashTable *queued; /* set of VMIDs whose job has not ended */
} jobs;

/* ------------------------------------------------------------------ in the threads */

/* A VM cannot be paused during a migration. */
static void
cancel_migration(uint32_t vmid)
{
    pid_t worker = operation_worker(vmid, OPERATION_MIGRATE);
    QWait wait = q_wait_begin(CANCEL_MS, CANCEL_POLL_MS);

    if (worker != 0 && kill(worker, SIGTERM) == 0) {
        q_warn("cancelling the migration of VM %u, which has a disk fault", vmid);
        while (operation_worker(vmid, OPERATION_MIGRATE) == worker
               && q_wait_pause(&wait, nullptr)) {
        }
    }
}

static bool
pause_if_running(const GuestCall *call, GError **error)
{
    cancel_migration(call->vmid);
    g_autofree char *status = guest_qmp_status(call->vmid, error);

    if (g_strcmp0(status, "running") != 0) {
        return status != nullptr;
    }
    if (!guest_pause(call, error)) {
        return false;
    }
    disk_mark_set(call->vmid, DISK_MARK_PAUSED, "");
    return true;
}

static void
examine(uint32_t vmid)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(jobs.program, nullptr);
    g_autoptr(GError) error = nullptr;
    GuestCall call = {
        .cfs = cfs, .vmid = vmid, .skiplock = true, .undo = &guest_effects, .say = guest_say_nothing
    };

    disk_faults_poll(&call);
    if (cfs == nullptr || !guest_running(vmid) || guest_is_frozen(vmid)) {
        return;
    }
    if (!disk_fault_record_blocks(vmid, DISK_USE_RUN)) {
        if (disk_mark_is_set(vmid, DISK_MARK_PAUSED)) {
            guest_resume(&call, nullptr); /* its disk may still be missing */
        }
    } else if (!pause_if_running(&call, &error)) {
        q_warn("cannot pause VM %u, which has a disk fault: %s", vmid, error->message);
    }
}

static void
queue(uint32_t vmid)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&jobs.lock);

    if (g_hash_table_add(jobs.queued, GUINT_TO_POINTER(vmid))) {
        g_thread_pool_push(jobs.pool, GUINT_TO_POINTER(vmid), nullptr);
    }
}

static bool
queue_due_vms(JobRun *run, GError **error)
{
    g_autoptr(GArray) running = guest_list_running();
    g_autoptr(GPtrArray) faults = disk_fault_record_list(0);
    uint32_t round = ++*(uint32_t *)run->data;

    for (guint i = 0; i < running->len; i++) {
        uint32_t vmid = g_array_index(running, uint32_t, i);

        if ((round + vmid) % ROUTINE_ROUNDS == 0 || disk_faults_need_poll(vmid)) {
            queue(vmid);
        }
    }
    for (guint i = 0; i < faults->len; i++) {
        queue(((const DiskFault *)faults->pdata[i])->vmid);
    }
    return true;
}

static const JobRow faults_job = {
    .name = "disk-faults",
    .run = queue_due_vms,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = ROUND_S * 1000L,
    .deadline_ms = 2 * 60 * 1000,
    .data_bytes = sizeof(uint32_t),
};

static void
run_job(gpointer vmid, gpointer unused)
{
    examine(GPOINTER_TO_UINT(vmid));
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&jobs.lock);
    g_hash_table_remove(jobs.queued, vmid);
}

/* ------------------------------------------------------------------ in the main loop */

static gboolean
is_same_fault(gconstpointer a, gconstpointer b)
{
    const DiskFault *x = a, *y = b;

    return x->vmid == y->vmid && g_str_equal(x->kind, y->kind) && g_str_equal(x->text, y->text)
           && x->blocks == y->blocks && x->is_home == y->is_home;
}

/* Tasks add to the record too. */
static void
read_record(FaultWatch *watch)
{
    g_autoptr(GPtrArray) before = watch->faults;

    watch->faults = disk_fault_record_list(0);
    bool has_changed = watch->faults->len != before->len;
    for (guint i = 0; i < watch->faults->len; i++) {
        const DiskFault *fault = watch->faults->pdata[i];

        if (!g_ptr_array_find_with_equal_func(before, fault, is_same_fault, nullptr)) {
            q_warn("VM %u: %s", fault->vmid, fault->text);
            has_changed = true;
        }
        g_hash_table_remove(watch->suspects, GUINT_TO_POINTER(fault->vmid));
    }
    if (has_changed) {
        watch->changed(watch->data);
    }
}

static gboolean
on_tick(gpointer data)
{
    FaultWatch *watch = data;
    GHashTableIter iter;
    gpointer vmid, left_s;

    read_record(watch);
    g_hash_table_iter_init(&iter, watch->suspects);
    while (g_hash_table_iter_next(&iter, &vmid, &left_s)) {
        queue(GPOINTER_TO_UINT(vmid));
        if (GPOINTER_TO_INT(left_s) > 1) {
            g_hash_table_iter_replace(&iter, GINT_TO_POINTER(GPOINTER_TO_INT(left_s) - 1));
        } else {
            g_hash_table_iter_remove(&iter);
        }
    }
    return G_SOURCE_CONTINUE;
}

FaultWatch *
fault_watch_new(Runner *runner, const char *program, void (*changed)(gpointer data), gpointer data)
{
    FaultWatch *watch = g_new(FaultWatch, 1);

    if (jobs.pool == nullptr) {
        jobs.program = g_strdup(program);
        jobs.queued = g_hash_table_new(nullptr, nullptr);
        jobs.pool = g_thread_pool_new(run_job, nullptr, THREADS_MAX, FALSE, nullptr);
    }
    *watch = (FaultWatch){ .changed = changed,
                           .data = data,
                           .source = g_timeout_add_seconds(1, on_tick, watch),
                           .suspects = g_hash_table_new(nullptr, nullptr),
                           .faults = disk_fault_record_list(0) };
    runner_wake(runner_add(runner, &faults_job, nullptr), 0);
    return watch;
}

void
fault_watch_free(FaultWatch *watch)
{
    g_source_remove(watch->source);
    g_hash_table_unref(watch->suspects);
    g_ptr_array_unref(watch->faults);
    g_free(watch);
}

void
fault_watch_suspect(FaultWatch *watch, uint32_t vmid)
{
    g_hash_table_insert(watch->suspects, GUINT_TO_POINTER(vmid), GINT_TO_POINTER(SUSPECT_S));
    queue(vmid);
}

const GPtrArray *
fault_watch_faults(const FaultWatch *watch)
{
    return watch->faults;
}
