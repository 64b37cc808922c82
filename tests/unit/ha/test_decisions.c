#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "ha/decisions.h"

/* A manager that has something to commit in every round: a command is always waiting. */
typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    int64_t now_ms;
    int commits;
    uint64_t commit_id;
    bool is_async;
} World;

static HaTime
world_now(HaEnv *env)
{
    int64_t ms = ((World *)env)->now_ms;
    return (HaTime){ ms, ms };
}

static const HaWorld *
world_read(HaEnv *env)
{
    return ((World *)env)->world;
}

static HaOutcome
world_hold(HaEnv *env, const char *name, HaLease *lease)
{
    lease->generation = (HaGeneration){ 1, 1 };
    lease->heard = world_now(env);
    return HA_DONE;
}

static HaOutcome
world_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return HA_DONE;
}

static HaOutcome
world_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    World *world = (World *)env;

    world->commits++;
    world->commit_id = commit->id;
    return world->is_async ? HA_PENDING : HA_DONE;
}

static void
world_emit(HaEnv *env, const HaEvent *event)
{
}

static World *
world_new(void)
{
    World *world = g_new0(World, 1);
    HaNode *node = g_new0(HaNode, 1);

    world->world = ha_world_new();
    world->world->quorate = true;
    world->world->local = &world->local;
    world->world->status = ha_status_new();
    world->world->datacenter = ha_datacenter_new("fast");
    g_ptr_array_add(world->world->commands, g_strdup("migrate vm:100 node9"));
    *node = (HaNode){ .name = g_strdup("node1"), .online = true, .weight = 1 };
    g_hash_table_insert(world->world->nodes, g_strdup("node1"), node);
    g_assert_true(ha_timing("fast", NULL, &world->timing, NULL));
    world->env = (HaEnv){ .node = "node1",
                          .timing = &world->timing,
                          .now = world_now,
                          .read = world_read,
                          .lease_hold = world_hold,
                          .lease_release = world_release,
                          .commit = world_commit,
                          .emit = world_emit };
    return world;
}

/* One life of the daemon: so many decisions. */
static void
live(const char *folder, int rounds)
{
    World *world = world_new();
    HaDecisions *decisions = ha_decisions_new(folder);
    HaRecorder *recorder = ha_decisions_recorder(decisions, &world->env);
    Crm *crm = crm_new(ha_recorder_env(recorder));

    ha_recorder_watch(recorder, crm);
    for (int i = 0; world->commits < rounds; i++) {
        g_assert_cmpint(i, <, rounds + 5); /* until it is master */
        world->now_ms += 1000;
        world->world->wall_s = 1700000000 + i;
        ha_recorder_step(recorder);
    }
    crm_free(crm);
    ha_recorder_free(recorder);
    ha_decisions_free(decisions);
    ha_world_free(world->world);
    g_free(world);
}

/* Lines of all files in order of their names. Each file must begin with a base. */
static GPtrArray *
all_lines(const char *folder)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func((GDestroyNotify)json_object_unref);
    g_autoptr(GHashTable) names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name;

    while ((name = g_dir_read_name(dir)) != NULL)
        g_hash_table_add(names, g_strdup(name));
    g_autoptr(GPtrArray) sorted = q_sorted_keys(names);
    for (guint i = 0; i < sorted->len; i++) {
        g_autofree char *path = g_build_filename(folder, sorted->pdata[i], NULL);
        g_autofree char *text = NULL;
        g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
        g_auto(GStrv) parts = g_strsplit(text, "\n", -1);
        for (int k = 0; parts[k] != NULL && parts[k][0] != '\0'; k++) {
            JsonObject *line = q_json_parse_object(parts[k], -1, NULL);
            g_assert_nonnull(line);
            g_assert_cmpint(q_json_bool(line, "base", false), ==, k == 0);
            g_ptr_array_add(lines, line);
        }
    }
    return lines;
}

static char *
make_folder(void)
{
    g_autofree char *parent = g_dir_make_tmp("decisions-XXXXXX", NULL);
    return g_build_filename(parent, "record", NULL);
}

static void
remove_folder(const char *folder)
{
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    g_autofree char *parent = g_path_get_dirname(folder);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(folder, name, NULL);
        g_unlink(path);
    }
    g_rmdir(folder);
    g_rmdir(parent);
}

/* The last 1,000 are there, whole files older than that are not; and all of them replay. */
static void
test_kept(void)
{
    g_autofree char *folder = make_folder();
    live(folder, 1250);
    g_autoptr(GPtrArray) lines = all_lines(folder);
    g_autoptr(JsonObject) rows = json_object_new();

    g_assert_cmpuint(lines->len, >=, 1000);
    g_assert_cmpuint(lines->len, <=, 1100);
    g_assert_cmpint(q_json_int(lines->pdata[lines->len - 1], "n", 0), ==, 1250);
    for (guint i = 0; i < lines->len; i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decided = NULL;
        g_assert_cmpint(q_json_int(lines->pdata[i], "n", 0), ==, 1250 - lines->len + 1 + i);
        ha_decision_apply(rows, lines->pdata[i], &error);
        g_assert_no_error(error);
        ha_decision_replay(rows, lines->pdata[i], &decided, &error);
        g_assert_no_error(error);
    }
    remove_folder(folder);
}

/* Those of a large cluster have filled it to the byte: the next one makes room first. */
static void
test_full(void)
{
    g_autofree char *folder = make_folder();
    g_autofree char *old = g_build_filename(folder, "0000000001.jsonl", NULL);
    GStatBuf info;

    live(folder, 2);
    g_assert_no_errno(truncate(old, 64 << 20));
    live(folder, 1);
    g_assert_cmpint(g_stat(old, &info), !=, 0);
    remove_folder(folder);
}

static void
test_goes_on(void)
{
    g_autofree char *folder = make_folder();
    live(folder, 3);
    live(folder, 2);
    g_autoptr(GPtrArray) lines = all_lines(folder);

    g_assert_cmpuint(lines->len, ==, 5);
    for (guint i = 0; i < lines->len; i++)
        g_assert_cmpint(q_json_int(lines->pdata[i], "n", 0), ==, i + 1);
    remove_folder(folder);
}

static void
test_read(void)
{
    g_autofree char *folder = make_folder();
    live(folder, 20);
    g_autoptr(JsonArray) all = ha_decisions_read(folder, NULL, 7);
    g_autoptr(JsonArray) none = ha_decisions_read(folder, "vm:999", 7);
    g_autoptr(JsonArray) nothing = ha_decisions_read("/nonexistent", NULL, 7);

    g_assert_cmpuint(json_array_get_length(all), ==, 7);
    g_assert_cmpint(q_json_int(json_array_get_object_element(all, 6), "n", 0), ==, 20);
    g_assert_cmpuint(json_array_get_length(none), ==, 0);
    g_assert_cmpuint(json_array_get_length(nothing), ==, 0);
    remove_folder(folder);
}

/* Commit 1 and 3 are refused, 2 succeeds, 4 has an unknown outcome, and 5 never ends. */
static void
test_outcomes(void)
{
    g_autofree char *folder = make_folder();
    g_autoptr(GError) conflict = g_error_new_literal(Q_ERROR, Q_ERROR_CONFLICT, "changed");
    g_autoptr(GError) unknown = g_error_new_literal(Q_ERROR, Q_ERROR_UNKNOWN, "lost quorum");
    const GError *outcomes[] = { conflict, NULL, conflict, unknown };
    g_autofree World *world = world_new();
    HaDecisions *decisions = ha_decisions_new(folder);
    HaRecorder *recorder = ha_decisions_recorder(decisions, &world->env);
    Crm *crm = crm_new(ha_recorder_env(recorder));

    world->is_async = true;
    ha_recorder_watch(recorder, crm);
    for (int i = 0; i < 5; i++) {
        world->now_ms += 1000;
        ha_recorder_step(recorder);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(outcomes); i++)
        ha_recorder_committed(recorder, world->commit_id, outcomes[i]);
    crm_free(crm);
    ha_recorder_free(recorder);
    ha_decisions_free(decisions);
    ha_world_free(world->world);

    g_autoptr(GPtrArray) lines = all_lines(folder);
    g_autoptr(JsonArray) rows = ha_decisions_read(folder, NULL, 10);
    g_autoptr(GString) shown = g_string_new(NULL);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);

        g_string_append_printf(shown, "%d:%s%s ", (int)q_json_int(row, "n", 0),
                               strstr(text, "vm:100") != NULL ? "command" : "other",
                               q_json_bool(row, "unconfirmed", false) ? "?" : "");
    }
    g_assert_cmpuint(lines->len, ==, 5);
    g_assert_cmpstr(shown->str, ==, "1:other 2:command 4:command? 5:command? ");
    remove_folder(folder);
}

/* From the base before the first to the last, also where another life of the daemon goes on. */
static void
test_export(void)
{
    g_autofree char *folder = make_folder();
    g_autofree char *second = g_build_filename(folder, "0000000004.jsonl", NULL);
    g_autoptr(GError) error = NULL;

    for (int life = 0; life < 3; life++)
        live(folder, 3);
    g_autofree char *text = ha_decisions_export(folder, 5, 8, &error);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_assert_cmpuint(g_strv_length(lines), ==, 6);
    g_assert_true(g_str_has_prefix(lines[0], HA_DECISION_BEGIN ",\"n\":4,"));
    g_assert_true(g_str_has_prefix(lines[4], HA_DECISION_BEGIN ",\"n\":8,"));
    g_assert_null(ha_decisions_export(folder, 10, 11, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);

    g_assert_true(
        g_file_set_contents(second, "{\"n\":4,\"rows\":{\"fence\":\"password=x\"}}\n", -1, NULL));
    g_assert_null(ha_decisions_export(folder, 4, 4, NULL));
    remove_folder(folder);
}

/* A record that cannot be written costs nothing but the record. */
static void
test_no_room(void)
{
    g_autofree char *folder = make_folder();
    g_autofree char *parent = g_path_get_dirname(folder);

    g_assert_true(g_file_set_contents(folder, "in the way", -1, NULL));
    live(folder, 5);
    g_unlink(folder);
    g_rmdir(parent);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/decisions/kept", test_kept);
    g_test_add_func("/ha/decisions/goes-on", test_goes_on);
    g_test_add_func("/ha/decisions/full", test_full);
    g_test_add_func("/ha/decisions/read", test_read);
    g_test_add_func("/ha/decisions/outcomes", test_outcomes);
    g_test_add_func("/ha/decisions/no-room", test_no_room);
    g_test_add_func("/ha/decisions/export", test_export);
    return g_test_run();
}
