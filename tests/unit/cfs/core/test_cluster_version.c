/* The cluster version among replicas in the simulator's network. */
#include <string.h>
#include "cfs/core/replica_priv.h"
#include "sim/cfs/load.h"

enum { OLD = FORMAT_VERSION - 1, NEW = FORMAT_VERSION };

static int formats[SIM_NODES_MAX]; /* of the release that each node starts */
static UpdateCode outcome;

static void
on_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result)
{
    outcome = result->code;
}

static void
on_started(SimWorld *world, SimNode *node)
{
    node->replica->format = formats[node->number];
}

static void
run(SimWorld *world, int seconds)
{
    sim_run_until(world, world->now_us + ((int64_t)seconds * SIM_S));
    g_assert_null(world->violation);
}

static SimWorld *
start_cluster(uint64_t seed, uint32_t n_nodes, int format)
{
    static const uint32_t votes[SIM_NODES_MAX] = { 1, 1, 1, 1, 1, 1, 1 };
    SimWorld *world = sim_world_new(seed, n_nodes);
    g_autofree char *text = sim_corosync_conf(n_nodes, votes, 0);
    uint64_t inode = 1;

    g_hash_table_insert(world->nodes[0].disk.entries, g_memdup2(&inode, sizeof inode),
                        tree_entry_new(inode, TREE_ROOT, 1, 1, 1800000000, TREE_FILE,
                                       "corosync.conf", g_bytes_new(text, strlen(text))));
    world->nodes[0].disk.figures = (TreeFigures){ .version = 1, .writer = 1 };
    world->hooks = (SimHooks){ .answer = on_answer, .started = on_started };
    for (uint32_t n = 0; n < n_nodes; n++) {
        formats[n] = format;
        sim_power_on(&world->nodes[n]);
    }
    run(world, 20);
    return world;
}

static void
install(SimNode *node, int format)
{
    sim_cfsd_kill(node);
    formats[node->number] = format;
    sim_cfsd_start(node);
    run(node->world, 10);
}

/* Returns: the cluster version afterwards */
static int
raise_to(SimNode *node, int version)
{
    Update *update = update_new();

    update_cluster_version(update, version);
    outcome = UPDATE_CANCELLED;
    sim_request(node, 1, update);
    run(node->world, 2);
    g_assert_cmpint(outcome, ==, UPDATE_DONE);
    return replica_cluster_version(node->replica);
}

static bool
is_quorate(const SimNode *node)
{
    return replica_quorum(node->replica).state == QUORUM_YES;
}

static void
assert_epoch_lasts(SimNode *node)
{
    uint64_t epoch = replica_quorum(node->replica).epoch.number;

    run(node->world, 30);
    g_assert_true(is_quorate(node));
    g_assert_cmpuint(replica_quorum(node->replica).epoch.number, ==, epoch);
}

static void
test_rolling_upgrade(void)
{
    SimWorld *world = start_cluster(1, 3, OLD);
    SimNode *first = &world->nodes[0];

    g_assert_cmpint(raise_to(first, OLD), ==, OLD);
    install(first, NEW);
    install(&world->nodes[1], NEW);
    g_assert_cmpint(replica_member_format(first->replica, 2), ==, NEW);
    g_assert_cmpint(replica_member_format(first->replica, 3), ==, OLD);
    g_assert_cmpint(raise_to(first, NEW), ==, OLD);

    install(&world->nodes[1], OLD); /* before the raise, a node may go back */
    g_assert_true(is_quorate(&world->nodes[1]));
    g_assert_cmpint(replica_member_format(first->replica, 2), ==, OLD);

    install(&world->nodes[1], NEW);
    install(&world->nodes[2], NEW);
    g_assert_cmpint(raise_to(first, NEW), ==, NEW);
    g_assert_cmpint(raise_to(first, OLD), ==, NEW);

    sim_power_off(&world->nodes[2]);
    run(world, 20);
    g_assert_cmpint(replica_member_format(first->replica, 3), ==, 0);
    g_autoptr(Replica) stored = sim_disk_load(&world->nodes[2], NULL);
    g_assert_cmpint(record_cluster_version(stored->accepted->records), ==, NEW);
    sim_world_free(world);
}

/* The node with the lowest id proposes plans first, so each node takes a turn. */
static void
test_downgraded_node_is_left_out(void)
{
    for (uint32_t n = 0; n < 3; n++) {
        SimWorld *world = start_cluster(n + 1, 3, NEW);
        SimNode *old = &world->nodes[n], *other = &world->nodes[(n + 1) % 3];

        g_assert_cmpint(raise_to(other, NEW), ==, NEW);
        install(old, OLD);
        assert_epoch_lasts(other);
        g_assert_false(is_quorate(old));
        g_assert_nonnull(strstr(replica_quorum(old->replica).why, "upgrade this node"));
        g_assert_cmpint(replica_member_format(other->replica, old->id), ==, OLD);

        install(old, NEW);
        g_assert_true(is_quorate(old));
        sim_world_free(world);
    }
}

/* A cluster that was stopped on an old release has stored no version, and one node is still old. */
static void
test_too_old_node_is_left_out(void)
{
    SimWorld *world = start_cluster(1, 3, NEW);
    SimNode *old = &world->nodes[0], *other = &world->nodes[1];

    install(old, FORMAT_VERSION_UNREPORTED);
    assert_epoch_lasts(other);
    g_assert_false(is_quorate(old));
    g_assert_cmpint(replica_cluster_version(other->replica), ==, OLD);
    g_assert_cmpint(raise_to(other, OLD), ==, OLD);

    install(&world->nodes[2], FORMAT_VERSION_UNREPORTED);
    g_assert_false(is_quorate(other));
    g_assert_nonnull(strstr(replica_quorum(other->replica).why, "older than the cluster's"));
    sim_world_free(world);
}

/* The first node has no database, and so knows the version only from the others' reports. */
static void
test_reinstalled_node_leaves_it_out_too(void)
{
    SimWorld *world = start_cluster(1, 5, NEW);

    g_assert_cmpint(raise_to(&world->nodes[0], NEW), ==, NEW);
    install(&world->nodes[1], OLD);
    sim_cfsd_kill(&world->nodes[0]);
    sim_disk_reinstall(&world->nodes[0]);
    sim_cfsd_start(&world->nodes[0]);
    run(world, 20);
    assert_epoch_lasts(&world->nodes[0]);
    g_assert_cmpint(replica_cluster_version(world->nodes[0].replica), ==, NEW);
    g_assert_false(is_quorate(&world->nodes[1]));
    sim_world_free(world);
}

static void
test_lock_expires_without_first_node(void)
{
    static const char lock[] = "priv/lock/stale";
    SimWorld *world = start_cluster(1, 3, NEW);
    SimNode *node = &world->nodes[2];
    Update *take = update_new(), *expire = update_new();

    g_assert_cmpint(raise_to(node, NEW), ==, NEW);
    install(&world->nodes[0], OLD);
    update_mkdir(take, "priv");
    update_mkdir(take, "priv/lock");
    update_mkdir(take, lock);
    sim_request(node, 2, take);
    run(world, (UNLOCK_AGE_MS / 1000) + 10);
    g_assert_nonnull(tree_lookup(node->replica->visible->tree, lock));

    update_mtime(expire, lock, 0);
    sim_request(node, 3, expire);
    run(world, 2);
    g_assert_null(tree_lookup(node->replica->visible->tree, lock));
    sim_world_free(world);
}

static void
test_newer_database_is_refused(void)
{
    SimWorld *world = start_cluster(1, 3, NEW + 1);
    g_autoptr(GError) error = NULL;

    g_assert_cmpint(raise_to(&world->nodes[0], NEW + 1), ==, NEW + 1);
    g_assert_null(sim_disk_load(&world->nodes[1], &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    sim_world_free(world);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/core/cluster-version/rolling-upgrade", test_rolling_upgrade);
    g_test_add_func("/cfs/core/cluster-version/downgraded", test_downgraded_node_is_left_out);
    g_test_add_func("/cfs/core/cluster-version/too-old", test_too_old_node_is_left_out);
    g_test_add_func("/cfs/core/cluster-version/reinstalled",
                    test_reinstalled_node_leaves_it_out_too);
    g_test_add_func("/cfs/core/cluster-version/newer-database", test_newer_database_is_refused);
    g_test_add_func("/cfs/core/cluster-version/lock", test_lock_expires_without_first_node);
    return g_test_run();
}
