/* Runs a cluster shutdown and the startup after it through their step functions, on a model of
 * three nodes, and interrupts each action in each way. Whatever outlives a task is stored as text,
 * so a restarted task reads it back. */
#include "ops/shutdown/core/start.h"
#include "ops/shutdown/core/state.h"
#include "ops/shutdown/core/stop.h"
#include "ops/shutdown/core/view.h"

enum { NODES = 3, VMS = 6, TICK_MS = 1000, TICKS_MAX = 300, TIMEOUT_S = 40, WAIT_S = 3 };

typedef enum {
    NO_FAULT,
    KILL_BEFORE,
    KILL_AFTER,
    POWER_LOSS, /* after the action */
    FAIL,
    NEW_SHUTDOWN, /* aborts the startup */
    FAULTS,
} Fault;

typedef enum { ALL_RETURN, THIRD_STAYS_OFF, THIRD_IS_PLAIN } Scenario;
typedef enum { NO_TASK, STOP_TASK, START_TASK } TaskKind;

typedef struct {
    char name[8], boot[16];
    int boots;
    bool is_on, is_plain, has_replicated;
    char *request, *published; /* until the next boot */
    GArray *hold;              /* likewise: the VMs that HA must not start here; or NULL */
    char *list;                /* on the system disk */
    int64_t off_s;             /* that of the list at the boot */

    TaskKind task;
    ShutdownReport *report;
    ShutdownStop stop;
    ShutdownStart start;
    bool is_recorded;
} Node;

typedef struct {
    uint32_t vmid;
    int home;
    int64_t rank;
    bool is_ha;
    Node *node;
    bool runs, stops, has_started, is_excused;
} Vm;

typedef struct {
    Scenario scenario;
    int64_t now_ms;
    Node nodes[NODES];
    Vm vms[VMS];
    char *record;
    bool is_armed, must_be_armed;
    int shutdowns;

    Fault fault;
    int fault_at, actions;
    guint stop_kinds, start_stages; /* a bit for each one that was reached */
} World;

#define EACH_NODE(node) for (Node * (node) = world->nodes; (node) < world->nodes + NODES; (node)++)
#define EACH_VM(vm) for (Vm * (vm) = world->vms; (vm) < world->vms + VMS; (vm)++)

static void
replace(char **text, char *new_text)
{
    g_free(*text);
    *text = new_text;
}

static Vm *
find_vm(World *world, uint32_t vmid)
{
    return &world->vms[vmid - world->vms[0].vmid];
}

static void
end_task(Node *node)
{
    if (node->task == STOP_TASK) {
        shutdown_stop_clear(&node->stop);
    } else if (node->task == START_TASK) {
        shutdown_start_clear(&node->start);
    }
    g_clear_pointer(&node->report, shutdown_report_free);
    node->task = NO_TASK;
    node->is_recorded = false;
}

static void
power_off(World *world, Node *node)
{
    end_task(node);
    replace(&node->request, NULL);
    replace(&node->published, NULL);
    g_clear_pointer(&node->hold, g_array_unref);
    node->is_on = false;
    EACH_VM(vm)
    {
        vm->runs = vm->runs && vm->node != node;
        vm->stops = vm->stops && vm->runs;
    }
}

static void
power_on(Node *node)
{
    g_autoptr(ShutdownReport) list = shutdown_report_parse(node->list);

    node->off_s = list != NULL && list->off_s != SHUTDOWN_UNSET ? list->off_s : 0;
    g_snprintf(node->boot, sizeof node->boot, "boot%d", ++node->boots);
    node->is_on = true;
    node->has_replicated = false;
}

static ShutdownView *
read_view(World *world, const Node *reader)
{
    ShutdownView *view = shutdown_view_new(shutdown_record_parse(world->record));
    int online = 0;

    EACH_NODE(node)
    {
        online += node->is_on;
        g_hash_table_insert(view->boots, g_strdup(node->name), g_strdup(node->boot));
    }
    view->node = reader->name;
    view->now_s = world->now_ms / 1000;
    view->quorate = online > NODES / 2;
    EACH_NODE(node)
    {
        if (node->is_on) {
            shutdown_view_add_online(view, node->name, node->published);
            view->off_s = MAX(view->off_s, node->off_s);
        }
    }
    return view;
}

static GPtrArray *
running_vms(World *world)
{
    GPtrArray *vms = shutdown_vms_new();

    EACH_VM(vm)
    {
        if (vm->runs) {
            ShutdownVm *planned = shutdown_vms_create(vms, vm->vmid, "name", vm->node->name);

            planned->rank = vm->rank;
            planned->down_s = 2;
        }
    }
    return vms;
}

static void
open_report(Node *node)
{
    g_autoptr(JsonObject) list =
        node->list != NULL ? q_json_parse_object(node->list, -1, NULL) : NULL;

    node->report = node->published != NULL ? shutdown_report_parse(node->published)
                                           : shutdown_report_from_list(list);
}

static void
publish(Node *node)
{
    replace(&node->report->boot, g_strdup(node->boot));
    replace(&node->published, shutdown_report_format(node->report));
    replace(&node->list, g_strdup(node->published));
}

static bool
is_published(const Node *node)
{
    g_autofree char *text = shutdown_report_format(node->report);

    return g_strcmp0(text, node->published) == 0;
}

static void
request_shutdown(World *world, Node *node)
{
    g_autofree char *id = g_strdup_printf("id%d", ++world->shutdowns);
    g_autoptr(ShutdownView) view = read_view(world, node);
    g_autoptr(ShutdownRequest) request =
        shutdown_request_for(view, id, "root@pam", view->now_s, TIMEOUT_S, WAIT_S);

    request->deadline_ms = request->deadline_s * 1000; /* the nodes' clocks are equal */
    replace(&node->request, shutdown_request_format(request));
}

/* @last: the last scenario in which the action is interrupted; later ones would only repeat that */
static Fault
next_fault(World *world, Scenario last)
{
    return world->scenario <= last && world->actions++ == world->fault_at ? world->fault : NO_FAULT;
}

/* Returns: whether the task lives */
static bool
after_action(World *world, Node *node, Fault fault)
{
    if (fault == POWER_LOSS) {
        power_off(world, node);
    } else if (fault == KILL_BEFORE || fault == KILL_AFTER) {
        end_task(node);
    }
    return node->task != NO_TASK;
}

/* ------------------------------------------------------------------ going down */

static void
commit_record(World *world, Node *node, const ShutdownView *view)
{
    g_autoptr(GPtrArray) vms = running_vms(world), plain = g_ptr_array_new();
    const ShutdownHaFacts ha = { world->is_armed ? NULL : "shutdown", !world->is_armed,
                                 !world->is_armed, .has_resources = true };

    EACH_NODE(other)
    {
        if (other->is_plain) {
            g_ptr_array_add(plain, other->name);
        }
    }
    if (!shutdown_is_recorded(view, node->report->request)) {
        g_autoptr(ShutdownRecord) record =
            shutdown_record_begin(view, node->report->request, vms, plain, &ha);

        g_assert_cmpstr(record->ha, ==, SHUTDOWN_HA_ARMED);
        replace(&world->record, shutdown_record_format(record));
        world->must_be_armed = false;
    }
    node->is_recorded = true;
}

static void
check_stop_action(World *world, const Node *node, const ShutdownStopAction *action)
{
    EACH_VM(vm)
    {
        if (action->kind == SHUTDOWN_STOP_REPLICATE) { /* the replicas get the last write */
            g_assert_false(vm->runs && vm->node == node);
        } else if (action->kind == SHUTDOWN_STOP_VM && vm->runs && !vm->node->is_plain) {
            /* Only a VM that has used up its time does not hold back those of lower ranks. */
            g_assert_true(vm->rank <= find_vm(world, action->vmid)->rank || world->fault == FAIL);
        }
    }
    if (action->kind == SHUTDOWN_STOP_VM && world->fault != POWER_LOSS) {
        g_assert_false(world->is_armed);
    }
}

static void
carry_out_stop(World *world, Node *node, const ShutdownView *view, const ShutdownStopAction *action)
{
    switch (action->kind) {
    case SHUTDOWN_STOP_LOG:
        g_assert_false(g_str_has_prefix(action->line, "WARN: the time is up"));
        break;
    case SHUTDOWN_STOP_VM:
    case SHUTDOWN_STOP_TERMINATE_VM:
        find_vm(world, action->vmid)->stops = true;
        break;
    case SHUTDOWN_STOP_PUBLISH:
        publish(node);
        break;
    case SHUTDOWN_STOP_RECORD:
        commit_record(world, node, view);
        break;
    case SHUTDOWN_STOP_REPLICATE:
        node->has_replicated = true;
        break;
    case SHUTDOWN_STOP_PLAIN_NODES:
        g_assert_cmpstr(node->stop.plain->pdata[0], ==, world->nodes[NODES - 1].name);
        g_assert_true(world->nodes[NODES - 1].is_plain);
        power_off(world, &world->nodes[NODES - 1]);
        break;
    case SHUTDOWN_STOP_MARK_HISTORIES:
        break;
    }
}

/* The other nodes need this one's vote and replicas until they have finished. */
static void
check_power_off(World *world)
{
    EACH_VM(vm)
    {
        g_assert_false(vm->runs);
    }
    EACH_NODE(node)
    {
        g_assert_true(!node->is_on || node->has_replicated || world->fault == FAIL);
    }
}

static GArray *
decide_stop(World *world, Node *node, const ShutdownView *view)
{
    g_autoptr(GPtrArray) vms = running_vms(world);
    g_autoptr(GHashTable) running = g_hash_table_new(NULL, NULL);
    const ShutdownStopFacts facts = { view,
                                      world->now_ms,
                                      node->is_recorded,
                                      .is_idle = true,
                                      .running = running,
                                      .is_ha_disarmed = !world->is_armed };

    g_clear_pointer(&node->report->request, shutdown_request_unref);
    node->report->request = shutdown_request_parse(node->request);
    shutdown_stop_list(&node->stop, node->name, vms);
    EACH_VM(vm)
    {
        if (vm->runs && vm->node == node) {
            g_hash_table_add(running, GUINT_TO_POINTER(vm->vmid));
        }
    }
    return shutdown_stop_step(&node->stop, &facts);
}

static void
run_stop(World *world, Node *node, const ShutdownView *view)
{
    if (node->task != STOP_TASK) {
        end_task(node);
        open_report(node);
        node->task = STOP_TASK;
        node->stop = shutdown_stop_begin(node->report, world->now_ms);
    }
    g_autoptr(GArray) actions = decide_stop(world, node, view);
    for (guint i = 0; i < actions->len; i++) {
        const ShutdownStopAction *action = &g_array_index(actions, ShutdownStopAction, i);

        if (action->kind == SHUTDOWN_STOP_PUBLISH && is_published(node)) {
            continue;
        }
        Fault fault = next_fault(world, action->kind == SHUTDOWN_STOP_PLAIN_NODES ? THIRD_IS_PLAIN
                                                                                  : ALL_RETURN);
        world->stop_kinds |= 1U << action->kind;
        check_stop_action(world, node, action);
        if (fault != KILL_BEFORE && fault != FAIL) {
            carry_out_stop(world, node, view, action);
        }
        if (!after_action(world, node, fault)) {
            return;
        }
    }
    if (node->report->phase == SHUTDOWN_OFF) {
        check_power_off(world);
        power_off(world, node);
    }
}

/* ------------------------------------------------------------------ coming up */

static void
start_vm(World *world, Vm *vm)
{
    g_assert_false(vm->runs);
    EACH_VM(earlier)
    {
        g_assert_true(earlier->rank >= vm->rank || earlier->has_started || earlier->is_excused);
    }
    vm->runs = vm->has_started = true;
}

static void
commit_change(World *world, const ShutdownStartAction *action)
{
    g_autoptr(ShutdownRecord) former = shutdown_record_parse(world->record);
    bool closes = action->record->state == SHUTDOWN_RECORD_DONE && shutdown_record_is_open(former);

    g_assert_cmpstr(action->ha_commands, ==, closes ? "arm-ha\n" : NULL);
    EACH_NODE(node)
    { /* HA would fence a node that is about to return */
        g_assert_true(!closes || node->is_on || action->record->has_waited
                      || shutdown_record_node(action->record, node->name) == NULL);
    }
    replace(&world->record, shutdown_record_format(action->record));
    world->must_be_armed = action->record->state == SHUTDOWN_RECORD_DONE;
}

static void
carry_out_start(World *world, Node *node, const ShutdownStartAction *action,
                ShutdownStartFacts *facts)
{
    switch (action->kind) {
    case SHUTDOWN_START_COMMIT:
        commit_change(world, action);
        facts->has_succeeded = true;
        break;
    case SHUTDOWN_START_ON_PLAIN_NODE:
        find_vm(world, action->vm->vmid)->runs = true;
        break;
    case SHUTDOWN_START_LAUNCH:
        g_assert_true(find_vm(world, action->vm->vmid)->node == node);
        g_assert_false(find_vm(world, action->vm->vmid)->is_ha && world->is_armed);
        start_vm(world, find_vm(world, action->vm->vmid));
        facts->task = "UPID";
        facts->failure = NULL;
        break;
    case SHUTDOWN_START_END_ROUND:
        publish(node);
        break;
    default:
        break;
    }
}

/* The results of the actions that only read, and of the others if they fail. */
static void
set_results(World *world, const Node *node, const ShutdownStartAction *action,
            ShutdownStartFacts *facts, ShutdownObserved *observed)
{
    const Vm *vm = action->vm != NULL ? find_vm(world, action->vm->vmid) : NULL;

    facts->list = node->list != NULL ? SHUTDOWN_LIST_FOUND : SHUTDOWN_LIST_MISSING;
    facts->has_succeeded = false;
    facts->task = NULL;
    facts->failure = "injected";
    g_assert_cmpuint(node->report->vms->len, <=, VMS);
    for (guint i = 0; i < node->report->vms->len; i++) {
        const ShutdownVm *listed = node->report->vms->pdata[i];

        observed[i] = (ShutdownObserved){ .is_running = find_vm(world, listed->vmid)->runs };
    }
    if (vm != NULL) {
        facts->config = (ShutdownVmConfig){ vm->node != node, vm->is_ha, .is_requested = true,
                                            world->is_armed, .ha_can_start_it = true };
    }
}

static void
run_actions(World *world, Node *node, ShutdownStartFacts *facts)
{
    ShutdownObserved observed[VMS];
    ShutdownStartAction action;
    Fault fault;

    facts->observed = observed;
    do {
        action = shutdown_start_step(&node->start, facts);
        bool is_idle = action.kind == SHUTDOWN_START_OBSERVE
                       || (action.kind == SHUTDOWN_START_END_ROUND && is_published(node));

        fault = is_idle ? NO_FAULT : next_fault(world, THIRD_IS_PLAIN);
        world->start_stages |= 1U << node->start.stage;
        set_results(world, node, &action, facts, observed);
        if (fault != KILL_BEFORE && fault != FAIL) {
            carry_out_start(world, node, &action, facts);
        }
        if (action.kind == SHUTDOWN_START_END_ROUND && fault != KILL_BEFORE) {
            g_clear_pointer(&node->hold, g_array_unref);
            node->hold = g_array_copy(node->start.held);
        }
        if (fault == NEW_SHUTDOWN) {
            request_shutdown(world, node);
        }
    } while (after_action(world, node, fault) && action.kind != SHUTDOWN_START_END_ROUND);
    facts->observed = NULL;
}

static void
run_start(World *world, Node *node, const ShutdownView *view)
{
    g_autoptr(GHashTable) resources = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) recovered = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) none = g_hash_table_new(g_str_hash, g_str_equal);
    ShutdownStartFacts facts = {
        world->now_ms, view, resources, recovered, none, none, .workers = 1
    };

    if (node->task == NO_TASK) {
        open_report(node);
        node->task = START_TASK;
        node->start = shutdown_start_begin(node->report);
    }
    EACH_VM(vm)
    {
        if (vm->is_ha) {
            g_hash_table_add(resources, GUINT_TO_POINTER(vm->vmid));
        }
        if (vm->is_ha && vm->runs) {
            g_hash_table_add(recovered, GUINT_TO_POINTER(vm->vmid));
        }
    }
    run_actions(world, node, &facts);
    if (shutdown_phase_is(node->report, SHUTDOWN_DONE)) {
        end_task(node);
        replace(&node->list, NULL);
        g_clear_pointer(&node->hold, g_array_unref);
    }
}

/* ------------------------------------------------------------------ the cluster */

/* As quorate-schedd does. Returns: whether the node has work */
static bool
run_node(World *world, Node *node)
{
    g_autoptr(ShutdownView) view = read_view(world, node);
    const ShutdownRequest *request = shutdown_in_progress(view);
    const ShutdownReport *own = shutdown_report_of(view, node->name);

    if (request != NULL && node->request == NULL) {
        node->request = shutdown_request_format(request);
    }
    if (node->request != NULL) {
        run_stop(world, node, view);
        return true;
    }
    bool is_due =
        node->task == START_TASK || shutdown_record_is_open(view->record)
        || (!shutdown_phase_is(own, SHUTDOWN_DONE) && (own != NULL || node->list != NULL));
    if (is_due && shutdown_allows_startup(view)) {
        run_start(world, node, view);
    }
    return is_due;
}

static bool
is_held(const Vm *vm)
{
    const GArray *held = vm->node->hold;

    for (guint i = 0; held != NULL && i < held->len; i++) {
        if (g_array_index(held, uint32_t, i) == vm->vmid) {
            return true;
        }
    }
    return held == NULL && vm->node->list != NULL; /* until the task's first round */
}

/* The guests and HA. Returns: whether a VM has changed */
static bool
run_vms(World *world)
{
    bool has_changed = world->is_armed != world->must_be_armed;

    world->is_armed = world->must_be_armed;
    EACH_VM(vm)
    {
        if (vm->stops) {
            vm->runs = vm->stops = false;
        } else if (vm->is_ha && !vm->runs && world->is_armed && world->nodes[0].is_on) {
            vm->node = vm->node->is_on ? vm->node : &world->nodes[0];
            if (world->record == NULL) { /* an ordinary recovery, before the shutdown */
                vm->runs = true;
            } else if (!is_held(vm)) {
                start_vm(world, vm);
            }
            has_changed = true;
        }
    }
    return has_changed;
}

static bool
run_tick(World *world)
{
    bool is_busy = run_vms(world);

    world->now_ms += TICK_MS;
    EACH_NODE(node)
    {
        is_busy = (node->is_on && !node->is_plain && run_node(world, node)) || is_busy;
    }
    return is_busy;
}

static bool
goes_down(World *world)
{
    EACH_NODE(node)
    {
        if (node->request != NULL) {
            return true;
        }
    }
    return false;
}

/* The power returns when no node is going down any more. Returns: whether it was off anywhere */
static bool
restore_power(World *world)
{
    bool was_off = false;

    if (goes_down(world)) {
        return false;
    }
    EACH_NODE(node)
    {
        if (!node->is_on && (world->scenario != THIRD_STAYS_OFF || node != &world->nodes[2])) {
            power_on(node);
            was_off = true;
        }
    }
    return was_off;
}

static void
world_begin(World *world)
{
    static const Vm vms[VMS] = {
        { 100, 0, 1, true }, { 101, 1, 3 },       { 102, 2, 2, true },
        { 103, 2, 3 },       { 104, 0, 4, true }, { 105, 1, 5 },
    };

    world->now_ms = 1000000;
    world->is_armed = world->must_be_armed = true;
    EACH_NODE(node)
    {
        g_snprintf(node->name, sizeof node->name, "node%c", (char)('1' + (node - world->nodes)));
        power_on(node);
    }
    world->nodes[2].is_plain = world->scenario == THIRD_IS_PLAIN;
    EACH_VM(vm)
    {
        *vm = vms[vm - world->vms];
        vm->node = &world->nodes[vm->home];
        vm->runs = true;
        vm->is_excused =
            vm->home == 2
            && (vm->node->is_plain || (world->scenario == THIRD_STAYS_OFF && !vm->is_ha));
    }
    request_shutdown(world, &world->nodes[0]);
}

static void
world_end(World *world)
{
    EACH_NODE(node)
    {
        power_off(world, node);
        g_free(node->list);
    }
    g_free(world->record);
}

/* A node that loses its power has no duty to its VMs before the shutdown is stored anywhere, or
 * after it has completed its startup. */
static void
excuse_lost_vms(World *world)
{
    EACH_VM(vm)
    {
        if (!vm->node->is_on && world->fault == POWER_LOSS && !vm->is_ha) {
            g_autoptr(ShutdownRecord) record = shutdown_record_parse(world->record);

            vm->is_excused =
                vm->is_excused
                || (vm->node->list == NULL && shutdown_vm_find(record->vms, vm->vmid) == NULL);
        }
    }
}

static void
run_cycle(World *world)
{
    bool is_busy = true;

    world_begin(world);
    for (int ticks = 0; is_busy; ticks++) {
        g_assert_cmpint(ticks, <, TICKS_MAX);
        is_busy = run_tick(world);
        excuse_lost_vms(world);
        is_busy = restore_power(world) || is_busy;
    }
    g_autoptr(ShutdownRecord) record = shutdown_record_parse(world->record);
    g_assert_false(shutdown_record_is_open(record));
    g_assert_true(world->is_armed);
    EACH_VM(vm)
    {
        bool must_run = !vm->is_excused || (vm->node->is_plain && world->fault != FAIL);

        g_assert_true(vm->runs || !must_run);
    }
    world_end(world);
}

static void
test_interruptions(void)
{
    guint stop_kinds = 0, start_stages = 0;

    for (Scenario scenario = ALL_RETURN; scenario <= THIRD_IS_PLAIN; scenario++) {
        World undisturbed = { scenario };

        run_cycle(&undisturbed);
        for (Fault fault = KILL_BEFORE; fault < FAULTS; fault++) {
            for (int at = 0; at < undisturbed.actions; at++) {
                World world = { scenario, .fault = fault, .fault_at = at };

                g_test_message("scenario %d, fault %d at action %d", scenario, fault, at);
                run_cycle(&world);
                stop_kinds |= world.stop_kinds;
                start_stages |= world.start_stages;
            }
        }
    }
    g_assert_cmphex(stop_kinds, ==, (1U << (SHUTDOWN_STOP_PLAIN_NODES + 1)) - 1);
    g_assert_cmphex(start_stages, ==, (1U << (START_LAUNCH + 1)) - 1);
}

/* ------------------------------------------------------------------ single cases */

static char *
json(const char *text)
{
    return g_strdelimit(g_strdup(text), "'", '"');
}

/* The others have started up again, so nobody is going to disarm HA. */
static void
test_late_node(void)
{
    g_autofree char *text = json("{'request':{'starttime':5,'timeout':300,'deadline-ms':300000}}");
    g_autoptr(ShutdownReport) report = shutdown_report_parse(text);
    g_autoptr(ShutdownView) view = shutdown_view_new(shutdown_record_parse(NULL));
    g_autoptr(GHashTable) running = g_hash_table_new(NULL, NULL);
    ShutdownStopFacts facts = { view, .running = running, .is_idle = true };
    ShutdownStop stop = shutdown_stop_begin(report, 0);

    view->quorate = true;
    view->off_s = 10;
    view->now_s = 20;
    while (report->phase != SHUTDOWN_OFF) {
        facts.now_ms += TICK_MS;
        g_array_unref(shutdown_stop_step(&stop, &facts));
    }
    g_assert_true(stop.is_late);
    g_assert_cmpint(facts.now_ms, <, 10000);
    g_assert_cmpint(report->off_s, ==, SHUTDOWN_UNSET);
    shutdown_stop_clear(&stop);
}

/* Without quorate-cfsd, and with a VM that survives every signal. */
static void
test_deadline(void)
{
    g_autofree char *text = json("{'request':{'timeout':100,'deadline-ms':100000},"
                                 "'vms':[{'vmid':100,'down':900}]}");
    g_autoptr(ShutdownReport) report = shutdown_report_parse(text);
    g_autoptr(ShutdownView) view = shutdown_view_new(shutdown_record_parse(NULL));
    g_autoptr(GHashTable) running = g_hash_table_new(NULL, NULL);
    ShutdownStopFacts facts = { view, .running = running };
    ShutdownStop stop = shutdown_stop_begin(report, 0);
    int64_t last_ms[SHUTDOWN_STOP_PLAIN_NODES + 1] = { 0 };

    g_hash_table_add(running, GUINT_TO_POINTER(100));
    while (report->phase != SHUTDOWN_OFF) {
        facts.now_ms += TICK_MS;
        g_autoptr(GArray) actions = shutdown_stop_step(&stop, &facts);

        for (guint i = 0; i < actions->len; i++) {
            last_ms[g_array_index(actions, ShutdownStopAction, i).kind] = facts.now_ms;
        }
    }
    g_assert_cmpint(last_ms[SHUTDOWN_STOP_VM], ==, 11000);
    g_assert_cmpint(last_ms[SHUTDOWN_STOP_TERMINATE_VM], ==, 84000);
    g_assert_cmpint(last_ms[SHUTDOWN_STOP_REPLICATE] + last_ms[SHUTDOWN_STOP_RECORD], ==, 0);
    g_assert_cmpint(facts.now_ms, ==, 85000);
    shutdown_stop_clear(&stop);
}

static void
test_newer_formats(void)
{
    g_autofree char *report_text = json(
        "{'boot':'b','log':[{'n':1,'x':1}],'new':{},'phase':'draining','request':{'id':'i','y':"
        "2},'vms':[{'state':'paused','tries':2,'vmid':100,'z':[]}]}");
    g_autofree char *record_text = json("{'new':1,'nodes':{'a':{'boot':'b','x':1}},'request':{'id':"
                                        "'i'},'state':'paused','vms':[]}");
    g_autofree char *next_boot = json("{'list-id':'b','log':[],'vms':[{'vmid':100,'z':[]}]}");
    g_autoptr(ShutdownReport) report = shutdown_report_parse(report_text);
    g_autoptr(ShutdownRecord) record = shutdown_record_parse(record_text);
    g_autoptr(ShutdownRecord) damaged = shutdown_record_parse("{\"st");
    g_autoptr(ShutdownReport) listed = shutdown_report_from_list(report->stored);
    g_autofree char *report_again = shutdown_report_format(report);
    g_autofree char *record_again = shutdown_record_format(record);
    g_autofree char *listed_text = shutdown_report_format(listed);

    g_assert_cmpstr(report_again, ==, report_text);
    g_assert_cmpstr(record_again, ==, record_text);
    g_assert_cmpstr(listed_text, ==, next_boot);
    g_assert_cmpstr(shutdown_report_phase_name(report), ==, "draining");
    g_assert_true(shutdown_goes_down(report));
    g_assert_false(shutdown_vm_is_pending(report->vms->pdata[0]));
    g_assert_false(shutdown_record_is_open(record) || shutdown_record_is_open(damaged));
}

static void
test_record_format(void)
{
    g_autofree char *expected =
        json("{'ha':'armed','nodes':{'a':{'boot':'b','plain':0}},'request':{'deadline':15,'id':'i',"
             "'starttime':5,'timeout':10,'user':'u','wait':0},'state':'stopping','vms':[{'depends':"
             "[],'down':0,'name':'n','node':'a','order':0,'probe':0,'rank':0,'up':0,'vmid':100}]}");
    g_autoptr(ShutdownView) view = shutdown_view_new(shutdown_record_parse(NULL));
    g_autoptr(ShutdownRequest) request = shutdown_request_new("i", "u", 5, 10, 0);
    g_autoptr(GPtrArray) vms = shutdown_vms_new(), plain = g_ptr_array_new();
    ShutdownVm *vm = shutdown_vms_create(vms, 100, "n", "a");

    vm->order = 0;
    vm->depends = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_hash_table_insert(view->boots, g_strdup("a"), g_strdup("b"));
    shutdown_view_add_online(view, "a", NULL);
    g_autoptr(ShutdownRecord) record = shutdown_record_begin(
        view, request, vms, plain, &(ShutdownHaFacts){ .has_resources = true });
    g_autofree char *text = shutdown_record_format(record);
    g_assert_cmpstr(text, ==, expected);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/shutdown-steps/deadline", test_deadline);
    g_test_add_func("/shutdown-steps/late-node", test_late_node);
    g_test_add_func("/shutdown-steps/newer-formats", test_newer_formats);
    g_test_add_func("/shutdown-steps/record-format", test_record_format);
    g_test_add_func("/shutdown-steps/interruptions", test_interruptions);
    return g_test_run();
}
