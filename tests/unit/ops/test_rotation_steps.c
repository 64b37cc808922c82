/* The step function of a key rotation, on a model of three nodes. Every task is interrupted before
 * and after each of its actions, in several ways. */
#include "ops/keys/core/state.h"
#include "ops/keys/core/step.h"

enum { NODES = 3, STEPS_MAX = 200, OLD = 1 };

static const char *const names[NODES] = { "n0", "n1", "n2" };

/* A key or a CA is a number. The ticket key and the witness's CA follow the cluster's CA. */
typedef struct {
    bool is_on;
    int staged, installed, loaded;
    int64_t seen_serial;
    int previous;
    bool is_read_only; /* it has staged a key, and cannot install it */
} Node;

typedef struct {
    Node nodes[NODES];
    char *state;
    int64_t conf_version;
    int last_secret;
    int signing_ca, signing_ticket;
    guint64 trusted_cas, witness_cas; /* a bit for each */
    int other_ticket;
    int64_t trusted_at, signed_at; /* serials */
    int64_t drained_at;            /* no migration is older than this serial */
    int known_until;               /* a host that has left knows the secrets up to this one */
} World;

typedef struct {
    RotationRun run;
    int node;
    char *id;
    int key, ca, ticket;
    bool has_failed; /* its last action */
} Task;

typedef enum { KILL, POWER_CUT, OTHER_POWER_CUT, FAILURE, DEPARTURE, RETURN, FAULTS } Fault;

static guint64
bit(int secret)
{
    return G_GUINT64_CONSTANT(1) << secret;
}

static World
world_new(int64_t conf_version)
{
    World world = { .state = g_strdup(""),
                    .conf_version = conf_version,
                    .last_secret = OLD,
                    .signing_ca = OLD,
                    .signing_ticket = OLD,
                    .trusted_cas = bit(OLD),
                    .witness_cas = bit(OLD),
                    .known_until = OLD };

    for (int i = 0; i < NODES; i++) {
        world.nodes[i] = (Node){ conf_version > 0 || i == 0, 0, OLD, OLD };
    }
    return world;
}

/* It is on, and most nodes have loaded its key. */
static bool
is_online(const World *world, int node)
{
    int votes = 0;

    for (int i = 0; i < NODES; i++) {
        votes += world->nodes[i].is_on && world->nodes[i].loaded == world->nodes[node].loaded;
    }
    return world->nodes[node].is_on && (world->conf_version == 0 || 2 * votes > NODES);
}

static int
key_of(const RotationState *state)
{
    return (int)g_ascii_strtoll(state->key_id, NULL, 10);
}

static void
assert_all_have_seen(const World *world, int64_t serial)
{
    for (int i = 0; i < NODES; i++) {
        g_assert_true(!is_online(world, i) || world->nodes[i].seen_serial >= serial);
    }
}

/* What quorate-cfsd does. Returns: whether the node has installed the key that is due */
static bool
keep_files(Node *node, const RotationState *state)
{
    g_autofree char *installed = g_strdup_printf("%d", node->installed);
    g_autofree char *staged = g_strdup_printf("%d", node->staged);
    RotationFiles files = rotation_files(state, installed, staged);

    if (files == ROTATION_FILES_RESTORE) {
        node->installed =
            g_str_equal(installed, state->undone_key_id) ? node->previous : node->installed;
        node->staged = g_str_equal(staged, state->undone_key_id) ? 0 : node->staged;
    } else if (files == ROTATION_FILES_INSTALL && node->staged == key_of(state)
               && !node->is_read_only) {
        node->previous = node->installed;
        node->installed = node->staged;
    }
    return node->installed == key_of(state);
}

static void
change_nodes(World *world, Task *task, RotationActionKind kind, const RotationState *state)
{
    bool online[NODES];

    for (int i = 0; i < NODES; i++) {
        online[i] = is_online(world, i);
    }
    for (int i = 0; i < NODES; i++) {
        Node *node = &world->nodes[i];

        if (online[i] && kind == ROTATION_DO_STAGE_KEY) {
            node->staged = task->key != 0 ? task->key : world->nodes[task->node].staged;
            g_assert_cmpint(node->staged, ==, key_of(state));
        } else if (online[i] && kind == ROTATION_DO_INSTALL_KEY) {
            g_assert_cmpint(state->phase, ==, ROTATION_SWITCH);
            task->has_failed |= !keep_files(node, state);
        } else if (online[i] && kind == ROTATION_DO_UNDO_SWITCH) {
            keep_files(node, state);
        } else if (online[i] && kind == ROTATION_DO_RELOAD) {
            g_assert_cmpint(node->installed, ==, key_of(state)); /* the ring does not split */
            node->loaded = node->installed;
        } else if (online[i] && kind == ROTATION_DO_AWAIT_NODES) {
            node->seen_serial = state->serial;
        }
    }
}

static void
change_certificates(World *world, Task *task, RotationActionKind kind, const RotationState *state)
{
    if (kind == ROTATION_DO_TRUST_CA) {
        /* New secrets travel only under Corosync's new key. */
        g_assert_true(world->conf_version == 0
                      || world->nodes[task->node].loaded > world->known_until);
        task->ca = task->ca != 0 ? task->ca : ++world->last_secret;
        world->trusted_cas |= bit(task->ca);
        world->witness_cas |= bit(task->ca);
        world->trusted_at = state->serial + 1;
    } else if (kind == ROTATION_DO_TRUST_TICKET_KEY) {
        world->other_ticket = task->ticket = ++world->last_secret;
    } else if (kind == ROTATION_DO_AWAIT_MIGRATIONS) {
        assert_all_have_seen(world, state->serial);
        world->drained_at = state->serial;
    } else if (kind == ROTATION_DO_SIGN) {
        assert_all_have_seen(world, state->serial);
        g_assert_cmpint(world->drained_at, >=, world->trusted_at);
        g_assert_cmpint(world->other_ticket, ==, task->ticket);
        world->other_ticket = world->signing_ticket;
        world->signing_ticket = task->ticket;
        world->signing_ca = task->ca;
        world->signed_at = state->serial + 1;
    } else if (kind == ROTATION_DO_REVOKE) {
        g_assert_cmpint(world->drained_at, >=, world->signed_at);
        world->trusted_cas = bit(world->signing_ca);
        world->other_ticket = 0;
    } else if (kind == ROTATION_DO_REVOKE_AT_WITNESS) {
        assert_all_have_seen(world, world->signed_at);
        world->witness_cas = bit(world->signing_ca);
    }
    g_assert_true((world->trusted_cas & world->witness_cas & bit(world->signing_ca)) != 0);
}

/* Returns: false if the task has ended */
static bool
step(World *world, Task *task, const GError *failure)
{
    g_autoptr(RotationState) state = rotation_state_parse(world->state);
    char online[NODES + 1] = "";
    g_autoptr(GError) not_installed = g_error_new(Q_ERROR, Q_ERROR_IO, "not installed");
    RotationFacts facts = { task->has_failed ? not_installed : failure, world->conf_version, online,
                            .can_undo = true };

    for (int i = 0; i < NODES; i++) {
        online[i] = is_online(world, i) ? '1' : '0';
    }
    task->has_failed = false;
    RotationAction action = rotation_step(&task->run, state, &facts);
    if (action.kind == ROTATION_DO_CLAIM) {
        task->key = task->ca = task->ticket = 0;
    } else if (action.kind == ROTATION_DO_ANNOUNCE_KEY) {
        task->key = task->key != 0 ? task->key : ++world->last_secret;
        g_free(state->key_id);
        state->key_id = g_strdup_printf("%d", task->key);
    }
    task->key = action.kind == ROTATION_DO_UNDO_SWITCH ? 0 : task->key;
    change_certificates(world, task, action.kind, state);
    if (action.commits != ROTATION_NONE) {
        rotation_apply(&task->run, action, &facts, state);
        g_free(world->state);
        world->state = rotation_state_format(state);
    }
    change_nodes(world, task, action.kind, state);
    return action.kind != ROTATION_DO_EXIT;
}

static Task
task_new(int node, bool only_switch)
{
    static int count;
    char *id = g_strdup_printf("run%d", ++count);

    return (Task){ { names[node], id, only_switch }, node, id };
}

static void
task_clear(Task *task)
{
    rotation_run_clear(&task->run);
    g_free(task->id);
}

static void
finish(World *world, Task *task)
{
    for (int i = 0; step(world, task, NULL); i++) {
        g_assert_cmpint(i, <, STEPS_MAX);
    }
    g_assert_no_error(task->run.failure);
}

static void
run_task(World *world, int node, bool only_switch)
{
    Task task = task_new(node, only_switch);

    finish(world, &task);
    task_clear(&task);
}

/* It boots with the installed key, and quorate-apid loads a staged one. */
static void
power_on(World *world, int index)
{
    g_autoptr(RotationState) forgotten = rotation_state_parse("");
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    Node *node = &world->nodes[index];
    g_autofree char *staged = g_strdup_printf("%d", node->staged);

    node->is_on = true;
    node->loaded = node->installed;
    node->seen_serial = INT64_MAX; /* it catches up before it has quorum */
    for (int i = 0; i < NODES; i++) {
        g_autofree char *id = g_strdup_printf("%d", world->nodes[i].installed);
        g_strv_builder_add(builder, id);
    }
    g_auto(GStrv) installed = g_strv_builder_end(builder);
    if (!is_online(world, index)
        && rotation_must_load(forgotten, staged, (const char *const *)installed)) {
        node->loaded = node->installed = node->staged;
    }
}

static void
assert_rotated(World *world)
{
    g_autoptr(RotationState) state = rotation_state_parse(world->state);

    g_assert_cmpint(state->phase, ==, ROTATION_DONE);
    g_assert_cmpint(world->signing_ca, >, world->known_until);
    g_assert_cmpint(world->signing_ticket, >, world->known_until);
    g_assert_cmpuint(world->trusted_cas, ==, bit(world->signing_ca));
    g_assert_cmpuint(world->witness_cas, ==, bit(world->signing_ca));
    g_assert_cmpint(world->other_ticket, ==, 0);
    for (int i = 0; i < NODES && world->conf_version > 0; i++) {
        /* A node that has ever stored the key needs no command. */
        if (world->nodes[i].staged == key_of(state)) {
            power_on(world, i);
            g_assert_true(is_online(world, i));
        }
        g_assert_true(!is_online(world, i) || world->nodes[i].loaded > world->known_until);
    }
    g_free(world->state);
}

/* Returns: false if the task ends before @steps */
static bool
interrupt(int64_t conf_version, int steps, Fault fault)
{
    World world = world_new(conf_version);
    Task task = task_new(0, false);
    g_autoptr(GError) failure = g_error_new(Q_ERROR, Q_ERROR_UNKNOWN, "no response");
    bool is_running = true;

    world.nodes[2].is_on &= fault != RETURN;
    for (int i = 0; i < steps && is_running; i++) {
        is_running = step(&world, &task, NULL);
    }
    g_autoptr(RotationState) state = rotation_state_parse(world.state);
    if (state->phase == ROTATION_DONE) {
        is_running = false;
    } else if (fault == KILL || fault == POWER_CUT) {
        int next = conf_version > 0 ? 1 : 0;

        world.nodes[0].is_on = fault == KILL || next == 0;
        run_task(&world, next, true);
        g_assert_cmpint(world.nodes[next].loaded, ==, world.nodes[next].installed);
        run_task(&world, next, false);
    } else {
        world.nodes[1].is_on &= fault != OTHER_POWER_CUT;
        world.nodes[2].is_on |= fault == RETURN;
        world.nodes[2].seen_serial = fault == RETURN ? INT64_MAX : world.nodes[2].seen_serial;
        if (fault == DEPARTURE) {
            world.conf_version++;
            world.known_until = world.last_secret;
        }
        step(&world, &task, fault == FAILURE ? failure : NULL);
        finish(&world, &task);
    }
    assert_rotated(&world);
    task_clear(&task);
    return is_running;
}

static void
test_interruptions(void)
{
    for (Fault fault = KILL; fault < FAULTS; fault++) {
        int steps = 0;

        do {
            g_test_message("fault %d after %d steps", fault, steps);
        } while (interrupt(7, steps++, fault));
        g_assert_cmpint(steps, >, 19);
    }
}

static void
test_without_cluster(void)
{
    int steps = 0;

    while (interrupt(0, steps, KILL) && interrupt(0, steps, FAILURE)) {
        steps++;
    }
    g_assert_cmpint(steps, >, 11);
}

static void
test_one_task(void)
{
    World world = world_new(7);
    Task first = task_new(0, false), second = task_new(1, false), third = task_new(1, false);

    step(&world, &first, NULL);
    step(&world, &first, NULL);
    g_autoptr(RotationState) state = rotation_state_parse(world.state);
    RotationFacts facts = { .conf_version = 7, .online = "", .is_owner_running = true };
    g_assert_cmpint(rotation_step(&second.run, state, &facts).kind, ==, ROTATION_DO_EXIT);
    g_assert_error(second.run.failure, Q_ERROR, Q_ERROR_BUSY);

    /* The first one was only cut off. */
    step(&world, &third, NULL);
    g_assert_false(step(&world, &first, NULL));
    g_assert_error(first.run.failure, Q_ERROR, Q_ERROR_BUSY);
    finish(&world, &third);
    assert_rotated(&world);
    task_clear(&first);
    task_clear(&second);
    task_clear(&third);
}

static void
test_failures_end(void)
{
    static const struct {
        QError code;
        int pauses;
    } cases[] = { { Q_ERROR_UNREACHABLE, ROTATION_TRIES - 1 }, { Q_ERROR_INVALID, 0 } };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        World world = world_new(7);
        Task task = task_new(0, false);
        g_autoptr(GError) failure = g_error_new(Q_ERROR, cases[i].code, "failed");
        int pauses = 0;

        step(&world, &task, NULL);
        while (step(&world, &task, NULL) && step(&world, &task, failure)) {
            pauses++;
        }
        g_assert_cmpint(pauses, ==, cases[i].pauses);
        g_assert_error(task.run.failure, Q_ERROR, (int)cases[i].code);
        g_free(world.state);
        task_clear(&task);
    }
}

/* A restart of Corosync loads the installed key. */
static void
test_undo(void)
{
    World world = world_new(7);
    Task task = task_new(0, false);

    world.nodes[2].is_read_only = true;
    for (int i = 0; step(&world, &task, NULL); i++) {
        g_assert_cmpint(i, <, STEPS_MAX);
    }
    g_assert_error(task.run.failure, Q_ERROR, Q_ERROR_IO);
    for (int i = 0; i < NODES; i++) {
        g_assert_cmpint(world.nodes[i].installed, ==, OLD);
        g_assert_cmpint(world.nodes[i].loaded, ==, OLD);
        g_assert_cmpint(world.nodes[i].staged, ==, 0);
    }
    world.nodes[2].is_read_only = false;
    run_task(&world, 1, false);
    assert_rotated(&world);
    task_clear(&task);
}

static void
test_must_restore(void)
{
    g_autoptr(RotationState) switched = rotation_state_parse("{\"phase\":\"switch\",\"serial\":3}");
    g_autoptr(RotationState) later = rotation_state_parse("{\"phase\":\"trust\",\"serial\":4}");

    g_assert_true(rotation_must_restore(switched, "1", "1", 4));
    g_assert_false(rotation_must_restore(switched, "1", "1", 2)); /* the peer has missed it */
    g_assert_false(rotation_must_restore(switched, "1", "3", 9));
    g_assert_false(rotation_must_restore(switched, "", "", 4));
    g_assert_false(rotation_must_restore(later, "1", "1", 9));
}

static void
test_departures(void)
{
    /* The members in turn, and the nodes whose former host has the keys afterwards. */
    static const char *const cases[][2] = {
        { "a a,b b,a a,b,c", "" },   { "a,b,c a,b", "c" },     { "a,b a,b,c a,b", "c" },
        { "a,b,c a,b a,b,c", "c" },  { "a,b a,b,b+", "" },     { "a,b a,b,b+ a,b", "b" },
        { "a,b a a,b,b+ a,b", "b" }, { "a,b,c a,b a", "b,c" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) turns = g_strsplit(cases[i][0], " ", -1);
        g_autoptr(RotationState) state = rotation_state_parse("");

        g_test_message("%s", cases[i][0]);
        for (char **turn = turns; *turn != NULL; turn++) {
            g_auto(GStrv) members = g_strsplit(*turn, ",", -1);

            rotation_note_members(state, (const char *const *)members);
            g_assert_false(rotation_note_members(state, (const char *const *)members));
        }
        g_assert_cmpstr(state->departed, ==, cases[i][1]);
    }
}

/* Only the last commit ends it, and one rotation serves two tasks. */
static void
test_due(void)
{
    World world = world_new(7);
    Task first = task_new(0, false), second = task_new(1, false);
    RotationFacts facts = { .conf_version = 7, .online = "", .is_owner_running = true };
    RotationActionKind waits = ROTATION_DO_PAUSE;

    g_free(world.state);
    world.state = g_strdup("{\"departed\":\"n3\"}");
    first.run.was_due = second.run.was_due = true;
    while (step(&world, &first, NULL)) {
        g_autoptr(RotationState) state = rotation_state_parse(world.state);

        g_assert_cmpint(rotation_is_due(state), ==, state->phase != ROTATION_DONE);
        waits = rotation_step(&second.run, state, &facts).kind;
        g_assert_cmpint(waits, ==, rotation_is_due(state) ? ROTATION_DO_PAUSE : ROTATION_DO_EXIT);
    }
    g_assert_cmpint(waits, ==, ROTATION_DO_EXIT);
    g_assert_no_error(second.run.failure);
    assert_rotated(&world);
    task_clear(&first);
    task_clear(&second);
}

static void
test_must_load(void)
{
    static const char *const old[] = { "1", NULL }, *const mixed[] = { "1", "2", NULL };
    g_autoptr(RotationState) staged =
        rotation_state_parse("{\"phase\":\"stage\",\"key-id\":\"2\"}");
    g_autoptr(RotationState) switched =
        rotation_state_parse("{\"phase\":\"switch\",\"key-id\":\"2\"}");

    g_assert_false(rotation_must_load(staged, "2", old));
    g_assert_true(rotation_must_load(staged, "2", mixed));
    g_assert_true(rotation_must_load(switched, "2", old));
    g_assert_false(rotation_must_load(switched, "3", mixed));
}

static void
test_state(void)
{
    g_autoptr(RotationState) state = rotation_state_parse("{\"phase\":\"later\"}");
    g_auto(RotationRun) run = { "n0", "run" };

    g_assert_null(rotation_state_parse("{"));
    g_assert_cmpint(rotation_step(&run, state, &(RotationFacts){ 0 }).kind, ==, ROTATION_DO_EXIT);
    g_assert_error(run.failure, Q_ERROR, Q_ERROR_UNSUPPORTED);
    rotation_set_missed(state, "n1", true);
    rotation_set_missed(state, "n10", true);
    rotation_set_missed(state, "n1", false);
    g_assert_false(rotation_has_missed(state, "n1"));
    g_assert_true(rotation_has_missed(state, "n10"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ops/rotation/interruptions", test_interruptions);
    g_test_add_func("/ops/rotation/without-cluster", test_without_cluster);
    g_test_add_func("/ops/rotation/one-task", test_one_task);
    g_test_add_func("/ops/rotation/failures-end", test_failures_end);
    g_test_add_func("/ops/rotation/undo", test_undo);
    g_test_add_func("/ops/rotation/must-restore", test_must_restore);
    g_test_add_func("/ops/rotation/departures", test_departures);
    g_test_add_func("/ops/rotation/due", test_due);
    g_test_add_func("/ops/rotation/must-load", test_must_load);
    g_test_add_func("/ops/rotation/state", test_state);
    return g_test_run();
}
