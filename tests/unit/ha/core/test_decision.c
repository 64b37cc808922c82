#include <string.h>
#include "base/sorted.h"
#include "cluster.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/insight/decision.h"
#include "ha/core/model/snapshot.h"

/* A world of one manager: what it commits is so after the next step, as in production. */
typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    int64_t now_ms;
    bool lapsed;      /* leases of nodes that are away */
    bool refuse;      /* the next commit */
    uint64_t pending; /* commit's id; 0: none */
    GPtrArray *todo;  /* char *: what that commit changes */
    GPtrArray *lines; /* char *: of the record */
    HaRecorder *recorder;
    Crm *crm;
} World;

static HaTime
world_now(HaEnv *env)
{
    int64_t ms = ((World *)env)->now_ms++;
    return (HaTime){ ms, ms + 7 };
}

static const HaWorld *
world_read(HaEnv *env)
{
    return ((World *)env)->world;
}

static HaOutcome
world_hold(HaEnv *env, const char *name, HaLease *lease)
{
    World *world = (World *)env;

    lease->generation = (HaGeneration){ 3, 1 };
    lease->heard = (HaTime){ world->now_ms, world->now_ms + 7 };
    if (g_str_equal(name, HA_MANAGER_LEASE))
        return HA_DONE;
    HaLeaseView *view = g_hash_table_lookup(world->world->leases, name);
    bool fenced = view->state != HA_LEASE_HELD;
    lease->left_ms = fenced ? -1 : 1200;
    return fenced ? HA_DONE : HA_PENDING;
}

static HaOutcome
world_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return HA_DONE;
}

static HaOutcome
world_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    return HA_DONE;
}

static HaOutcome
world_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    World *world = (World *)env;

    if (world->refuse) {
        world->refuse = false;
        q_set_error(error, Q_ERROR_NO_QUORUM, "no \"quorum\"");
        return HA_REFUSED;
    }
    /* Nothing changes in the snapshot that is being decided on. */
    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];
        const char *words[] = { change->sid != NULL ? change->sid : change->node,
                                change->kind == HA_CHANGE_STATUS ? change->text : change->to,
                                NULL };
        g_autofree char *kind = g_strdup_printf("%d", change->kind);
        g_ptr_array_add(world->todo, g_strjoin("\n", kind, words[0] != NULL ? words[0] : "",
                                               words[1] != NULL ? words[1] : "", NULL));
    }
    world->pending = commit->id;
    return HA_PENDING;
}

static void
apply(World *world)
{
    for (guint i = 0; i < world->todo->len; i++) {
        g_auto(GStrv) words = g_strsplit(world->todo->pdata[i], "\n", 3);
        HaConfig *config = g_hash_table_lookup(world->world->configs, words[1]);
        g_autofree char *lease = ha_agent_lease(words[1]);
        switch ((HaChangeKind)g_ascii_strtoll(words[0], NULL, 10)) {
        case HA_CHANGE_STATUS:
            ha_status_free(world->world->status);
            world->world->status = ha_status_parse(words[2], NULL);
            world->world->status_version++;
            break;
        case HA_CHANGE_RECOVER:
            g_free(config->node);
            config->node = g_strdup(words[2]);
            g_clear_pointer(&config->run, ha_run_free);
            break;
        case HA_CHANGE_GIVE:
            ((HaLeaseView *)g_hash_table_lookup(world->world->leases, lease))->state =
                HA_LEASE_FREE;
            break;
        case HA_CHANGE_COMMANDS:
            g_ptr_array_set_size(world->world->commands, 0);
            break;
        default:
            break;
        }
    }
    g_ptr_array_set_size(world->todo, 0);
}

/* What lapsed is fenced, and seen so in the next snapshot. */
static void
fence_lapsed(World *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->world->nodes);

    for (guint i = 0; world->lapsed && i < names->len; i++) {
        g_autofree char *name = ha_agent_lease(names->pdata[i]);
        HaLeaseView *lease = g_hash_table_lookup(world->world->leases, name);
        if (ha_world_online(world->world, names->pdata[i]) || lease->state != HA_LEASE_HELD)
            continue;
        lease->state = HA_LEASE_FENCED;
        lease->generation.sequence++;
    }
}

static void
world_emit(HaEnv *env, const HaEvent *event)
{
}

static void
keep_line(const char *line, size_t length, gpointer data)
{
    g_assert_cmpuint(strlen(line), ==, length);
    g_assert_true(g_str_has_suffix(line, "}\n"));
    g_ptr_array_add(data, g_strdup(line));
}

static World *
world_new(int nodes, int services)
{
    World *world = g_new0(World, 1);

    world->world = cluster_new(nodes, services);
    world->world->local = &world->local;
    g_assert_true(ha_timing("fast", NULL, &world->timing, NULL));
    world->env = (HaEnv){ .node = "node1",
                          .timing = &world->timing,
                          .now = world_now,
                          .read = world_read,
                          .lease_hold = world_hold,
                          .lease_release = world_release,
                          .guard = world_guard,
                          .commit = world_commit,
                          .emit = world_emit };
    world->now_ms = 5000;
    world->lines = g_ptr_array_new_with_free_func(g_free);
    world->todo = g_ptr_array_new_with_free_func(g_free);
    world->recorder = ha_recorder_new(&world->env, keep_line, world->lines);
    world->crm = crm_new(ha_recorder_env(world->recorder));
    ha_recorder_watch(world->recorder, world->crm);
    return world;
}

static void
world_free(World *world)
{
    crm_free(world->crm);
    ha_recorder_free(world->recorder);
    ha_world_free(world->world);
    g_ptr_array_unref(world->lines);
    g_ptr_array_unref(world->todo);
    g_free(world);
}

static void
run(World *world, int steps)
{
    for (int i = 0; i < steps; i++) {
        world->now_ms += 700;
        world->world->wall_s++;
        fence_lapsed(world);
        ha_recorder_step(world->recorder);
        for (int commits = 0; world->pending != 0; commits++) {
            g_assert_cmpint(commits, <, 20);
            uint64_t id = world->pending;
            world->pending = 0;
            apply(world);
            ha_recorder_committed(world->recorder, id, NULL);
        }
    }
}

/* A life with everything in it that a manager keeps in mind. */
static World *
lived_world(void)
{
    World *world = world_new(3, 6);

    world->world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:101\n\tnodes node2\n\tstrict 1\n"
                 "resource-affinity: one\n\tresources vm:100\n\taffinity positive\n");
    run(world, 2);
    g_ptr_array_add(world->world->commands, g_strdup("migrate vm:100 node2"));
    run(world, 2);
    g_ptr_array_add(world->world->commands, g_strdup("stop vm:103 5"));
    world->refuse = true;
    run(world, 2);
    cluster_node(world->world, "node3")->online = false;
    run(world, 3);
    world->lapsed = true;
    run(world, 3);
    cluster_node(world->world, "node2")->online = false;
    world->world->quorate = true; /* a device's vote, say */
    run(world, 4);
    ha_recorder_begin_anew(world->recorder);
    g_free(world->world->rules_text);
    world->world->rules_text = NULL;
    run(world, 3);
    return world;
}

static void
test_replays(void)
{
    World *world = lived_world();
    g_autoptr(JsonObject) rows = json_object_new();
    int bases = 0;

    g_assert_cmpuint(world->lines->len, >, 5);
    for (guint i = 0; i < world->lines->len; i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decided = NULL;
        g_autoptr(JsonObject) line = q_json_parse_object(world->lines->pdata[i], -1, &error);
        g_assert_no_error(error);
        g_assert_cmpint(q_json_int(line, "n", 0), ==, i + 1);
        bases += q_json_bool(line, "base", false);
        ha_decision_apply(rows, line, &error);
        g_assert_no_error(error);
        ha_decision_replay(rows, line, &decided, &error);
        g_assert_no_error(error);
        g_assert_nonnull(strstr(decided, "\"changes\""));
    }
    g_assert_cmpint(bases, ==, 2);
    world_free(world);
}

/* What was recorded otherwise than it was does not replay: the comparison is one. */
static void
test_differs(void)
{
    World *world = lived_world();
    g_autoptr(JsonObject) rows = json_object_new();
    int differ = 0;

    for (guint i = 0; i < world->lines->len; i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decided = NULL;
        g_autoptr(JsonObject) line = q_json_parse_object(world->lines->pdata[i], -1, NULL);
        ha_decision_apply(rows, line, NULL);
        g_autofree char *text = q_json_object_text(rows, Q_JSON_COMPACT);
        g_auto(GStrv) parts = g_strsplit(text, "\"uids\":", 2);
        if (parts[1] == NULL)
            continue; /* the first: nothing was given out before */
        g_autofree char *other = g_strjoin("\"uids\":9", parts[0], parts[1], NULL);
        g_autoptr(JsonObject) changed = q_json_parse_object(other, -1, NULL);
        if (!ha_decision_replay(changed, line, &decided, &error)) {
            g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
            differ++;
        }
    }
    g_assert_cmpint(differ, >, 0);
    world_free(world);
}

/* The file holds the lines of lived_world() as the first release recorded them. */
static void
test_first_release(void)
{
    g_autofree char *path = g_build_filename(
        g_getenv("QUORATE_SOURCE"), "tests/unit/ha/core/first-release-decisions.jsonl", NULL);
    g_autofree char *text = NULL;
    g_autoptr(JsonObject) rows = json_object_new();

    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    g_auto(GStrv) lines = g_strsplit(g_strchomp(text), "\n", -1);
    g_assert_cmpuint(g_strv_length(lines), ==, 7);
    for (char **next = lines; *next != NULL; next++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decided = NULL;
        g_autoptr(JsonObject) line = q_json_parse_object(*next, -1, NULL);
        g_assert_true(ha_decision_apply(rows, line, NULL));
        ha_decision_replay(rows, line, &decided, &error);
        g_assert_no_error(error);
    }
}

static void
test_refused(void)
{
    static const char *const bad[] = {
        "{}",
        "{\"rows\":{}}",
        "{\"rows\":{},\"base\":1}",
        "{\"rows\":{\"memory\":{}},\"base\":1,\"answers\":[],\"commit\":null,\"events\":[]}",
        "{\"rows\":{\"memory\":{},\"timing\":{\"numbers\":[1]}},\"base\":1,\"answers\":[],"
        "\"commit\":null,\"events\":[]}",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decided = NULL;
        g_autoptr(JsonObject) rows = json_object_new();
        g_autoptr(JsonObject) line = q_json_parse_object(bad[i], -1, NULL);
        g_assert_false(ha_decision_apply(rows, line, &error)
                       && ha_decision_replay(rows, line, &decided, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/decision/replays", test_replays);
    g_test_add_func("/ha/core/decision/differs", test_differs);
    g_test_add_func("/ha/core/decision/first-release", test_first_release);
    g_test_add_func("/ha/core/decision/refused", test_refused);
    return g_test_run();
}
