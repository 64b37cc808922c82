#include <string.h>
#include "cfs/core/diff.h"
#include "cfs/core/replica_priv.h"
#include "sim/cfs/load.h"
#include "sim/cfs/world.h"

/* A9: an update's size follows the change, and a member that cannot read differences gets none. */

enum { ENTRIES = 10000 };

/* About 900 KB of similar entries. Every @step-th is changed, and longer; 0: none is. */
static GBytes *
entries(int step)
{
    GString *text = g_string_new(NULL);

    for (int i = 1; i <= ENTRIES; i++) {
        bool changed = step > 0 && i % step == step / 2;

        g_string_append_printf(
            text,
            "\"vm:%d\":{\"node\":\"compute-node-%d\",\"state\":\"%s\",\"uid\":\"17.4711-%d\"},",
            100000 + i, i % 3, changed ? "request_stop" : "started", changed ? 500000 + i : i);
    }
    return g_string_free_to_bytes(text);
}

static size_t
diff_bytes(GBytes *old, GBytes *fresh)
{
    g_autoptr(GBytes) diff = diff_make(old, fresh);
    g_autoptr(GBytes) result = diff_apply(old, diff);

    g_assert_nonnull(result);
    g_assert_true(g_bytes_equal(result, fresh));
    return g_bytes_get_size(diff);
}

static void
test_size(void)
{
    static const int steps[] = { ENTRIES, 1000, 40, 3, 1 };
    g_autoptr(GBytes) old = entries(0);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        g_autoptr(GBytes) fresh = entries(steps[i]);
        size_t bytes = diff_bytes(old, fresh);

        g_test_message("%d changed entries: %zu bytes", ENTRIES / steps[i], bytes);
        g_assert_cmpuint(bytes, <=, 32 + (80 * ENTRIES / steps[i]));
    }
}

static GBytes *
drawn_edit(GRand *random, GBytes *old)
{
    gsize length = 0;
    const char *data = g_bytes_get_data(old, &length);
    GString *text = g_string_new_len(data, (gssize)length);

    for (int n = g_rand_int_range(random, 0, 6); n > 0; n--) {
        int at = g_rand_int_range(random, 0, (int)text->len + 1);
        int removed = g_rand_int_range(random, 0, 60);

        g_string_erase(text, at, MIN(removed, (int)text->len - at));
        for (int k = g_rand_int_range(random, 0, 64); k > 0; k--) {
            g_string_insert_c(text, at, (char)g_rand_int_range(random, 0, 3));
        }
    }
    return g_string_free_to_bytes(text);
}

static void
test_round_trip_and_damage(void)
{
    g_autoptr(GRand) random = g_rand_new_with_seed(1);
    g_autoptr(GBytes) old = g_bytes_new(NULL, 0);

    for (int i = 0; i < 2000; i++) {
        GBytes *fresh = drawn_edit(random, old);
        g_autoptr(GBytes) diff = diff_make(old, fresh);
        g_autoptr(GBytes) damaged = drawn_edit(random, diff);
        g_autoptr(GBytes) other = drawn_edit(random, old);
        g_autoptr(GBytes) from_damaged = diff_apply(old, damaged);
        g_autoptr(GBytes) from_other = diff_apply(other, diff);

        diff_bytes(old, fresh);
        g_assert_true(from_damaged == NULL || g_bytes_equal(from_damaged, fresh));
        g_assert_true(from_other == NULL || g_bytes_equal(from_other, fresh));
        g_bytes_unref(old);
        old = fresh;
    }
}

/* ------------------------------------------------------------------ three replicas */

static UpdateCode outcome;
static size_t said_bytes;

static void
on_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result)
{
    outcome = result->code;
}

static void
on_said(SimNode *node, GBytes *message)
{
    said_bytes += g_bytes_get_size(message);
}

static void
run(SimWorld *world, int seconds)
{
    sim_run_until(world, world->now_us + ((int64_t)seconds * SIM_S));
    g_assert_null(world->violation);
}

static void
send_write(SimWorld *world, const char *const *paths, GBytes *content)
{
    const Tree *tree = replica_tree(world->nodes[0].replica);
    Update *update = update_new();

    for (; *paths != NULL; paths++) {
        const TreeEntry *entry = tree_lookup(tree, *paths);

        update_if_version(update, *paths, entry != NULL ? entry->version : 0);
        update_write(update, *paths, content);
    }
    said_bytes = 0;
    outcome = UPDATE_CANCELLED;
    sim_request(&world->nodes[0], 1, update);
}

static UpdateCode
write_entries(SimWorld *world, const char *const *paths, int step)
{
    g_autoptr(GBytes) content = entries(step);

    send_write(world, paths, content);
    run(world, 3);
    return outcome;
}

static const char *const first[] = { "a", NULL }, *const second[] = { "b", NULL };
static const char *const both[] = { "a", "b", NULL };

static SimWorld *
cluster_with_two_files(void)
{
    static const uint32_t votes[] = { 1, 1, 1 };
    SimWorld *world = sim_world_new(1, 3);
    g_autofree char *text = sim_corosync_conf(world->n_nodes, votes, 0);
    uint64_t inode = 1;

    g_hash_table_insert(world->nodes[0].disk.entries, g_memdup2(&inode, sizeof inode),
                        tree_entry_new(inode, TREE_ROOT, 1, 1, 1800000000, TREE_FILE,
                                       "corosync.conf", g_bytes_new(text, strlen(text))));
    world->nodes[0].disk.figures = (TreeFigures){ .version = 1, .writer = 1 };
    world->hooks = (SimHooks){ .answer = on_answer, .said = on_said };
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        sim_power_on(&world->nodes[n]);
    }
    run(world, 20);
    g_assert_cmpint(write_entries(world, first, 0), ==, UPDATE_DONE);
    g_assert_cmpint(write_entries(world, second, 0), ==, UPDATE_DONE);
    return world;
}

static void
assert_content(SimNode *node, const char *path, int step)
{
    g_autoptr(GBytes) content = entries(step);

    g_assert_true(g_bytes_equal(tree_lookup(replica_tree(node->replica), path)->data, content));
}

static void
test_two_large_files(void)
{
    SimWorld *world = cluster_with_two_files();

    g_assert_cmpint(write_entries(world, both, ENTRIES), ==, UPDATE_DONE);
    g_assert_cmpuint(said_bytes, <, 2000);
    assert_content(&world->nodes[2], "a", ENTRIES);
    assert_content(&world->nodes[2], "b", ENTRIES);
    sim_world_free(world);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/core/diff/size", test_size);
    g_test_add_func("/cfs/core/diff/round-trip-and-damage", test_round_trip_and_damage);
    g_test_add_func("/cfs/core/diff/two-large-files", test_two_large_files);
    return g_test_run();
}
