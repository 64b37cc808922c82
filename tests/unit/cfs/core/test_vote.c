#include <string.h>
#include "cfs/core/wire.h"
#include "sim/cfs/load.h"
#include "sim/cfs/world.h"

/*
 * S19, S21: a lease is voted over while its holder comes back. Only a first renewal can be as late
 * as that, of a holder that stood still between its grant and the answer; any later one its own
 * clock has forbidden. The renewal is heard or the lease is taken, never both.
 */
enum { LEASES = 60, STEP_US = 50, TAKE = 0, RENEWAL = 1000 };

typedef struct {
    Generation generation; /* of the first grant */
    UpdateCode taken, renewed;
} Trial;

static Trial trials[LEASES];
static int trial;

static const char *
name_of(int lease)
{
    static char name[32];

    g_snprintf(name, sizeof name, "storage-%d", lease);
    return name;
}

static void
on_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result)
{
    if (id >= RENEWAL)
        trials[id - RENEWAL].renewed = result->code;
    else if (node->number == 0)
        trials[id].generation = result->generation;
    else
        trials[id].taken = result->code;
}

static void
renew(SimWorld *world, gpointer node, uint64_t lease)
{
    Clocks now = sim_clocks(node);

    sim_lease(node, RENEWAL + lease,
              &(LeaseOp){ .kind = LEASE_RENEW,
                          .name = name_of((int)lease),
                          .generation = trials[lease].generation,
                          .sent_ms = now.boot_ms });
}

/* Its own yes goes out with this step, and the renewal after it. */
static void
on_delivered(SimNode *node, const void *data, size_t length)
{
    if (node->number == 0 && length > 2 && ((const uint8_t *)data)[2] == MESSAGE_QUERY
        && trials[trial].renewed == UPDATE_UNKNOWN) {
        trials[trial].renewed = UPDATE_OVER;
        sim_at(node->world, node->world->now_us + trial * STEP_US, renew, node, (uint64_t)trial);
    }
}

static void
take(SimNode *node, int lease)
{
    sim_lease(node, (uint64_t)lease,
              &(LeaseOp){ .kind = LEASE_TAKE,
                          .name = name_of(lease),
                          .hold_ms = 4000,
                          .lapse_ms = SIM_LAPSE_MS });
}

static SimWorld *
form_of(uint32_t n_nodes)
{
    static const uint32_t votes[] = { 1, 1, 1, 1, 1 };
    SimWorld *world = sim_world_new(1, n_nodes);
    g_autofree char *text = sim_corosync_conf(world->n_nodes, votes, 0);
    uint64_t inode = 1;

    g_hash_table_insert(world->nodes[0].disk.entries, g_memdup2(&inode, sizeof inode),
                        tree_entry_new(inode, TREE_ROOT, 1, 1, 1800000000, TREE_FILE,
                                       "corosync.conf", g_bytes_new(text, strlen(text))));
    world->nodes[0].disk.figures = (TreeFigures){ .version = 1, .writer = 1 };
    world->hooks.answer = on_answer;
    for (uint32_t n = 0; n < world->n_nodes; n++)
        sim_power_on(&world->nodes[n]);
    sim_run_until(world, 20 * SIM_S);
    g_assert_null(world->violation);
    return world;
}

static SimWorld *
form(void)
{
    return form_of(3);
}

static void
test_renewed_while_voted_on(void)
{
    SimWorld *world = form();
    int taken = 0, renewed = 0;

    for (int lease = 0; lease < LEASES; lease++) {
        trials[lease] = (Trial){ .taken = UPDATE_UNKNOWN, .renewed = UPDATE_UNKNOWN };
        take(&world->nodes[0], lease);
    }
    sim_run_until(world, world->now_us + (SIM_LAPSE_MS + 1000) * SIM_MS);
    world->hooks.delivered = on_delivered;
    for (trial = 0; trial < LEASES; trial++) {
        take(&world->nodes[1], trial);
        sim_run_until(world, world->now_us + 200 * SIM_MS);
        g_test_message("%d us: %d %d", trial * STEP_US, trials[trial].taken, trials[trial].renewed);
        g_assert_false(trials[trial].taken == UPDATE_DONE && trials[trial].renewed == UPDATE_DONE);
        taken += trials[trial].taken == UPDATE_DONE;
        renewed += trials[trial].renewed == UPDATE_DONE;
    }
    /* Both came first at times, so one came just after the other, too. */
    g_assert_cmpint(taken, >, 0);
    g_assert_cmpint(renewed, >, 0);
    sim_world_free(world);
}

/* Each node reaches those of its own group only. @groups: a bit mask for each node */
static void
connect_groups(SimWorld *world, const SimMask groups[3], bool lost, int64_t for_s)
{
    memcpy(world->reach, groups, 3 * sizeof *groups);
    sim_links_changed(world, lost);
    sim_run_until(world, world->now_us + for_s * SIM_S);
    g_assert_null(world->violation);
}

static bool
is_in_grace(SimNode *node)
{
    Clocks now = sim_clocks(node);
    ReplicaGrace grace = replica_grace(node->replica, &now);
    g_autoptr(GPtrArray) nodes = grace.nodes;

    return grace.is_recent || nodes->len > 0;
}

static int64_t
left_ms(SimNode *node, bool *in_grace)
{
    Clocks now = sim_clocks(node);
    LeaseView view;

    g_assert_cmpint(replica_quorum(node->replica).state, ==, QUORUM_YES);
    g_assert_true(replica_lease(node->replica, "ha_manager_lock", &now, &view));
    *in_grace = is_in_grace(node);
    return view.left_ms;
}

/* S59: L counts again after a time without a majority, but not after the loss of one node. */
static void
test_grace(void)
{
    static const SimMask alone[] = { 1, 2, 4 }, two_of_three[] = { 3, 3, 4 };
    SimWorld *world = form();
    bool in_grace;

    sim_lease(&world->nodes[2], 0,
              &(LeaseOp){ .kind = LEASE_TAKE,
                          .name = "ha_manager_lock",
                          .hold_ms = 4000,
                          .lapse_ms = SIM_LAPSE_MS });
    /* A lease that was released under a long tolerance does not lengthen the grace. */
    LeaseOp old = {
        .kind = LEASE_TAKE, .name = "ha_old_lock", .hold_ms = 500000, .lapse_ms = 504000
    };
    sim_lease(&world->nodes[0], 1, &old);
    sim_run_until(world, world->now_us + SIM_S);
    old.kind = LEASE_RELEASE;
    old.generation = trials[1].generation;
    sim_lease(&world->nodes[0], 2, &old);
    sim_run_until(world, world->now_us + 20 * SIM_S);
    connect_groups(world, two_of_three, true, 5);
    g_assert_cmpint(left_ms(&world->nodes[0], &in_grace), ==, 0);
    g_assert_false(in_grace);

    connect_groups(world, alone, true, 30);
    connect_groups(world, two_of_three, false, 3);
    g_assert_cmpint(left_ms(&world->nodes[0], &in_grace), >, SIM_LAPSE_MS - 3500);
    g_assert_true(in_grace);
    sim_run_until(world, world->now_us + (SIM_LAPSE_MS + 1000) * SIM_MS);
    g_assert_cmpint(left_ms(&world->nodes[0], &in_grace), ==, 0);
    g_assert_false(in_grace);
    sim_world_free(world);
}

static int64_t
agent_left_ms(SimNode *node)
{
    Clocks now = sim_clocks(node);
    LeaseView view;

    g_assert_true(replica_lease(node->replica, "ha_agent_node3_lock", &now, &view));
    return view.left_ms;
}

/* S59: the lease of a missing node lasts for the grace, which ends when all nodes are back. */
static void
test_long_grace(void)
{
    static const SimMask alone[] = { 1, 2, 4 }, two_of_three[] = { 3, 3, 4 }, all[] = { 7, 7, 7 };
    SimWorld *world = form();
    SimNode *voter = &world->nodes[0];

    sim_lease(&world->nodes[2], 0,
              &(LeaseOp){ .kind = LEASE_TAKE,
                          .name = "ha_agent_node3_lock",
                          .hold_ms = 4000,
                          .lapse_ms = SIM_LAPSE_MS });
    sim_run_until(world, world->now_us + 20 * SIM_S);
    connect_groups(world, two_of_three, true, 5);
    g_assert_cmpint(agent_left_ms(voter), ==, 0);

    connect_groups(world, alone, true, 30);
    connect_groups(world, two_of_three, false, 40);
    g_assert_true(is_in_grace(voter));
    g_assert_cmpint(agent_left_ms(voter), >, 15000);
    connect_groups(world, two_of_three, false, 30);
    g_assert_cmpint(agent_left_ms(voter), ==, 0);

    connect_groups(world, alone, true, 30);
    connect_groups(world, two_of_three, false, 20);
    connect_groups(world, all, false, 3);
    g_assert_cmpint(agent_left_ms(voter), >, 0);
    g_assert_cmpint(agent_left_ms(voter), <=, SIM_LAPSE_MS);
    sim_world_free(world);
}

/* S59: a cfsd that was not running during the outage waits too. */
static void
test_grace_after_restart(void)
{
    static const SimMask alone[] = { 1, 2, 4 }, two_of_three[] = { 3, 3, 4 };
    SimWorld *world = form();
    SimNode *voter = &world->nodes[0];

    sim_lease(&world->nodes[2], 0,
              &(LeaseOp){ .kind = LEASE_TAKE,
                          .name = "ha_agent_node3_lock",
                          .hold_ms = 4000,
                          .lapse_ms = SIM_LAPSE_MS });
    sim_run_until(world, world->now_us + 20 * SIM_S);
    connect_groups(world, alone, true, 10);
    sim_cfsd_kill(voter);
    connect_groups(world, two_of_three, false, 10);
    sim_cfsd_start(voter);
    sim_run_until(world, world->now_us + 20 * SIM_S);
    g_assert_true(is_in_grace(voter));
    g_assert_cmpint(agent_left_ms(voter), >, 30000);
    sim_world_free(world);
}

static void
run_s(SimWorld *world, double seconds)
{
    sim_run_until(world, world->now_us + (int64_t)(seconds * SIM_S));
    g_assert_null(world->violation);
}

/* Five nodes that hold their agent leases, and do not renew them. */
static SimWorld *
form_agents(void)
{
    SimWorld *world = form_of(5);

    for (uint32_t n = 0; n < world->n_nodes; n++) {
        g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", world->nodes[n].name);
        sim_lease(
            &world->nodes[n], n,
            &(LeaseOp){
                .kind = LEASE_TAKE, .name = name, .hold_ms = 4000, .lapse_ms = SIM_LAPSE_MS });
    }
    run_s(world, 20);
    return world;
}

/* The nodes of @group reach each other; each of the others is alone. */
static void
connect_only(SimWorld *world, SimMask group, double for_s)
{
    for (uint32_t n = 0; n < world->n_nodes; n++)
        world->reach[n] = group & 1u << n ? group : 1u << n;
    sim_links_changed(world, true);
    run_s(world, for_s);
}

/* Each node of @group waits for @expected, and for between @least_s and @most_s. */
static void
assert_awaited(SimWorld *world, SimMask group, const char *expected, int least_s, int most_s)
{
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        if (!(group & 1u << n))
            continue;
        Clocks now = sim_clocks(&world->nodes[n]);
        ReplicaGrace grace = replica_grace(world->nodes[n].replica, &now);
        g_autoptr(GPtrArray) nodes = grace.nodes;

        g_ptr_array_add(nodes, NULL);
        g_autofree char *names = g_strjoinv(" ", (char **)nodes->pdata);
        g_test_message("%s", world->nodes[n].name);
        g_assert_cmpint(replica_quorum(world->nodes[n].replica).state, ==, QUORUM_YES);
        g_assert_cmpstr(names, ==, expected);
        g_assert_cmpint(grace.left_ms, >=, least_s * 1000L);
        g_assert_cmpint(grace.left_ms, <=, most_s * 1000L);
    }
}

static void
restart(SimWorld *world, uint32_t node)
{
    sim_cfsd_kill(&world->nodes[node]);
    run_s(world, 0.3);
    sim_cfsd_start(&world->nodes[node]);
    run_s(world, 2);
}

/* The absence of one node is no outage, nor is a restart that interrupts the smallest majority. */
static void
test_no_grace_without_outage(void)
{
    SimWorld *world = form_agents();

    connect_only(world, 0x0f, 5);
    restart(world, 1);
    assert_awaited(world, 0x0f, "", 0, 0);
    connect_only(world, 0x07, 10);
    connect_only(world, 0x0f, 5);
    assert_awaited(world, 0x0f, "", 0, 0);
    connect_only(world, 0x07, 5);
    restart(world, 1);
    assert_awaited(world, 0x07, "", 0, 0);
    sim_world_free(world);
}

/* All members wait equally long, and only for those that have not been back. */
static void
test_grace_is_shared(void)
{
    SimWorld *world = form_agents();

    connect_only(world, 0, 20);
    connect_only(world, 0x07, 10);
    assert_awaited(world, 0x07, "node4 node5", 48, 55);
    connect_only(world, 0x0f, 10);
    restart(world, 0);
    assert_awaited(world, 0x0f, "node5", 35, 43);
    connect_only(world, 0x07, 5);
    assert_awaited(world, 0x07, "node5", 30, 38);
    sim_world_free(world);
}

static void
write_file(SimWorld *world, const char *path, const char *text)
{
    Update *update = update_new();
    g_autoptr(GBytes) bytes = g_bytes_new(text, strlen(text));

    if (tree_lookup(replica_tree(world->nodes[0].replica), "ha") == NULL)
        update_mkdir(update, "ha");
    update_write(update, path, bytes);
    sim_request(&world->nodes[0], 0, update);
    run_s(world, 1);
}

/* The option counts at once. An end applies to one grace, not to the next. */
static void
test_grace_is_ended(void)
{
    SimWorld *world = form_agents();

    connect_only(world, 0, 20);
    connect_only(world, 0x0f, 15);
    write_file(world, "datacenter.cfg", "ha: grace=120\n");
    assert_awaited(world, 0x0f, "node5", 100, 110);
    Clocks now = sim_clocks(&world->nodes[0]);
    ReplicaGrace grace = replica_grace(world->nodes[0].replica, &now);
    g_autofree char *id = g_strdup_printf("%016" G_GINT64_MODIFIER "x\n", grace.id);
    g_ptr_array_unref(grace.nodes);
    write_file(world, REPLICA_GRACE_ENDED_FILE, id);
    assert_awaited(world, 0x0f, "", 0, 0);

    connect_only(world, 0, 20);
    connect_only(world, 0x0f, 15);
    assert_awaited(world, 0x0f, "node5", 100, 110);
    sim_world_free(world);
}

/* The smallest majority opens its epoch with any delay, and does not need many writes for that. */
static void
test_slow_disk(void)
{
    static const double delays_s[] = { 0.9, 1.5, 6, 20, 100 };

    for (size_t i = 0; i < G_N_ELEMENTS(delays_s); i++) {
        SimWorld *world = form();

        g_test_message("%.1f s", delays_s[i]);
        world->nodes[1].disk.delay_us = (int64_t)(delays_s[i] * SIM_S);
        sim_power_off(&world->nodes[2]);
        run_s(world, 3 + (delays_s[i] < 7 ? 2 : 5) * delays_s[i]);
        g_assert_cmpint(replica_quorum(world->nodes[0].replica).state, ==, QUORUM_YES);
        g_assert_cmpint(replica_quorum(world->nodes[1].replica).state, ==, QUORUM_YES);
        sim_world_free(world);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/core/vote/renewed-meanwhile", test_renewed_while_voted_on);
    g_test_add_func("/cfs/core/vote/grace", test_grace);
    g_test_add_func("/cfs/core/vote/long-grace", test_long_grace);
    g_test_add_func("/cfs/core/vote/grace-after-restart", test_grace_after_restart);
    g_test_add_func("/cfs/core/vote/no-grace-without-outage", test_no_grace_without_outage);
    g_test_add_func("/cfs/core/vote/grace-is-shared", test_grace_is_shared);
    g_test_add_func("/cfs/core/vote/grace-is-ended", test_grace_is_ended);
    g_test_add_func("/cfs/core/vote/slow-disk", test_slow_disk);
    return g_test_run();
}
