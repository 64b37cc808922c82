#include <unistd.h>
#include "guest/node/onboot.h"
#include "guest/operation/operation.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "ops/ha/files.h"
#include "ops/shutdown/core/stop.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/tasks.h"
#include "ops/update/control.h"
#include "replication/jobs/shutdown.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"
#include "task/list.h"
#include "task/task.h"

enum {
    LAST_REPORT_MS = 1000,
    LOCK_WAIT_MS = 1000,
    SYSTEMD_MS = 15000,
    RESCAN_MS = 2000,
};

/* Carries out the actions of core/stop.h. The steps run in a thread, because any of them may hang.
 * The main thread keeps the deadline. */
typedef struct {
    Ops *ops;
    ShutdownReporter reporter;
    ShutdownStop core;
    ShutdownRequest *request;
    GHashTable *cancelled; /* UPIDs */
    bool is_recorded;
    int64_t began_ms, scanned_ms;
    int threads; /* atomic: those of run_beside() */
    int ended;   /* atomic */
    int reboots; /* atomic */
} Stop;

static bool
is_time_up(const ShutdownRequest *request)
{
    return q_clock_boot_ms() >= shutdown_request_time_ms(request, SHUTDOWN_OFF_PERCENT);
}

static void
reload_request(ShutdownRequest **request)
{
    ShutdownRequest *stored = shutdown_request_read();

    if (stored != NULL) {
        g_clear_pointer(request, shutdown_request_unref);
        *request = stored;
    }
}

/* ------------------------------------------------------------------ work that waits */

typedef struct Job {
    void (*run)(const struct Job *job);
    Stop *stop;
    uint32_t vmid;
    int timeout_s;
} Job;

static gpointer
run_job(gpointer data)
{
    g_autofree Job *job = data;

    job->run(job);
    g_atomic_int_add(&job->stop->threads, -1);
    return NULL;
}

static void
run_beside(Job job)
{
    g_atomic_int_inc(&job.stop->threads);
    g_thread_unref(g_thread_new("shutdown-job", run_job, g_memdup2(&job, sizeof job)));
}

static void
stop_vm(const Job *job)
{
    guest_end_one(job->vmid, job->timeout_s);
}

static void
mark_histories(const Job *job)
{
    replication_shutdown_mark();
}

static void
replicate(const Job *job)
{
    replication_shutdown_flush();
}

static void
shut_down_plain_nodes(const Job *job)
{
    Ops *ops = job->stop->ops;

    for (guint i = 0; i < job->stop->core.plain->len; i++) {
        const char *node = job->stop->core.plain->pdata[i];
        g_autofree char *path = g_strdup_printf("/nodes/%s/status", node);
        g_autoptr(JsonObject) parameters = q_json_with_string("command", "shutdown");
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) response =
            ops->host->call_node(ops->data, node, "POST", path, parameters, &error);

        g_print("%s takes no part, and is sent an ordinary shutdown: %s\n", node,
                response != NULL ? "OK" : error->message);
    }
}

/* ------------------------------------------------------------------ other tasks */

typedef struct {
    int cancelled, awaited;
} OtherTasks;

static OtherTasks
cancel_tasks(Stop *stop)
{
    static const char *const cancelled[] = {
        "vzdump",     "qmigrate",     "qmmove",     "qmclone",    "evacuate", "returnvms",
        "migrateall", "bulk-migrate", "replverify", "replexport", NULL
    };
    static const char *const awaited[] = { "rollingupdate",
                                           "qmsnapshot",
                                           "qmdelsnapshot",
                                           "qmrollback",
                                           "qmrestore",
                                           "qmcreate",
                                           "qmdestroy",
                                           "qmstart",
                                           "qmincoming",
                                           "resize",
                                           "qmtemplate",
                                           "replrestore",
                                           NULL };
    /* The logs in memory: the task list is on the system disk. */
    g_autoptr(GPtrArray) names = q_dir_names(task_live_folder(), "UPID:*");
    OtherTasks tasks = { 0 };

    for (guint i = 0; i < names->len; i++) {
        g_autoptr(Upid) upid = upid_parse(names->pdata[i], NULL);

        if (upid == NULL || !task_running(upid)) {
            continue;
        }
        tasks.awaited += g_strv_contains(awaited, upid->type);
        if (!g_strv_contains(cancelled, upid->type)) {
            continue;
        }
        tasks.cancelled++;
        if (g_hash_table_add(stop->cancelled, g_strdup(names->pdata[i]))) {
            g_print("cancelling the task %s %s\n", upid->type, upid->id);
            kill(upid->pid,
                 g_str_equal(upid->type, "vzdump") ? OPERATION_SHUTDOWN_SIGNAL : SIGTERM);
        }
    }
    return tasks;
}

/* ------------------------------------------------------------------ VMs */

/* A VM that HA has suspended cannot shut down, and killing it may reset the host (S58). */
static bool
can_stop(uint32_t vmid)
{
    return guest_running(vmid) && !guest_is_frozen(vmid);
}

static bool
has_unlisted_vm(const Stop *stop)
{
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (shutdown_vm_find(stop->reporter.report->vms, vmid) == NULL && guest_running(vmid)) {
            return true;
        }
    }
    return false;
}

/* A start or migration that was in progress may still add a VM. */
static void
list_vms(Stop *stop, const ShutdownCluster *cluster)
{
    if (cluster->cfs == NULL
        || (stop->scanned_ms != 0
            && (q_clock_boot_ms() - stop->scanned_ms < RESCAN_MS || !has_unlisted_vm(stop)))) {
        return;
    }
    g_autoptr(GPtrArray) vms = shutdown_plan_vms(cluster);
    stop->scanned_ms = q_clock_boot_ms();
    shutdown_stop_list(&stop->core, cluster->view->node, vms);
}

/* Returns: (transfer full): ShutdownStopFacts.running */
static GHashTable *
find_running(const GPtrArray *vms)
{
    GHashTable *running = g_hash_table_new(NULL, NULL);

    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if (can_stop(vm->vmid)) {
            g_hash_table_add(running, GUINT_TO_POINTER(vm->vmid));
        }
    }
    return running;
}

static void
signal_vm(uint32_t vmid, int number)
{
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        guest_process_signal(&process, number);
    }
}

/* ------------------------------------------------------------------ the steps */

static bool
is_ha_disarmed(CfsClient *cfs)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);

    return g_hash_table_size(status->services) == 0
           || g_strcmp0(status->disarm_state, "disarmed") == 0;
}

/* Returns: (transfer full): the actions */
static GArray *
decide(Stop *stop, const ShutdownCluster *cluster)
{
    const ShutdownReport *report = stop->reporter.report;
    ShutdownStopFacts facts = { .view = cluster->view, .is_recorded = stop->is_recorded };
    g_autoptr(UpdateState) update = NULL;

    /* Tasks and threads come first: one that has ended may have left a running VM. */
    OtherTasks tasks = cancel_tasks(stop);
    facts.cancelled_tasks = tasks.cancelled;
    facts.awaited_tasks = tasks.awaited;
    facts.is_idle = g_atomic_int_get(&stop->threads) == 0;
    if (report->phase == SHUTDOWN_PREPARING && cluster->cfs != NULL) {
        facts.is_ha_disarmed = is_ha_disarmed(cluster->cfs);
        update = shutdown_plan_reboot(cluster->cfs,
                                      stop->request->started_at_s - stop->request->timeout_s);
        facts.rebooting = update != NULL ? update_state_node(update) : NULL;
        facts.old_boot = update != NULL ? update->boot : NULL;
    }
    g_autoptr(GHashTable) running = find_running(report->vms);
    facts.running = running;
    facts.has_unlisted_vm = cluster->cfs != NULL && has_unlisted_vm(stop);
    facts.now_ms = q_clock_boot_ms();
    return shutdown_stop_step(&stop->core, &facts);
}

static void
carry_out(Stop *stop, const ShutdownCluster *cluster, const ShutdownStopAction *action)
{
    switch (action->kind) {
    case SHUTDOWN_STOP_LOG:
        g_print("%s\n", action->line);
        break;
    case SHUTDOWN_STOP_TERMINATE_VM:
        signal_vm(action->vmid, SIGTERM);
        break;
    case SHUTDOWN_STOP_PUBLISH:
        shutdown_reporter_publish(&stop->reporter, cluster);
        break;
    case SHUTDOWN_STOP_RECORD:
        if (update_interrupt(cluster->cfs)) {
            g_print("stopped the rolling update\n");
        }
        stop->is_recorded = shutdown_plan_commit(cluster, stop->request, NULL);
        break;
    case SHUTDOWN_STOP_MARK_HISTORIES:
        run_beside((Job){ mark_histories, stop });
        break;
    case SHUTDOWN_STOP_VM:
        run_beside((Job){ stop_vm, stop, action->vmid, action->timeout_s });
        break;
    case SHUTDOWN_STOP_REPLICATE:
        run_beside((Job){ replicate, stop });
        break;
    case SHUTDOWN_STOP_PLAIN_NODES:
        run_beside((Job){ shut_down_plain_nodes, stop });
        break;
    }
}

static void
tick(Stop *stop)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();
    ShutdownRequest *earliest = shutdown_in_progress(cluster->view);
    ShutdownReport *report = stop->reporter.report;

    if (earliest != NULL) {
        shutdown_request_accept(cluster->view, earliest, NULL); /* the next tick retries */
    }
    reload_request(&stop->request);
    g_clear_pointer(&report->request, shutdown_request_unref);
    report->request = shutdown_request_ref(stop->request);
    list_vms(stop, cluster);
    g_autoptr(GArray) actions = decide(stop, cluster);
    g_atomic_int_set(&stop->reboots, stop->core.is_late);
    for (guint i = 0; i < actions->len; i++) {
        carry_out(stop, cluster, &g_array_index(actions, ShutdownStopAction, i));
    }
}

static gpointer
run_steps(gpointer data)
{
    Stop *stop = data;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, SHUTDOWN_TICK_MS);

    shutdown_reporter_open(&stop->reporter);
    stop->core = shutdown_stop_begin(stop->reporter.report, stop->began_ms);
    g_print("shutting down with the cluster, as requested by %s\n", stop->request->user);
    do {
        tick(stop);
    } while (q_wait_pause(&wait, NULL) && stop->reporter.report->phase != SHUTDOWN_OFF);
    shutdown_reporter_close(&stop->reporter);
    g_atomic_int_set(&stop->ended, 1);
    return NULL;
}

/* ------------------------------------------------------------------ the power-off */

/* A unit without default dependencies keeps running while systemd stops the others. */
static void
force_power_off_at(Ops *ops, int64_t deadline_ms)
{
    g_autofree char *script =
        g_strdup_printf("until IFS=. read -r now rest < /proc/uptime; [ $((now)) -ge %d ]; "
                        "do sleep 0.5; done; exec systemctl poweroff --force",
                        (int)(deadline_ms / 1000));
    /* The power-off needs systemd as well, so giving up on a slow one gains no time. */
    int timeout_ms = (int)MAX(deadline_ms - q_clock_boot_ms(), 0) + SYSTEMD_MS;
    const char *argv[] = { "systemd-run",
                           "--quiet",
                           "--no-block",
                           "--property=DefaultDependencies=no",
                           "--description=Quorate: deadline of the cluster shutdown",
                           "/bin/sh",
                           "-c",
                           script,
                           NULL };
    g_autoptr(GError) error = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = timeout_ms }, NULL, &error)) {
        ops_warn(ops, "a service that hangs can delay the power-off: %s", error->message);
    }
}

static bool
power_off(Ops *ops, const ShutdownRequest *request, bool reboots, GError **error)
{
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    for (guint i = 0; i < vmids->len && is_time_up(request); i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (can_stop(vmid)) {
            ops_warn(ops, "VM %u is killed: the time is up", vmid);
            signal_vm(vmid, SIGKILL);
        }
    }
    if (q_service_has_systemd()) {
        force_power_off_at(ops, request->deadline_ms);
    }
    Q_BEST_EFFORT(q_file_write_atomic(SHUTDOWN_OFF_FILE, "", 0, 0600,
                                      NULL)); /* else some steps are repeated */
    if (!q_machine_end(reboots, error)) {
        unlink(SHUTDOWN_OFF_FILE); /* quorate-schedd retries */
        return false;
    }
    return true;
}

bool
shutdown_stop_run(Ops *ops, GError **error)
{
    static Stop stop; /* threads that hang outlive this function */
    g_autoptr(QFileLock) lock = shutdown_task_lock(LOCK_WAIT_MS, NULL);
    g_autoptr(ShutdownRequest) request = shutdown_request_read();
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, SHUTDOWN_TICK_MS); /* the deadline can move */

    if (lock == NULL) {
        ops_log(ops, "another task is shutting this node down");
        return true;
    }
    reload_request(&stop.request);
    if (request == NULL || stop.request == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no cluster shutdown was requested");
    }
    stop.ops = ops;
    stop.cancelled = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    stop.began_ms = q_clock_boot_ms();
    g_thread_unref(g_thread_new("shutdown", run_steps, &stop));
    while (!g_atomic_int_get(&stop.ended) && !is_time_up(request) && q_wait_pause(&wait, NULL)) {
        reload_request(&request);
    }
    g_usleep(LAST_REPORT_MS * G_TIME_SPAN_MILLISECOND);
    return power_off(ops, request, g_atomic_int_get(&stop.reboots), error);
}
