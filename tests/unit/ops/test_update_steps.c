/* Runs rolling updates through their step functions on a model of two nodes, and interrupts each
 * action in each way. The state is stored as text, so every commit is written and read back. */
#include <string.h>
#include "ops/update/core/commands.h"
#include "ops/update/core/state.h"
#include "ops/update/core/turn.h"
#include "ops/update/core/watch.h"

enum { NODES = 2, TASKS_MAX = 40, NOW_S = 1700000000, STOPPED_VM = 100 };

typedef enum {
    NO_FAULT,
    KILL_BEFORE,
    KILL_AFTER,
    RESET_BEFORE,
    RESET_AFTER,
    FAIL,
    FAIL_AFTER_EFFECT,
    CANCEL,
    FORCE,
    SHUT_DOWN,
    FAULTS,
} Fault;

typedef struct {
    QTristate reboot;
    bool needs_reboot;
    bool second_is_in_maintenance;
} Scenario;

typedef struct {
    char name[8], boot[16];
    int boots;
    bool is_emptied;
    int commands, allowed_commands;
    int command_boot; /* in which the command last succeeded; 0: never */
    /* What the running task has verified. */
    bool has_quorum_without, is_healthy, is_cluster_healthy;
} Node;

typedef struct {
    const Scenario *scenario;
    char *stored;
    UpdateState *newest; /* as read back from @stored */
    Node nodes[NODES];
    bool shuts_down;
    int actions, notifications;
    Fault fault;
    int fault_at;
    guint stages; /* a bit for each one that was reached */
} World;

static UpdateState *
load(const World *world)
{
    UpdateState *state = update_state_parse(world->stored);

    g_assert_nonnull(state);
    return state;
}

static void
store(World *world, UpdateState *state)
{
    g_ptr_array_set_size(state->log, 0); /* it decides nothing, and takes most of the time */
    g_free(world->stored);
    world->stored = update_state_format(state);
    update_state_free(world->newest);
    world->newest = load(world);
}

static void
world_clear(World *world)
{
    g_free(world->stored);
    update_state_free(world->newest);
}

static void
boot(Node *node)
{
    g_snprintf(node->boot, sizeof node->boot, "boot%d", ++node->boots);
}

static bool
keeps_maintenance(const World *world, const Node *node)
{
    return world->scenario->second_is_in_maintenance && node == &world->nodes[1];
}

static bool
must_reboot(const World *world)
{
    const Scenario *scenario = world->scenario;

    return scenario->reboot == Q_YES || (scenario->reboot == Q_UNSET && scenario->needs_reboot);
}

static void
begin(World *world)
{
    const UpdateOptions options = { .reboot = world->scenario->reboot,
                                    .timeout_s = 60,
                                    .health_timeout_s = UPDATE_HEALTH_S,
                                    .user = "root@pam" };
    g_autoptr(UpdateState) state = update_state_parse("");
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    g_autoptr(GHashTable) in_maintenance = g_hash_table_new(g_str_hash, g_str_equal);

    for (int i = 0; i < NODES; i++) {
        Node *node = &world->nodes[i];

        g_snprintf(node->name, sizeof node->name, "node%d", i + 1);
        node->allowed_commands = 1;
        boot(node);
        g_ptr_array_add(names, node->name);
        if (keeps_maintenance(world, node)) {
            g_hash_table_add(in_maintenance, node->name);
        }
    }
    g_assert_true(update_state_begin(state, &options, "id", names, in_maintenance, NOW_S, NULL));
    store(world, state);
}

/* ------------------------------------------------------------------ the safety rules */

static void
check_commit(const World *world, const Node *node, const UpdateChange *change, bool is_cancelled)
{
    if (change->step == UPDATE_STEP_COMMAND || change->step == UPDATE_STEP_REBOOT) {
        g_assert_false(is_cancelled);
    }
    if (change->is_done) {
        g_assert_cmpint(node->command_boot, >, 0);
        g_assert_true(!must_reboot(world) || node->boots > node->command_boot);
        g_assert_true(node->is_healthy && node->is_cluster_healthy);
        g_assert_true(node->is_emptied == keeps_maintenance(world, node));
    }
}

static void
check_action(const World *world, const Node *node, UpdateActionKind kind)
{
    const UpdateState *state = world->newest;
    const UpdateNode *entry = update_state_current(state);

    if (kind == UPDATE_DO_EVACUATE) { /* one node at a time, and its way back is stored */
        for (const Node *other = world->nodes; other < world->nodes + NODES; other++) {
            g_assert_true(other == node || !other->is_emptied || keeps_maintenance(world, other));
        }
        g_assert_cmpstr(entry->name, ==, node->name);
        g_assert_true(entry->has_begun && entry->baseline != NULL && node->has_quorum_without);
    } else if (kind == UPDATE_DO_RUN_COMMAND) {
        g_assert_true(node->is_emptied && node->has_quorum_without && !entry->is_updated);
        g_assert_cmpint(state->step, ==, UPDATE_STEP_COMMAND);
        g_assert_cmpint(node->commands, <, node->allowed_commands);
    } else if (kind == UPDATE_DO_REBOOT) {
        g_assert_true(node->is_emptied && node->has_quorum_without && must_reboot(world));
        g_assert_cmpint(state->step, ==, UPDATE_STEP_REBOOT);
        g_assert_cmpint(node->boots, ==, node->command_boot);
    } else if (kind == UPDATE_DO_RETURN_VMS) {
        g_assert_true(!entry->is_updated || node->is_healthy);
        g_assert_false(keeps_maintenance(world, node));
    } else if (kind == UPDATE_DO_AWAIT_CLUSTER && !keeps_maintenance(world, node)) {
        g_assert_true(entry->restarted != NULL && entry->restarted->len == 1);
    }
}

/* ------------------------------------------------------------------ a node's task */

typedef struct {
    World *world;
    Node *node;
    UpdateTurn turn;
    UpdateFacts facts;
    UpdateState *state;
} Task;

static bool
is_cancelled(const Task *task)
{
    return update_turn_is_cancelled(&task->turn, "id", task->world->newest);
}

static void
commit(Task *task, const UpdateChange *change, bool is_acknowledged, GError **error)
{
    if (!update_turn_apply(&task->turn, "id", change, task->world->newest, NOW_S, error)) {
        return;
    }
    g_autoptr(UpdateState) state = g_steal_pointer(&task->world->newest);
    store(task->world, state);
    if (is_acknowledged) {
        update_state_free(task->state);
        task->state = g_steal_pointer(&state);
    }
}

static bool
wait_unless(bool ends, GError **error)
{
    return !ends || q_set_error(error, Q_ERROR_BUSY, "cancelled while waiting");
}

static void
carry_out(Task *task, const UpdateAction *action, bool is_acknowledged, GError **error)
{
    const UpdateState *newest = task->world->newest;
    Node *node = task->node;

    switch (action->kind) {
    case UPDATE_DO_COMMIT:
        commit(task, &action->change, is_acknowledged, error);
        break;
    case UPDATE_DO_AWAIT_READY:
        wait_unless(is_cancelled(task), error);
        break;
    case UPDATE_DO_CHECK_QUORUM:
        node->has_quorum_without = true;
        break;
    case UPDATE_DO_EVACUATE:
        node->is_emptied = node->is_emptied || !is_cancelled(task);
        node->has_quorum_without = false; /* an evacuation can take hours */
        break;
    case UPDATE_DO_RUN_COMMAND:
        node->commands++;
        node->command_boot = wait_unless(newest->force, error) ? node->boots : 0;
        break;
    case UPDATE_DO_AWAIT_NODE:
        node->is_healthy = wait_unless(newest->force, error);
        break;
    case UPDATE_DO_RETURN_VMS:
        node->is_emptied = node->is_cluster_healthy = false;
        break;
    case UPDATE_DO_AWAIT_CLUSTER:
        node->is_cluster_healthy = wait_unless(is_cancelled(task), error);
        break;
    case UPDATE_DO_NOTIFY_FAILURE:
        g_assert_cmpint(newest->status, ==, UPDATE_FAILED);
        task->world->notifications++;
        break;
    default:
        break;
    }
}

static void
intervene(World *world, Fault fault)
{
    UpdateState *state = world->newest;

    if (fault == CANCEL || fault == FORCE) {
        update_state_cancel(state, fault == FORCE, true, NOW_S, NULL);
    } else if (fault == SHUT_DOWN) {
        update_state_interrupt(state, NOW_S, NULL);
        world->shuts_down = true;
    } else {
        return;
    }
    store(world, state);
}

/* Returns: whether the task lives */
static bool
run_action(Task *task, const UpdateAction *action, bool *reboots, GError **error)
{
    World *world = task->world;
    Fault fault = world->actions++ == world->fault_at ? world->fault : NO_FAULT;

    world->stages |= 1U << task->turn.stage;
    check_action(world, task->node, action->kind);
    check_commit(world, task->node, &action->change, task->facts.is_cancelled);
    g_assert_false(action->kind == UPDATE_DO_REBOOT && world->shuts_down);
    intervene(world, fault);
    if (fault != KILL_BEFORE && fault != RESET_BEFORE && fault != FAIL) {
        carry_out(task, action, fault != FAIL_AFTER_EFFECT, error);
        *reboots = *reboots || action->kind == UPDATE_DO_REBOOT;
    }
    if ((fault == FAIL || fault == FAIL_AFTER_EFFECT) && *error == NULL) {
        q_set_error(error, Q_ERROR_IO, "injected");
    }
    *reboots = *reboots || fault == RESET_BEFORE || fault == RESET_AFTER;
    return fault < KILL_BEFORE || fault > RESET_AFTER;
}

static void
run_task(World *world, Node *node)
{
    g_autoptr(JsonObject) baseline = q_json_with_int("findings", 0);
    g_autoptr(GArray) stopped = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GError) failure = NULL;
    Task task = { world, node, { node->name, node->boot }, .state = load(world) };
    bool lives = true, reboots = false;

    g_array_append_val(stopped, (uint32_t){ STOPPED_VM });
    node->has_quorum_without = node->is_healthy = node->is_cluster_healthy = false;
    while (lives) {
        task.facts = (UpdateFacts){ .failure = failure,
                                    .is_cancelled = is_cancelled(&task),
                                    .shuts_down = world->shuts_down,
                                    .baseline = baseline,
                                    .in_maintenance = keeps_maintenance(world, node),
                                    .needs_reboot = world->scenario->needs_reboot,
                                    .stopped = stopped };
        UpdateAction action = update_turn_step(&task.turn, task.state, &task.facts);

        g_clear_error(&failure);
        lives = action.kind != UPDATE_DO_EXIT && run_action(&task, &action, &reboots, &failure);
    }
    if (reboots) {
        boot(node);
    }
    g_clear_error(&task.turn.failure);
    update_state_free(task.state);
}

/* ------------------------------------------------------------------ whole updates */

/* As quorate-schedd does. A node that has announced its reboot, and has not got to it, is rebooted
 * by hand. Returns: (transfer full): the state in which the update has ended */
static UpdateState *
run_tasks(World *world)
{
    for (int tasks = 0; tasks < TASKS_MAX; tasks++) {
        g_autoptr(UpdateState) state = load(world);

        if (state->status != UPDATE_RUNNING) {
            return g_steal_pointer(&state);
        }
        Node *node = &world->nodes[update_state_node(state)[strlen("node")] - '1'];
        if (update_is_due(state, node->name, node->boot)) {
            run_task(world, node);
        } else {
            g_assert_cmpint(world->fault, >=, KILL_BEFORE);
            g_assert_cmpint(world->fault, <=, KILL_AFTER);
            boot(node);
        }
    }
    g_assert_not_reached();
}

static void
check_stopped(const World *world, const UpdateState *state)
{
    g_assert_cmpint(world->fault, !=, NO_FAULT);
    g_assert_false(state->cancel || state->force);
    if (state->status == UPDATE_FAILED) {
        g_assert_cmpint(world->fault, !=, CANCEL);
        g_assert_nonnull(state->error);
        g_assert_cmpint(world->notifications, ==, world->fault != SHUT_DOWN);
        return;
    }
    g_assert_cmpint(state->status, ==, UPDATE_CANCELLED);
    g_assert_true(world->fault == CANCEL || world->fault == FORCE);
    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        g_assert_true(!node->is_emptied || keeps_maintenance(world, node));
    }
}

/* Returns: the number of actions. @stages: (inout) */
static int
run_update(const Scenario *scenario, Fault fault, int fault_at, guint *stages)
{
    World world = { .scenario = scenario, .fault = fault, .fault_at = fault_at };

    begin(&world);
    g_autoptr(UpdateState) state = run_tasks(&world);
    if (state->status != UPDATE_DONE) {
        check_stopped(&world, state);
        for (int i = 0; i < NODES; i++) {
            world.nodes[i].allowed_commands++; /* only the administrator repeats a command */
        }
        world.shuts_down = false;
        g_assert_true(update_state_resume(state, &(UpdateResume){ 0 }, NOW_S, NULL));
        store(&world, state);
        update_state_free(state);
        state = run_tasks(&world);
    }
    g_assert_cmpint(state->status, ==, UPDATE_DONE);
    for (int i = 0; i < NODES; i++) {
        const UpdateNode *entry = state->nodes->pdata[i];

        g_assert_true(entry->is_done && entry->baseline == NULL);
        g_assert_true(world.nodes[i].is_emptied == keeps_maintenance(&world, &world.nodes[i]));
    }
    world_clear(&world);
    *stages |= world.stages;
    return world.actions;
}

static void
test_interruptions(void)
{
    static const Scenario scenarios[] = {
        { Q_UNSET, .needs_reboot = true },
        { Q_NO, .needs_reboot = true, .second_is_in_maintenance = true },
    };
    guint stages = 1U << TURN_NEW;

    run_update(&(Scenario){ Q_YES }, NO_FAULT, 0, &stages);
    run_update(&(Scenario){ Q_UNSET }, NO_FAULT, 0, &stages);
    for (size_t i = 0; i < G_N_ELEMENTS(scenarios); i++) {
        int actions = run_update(&scenarios[i], NO_FAULT, 0, &stages);

        for (Fault fault = KILL_BEFORE; fault < FAULTS; fault++) {
            g_test_message("scenario %zu, fault %d at each of %d actions", i, fault, actions);
            for (int at = 0; at < actions; at++) {
                run_update(&scenarios[i], fault, at, &stages);
            }
        }
    }
    g_assert_cmphex(stages, ==, (1U << (TURN_ENDED + 1)) - 1);
}

/* ------------------------------------------------------------------ the stored format */

static char *
json(const char *text)
{
    return g_strdelimit(g_strdup(text), "'", '"');
}

static UpdateState *
parse(const char *text)
{
    g_autofree char *stored = json(text);

    return update_state_parse(stored);
}

static void
assert_stored(const UpdateState *state, const char *text)
{
    g_autofree char *stored = update_state_format(state), *expected = json(text);

    g_assert_cmpstr(stored, ==, expected);
}

static void
test_format(void)
{
    static const char newer[] = "{'future':[1],'log':[{'n':7,'x':1}],'nodes':[{'done':true,'node':"
                                "'a'},{'faults':{'f':1},'node':'b','y':2}],'state':'paused','step':"
                                "'drain','timeout':'9'}";
    World world = { .scenario = &(Scenario){ Q_NO, .second_is_in_maintenance = true } };
    g_autoptr(UpdateState) none = parse(""), state = parse(newer);

    g_assert_null(parse("{'nodes':[1],'log':[]}"));
    g_assert_null(parse("{'nodes':[]}"));
    assert_stored(none, "{}");
    assert_stored(state, newer);
    g_assert_true(state->status == UPDATE_UNKNOWN && state->step == UPDATE_STEP_UNKNOWN);
    g_assert_false(update_is_due(state, "b", "boot"));
    state->status = UPDATE_RUNNING;
    update_state_current(state)->is_updated = true;
    assert_stored(state, "{'future':[1],'log':[{'n':7,'x':1}],'nodes':[{'done':true,'node':'a'},{"
                         "'faults':{'f':1},'node':'b','updated':1,'y':2}],'state':'running','step':"
                         "'drain','timeout':'9'}");

    begin(&world);
    g_autoptr(UpdateState) begun = load(&world);
    assert_stored(begun, "{'allow-shutdown':0,'health-timeout':300,'id':'id','log':[],'nodes':[{"
                         "'node':'node1'},{'keep-maintenance':1,'node':'node2'}],"
                         "'reboot':0,'starttime':1700000000,'state':'running','step':'wait',"
                         "'timeout':60,'user':'root@pam'}");
    world_clear(&world);
}

static void
test_after_failed_update(void)
{
    g_autoptr(UpdateState) state =
        parse("{'log':[],'old':1,'state':'failed','step':'health','nodes':[{'node':'a','faults':{},"
              "'restarted':[100],'baseline':{'vms':[]},'keep-maintenance':0}]}");
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    g_autoptr(GHashTable) in_maintenance = g_hash_table_new(g_str_hash, g_str_equal);
    const UpdateOptions options = { .user = "u" };

    g_ptr_array_add(names, (gpointer) "a");
    g_ptr_array_add(names, (gpointer) "b");
    g_hash_table_add(in_maintenance, (gpointer) "a");
    g_assert_true(update_state_begin(state, &options, "id", names, in_maintenance, 1, NULL));
    g_assert_false(update_state_begin(state, &options, "id2", names, in_maintenance, 2, NULL));
    assert_stored(state, "{'allow-shutdown':0,'health-timeout':0,'id':'id','log':[],'nodes':[{"
                         "'baseline':{'vms':[]},'keep-maintenance':0,'node':'a'},{'awaited':[100],"
                         "'node':'b'}],'starttime':1,'state':'running','step':'wait','timeout':0,"
                         "'user':'u'}");
}

/* ------------------------------------------------------------------ quorate-schedd */

static void
test_stalls(void)
{
    static const struct {
        const char *step;
        bool is_online;
        int64_t limit_ms;
        const char *stall;
    } cases[] = {
        { "wait", true, 300000, "a does not go on: check quorate-schedd there" },
        { "empty", false, 300000, "a is offline" },
        { "reboot", false, 1800000, "a has not finished its reboot within 30 minutes" },
        { "command", true, 9000000, NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdup_printf(
            "{'log':[],'nodes':[{'node':'a'}],'state':'running','step':'%s'}", cases[i].step);
        g_autoptr(UpdateState) state = parse(text);
        UpdateWatchFacts facts = { "b", "boot", .is_quorate = true,
                                   .is_online = cases[i].is_online };
        UpdateWatch watch = { 0 };

        g_assert_null(update_watch_step(&watch, state, &facts).stall);
        facts.now_ms = cases[i].limit_ms;
        g_assert_null(update_watch_step(&watch, state, &facts).stall);
        facts.now_ms++;
        g_autofree char *stall = update_watch_step(&watch, state, &facts).stall;
        g_assert_cmpstr(stall, ==, cases[i].stall);
        update_state_log(state, NOW_S, "progress");
        g_assert_false(update_watch_fail(&watch, "stalled", state, NOW_S, NULL));
        g_assert_null(update_watch_step(&watch, state, &facts).stall);
        g_assert_true(update_watch_fail(&watch, "stalled", state, NOW_S, NULL));
        g_free(watch.seen);
    }
}

static void
test_task_start(void)
{
    g_autoptr(UpdateState) state =
        parse("{'log':[],'nodes':[{'node':'a'}],'state':'running','step':'wait'}");
    UpdateWatchFacts facts = { "a", "boot", .is_quorate = true, .is_online = true };
    UpdateWatch watch = { 0 };

    g_assert_false(update_watch_step(&watch, state, &facts).start_task);
    facts.now_ms = UPDATE_SETTLE_MS;
    g_assert_true(update_watch_step(&watch, state, &facts).start_task);
    watch.started_ms = facts.now_ms;
    g_assert_false(update_watch_step(&watch, state, &facts).start_task);
    update_state_log(state, NOW_S, "progress");
    g_assert_true(update_watch_step(&watch, state, &facts).start_task);
    facts.shuts_down = true;
    g_assert_false(update_watch_step(&watch, state, &facts).start_task);
    facts.shuts_down = facts.is_quorate = false;
    g_assert_false(update_watch_step(&watch, state, &facts).start_task);
    g_assert_null(watch.seen);
}

static void
test_package(void)
{
    char id[] = "id", version[] = "0.5.0", sha256[] = "sum", node[] = "n1";
    const UpdateOptions options = { .user = "root@pam", .package = { id, version, sha256 } };
    g_autoptr(UpdateState) begun = update_state_from_json(NULL);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    g_autoptr(GHashTable) in_maintenance = g_hash_table_new(g_str_hash, g_str_equal);

    g_ptr_array_add(nodes, node);
    g_assert_true(update_state_begin(begun, &options, "a", nodes, in_maintenance, NOW_S, NULL));
    update_state_end(begun, UPDATE_FAILED, "a test", NOW_S);
    g_autofree char *text = update_state_format(begun);
    g_autoptr(UpdateState) state = update_state_parse(text);

    g_assert_cmpstr(state->package.version, ==, version);
    g_assert_cmpstr(state->package.sha256, ==, sha256);
    g_assert_true(update_state_needs_package(state, id));
    g_assert_false(update_state_needs_package(state, "other"));
    g_assert_false(update_state_resume(state, &(UpdateResume){ 0 }, NOW_S, NULL));
    g_assert_true(update_state_resume(state, &(UpdateResume){ .is_root = true }, NOW_S, NULL));
    update_state_current(state)->is_done = true;
    g_assert_false(update_state_needs_package(state, id));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/update-steps/interruptions", test_interruptions);
    g_test_add_func("/update-steps/format", test_format);
    g_test_add_func("/update-steps/after-failed-update", test_after_failed_update);
    g_test_add_func("/update-steps/stalls", test_stalls);
    g_test_add_func("/update-steps/task-start", test_task_start);
    g_test_add_func("/update-steps/package", test_package);
    return g_test_run();
}
