/* Nodes that run link_health.h on a simulated network with faulty switch ports. */
#include "base/random.h"
#include "cluster/core/link_health.h"

enum { NODES_MAX = 5, LINKS = 2, FULL_BYTES = 1472, STEP_MS = 10, SEEDS = 4, DETECT_MS = 2500 };

typedef struct {
    uint32_t mtu_bytes; /* of the UDP payload; 0: sound */
    int in_percent, out_percent;
    /* A full queue towards the node: it has room for any packet so often, else for about 400 bytes
     */
    int room_percent;
} Port;

typedef struct World World;

typedef struct {
    World *world;
    LinkHealth *health;
    Port ports[LINKS];
    GArray *inbox; /* LinkProbe */
    int64_t poll_ms;
    bool stalled;
    bool was_out, has_blocked;
} Node;

struct World {
    int count;
    int64_t now_ms;
    QRandom random;
    bool ring_copes;           /* else it is stalled all the time */
    uint32_t lossy_pair;       /* a bit for each of two node ids: half of their packets are lost */
    Node nodes[NODES_MAX + 1]; /* by id */
};

static bool
drops(World *world, const Port *port, int percent, uint32_t bytes)
{
    return (port->mtu_bytes != 0 && bytes > port->mtu_bytes)
           || (percent > 0 && q_random_between(&world->random, 1, 100) <= percent);
}

static void
transmit(const LinkProbe *probe, void *data)
{
    Node *from = data;
    World *world = from->world;
    Node *to = &world->nodes[probe->to];
    const Port *out = &from->ports[probe->link];
    const Port *in = &to->ports[probe->link];
    int pair_percent = world->lossy_pair == (1U << probe->from | 1U << probe->to) ? 50 : 0;

    if (in->room_percent > 0 && q_random_between(&world->random, 1, 100) > in->room_percent
        && probe->bytes > q_random_between(&world->random, 400, 403)) {
        return;
    }
    if (!drops(world, out, MAX(out->out_percent, pair_percent), probe->bytes)
        && !drops(world, in, in->in_percent, probe->bytes)) {
        g_array_append_vals(to->inbox, probe, 1);
    }
}

static void
start_daemon(World *world, int id, int links)
{
    Node *node = &world->nodes[id];
    LinkHealthPeer peers[NODES_MAX];
    size_t count = 0;

    for (int peer = 1; peer <= world->count; peer++) {
        if (peer != id) {
            peers[count++] =
                (LinkHealthPeer){ .id = peer,
                                  .votes = 1,
                                  .member = true,
                                  .full_bytes = { FULL_BYTES, links > 1 ? FULL_BYTES : 0 } };
        }
    }
    link_health_free(node->health);
    node->health = link_health_new((uint64_t)world->now_ms + id, transmit, node);
    link_health_configure(node->health, id, 1, peers, count);
}

static void
step_node(World *world, Node *node)
{
    for (guint i = 0; i < node->inbox->len; i++) {
        link_health_receive(node->health, &g_array_index(node->inbox, LinkProbe, i), world->now_ms);
    }
    g_array_set_size(node->inbox, 0);
    link_health_note_ring(node->health,
                          &(RingSample){ .token_ms = 1000, .stalled = !world->ring_copes },
                          world->now_ms);
    if (world->now_ms >= node->poll_ms) {
        node->poll_ms = world->now_ms + link_health_poll(node->health, world->now_ms);
        node->was_out = node->was_out || link_health_is_out(node->health);
        for (int peer = 1; peer <= world->count; peer++) {
            node->has_blocked = node->has_blocked || link_health_blocked(node->health, peer) != 0;
        }
    }
}

static void
run(World *world, int duration_ms)
{
    for (int64_t end_ms = world->now_ms + duration_ms; world->now_ms < end_ms;
         world->now_ms += STEP_MS) {
        for (int id = 1; id <= world->count; id++) {
            if (!world->nodes[id].stalled) {
                step_node(world, &world->nodes[id]);
            }
        }
    }
}

static World *
world_new(int count, int links, int seed)
{
    World *world = g_new0(World, 1);

    world->count = count;
    world->now_ms = 1;
    q_random_seed(&world->random, seed);
    for (int id = 1; id <= count; id++) {
        world->nodes[id].world = world;
        world->nodes[id].inbox = g_array_new(FALSE, FALSE, sizeof(LinkProbe));
        start_daemon(world, id, links);
    }
    run(world, 5000 + (seed * 130));
    return world;
}

static void
world_free(World *world)
{
    for (int id = 1; id <= world->count; id++) {
        link_health_free(world->nodes[id].health);
        g_array_unref(world->nodes[id].inbox);
    }
    g_free(world);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(World, world_free)

/* Returns: kind LINK_FAULT_NONE if there is none */
static LinkFault
fault_of(const World *world, int id)
{
    g_autoptr(GArray) faults = link_health_faults(world->nodes[id].health, world->now_ms);

    return faults->len > 0 ? g_array_index(faults, LinkFault, 0) : (LinkFault){ 0 };
}

/* @id: 0 for none */
static void
assert_only_left(const World *world, int id)
{
    for (int other = 1; other <= world->count; other++) {
        g_assert_cmpint(world->nodes[other].was_out, ==, other == id);
    }
}

static void
assert_recovers(World *world)
{
    for (int id = 1; id <= world->count; id++) {
        world->nodes[id].ports[0] = (Port){ 0 };
    }
    run(world, 25000);
    for (int id = 1; id <= world->count; id++) {
        g_assert_false(link_health_is_out(world->nodes[id].health));
        g_assert_cmpuint(link_health_blocked(world->nodes[id].health, (id % world->count) + 1), ==,
                         0);
        g_assert_cmpint(fault_of(world, id).kind, ==, LINK_FAULT_NONE);
    }
}

static const struct {
    Port port;
    LinkFaultKind kind;
} bad_ports[] = {
    { { .mtu_bytes = 1272 }, LINK_FAULT_MTU },
    { { .mtu_bytes = 1464 }, LINK_FAULT_MTU },
    { { .in_percent = 40, .out_percent = 40 }, LINK_FAULT_LOSS },
    { { .in_percent = 70 }, LINK_FAULT_LOSS },
    { { .out_percent = 50 }, LINK_FAULT_LOSS },
};

static void
test_link_is_left(void)
{
    for (size_t i = 0; i < SEEDS * G_N_ELEMENTS(bad_ports); i++) {
        g_autoptr(World) world = world_new(3, 2, (int)(i % SEEDS));

        g_test_message("case %zu", i);
        world->nodes[3].ports[0] = bad_ports[i / SEEDS].port;
        run(world, DETECT_MS);
        g_assert_cmpuint(link_health_blocked(world->nodes[1].health, 3)
                             | link_health_blocked(world->nodes[3].health, 1),
                         ==, 1);
        run(world, 10000);
        LinkFault fault = fault_of(world, 3);
        g_assert_cmpint(fault.kind, ==, bad_ports[i / SEEDS].kind);
        g_assert_true(fault.is_own && fault.link == 0);
        if (fault.kind == LINK_FAULT_MTU) {
            g_assert_cmpuint(fault.passing_bytes, ==, bad_ports[i / SEEDS].port.mtu_bytes);
        }
        g_assert_cmpint(fault_of(world, 1).kind, ==, LINK_FAULT_NONE);
        g_assert_cmpuint(link_health_blocked(world->nodes[1].health, 2), ==, 0);
        assert_recovers(world);
        assert_only_left(world, 0);
    }
}

static void
test_node_leaves(void)
{
    for (size_t i = 0; i < SEEDS * G_N_ELEMENTS(bad_ports); i++) {
        int count = i % 2 == 0 ? 3 : 5;
        int bad = 1 + (int)(i % 3);
        g_autoptr(World) world = world_new(count, 1, (int)(i % SEEDS));

        g_test_message("case %zu", i);
        world->nodes[bad].ports[0] = bad_ports[i / SEEDS].port;
        run(world, DETECT_MS + 500);
        g_assert_true(link_health_is_out(world->nodes[bad].health));
        run(world, 10000);
        g_assert_true(link_health_is_out(world->nodes[bad].health));
        start_daemon(world, bad, 1); /* it forgets, and the others must not leave instead */
        run(world, 10000);
        assert_recovers(world);
        assert_only_left(world, bad);
    }
}

static void
test_returns_when_needed(void)
{
    g_autoptr(World) world = world_new(3, 1, 0);

    world->nodes[3].ports[0].mtu_bytes = 1000;
    run(world, 5000);
    world->nodes[1].stalled = true;
    run(world, 4000);
    g_assert_false(link_health_is_out(world->nodes[3].health));
    assert_only_left(world, 3);
}

static void
test_one_pair(void)
{
    g_autoptr(World) world = world_new(3, 1, 0);

    world->lossy_pair = 1U << 1 | 1U << 2;
    run(world, 15000);
    assert_only_left(world, 2);
    g_assert_false(fault_of(world, 1).is_own);
    g_assert_cmpuint(fault_of(world, 1).peer, ==, 2);
}

/* A node that probes with smaller packets than its peers does not see its own fault. */
static void
test_fault_seen_by_peers_only(void)
{
    g_autoptr(World) world = world_new(3, 1, 0);
    const LinkHealthPeer peers[] = { { .id = 1, .votes = 1, .full_bytes = { 900 } },
                                     { .id = 2, .votes = 1, .full_bytes = { 900 } } };

    link_health_configure(world->nodes[3].health, 3, 1, peers, G_N_ELEMENTS(peers));
    world->nodes[3].ports[0].mtu_bytes = 1000;
    run(world, 15000);
    g_assert_cmpuint(fault_of(world, 2).peer, ==, 3);
    assert_only_left(world, 0);
}

static void
test_nobody_leaves(void)
{
    for (int i = 0; i < 4 * SEEDS; i++) {
        int count = 2 + (i % 4);
        g_autoptr(World) world = world_new(count, 1, i / 4);

        for (int id = 1; id <= count; id++) {
            world->nodes[id].ports[0] =
                count % 2 == 0 ? (Port){ .mtu_bytes = 1000 } : (Port){ .in_percent = 35 };
        }
        run(world, 15000);
        g_assert_cmpint(fault_of(world, 1).kind, !=, LINK_FAULT_NONE);
        assert_recovers(world);
        assert_only_left(world, 0);
    }
}

static void
test_one_direction(void)
{
    g_autoptr(World) world = world_new(3, 2, 0);

    world->nodes[3].ports[0] = (Port){ .in_percent = 100 };
    run(world, 8000);
    g_assert_cmpint(fault_of(world, 3).kind, ==, LINK_FAULT_INCOMING);
    world->nodes[3].ports[0] = (Port){ .out_percent = 100 };
    run(world, 8000);
    g_assert_cmpint(fault_of(world, 3).kind, ==, LINK_FAULT_OUTGOING);
    g_assert_cmpint(fault_of(world, 1).kind, ==, LINK_FAULT_NONE);
    g_assert_cmpuint(link_health_unusable(world->nodes[1].health, 3), ==, 1);
    assert_recovers(world);

    g_autoptr(World) single = world_new(3, 1, 0);
    single->nodes[3].ports[0] = (Port){ .in_percent = 100 };
    run(single, 8000);
    g_assert_cmpint(fault_of(single, 1).kind, ==, LINK_FAULT_OUTGOING);
    g_assert_cmpuint(fault_of(single, 1).peer, ==, 3);
    assert_recovers(single);
}

/* A busy daemon, a pulled cable and light loss are not faults of this kind. */
static void
test_no_false_alarm(void)
{
    for (int links = 1; links <= LINKS; links++) {
        g_autoptr(World) world = world_new(3, links, 0);

        for (int ms = 100; ms < 7000; ms *= 2) {
            world->nodes[2].stalled = true;
            run(world, ms);
            world->nodes[2].stalled = false;
            world->nodes[3].ports[0] = (Port){ .in_percent = 100, .out_percent = 100 };
            run(world, ms);
            world->nodes[3].ports[0] = (Port){ 0 };
            run(world, 1000);
        }
        world->nodes[3].ports[0] = (Port){ .in_percent = 1, .out_percent = 1 };
        run(world, 60000);
        for (int id = 1; id <= world->count; id++) {
            g_assert_false(world->nodes[id].has_blocked || world->nodes[id].was_out);
            g_assert_cmpint(fault_of(world, id).kind, ==, LINK_FAULT_NONE);
        }
    }
}

static void
test_stays_while_ring_copes(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(bad_ports); i++) {
        g_autoptr(World) world = world_new(3, 1, 0);

        g_test_message("case %zu", i);
        world->ring_copes = true;
        run(world, 5000);
        world->nodes[3].ports[0] = bad_ports[i].port;
        run(world, 20000);
        g_assert_cmpint(fault_of(world, 3).kind, ==, bad_ports[i].kind);
        assert_only_left(world, 0);
        g_assert_true(link_health_lacks_link(world->nodes[3].health, 1));
        g_assert_false(link_health_lacks_link(world->nodes[1].health, 2));
        world->ring_copes = false;
        run(world, 700);
        g_assert_true(link_health_is_out(world->nodes[3].health));
        world->ring_copes = true; /* without the node */
        run(world, 20000);
        g_assert_true(link_health_is_out(world->nodes[3].health));
        assert_only_left(world, 3);
    }
}

static void
test_congestion_is_no_mtu(void)
{
    static const int room_percents[] = { 2, 10, 30, 50 };

    for (size_t i = 0; i < SEEDS * G_N_ELEMENTS(room_percents); i++) {
        g_autoptr(World) world = world_new(3, 1, (int)(i % SEEDS));
        bool reported = false;

        g_test_message("case %zu", i);
        world->nodes[3].ports[0].room_percent = room_percents[i / SEEDS];
        for (int step = 0; step < 600; step++) {
            run(world, 100);
            for (int id = 1; id <= world->count; id++) {
                g_assert_cmpint(fault_of(world, id).kind, !=, LINK_FAULT_MTU);
            }
            reported = reported || fault_of(world, 3).kind == LINK_FAULT_LOSS;
        }
        g_assert_true(reported);
    }
}

static void
test_stall_by_dead_node(void)
{
    for (int seed = 0; seed < SEEDS; seed++) {
        g_autoptr(World) world = world_new(5, 1, seed);

        world->ring_copes = true;
        run(world, 5000);
        world->nodes[3].ports[0].room_percent = 10;
        run(world, 10000);
        world->nodes[1].stalled = true;
        run(world, RING_STALL_MS);
        world->ring_copes = false;
        run(world, 2200);
        world->ring_copes = true;
        run(world, 20000);
        assert_only_left(world, 0);
    }
}

/* Corosync on node @id applies its limit. */
static void
apply_limit(World *world, int id, uint32_t expected_bytes)
{
    LinkHealthPeer peers[NODES_MAX];
    size_t count = 0;

    g_assert_cmpuint(link_health_limit_bytes(world->nodes[id].health), ==, expected_bytes);
    for (int peer = 1; peer <= world->count; peer++) {
        if (peer != id) {
            peers[count++] = (LinkHealthPeer){
                .id = peer, .votes = 1, .member = true, .full_bytes = { expected_bytes - 10 }
            };
        }
    }
    link_health_configure(world->nodes[id].health, id, 1, peers, count);
}

static void
test_corosync_adapts(void)
{
    g_autoptr(World) world = world_new(3, 1, 0);

    world->ring_copes = true;
    run(world, 5000);
    for (uint32_t bytes = 1200; bytes >= 1000; bytes -= 200) {
        world->nodes[3].ports[0].mtu_bytes = bytes;
        run(world, 25000);
        apply_limit(world, 3, bytes);
        apply_limit(world, 2, bytes);
        run(world, 1000);
        g_assert_false(link_health_lacks_link(world->nodes[3].health, 2));
        g_assert_true(link_health_lacks_link(world->nodes[3].health, 1));
        apply_limit(world, 1, bytes);
        run(world, 1000);
        g_assert_false(link_health_lacks_link(world->nodes[3].health, 1));
    }
    world->ring_copes = false;
    run(world, 30000);
    g_assert_cmpint(fault_of(world, 3).kind, ==, LINK_FAULT_MTU);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[1].health), ==, 1000);
    assert_only_left(world, 0);
    assert_recovers(world);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[1].health), ==, 0);
}

static void
test_limit_after_a_death(void)
{
    g_autoptr(World) world = world_new(3, 1, 0);

    world->nodes[3].ports[0].mtu_bytes = 1200;
    run(world, 8000);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[3].health), ==, 0);
    world->nodes[1].stalled = true;
    run(world, 4000);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[2].health), ==, 1200);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[3].health), ==, 1200);
    world->nodes[3].ports[0].mtu_bytes = 0;
    run(world, 25000);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[3].health), ==, 0);
}

static void
test_limit_fits_all_links(void)
{
    g_autoptr(World) world = world_new(3, 2, 0);
    const LinkHealthPeer peers[] = {
        { .id = 2, .votes = 1, .full_bytes = { FULL_BYTES, 900 } },
        { .id = 3, .votes = 1, .full_bytes = { FULL_BYTES, FULL_BYTES } }
    };

    link_health_configure(world->nodes[1].health, 1, 1, peers, G_N_ELEMENTS(peers));
    world->nodes[3].ports[0].mtu_bytes = 1200;
    run(world, 25000);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[2].health), ==, 0);
    world->nodes[3].ports[1] = (Port){ .in_percent = 100, .out_percent = 100 };
    run(world, 8000);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[2].health), ==, 1200);
    g_assert_cmpuint(link_health_limit_bytes(world->nodes[1].health), ==, 900);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/link-health/link-is-left", test_link_is_left);
    g_test_add_func("/link-health/node-leaves", test_node_leaves);
    g_test_add_func("/link-health/returns-when-needed", test_returns_when_needed);
    g_test_add_func("/link-health/one-pair", test_one_pair);
    g_test_add_func("/link-health/fault-seen-by-peers-only", test_fault_seen_by_peers_only);
    g_test_add_func("/link-health/nobody-leaves", test_nobody_leaves);
    g_test_add_func("/link-health/one-direction", test_one_direction);
    g_test_add_func("/link-health/no-false-alarm", test_no_false_alarm);
    g_test_add_func("/link-health/stays-while-ring-copes", test_stays_while_ring_copes);
    g_test_add_func("/link-health/congestion-is-no-mtu", test_congestion_is_no_mtu);
    g_test_add_func("/link-health/stall-by-dead-node", test_stall_by_dead_node);
    g_test_add_func("/link-health/corosync-adapts", test_corosync_adapts);
    g_test_add_func("/link-health/limit-fits-all-links", test_limit_fits_all_links);
    g_test_add_func("/link-health/limit-after-a-death", test_limit_after_a_death);
    return g_test_run();
}
