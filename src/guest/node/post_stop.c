#include "guest/node/post_stop.h"
#include "cfs/client/queries.h"
#include "guest/config/record.h"
#include "guest/device/hook.h"
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/process.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

typedef struct {
    char *program;
    uint32_t vmid;
} HookJob;

static void
hook_job_free(HookJob *job)
{
    g_free(job->program);
    g_free(job);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HookJob, hook_job_free)

static void
say_log(const char *line, gpointer data)
{
    q_info("%s", line);
}

/* The caller holds the VM's lock. */
static bool
is_ready(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestRecord) record = { 0 };

    return guest_hook_post_stop_is_due(vmid) && !guest_running(vmid) && gate_empty(vmid)
           && guest_record_read(cfs, vmid, &record, NULL) && record.kind != GUEST_RECORD_OURS
           && !record.migrating;
}

/* A start may have taken the lock first. It then runs the hook itself. */
static gpointer
run_hook(gpointer data)
{
    g_autoptr(HookJob) job = data;
    g_autoptr(CfsClient) cfs = cfs_client_connect(job->program, NULL);
    g_autoptr(Operation) lock = cfs != NULL ? operation_try(job->vmid) : NULL;
    GuestCall call = { .cfs = cfs, .vmid = job->vmid, .undo = &guest_effects, .say = say_log };

    if (lock != NULL && is_ready(cfs, job->vmid)) {
        guest_hook_run_post_stop(&call);
    }
    return NULL;
}

/* Not a GTask: hooks that hang would fill its thread pool, which the reconciliation needs. */
static void
start_thread(const char *program, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;
    HookJob *job = g_new(HookJob, 1);

    *job = (HookJob){ .program = g_strdup(program), .vmid = vmid };
    GThread *thread = g_thread_try_new("post-stop", run_hook, job, &error);
    if (thread == NULL) {
        q_warn("cannot run the post-stop hook of VM %u: %s", vmid, error->message);
        hook_job_free(job);
        return;
    }
    g_thread_unref(thread);
}

void
guest_post_stop_start_due(CfsClient *cfs, const char *program, bool *later)
{
    g_autoptr(GArray) vmids =
        cfs_quorate(cfs, NULL) ? q_dir_numbers(Q_GUEST_RUN_DIR, GUEST_HOOK_MARKER) : NULL;

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (guest_running(vmid)) {
            continue;
        }
        Operation *lock = operation_try(vmid);
        bool starts = lock != NULL && is_ready(cfs, vmid);

        *later = *later || lock == NULL || starts;
        operation_end(lock);
        if (starts) {
            start_thread(program, vmid);
        }
    }
}
