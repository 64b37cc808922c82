#include <unistd.h>
#include "guest/frozen.h"
#include "guest/onboot.h"
#include "guest/operation/operation.h"
#include "guest/process.h"
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/tasks.h"
#include "ops/update/state.h"
#include "replication/jobs/shutdown.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/service.h"
#include "task/list.h"
#include "task/task.h"

enum {
    PREPARED_PERCENT = 25,
    PLAIN_PERCENT = 50,  /* nodes that take no part get an ordinary shutdown by then */
    JOIN_MS = 5000,      /* for the other nodes' reports, and for cancelled tasks */
    QUORUM_MS = 10000,   /* quorum is interrupted whenever a node is lost */
    SERVICES_MS = 30000, /* from the return of a rebooted node to the start of its services */
    LAST_REPORT_MS = 1000,
    LOCK_WAIT_MS = 1000,
    SYSTEMD_MS = 15000,
    RESCAN_MS = 2000,
};

/* The steps run in a thread, because any of them may hang. The main thread keeps the deadline. */
typedef struct {
    Ops *ops;
    ShutdownReport report;
    JsonObject *request;
    GHashTable *cancelled; /* UPIDs */
    GPtrArray *plain;      /* the nodes that are sent an ordinary shutdown */
    JsonObject *reboot;    /* (nullable): of shutdown_plan_reboot(), until that node is back */
    int64_t absent_ms;     /* when it was last seen not to be back */
    bool is_recorded;
    int64_t began_ms, quorate_ms, stopping_ms, scanned_ms;
    int threads; /* atomic: those of run_beside() */
    int ended;   /* atomic */
} Stop;

static int64_t
time_at_ms(JsonObject *request, int percent)
{
    return q_json_int(request, "deadline-ms", 0)
           - q_json_int(request, "timeout", 0) * 10 * (100 - percent);
}

static bool
is_past(JsonObject *request, int percent)
{
    return q_clock_boot_ms() >= time_at_ms(request, percent);
}

static void
reload_request(JsonObject **request)
{
    JsonObject *stored = shutdown_file_read(SHUTDOWN_REQUEST_FILE);

    if (stored != NULL) {
        g_clear_pointer(request, json_object_unref);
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

    for (guint i = 0; i < job->stop->plain->len; i++) {
        const char *node = job->stop->plain->pdata[i];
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

static bool
interrupt_update(JsonObject *state, gconstpointer data, GError **error)
{
    if (!update_state_is(state, "running")) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no rolling update is running");
    }
    update_state_end(state, "failed", "the cluster was shut down");
    return true;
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

        if (shutdown_vm_find(stop->report.vms, vmid) == NULL && guest_running(vmid)) {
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
    for (guint i = 0; i < vms->len; i++) {
        JsonObject *vm = vms->pdata[i];

        if (g_str_equal(q_json_string(vm, "node", ""), cluster->node)
            && shutdown_vm_find(stop->report.vms, shutdown_vm_id(vm)) == NULL) {
            g_ptr_array_add(stop->report.vms, json_object_ref(vm));
        }
    }
}

/* Returns: whether any VM is left to stop */
static bool
update_vms(Stop *stop)
{
    bool any = false;

    for (guint i = 0; i < stop->report.vms->len; i++) {
        JsonObject *vm = stop->report.vms->pdata[i];

        if (can_stop(shutdown_vm_id(vm))) {
            shutdown_vm_set(vm, json_object_has_member(vm, "limit-ms") ? "stopping" : "running");
            any = true;
        } else {
            json_object_remove_member(vm, "limit-ms");
            shutdown_vm_set(vm, "stopped");
        }
    }
    return any;
}

static void
signal_vm(uint32_t vmid, int number)
{
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        guest_process_signal(&process, number);
    }
}

/* @end_ms: when the next rank begins */
static void
stop_in_time(Stop *stop, JsonObject *vm, int64_t end_ms)
{
    int64_t now_ms = q_clock_boot_ms();
    int64_t limit_ms = q_json_int(vm, "limit-ms", G_MAXINT64);
    int64_t timeout_s =
        MAX(MIN(q_json_int(vm, "down", 0), (end_ms - now_ms - SHUTDOWN_QUIT_MS) / 1000), 1);
    int64_t new_limit_ms = now_ms + timeout_s * 1000 + SHUTDOWN_QUIT_MS;

    if (new_limit_ms < limit_ms - SHUTDOWN_QUIT_MS) { /* also when the deadline has moved */
        json_object_set_int_member(vm, "limit-ms", new_limit_ms);
        run_beside((Job){ stop_vm, stop, shutdown_vm_id(vm), (int)timeout_s });
    } else if (now_ms > MAX(limit_ms, end_ms)) {
        signal_vm(shutdown_vm_id(vm), SIGTERM); /* its stop hangs, in a hook script for example */
    }
}

static void
stop_due_vms(Stop *stop, const ShutdownCluster *cluster)
{
    g_autoptr(GPtrArray) all = shutdown_vms_new();
    int64_t end_ms = time_at_ms(stop->request, SHUTDOWN_STOPPED_PERCENT);
    int64_t window_ms = end_ms - MAX(stop->stopping_ms, time_at_ms(stop->request, 0));

    shutdown_vms_put(stop->report.vms, stop->report.json);
    shutdown_vms_add(all, stop->report.json);
    for (guint i = 0; i < cluster->online->len; i++) {
        JsonObject *report = q_json_object(cluster->reports, cluster->online->pdata[i]);

        if (shutdown_goes_down(report) && !g_str_equal(cluster->online->pdata[i], cluster->node)) {
            shutdown_vms_add(all, report);
        }
    }
    int64_t turn = shutdown_order_stopping_rank(all);
    for (guint i = 0; i < stop->report.vms->len; i++) {
        JsonObject *vm = stop->report.vms->pdata[i];
        int64_t rank = shutdown_vm_rank(vm);

        if (!shutdown_vm_is(vm, "stopped")
            && (rank >= turn
                || q_clock_boot_ms()
                       >= end_ms - shutdown_order_reserve_ms(all, rank + 1, window_ms))) {
            stop_in_time(stop, vm, end_ms - shutdown_order_reserve_ms(all, rank, window_ms));
        }
    }
}

/* ------------------------------------------------------------------ the phases */

/* Returns: (transfer full): the other online nodes that do not report a shutdown */
static GPtrArray *
silent_nodes(const ShutdownCluster *cluster, const char *except)
{
    GPtrArray *nodes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < cluster->online->len; i++) {
        const char *node = cluster->online->pdata[i];

        if (!g_str_equal(node, cluster->node) && g_strcmp0(node, except) != 0
            && !shutdown_goes_down(q_json_object(cluster->reports, node))) {
            g_ptr_array_add(nodes, g_strdup(node));
        }
    }
    return nodes;
}

/* Until then, HA would restart a VM that stops. */
static bool
is_ha_disarmed(const Stop *stop, const ShutdownCluster *cluster)
{
    g_autoptr(HaStatus) status = cluster->cfs != NULL ? ha_status_read(cluster->cfs) : NULL;

    return stop->is_recorded && status != NULL
           && (g_hash_table_size(status->services) == 0
               || g_strcmp0(status->disarm_state, "disarmed") == 0);
}

static void
find_reboot(Stop *stop, const ShutdownCluster *cluster)
{
    int64_t since_s =
        q_json_int(stop->request, "starttime", 0) - q_json_int(stop->request, "timeout", 0);

    stop->reboot = cluster->cfs != NULL ? shutdown_plan_reboot(cluster->cfs, since_s) : NULL;
    stop->absent_ms = q_clock_boot_ms();
    if (stop->reboot != NULL && !shutdown_is_online(cluster, update_state_node(stop->reboot))) {
        g_print("%s is rebooting for an update: the power-off waits for it\n",
                update_state_node(stop->reboot));
    }
}

static void
prepare(Stop *stop, const ShutdownCluster *cluster, OtherTasks tasks)
{
    g_autoptr(GPtrArray) silent = silent_nodes(cluster, NULL);
    int64_t now_ms = q_clock_boot_ms();
    bool is_disarmed = is_ha_disarmed(stop, cluster);

    if (!is_past(stop->request, PREPARED_PERCENT)
        && ((!is_disarmed && now_ms - stop->quorate_ms < QUORUM_MS)
            || ((silent->len > 0 || tasks.cancelled > 0) && now_ms - stop->began_ms < JOIN_MS))) {
        return;
    }
    if (!is_disarmed) {
        g_print("WARN: %s; the shutdown continues\n",
                cluster->quorate ? "HA is not disarmed yet" : "there is no quorum");
    }
    find_reboot(stop, cluster);
    stop->stopping_ms = now_ms;
    shutdown_report_set_phase(&stop->report, "stopping");
    run_beside((Job){ mark_histories, stop });
}

/* A node stays up until then, because the others need its vote and its replicas. */
static bool
all_are_ready(const ShutdownCluster *cluster)
{
    for (guint i = 0; i < cluster->online->len; i++) {
        JsonObject *report = q_json_object(cluster->reports, cluster->online->pdata[i]);

        if (shutdown_goes_down(report) && !shutdown_phase_is(report, "ready")
            && !shutdown_phase_is(report, "off")) {
            return false;
        }
    }
    return true;
}

/* A node that reboots for an update learns of the shutdown only from nodes that are still up.
 * Returns: (nullable): its name, while it has not joined */
static const char *
awaited_node(Stop *stop, const ShutdownCluster *cluster)
{
    if (stop->reboot == NULL) {
        return NULL;
    }
    const char *node = update_state_node(stop->reboot);
    const char *old_boot = q_json_string(stop->reboot, "boot", "");
    JsonObject *report = q_json_object(cluster->reports, node);
    bool has_joined = shutdown_goes_down(report);
    bool is_back = shutdown_is_online(cluster, node)
                   && !g_str_equal(q_json_string(cluster->boots, node, old_boot), old_boot);

    if (!is_back) {
        stop->absent_ms = q_clock_boot_ms();
    }
    if ((is_back && has_joined) || shutdown_phase_is(report, "off")
        || q_clock_boot_ms() - stop->absent_ms > SERVICES_MS) {
        g_clear_pointer(&stop->reboot, json_object_unref);
        return NULL;
    }
    return has_joined ? NULL : node;
}

static void
advance(Stop *stop, const ShutdownCluster *cluster, OtherTasks tasks)
{
    JsonObject *report = stop->report.json;
    bool is_idle = g_atomic_int_get(&stop->threads) == 0;
    const char *awaited = awaited_node(stop, cluster);
    bool is_ready = shutdown_phase_is(report, "ready") && all_are_ready(cluster) && awaited == NULL;
    g_autoptr(GPtrArray) silent = silent_nodes(cluster, awaited);

    if (stop->plain == NULL && silent->len > 0
        && (is_ready || is_past(stop->request, PLAIN_PERCENT))) {
        stop->plain = g_ptr_array_ref(silent);
        run_beside((Job){ shut_down_plain_nodes, stop });
    }
    if (update_vms(stop)) {
        shutdown_report_set_phase(&stop->report, "stopping");
        stop_due_vms(stop, cluster);
    } else if (shutdown_phase_is(report, "stopping")
               && (is_idle || is_past(stop->request, SHUTDOWN_STOPPED_PERCENT))) {
        shutdown_report_set_phase(&stop->report, "replicating");
        run_beside((Job){ replicate, stop });
    } else if (shutdown_phase_is(report, "replicating") && is_idle
               && tasks.cancelled + tasks.awaited == 0
               && (cluster->cfs == NULL || !has_unlisted_vm(stop))) {
        g_print("ready to power off\n");
        shutdown_report_set_phase(&stop->report, "ready");
    } else if (is_ready && silent->len == 0) {
        g_print("powering off\n");
        shutdown_report_set_phase(&stop->report, "off");
    }
}

static void
tick(Stop *stop)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();
    JsonObject *earliest = shutdown_in_progress(cluster);

    if (earliest != NULL) {
        shutdown_request_accept(earliest, NULL); /* the next tick retries */
    }
    reload_request(&stop->request);
    json_object_set_object_member(stop->report.json, "request", json_object_ref(stop->request));
    list_vms(stop, cluster);
    OtherTasks tasks = cancel_tasks(stop);
    if (cluster->quorate) {
        stop->quorate_ms = q_clock_boot_ms();
    }
    if (is_past(stop->request, SHUTDOWN_OFF_PERCENT)) {
        g_print("WARN: the time is up in the phase '%s': powering off\n",
                q_json_string(stop->report.json, "phase", ""));
        shutdown_report_set_phase(&stop->report, "off");
    } else if (shutdown_phase_is(stop->report.json, "preparing")) {
        update_vms(stop);
        prepare(stop, cluster, tasks);
    } else {
        advance(stop, cluster, tasks);
    }
    shutdown_report_publish(&stop->report, cluster);
    if (cluster->quorate && !stop->is_recorded) {
        if (update_state_change(cluster->cfs, interrupt_update, NULL, NULL)) {
            g_print("stopped the rolling update\n");
        }
        stop->is_recorded = shutdown_plan_commit(cluster, stop->request, NULL);
    }
}

/* The VMs that have not started since the last shutdown stay on the list. */
static void
open_report(ShutdownReport *report)
{
    shutdown_report_open(report);
    bool is_new = !shutdown_goes_down(report->json);

    for (guint i = report->vms->len; i-- > 0;) {
        json_object_remove_member(report->vms->pdata[i], "limit-ms");
        if (is_new && !shutdown_vm_is_pending(report->vms->pdata[i])) {
            g_ptr_array_remove_index(report->vms, i);
        }
    }
    if (is_new) {
        json_object_set_array_member(report->json, "log", json_array_new());
    }
    shutdown_report_set_phase(report, "preparing");
}

static gpointer
run_steps(gpointer data)
{
    Stop *stop = data;

    open_report(&stop->report);
    g_print("shutting down with the cluster, as requested by %s\n",
            q_json_string(stop->request, "user", ""));
    for (; !shutdown_phase_is(stop->report.json, "off"); g_usleep(SHUTDOWN_TICK_US)) {
        tick(stop);
    }
    shutdown_report_close(&stop->report);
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
power_off(Ops *ops, JsonObject *request, GError **error)
{
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    for (guint i = 0; i < vmids->len && is_past(request, SHUTDOWN_OFF_PERCENT); i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (can_stop(vmid)) {
            ops_warn(ops, "VM %u is killed: the time is up", vmid);
            signal_vm(vmid, SIGKILL);
        }
    }
    if (q_service_has_systemd()) {
        force_power_off_at(ops, time_at_ms(request, 100));
    }
    Q_BEST_EFFORT(q_file_write_atomic(SHUTDOWN_OFF_FILE, "", 0, 0600,
                                      NULL)); /* else some steps are repeated */
    if (!q_machine_end(false, error)) {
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
    g_autoptr(JsonObject) request = shutdown_file_read(SHUTDOWN_REQUEST_FILE);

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
    stop.began_ms = stop.quorate_ms = q_clock_boot_ms();
    g_thread_unref(g_thread_new("shutdown", run_steps, &stop));
    while (!g_atomic_int_get(&stop.ended) && !is_past(request, SHUTDOWN_OFF_PERCENT)) {
        g_usleep(SHUTDOWN_TICK_US);
        reload_request(&request);
    }
    g_usleep(LAST_REPORT_MS * G_TIME_SPAN_MILLISECOND);
    return power_off(ops, request, error);
}
