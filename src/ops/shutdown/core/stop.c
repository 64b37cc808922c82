#include "ops/shutdown/core/stop.h"
#include "ops/shutdown/core/order.h"

enum {
    PREPARED_PERCENT = 25,
    PLAIN_PERCENT = 50,  /* nodes that take no part get an ordinary shutdown by then */
    JOIN_MS = 5000,      /* for the other nodes' reports, and for cancelled tasks */
    QUORUM_MS = 10000,   /* quorum is interrupted whenever a node is lost */
    SERVICES_MS = 30000, /* from the return of a rebooted node to the start of its services */
};

/* The arguments and the result of one step. */
typedef struct {
    ShutdownStop *stop;
    ShutdownReport *report;
    const ShutdownStopFacts *facts;
    const ShutdownView *view;
    GArray *actions;
} Step;

static void
act(const Step *step, ShutdownStopAction action)
{
    g_array_append_val(step->actions, action);
}

static void G_GNUC_PRINTF(2, 3) log_line(const Step *step, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    act(step, (ShutdownStopAction){ SHUTDOWN_STOP_LOG, g_strdup_vprintf(format, arguments) });
    va_end(arguments);
}

static bool
is_past(const Step *step, int percent)
{
    return step->facts->now_ms >= shutdown_request_time_ms(step->report->request, percent);
}

/* ------------------------------------------------------------------ VMs */

/* Returns: whether any VM is left to stop */
static bool
update_vms(const Step *step)
{
    bool any = false;

    for (guint i = 0; i < step->report->vms->len; i++) {
        ShutdownVm *vm = step->report->vms->pdata[i];

        if (g_hash_table_contains(step->facts->running, GUINT_TO_POINTER(vm->vmid))) {
            vm->state = vm->limit_ms != SHUTDOWN_UNSET ? SHUTDOWN_VM_STOPPING : SHUTDOWN_VM_RUNNING;
            any = true;
        } else {
            vm->limit_ms = SHUTDOWN_UNSET;
            vm->state = SHUTDOWN_VM_STOPPED;
        }
    }
    return any;
}

/* @end_ms: when the next rank begins */
static void
stop_in_time(const Step *step, ShutdownVm *vm, int64_t end_ms)
{
    int64_t now_ms = step->facts->now_ms;
    int64_t timeout_s = MAX(MIN(vm->down_s, (end_ms - now_ms - SHUTDOWN_QUIT_MS) / 1000), 1);
    int64_t limit_ms = now_ms + timeout_s * 1000 + SHUTDOWN_QUIT_MS;

    if (limit_ms < vm->limit_ms - SHUTDOWN_QUIT_MS) { /* also when the deadline has moved */
        vm->limit_ms = limit_ms;
        act(step, (ShutdownStopAction){ SHUTDOWN_STOP_VM, .vmid = vm->vmid,
                                        .timeout_s = (int)timeout_s });
    } else if (now_ms > MAX(vm->limit_ms, end_ms)) { /* it hangs, in a hook script for example */
        act(step, (ShutdownStopAction){ SHUTDOWN_STOP_TERMINATE_VM, .vmid = vm->vmid });
    }
}

static void
stop_due_vms(const Step *step)
{
    const ShutdownView *view = step->view;
    const ShutdownRequest *request = step->report->request;
    g_autoptr(GPtrArray) all = shutdown_vms_new();
    int64_t end_ms = shutdown_request_time_ms(request, SHUTDOWN_STOPPED_PERCENT);
    int64_t window_ms = end_ms - MAX(step->stop->stopping_ms, shutdown_request_time_ms(request, 0));

    shutdown_vms_add_all(all, step->report->vms);
    for (guint i = 0; i < view->online->len; i++) {
        const ShutdownReport *report = shutdown_report_of(view, view->online->pdata[i]);

        if (shutdown_goes_down(report) && !g_str_equal(view->online->pdata[i], view->node)) {
            shutdown_vms_add_all(all, report->vms);
        }
    }
    int64_t turn = shutdown_order_stopping_rank(all);
    for (guint i = 0; i < step->report->vms->len; i++) {
        ShutdownVm *vm = step->report->vms->pdata[i];

        if (vm->state != SHUTDOWN_VM_STOPPED
            && (vm->rank >= turn
                || step->facts->now_ms
                       >= end_ms - shutdown_order_reserve_ms(all, vm->rank + 1, window_ms))) {
            stop_in_time(step, vm, end_ms - shutdown_order_reserve_ms(all, vm->rank, window_ms));
        }
    }
}

/* ------------------------------------------------------------------ the other nodes */

/* Returns: (transfer full): the other online nodes that do not report a shutdown */
static GPtrArray *
silent_nodes(const ShutdownView *view, const char *except)
{
    GPtrArray *nodes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < view->online->len; i++) {
        const char *node = view->online->pdata[i];

        if (!g_str_equal(node, view->node) && g_strcmp0(node, except) != 0
            && !shutdown_goes_down(shutdown_report_of(view, node))) {
            g_ptr_array_add(nodes, g_strdup(node));
        }
    }
    return nodes;
}

/* The reports and the record of a node that has just become reachable may not have arrived yet. */
static void
count_silent_nodes(const Step *step)
{
    g_autoptr(GPtrArray) silent = silent_nodes(step->view, NULL);

    if (silent->len > step->stop->silent_count) {
        step->stop->silent_ms = step->facts->now_ms;
    }
    step->stop->silent_count = silent->len;
}

/* A node stays up until then, because the others need its vote and its replicas. */
static bool
all_are_ready(const ShutdownView *view)
{
    for (guint i = 0; i < view->online->len; i++) {
        const ShutdownReport *report = shutdown_report_of(view, view->online->pdata[i]);

        if (shutdown_goes_down(report) && report->phase != SHUTDOWN_READY
            && report->phase != SHUTDOWN_OFF) {
            return false;
        }
    }
    return true;
}

/* A node that reboots for an update learns of the shutdown only from nodes that are still up.
 * Returns: (nullable): its name, while it has not joined */
static const char *
awaited_node(const Step *step)
{
    ShutdownStop *stop = step->stop;
    const char *node = stop->rebooting;

    if (node == NULL) {
        return NULL;
    }
    const ShutdownReport *report = shutdown_report_of(step->view, node);
    bool has_joined = shutdown_goes_down(report);
    bool is_back =
        shutdown_is_online(step->view, node)
        && !g_str_equal(shutdown_boot_of(step->view, node, stop->old_boot), stop->old_boot);

    if (!is_back) {
        stop->absent_ms = step->facts->now_ms;
    }
    if ((is_back && has_joined) || shutdown_phase_is(report, SHUTDOWN_OFF)
        || step->facts->now_ms - stop->absent_ms > SERVICES_MS) {
        g_clear_pointer(&stop->rebooting, g_free);
        return NULL;
    }
    return has_joined ? NULL : node;
}

/* ------------------------------------------------------------------ the phases */

static void
prepare(const Step *step)
{
    const ShutdownStopFacts *facts = step->facts;
    ShutdownStop *stop = step->stop;
    g_autoptr(GPtrArray) silent = silent_nodes(step->view, NULL);
    /* Until then, HA would restart a VM that stops. */
    bool is_disarmed = facts->is_recorded && facts->is_ha_disarmed;

    update_vms(step);
    if (!is_past(step, PREPARED_PERCENT)
        && ((!is_disarmed && !stop->is_late && facts->now_ms - stop->quorate_ms < QUORUM_MS)
            || ((silent->len > 0 || facts->cancelled_tasks > 0)
                && facts->now_ms - stop->began_ms < JOIN_MS))) {
        return;
    }
    if (!is_disarmed && !stop->is_late) {
        log_line(step, "WARN: %s; the shutdown continues",
                 step->view->quorate ? "HA is not disarmed yet" : "there is no quorum");
    }
    stop->rebooting = g_strdup(facts->rebooting);
    stop->old_boot = g_strdup(facts->old_boot);
    if (stop->rebooting != NULL && !shutdown_is_online(step->view, stop->rebooting)) {
        log_line(step, "%s is rebooting for an update: the power-off waits for it",
                 stop->rebooting);
    }
    stop->stopping_ms = stop->absent_ms = facts->now_ms;
    step->report->phase = SHUTDOWN_STOPPING;
    act(step, (ShutdownStopAction){ SHUTDOWN_STOP_MARK_HISTORIES });
}

static void
advance(const Step *step)
{
    const ShutdownStopFacts *facts = step->facts;
    ShutdownReport *report = step->report;
    const char *awaited = awaited_node(step);
    bool is_ready = report->phase == SHUTDOWN_READY && all_are_ready(step->view) && awaited == NULL;
    g_autoptr(GPtrArray) silent =
        step->stop->is_late ? g_ptr_array_new() : silent_nodes(step->view, awaited);

    if (step->stop->plain == NULL && silent->len > 0
        && facts->now_ms - step->stop->silent_ms >= JOIN_MS
        && (is_ready || is_past(step, PLAIN_PERCENT))) {
        step->stop->plain = g_ptr_array_ref(silent);
        act(step, (ShutdownStopAction){ SHUTDOWN_STOP_PLAIN_NODES });
    }
    if (update_vms(step)) {
        report->phase = SHUTDOWN_STOPPING;
        stop_due_vms(step);
    } else if (report->phase == SHUTDOWN_STOPPING
               && (facts->is_idle || is_past(step, SHUTDOWN_STOPPED_PERCENT))) {
        report->phase = SHUTDOWN_REPLICATING;
        act(step, (ShutdownStopAction){ SHUTDOWN_STOP_REPLICATE });
    } else if (report->phase == SHUTDOWN_REPLICATING && facts->is_idle
               && facts->cancelled_tasks + facts->awaited_tasks == 0 && !facts->has_unlisted_vm) {
        log_line(step, "ready to power off");
        report->phase = SHUTDOWN_READY;
    } else if (is_ready && silent->len == 0) {
        log_line(step, "%s",
                 step->stop->is_late ? "the other nodes have started up again: rebooting"
                                     : "powering off");
        report->phase = SHUTDOWN_OFF;
    }
}

static void
action_clear(gpointer action)
{
    g_free(((ShutdownStopAction *)action)->line);
}

GArray *
shutdown_stop_step(ShutdownStop *stop, const ShutdownStopFacts *facts)
{
    const Step step = { stop, stop->report, facts, facts->view,
                        g_array_new(FALSE, FALSE, sizeof(ShutdownStopAction)) };

    g_array_set_clear_func(step.actions, action_clear);
    if (facts->view->quorate) {
        stop->quorate_ms = facts->now_ms;
    }
    count_silent_nodes(&step);
    stop->is_late = shutdown_is_over(facts->view, stop->report->request);
    if (is_past(&step, SHUTDOWN_OFF_PERCENT)) {
        log_line(&step, "WARN: the time is up in the phase '%s': powering off",
                 shutdown_report_phase_name(stop->report));
        stop->report->phase = SHUTDOWN_OFF;
    } else if (stop->report->phase == SHUTDOWN_PREPARING) {
        prepare(&step);
    } else {
        advance(&step);
    }
    if (stop->report->phase == SHUTDOWN_OFF && !stop->is_late) {
        stop->report->off_s = facts->view->now_s;
    }
    act(&step, (ShutdownStopAction){ SHUTDOWN_STOP_PUBLISH });
    if (facts->view->quorate && !facts->is_recorded && !stop->is_late) {
        act(&step, (ShutdownStopAction){ SHUTDOWN_STOP_RECORD });
    }
    return step.actions;
}

/* The VMs that have not started since the last shutdown stay on the list. */
ShutdownStop
shutdown_stop_begin(ShutdownReport *report, int64_t now_ms)
{
    bool is_new = !shutdown_goes_down(report);

    for (guint i = report->vms->len; i-- > 0;) {
        ShutdownVm *vm = report->vms->pdata[i];

        vm->limit_ms = SHUTDOWN_UNSET;
        if (is_new && !shutdown_vm_is_pending(vm)) {
            g_ptr_array_remove_index(report->vms, i);
        }
    }
    if (is_new) {
        g_ptr_array_set_size(report->log, 0);
    }
    report->phase = SHUTDOWN_PREPARING;
    return (ShutdownStop){ .report = report, .began_ms = now_ms, .quorate_ms = now_ms };
}

void
shutdown_stop_clear(ShutdownStop *stop)
{
    g_clear_pointer(&stop->plain, g_ptr_array_unref);
    g_clear_pointer(&stop->rebooting, g_free);
    g_clear_pointer(&stop->old_boot, g_free);
}

void
shutdown_stop_list(ShutdownStop *stop, const char *node, const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        ShutdownVm *vm = vms->pdata[i];

        if (g_str_equal(vm->node, node) && shutdown_vm_find(stop->report->vms, vm->vmid) == NULL) {
            shutdown_vms_add(stop->report->vms, vm);
        }
    }
}
