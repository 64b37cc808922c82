#include "ops/shutdown/core/start.h"
#include "ops/shutdown/core/order.h"

enum {
    START_TRIES = 3,
    RETRY_MS = 10000,
    START_LATE_MS = 120000, /* other VMs wait this long for one whose turn has come */
    REPORT_WAIT_MS = 30000, /* from a node's return to the first report of its task */
};

static void G_GNUC_PRINTF(2, 3) log_line(ShutdownStart *start, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_ptr_array_add(start->lines, g_strdup_vprintf(format, arguments));
    va_end(arguments);
}

static ShutdownStartAction
act(ShutdownStart *start, ShutdownStartStage stage, ShutdownStartKind kind, const ShutdownVm *vm)
{
    start->stage = stage;
    return (ShutdownStartAction){ kind, vm };
}

static bool
has_vm(GHashTable *set, const ShutdownVm *vm)
{
    return g_hash_table_contains(set, GUINT_TO_POINTER(vm->vmid));
}

/* Since this node first had quorum. */
static int64_t
waited_s(const ShutdownStart *start, const ShutdownStartFacts *facts)
{
    return (facts->now_ms - start->report->began_ms) / 1000;
}

/* ------------------------------------------------------------------ this node's VMs */

static void
note_failure(ShutdownStart *start, ShutdownVm *vm, const char *why, int64_t now_ms)
{
    vm->tries++;
    log_line(start, "VM %u: the start has failed (attempt %d of %d): %s", vm->vmid, (int)vm->tries,
             START_TRIES, why);
    vm->retry_ms = now_ms + RETRY_MS;
    vm->state = vm->tries < START_TRIES ? SHUTDOWN_VM_WAITING : SHUTDOWN_VM_FAILED;
    if (vm->state == SHUTDOWN_VM_FAILED) {
        g_ptr_array_add(start->warnings, g_strdup_printf("VM %u was not started", vm->vmid));
    }
}

/* A VM is up when its task has ended, its probe has succeeded and its `up` delay has passed. */
static void
watch_start(ShutdownStart *start, ShutdownVm *vm, const ShutdownObserved *observed, int64_t now_ms)
{
    if (observed->task_is_running) {
        start->free_workers -= !vm->is_late;
        return;
    }
    g_clear_pointer(&vm->task, g_free);
    if (observed->task_status != NULL) {
        note_failure(start, vm, observed->task_status, now_ms);
        return;
    }
    if (vm->up_ms == SHUTDOWN_UNSET
        && (vm->is_late || !vm->has_probe || observed->probe_has_succeeded)) {
        vm->up_ms = now_ms + vm->up_s * 1000;
    }
    if (now_ms >= vm->up_ms) {
        log_line(start, "VM %u: %s", vm->vmid, vm->is_late ? "was started" : "is up");
        vm->state = SHUTDOWN_VM_UP;
    }
}

static void
watch_vm(ShutdownStart *start, ShutdownVm *vm, const ShutdownObserved *observed, int64_t now_ms)
{
    if (vm->state == SHUTDOWN_VM_STARTING) {
        watch_start(start, vm, observed, now_ms);
    } else if (vm->state == SHUTDOWN_VM_WAITING && observed->is_running) {
        vm->state = SHUTDOWN_VM_STARTING; /* by a user or by HA */
        vm->turn_ms = now_ms;
    }
    if (shutdown_vm_is_pending(vm) && vm->up_ms == SHUTDOWN_UNSET && !vm->is_late
        && now_ms - START_LATE_MS > vm->turn_ms) {
        log_line(start,
                 "VM %u: its storage, start or probe takes long; other VMs no longer wait for it",
                 vm->vmid);
        vm->is_late = true;
    }
}

static ShutdownStartAction
end_round(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownRecord *record = facts->view->record;
    bool is_done =
        !shutdown_record_is_open(record) && record->starter == NULL && !start->holds_absent;

    for (guint i = 0; i < start->report->vms->len; i++) {
        is_done = is_done && !shutdown_vm_is_pending(start->report->vms->pdata[i]);
    }
    start->report->phase = is_done ? SHUTDOWN_DONE : SHUTDOWN_STARTING;
    return act(start, START_IDLE, SHUTDOWN_START_END_ROUND, NULL);
}

static ShutdownStartAction
next_due_vm(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const GPtrArray *vms = start->report->vms;

    while (start->may_start && start->free_workers > 0 && start->next < vms->len) {
        const ShutdownVm *vm = vms->pdata[start->next++];

        if (vm->state == SHUTDOWN_VM_WAITING && vm->rank <= start->turn) {
            return act(start, START_INSPECT, SHUTDOWN_START_INSPECT, vm);
        }
    }
    return end_round(start, facts);
}

static ShutdownStartAction
after_observing(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    start->free_workers = MAX(facts->workers, 1);
    for (guint i = 0; i < start->report->vms->len; i++) {
        watch_vm(start, start->report->vms->pdata[i], &facts->observed[i], facts->now_ms);
    }
    start->next = 0;
    return next_due_vm(start, facts);
}

/* Returns: (nullable): why this task does not start the VM
 * @is_awaited: set if HA is about to start it here */
static const char *
reason_to_skip(const ShutdownVmConfig *config, bool *is_awaited)
{
    if (config->is_gone) {
        return "it is no longer on this node";
    }
    if (!config->is_managed) {
        return NULL;
    }
    if (!config->is_requested) {
        return "its requested HA state is not 'started'";
    }
    *is_awaited = config->ha_is_armed && !config->is_in_recovery && config->ha_can_start_it;
    return config->ha_is_armed || config->is_in_recovery ? "HA starts it" : NULL;
}

static ShutdownStartAction
after_inspecting(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    ShutdownVm *vm = start->report->vms->pdata[start->next - 1];
    bool is_awaited = false;
    const char *reason = reason_to_skip(&facts->config, &is_awaited);

    if (vm->turn_ms == SHUTDOWN_UNSET) {
        vm->turn_ms = facts->now_ms;
    }
    if (reason != NULL && (!is_awaited || vm->is_late)) {
        log_line(start, "VM %u: skipped, because %s", vm->vmid, reason);
        vm->state = SHUTDOWN_VM_SKIPPED;
    } else if (reason == NULL && facts->now_ms >= vm->retry_ms) {
        start->stage = START_LAUNCH;
        return (ShutdownStartAction){ SHUTDOWN_START_LAUNCH, vm,
                                      (facts->now_ms - vm->turn_ms) / 1000 };
    }
    return next_due_vm(start, facts);
}

static ShutdownStartAction
after_launching(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    ShutdownVm *vm = start->report->vms->pdata[start->next - 1];

    if (facts->failure != NULL) {
        note_failure(start, vm, facts->failure, facts->now_ms);
    } else if (facts->task != NULL) {
        log_line(start, "VM %u: starting", vm->vmid);
        g_free(vm->task);
        vm->task = g_strdup(facts->task);
        vm->state = SHUTDOWN_VM_STARTING;
        start->free_workers--;
    }
    return next_due_vm(start, facts);
}

static ShutdownStartAction
observe(ShutdownStart *start)
{
    return act(start, START_OBSERVE, SHUTDOWN_START_OBSERVE, NULL);
}

/* ------------------------------------------------------------------ the other nodes */

static bool
is_plain(const ShutdownView *view, const char *node)
{
    const ShutdownNode *entry = shutdown_record_node(view->record, node);

    return entry != NULL && entry->is_plain && shutdown_report_of(view, node) == NULL;
}

bool
shutdown_start_is_back(const ShutdownView *view, const char *node)
{
    const ShutdownReport *report = shutdown_report_of(view, node);

    if (is_plain(view, node)) {
        return shutdown_is_online(view, node) && shutdown_has_rebooted(view, node);
    }
    return g_str_equal(node, view->node) || (report != NULL && !shutdown_goes_down(report));
}

/* Lists the VMs of the nodes that are not back. Returns: (transfer full): those nodes' names */
static char *
find_missing(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownRecord *record = facts->view->record;
    GString *missing = g_string_new(NULL);

    g_ptr_array_set_size(start->absent, 0);
    for (guint i = 0; i < record->nodes->len; i++) {
        const char *node = ((const ShutdownNode *)record->nodes->pdata[i])->name;
        g_autoptr(GPtrArray) its =
            shutdown_start_is_back(facts->view, node) ? NULL : shutdown_record_vms(record, node);

        if (its != NULL && (its->len > 0 || g_hash_table_contains(facts->ha_nodes, node))
            && !g_hash_table_contains(facts->removed, node)) {
            g_string_append_printf(missing, "%s%s", missing->len > 0 ? ", " : "", node);
            shutdown_vms_add_all(start->absent, its);
        }
    }
    /* After the wait, only HA can start a VM of a missing node. */
    for (guint i = start->absent->len; record->has_waited && i-- > 0;) {
        if (!has_vm(facts->resources, start->absent->pdata[i])) {
            g_ptr_array_remove_index(start->absent, i);
        }
    }
    return g_string_free(missing, FALSE);
}

/* The node may have lost its power during the startup, and is about to start its VMs again. */
static bool
is_about_to_report(const ShutdownView *view, const char *node)
{
    return shutdown_is_online(view, node) && !is_plain(view, node) && !g_str_equal(node, view->node)
           && shutdown_report_of(view, node) == NULL;
}

/* After the record is closed. The VMs are copies, because the record may be committed again. */
static void
add_unreported(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownView *view = facts->view;

    for (guint i = 0; i < view->record->vms->len; i++) {
        const ShutdownVm *vm = view->record->vms->pdata[i];
        bool is_awaited = shutdown_is_online(view, vm->node) ? is_about_to_report(view, vm->node)
                                                             : has_vm(facts->resources, vm);

        if (is_awaited && shutdown_vm_find(start->absent, vm->vmid) == NULL) {
            ShutdownVm *copy = shutdown_vms_create(start->absent, vm->vmid, vm->name, vm->node);

            copy->rank = vm->rank;
            copy->up_s = vm->up_s;
            copy->has_probe = vm->has_probe;
            start->recovery_end_ms = facts->now_ms + START_LATE_MS;
            start->report_end_ms = facts->now_ms + REPORT_WAIT_MS;
        }
    }
}

static void
watch_recovery(const ShutdownStart *start, const ShutdownStartFacts *facts, ShutdownVm *vm)
{
    int64_t end_ms = vm->rank <= start->turn ? start->recovery_end_ms : G_MAXINT64;

    if (is_about_to_report(facts->view, vm->node) && facts->now_ms < start->report_end_ms) {
        return;
    }
    if (vm->up_ms == SHUTDOWN_UNSET && has_vm(facts->recovered, vm)) {
        vm->up_ms = facts->now_ms + vm->up_s * 1000;
    }
    if (!has_vm(facts->resources, vm)
        || facts->now_ms >= (vm->up_ms != SHUTDOWN_UNSET ? vm->up_ms : end_ms)) {
        vm->state = SHUTDOWN_VM_UP;
    }
}

static void
update_absent(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    g_clear_pointer(&start->missing, g_free);
    if (shutdown_record_is_open(facts->view->record)) {
        start->missing = find_missing(start, facts);
        start->recovery_end_ms = facts->now_ms + START_LATE_MS;
        return;
    }
    add_unreported(start, facts);
    for (guint i = 0; i < start->absent->len; i++) {
        watch_recovery(start, facts, start->absent->pdata[i]);
    }
}

/* Returns: whether a VM of a missing node is among them, which HA may still assign to this one */
static bool
hold_later_vms(ShutdownStart *start, const ShutdownStartFacts *facts, const GPtrArray *vms,
               int64_t turn)
{
    const ShutdownRecord *record = facts->view->record;
    bool has_absent = false;

    if (turn != start->turn) {
        start->turn = turn;
        start->recovery_end_ms = facts->now_ms + START_LATE_MS;
    }
    g_array_set_size(start->held, 0);
    if (shutdown_record_is_open(record) && record->ha == NULL) {
        return false; /* HA was not disarmed, so it does not wait for missing nodes */
    }
    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if (vm->state == SHUTDOWN_VM_WAITING && vm->rank > turn) {
            g_array_append_val(start->held, vm->vmid);
            has_absent = has_absent || shutdown_vm_find(start->absent, vm->vmid) != NULL;
        }
    }
    return has_absent;
}

/* ------------------------------------------------------------------ the record */

/* Probes and `up` delays hold back later VMs, but not HA. */
static bool
all_are_started(const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if ((vm->state == SHUTDOWN_VM_WAITING || vm->task != NULL) && !vm->is_late) {
            return false;
        }
    }
    return true;
}

/* HA is armed when it has to recover the next VM. hold_later_vms() keeps the order from then on. */
static bool
is_turn_of_ha(const ShutdownStart *start, const GPtrArray *vms)
{
    return all_are_started(vms)
           || shutdown_order_starting_rank(vms) == shutdown_order_starting_rank(start->absent);
}

static bool
arms_ha(const ShutdownRecord *record)
{
    return g_strcmp0(record->ha, SHUTDOWN_HA_ARMED) == 0;
}

/* Every node tries this, and one succeeds. The next round retries a failure. */
static ShutdownStartAction
commit(ShutdownStart *start, ShutdownStartStage stage)
{
    const ShutdownRecord *record = &start->proposal;

    g_clear_pointer(&start->ha_commands, g_free);
    if (stage == START_CLOSE_RECORD && record->ha != NULL) {
        start->ha_commands = arms_ha(record)
                                 ? g_strdup("arm-ha\n")
                                 : g_strdup_printf("arm-ha\ndisarm-ha %s\n", record->ha);
    }
    start->stage = stage;
    return (ShutdownStartAction){ SHUTDOWN_START_COMMIT, .record = record,
                                  .ha_commands = start->ha_commands };
}

static bool
is_on_plain_node(const ShutdownView *view, const ShutdownVm *vm)
{
    return is_plain(view, vm->node) && shutdown_start_is_back(view, vm->node);
}

static bool
has_plain_vms(const ShutdownView *view)
{
    for (guint i = 0; i < view->record->vms->len; i++) {
        if (is_on_plain_node(view, view->record->vms->pdata[i])) {
            return true;
        }
    }
    return false;
}

static ShutdownStartAction
advance_record(ShutdownStart *start, const ShutdownStartFacts *facts, const GPtrArray *vms)
{
    const ShutdownRecord *record = facts->view->record;
    int64_t left_s = record->request->wait_s - waited_s(start, facts);
    bool is_incomplete = *start->missing != '\0';
    bool waits = is_incomplete && !record->has_waited;

    start->proposal = *record;
    if (record->state == SHUTDOWN_RECORD_STOPPING) {
        start->proposal.state = SHUTDOWN_RECORD_STARTING;
        start->proposal.off_s = shutdown_recorded_off_s(facts->view);
        return commit(start, START_OPEN_RECORD);
    }
    if ((!waits && is_turn_of_ha(start, vms)) || (is_incomplete && facts->was_armed_by_hand)) {
        start->proposal.state = SHUTDOWN_RECORD_DONE;
        start->proposal.starter = has_plain_vms(facts->view) ? (char *)facts->view->node : NULL;
        return commit(start, START_CLOSE_RECORD);
    }
    if (waits && left_s <= 0) {
        start->proposal.has_waited = true;
        return commit(start, START_END_WAIT);
    }
    if (waits && g_strcmp0(start->missing, start->awaited) != 0) {
        log_line(start, "waiting up to %d s for %s", (int)left_s, start->missing);
        g_free(start->awaited);
        start->awaited = g_strdup(start->missing);
    }
    return observe(start);
}

/* The record lists its VMs in the order in which they stop. */
static ShutdownStartAction
next_plain_vm(ShutdownStart *start, const ShutdownView *view)
{
    const GPtrArray *vms = view->record->vms;

    while (!start->has_started_plain && start->next < vms->len) {
        const ShutdownVm *vm = vms->pdata[vms->len - ++start->next];

        if (is_on_plain_node(view, vm)) {
            return act(start, START_ON_PLAIN_NODE, SHUTDOWN_START_ON_PLAIN_NODE, vm);
        }
    }
    start->has_started_plain = true;
    start->proposal = *view->record;
    start->proposal.starter = NULL;
    return commit(start, START_END_PLAIN_NODES);
}

/* The node that has closed the record starts these VMs. The others replace it if it is lost. */
static ShutdownStartAction
start_plain_vms(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownView *view = facts->view;
    const char *starter = view->record->starter;

    if (starter == NULL) {
        return observe(start);
    }
    if (start->takeover_ms == 0) {
        start->takeover_ms = facts->now_ms + START_LATE_MS;
    }
    if (!g_str_equal(starter, view->node) && facts->now_ms < start->takeover_ms
        && shutdown_phase_is(shutdown_report_of(view, starter), SHUTDOWN_STARTING)) {
        return observe(start);
    }
    start->next = 0;
    return next_plain_vm(start, view);
}

static ShutdownStartAction
after_closing(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    if (facts->has_succeeded) {
        log_line(start, "the cluster is up%s%s%s", *start->missing != '\0' ? " without " : "",
                 start->missing, arms_ha(facts->view->record) ? "; arming HA" : "");
    }
    return observe(start);
}

/* ------------------------------------------------------------------ a round */

static ShutdownStartAction
begin_round(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownView *view = facts->view;
    g_autoptr(GPtrArray) all = shutdown_vms_new();

    update_absent(start, facts);
    shutdown_vms_add_all(all, start->absent);
    if (!shutdown_phase_is(shutdown_report_of(view, view->node), SHUTDOWN_STARTING)) {
        /* The view lacks this node's VMs until its report is published. */
        shutdown_vms_add_all(all, start->report->vms);
        hold_later_vms(start, facts, all, G_MININT64);
        return act(start, START_IDLE, SHUTDOWN_START_END_ROUND, NULL);
    }
    for (guint i = 0; i < view->online->len; i++) {
        const ShutdownReport *report = shutdown_report_of(view, view->online->pdata[i]);

        if (report != NULL) {
            shutdown_vms_add_all(all, report->vms);
        }
    }
    start->holds_absent = hold_later_vms(start, facts, all, shutdown_order_starting_rank(all));
    start->may_start = waited_s(start, facts) >= facts->initial_delay_s;
    return shutdown_record_is_open(view->record) ? advance_record(start, facts, all)
                                                 : start_plain_vms(start, facts);
}

/* A restored image of the system disk brings back a list whose VMs may have been stopped since.
 * A node that was lost early in the shutdown has no list of its own. */
static ShutdownStartAction
after_reading_list(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    const ShutdownView *view = facts->view;
    ShutdownReport *report = start->report;

    if (facts->list == SHUTDOWN_LIST_USED) {
        log_line(start,
                 "ignoring the stored list of VMs: this node has already completed that startup");
        g_ptr_array_set_size(report->vms, 0);
        *report->list_id = '\0';
    }
    if (facts->list != SHUTDOWN_LIST_FOUND && shutdown_record_is_open(view->record)
        && shutdown_has_rebooted(view, view->node)) {
        g_ptr_array_extend_and_steal(report->vms, shutdown_record_vms(view->record, view->node));
    }
    /* Without a list, the ordinary start at boot has not waited for this task. */
    return facts->list != SHUTDOWN_LIST_MISSING
               ? act(start, START_ADD_ONBOOT, SHUTDOWN_START_ADD_ONBOOT, NULL)
               : act(start, START_SKIP_ONBOOT, SHUTDOWN_START_SKIP_ONBOOT, NULL);
}

ShutdownStartAction
shutdown_start_step(ShutdownStart *start, const ShutdownStartFacts *facts)
{
    switch (start->stage) {
    case START_IDLE:
        return start->report->phase == SHUTDOWN_STARTING
                   ? begin_round(start, facts)
                   : act(start, START_READ_LIST, SHUTDOWN_START_READ_LIST, NULL);
    case START_READ_LIST:
        return after_reading_list(start, facts);
    case START_ADD_ONBOOT:
        return act(start, START_SKIP_ONBOOT, SHUTDOWN_START_SKIP_ONBOOT, NULL);
    case START_SKIP_ONBOOT:
        start->report->began_ms = facts->now_ms;
        start->report->phase = SHUTDOWN_STARTING;
        return begin_round(start, facts);
    case START_OPEN_RECORD:
    case START_END_PLAIN_NODES:
        return observe(start);
    case START_END_WAIT:
        if (facts->has_succeeded) {
            log_line(start, "no longer waiting for %s", start->missing);
        }
        return observe(start);
    case START_CLOSE_RECORD:
        return after_closing(start, facts);
    case START_ON_PLAIN_NODE:
        return next_plain_vm(start, facts->view);
    case START_OBSERVE:
        return after_observing(start, facts);
    case START_INSPECT:
        return after_inspecting(start, facts);
    case START_LAUNCH:
        return after_launching(start, facts);
    }
    g_assert_not_reached();
}

ShutdownStart
shutdown_start_begin(ShutdownReport *report)
{
    return (ShutdownStart){ .report = report,
                            .held = g_array_new(FALSE, FALSE, sizeof(uint32_t)),
                            .lines = g_ptr_array_new_with_free_func(g_free),
                            .warnings = g_ptr_array_new_with_free_func(g_free),
                            .absent = shutdown_vms_new() };
}

void
shutdown_start_clear(ShutdownStart *start)
{
    g_array_unref(start->held);
    g_ptr_array_unref(start->lines);
    g_ptr_array_unref(start->warnings);
    g_ptr_array_unref(start->absent);
    g_free(start->awaited);
    g_free(start->missing);
    g_free(start->ha_commands);
}
