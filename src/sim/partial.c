#include "sim/partial.h"
#include <glib.h>
#include <inttypes.h>
#include <stdio.h>
#include "base/random.h"
#include "cluster/core/step_back.h"
#include "sim/seeds.h"
#include "sim/usage.h"

/*
 * Runs cluster/core on every node of a model of Corosync. Heartbeats show a change of a link late,
 * each direction by itself. A ring stalls when two of its members lose their link, or while an
 * outsider hears only some of them; new rings are sets of nodes that all hear each other.
 *
 * A history is a few faults (crash, stall, total outage, cut links), then a quiet end. It checks:
 *   1. a node steps back only if it is cut off from a running node that a peer of both reaches,
 *      or if a node that only others heard has just vanished, which looks the same;
 *   2. in the end, a quorate ring turns if the network allows one;
 *   3. a node that has stepped back for the first time returns promptly when no cut is left.
 */

enum {
    NODES_MAX = 7,
    TICK_MS = 50,
    SAMPLE_MS = 500,
    PHASES = 5,
    QUIET_TOKENS = 90,
    LOST_PING_ONE_IN = 100
};

typedef struct World World;

typedef struct {
    World *world;
    StepBack *step_back;
    bool down, frozen;
    guint ring; /* bit masks by index */
    guint heard;
    int64_t flips_ms[NODES_MAX]; /* when heartbeats will show that a link has changed; 0: same */
    int64_t stalled_ms;          /* since when its ring is stalled; 0: it turns */
    int64_t poll_ms;
    int64_t away_until_ms;
    int64_t cut_ms; /* when it was last in a partial partition */
    guint absences;
} Node;

typedef struct {
    guint from, to;
    Ping ping;
} Datagram;

struct World {
    QRandom random;
    bool trace;
    guint count;
    int token_ms;
    int64_t now_ms;
    int64_t whole_ms; /* since when no link is cut and nothing has changed; 0: not so */
    Node nodes[NODES_MAX];
    guint cuts[NODES_MAX];
    GArray *datagrams;
    guint absences;
    const char *violation;
};

static int64_t
of_token_ms(World *world, int low_percent, int high_percent)
{
    return world->token_ms * q_random_between(&world->random, low_percent, high_percent) / 100;
}

static bool
has(guint mask, guint index)
{
    return (mask >> index & 1) != 0;
}

static bool
runs(const Node *node)
{
    return !node->down && !node->frozen;
}

static bool
is_majority(const World *world, guint mask)
{
    return 2 * (guint)__builtin_popcount(mask) > world->count;
}

/* For pings. */
static bool
reaches(const World *world, guint a, guint b)
{
    return runs(&world->nodes[a]) && runs(&world->nodes[b]) && !has(world->cuts[a], b);
}

/* For Corosync. */
static bool
carries(const World *world, guint a, guint b)
{
    return reaches(world, a, b) && world->now_ms >= world->nodes[a].away_until_ms
           && world->now_ms >= world->nodes[b].away_until_ms;
}

/* ------------------------------------------------------------------ Corosync */

static void
follow_heartbeats(World *world, guint a)
{
    Node *node = &world->nodes[a];

    for (guint b = 0; b < world->count; b++) {
        bool up = a != b && carries(world, a, b);

        if (up == has(node->heard, b)) {
            node->flips_ms[b] = 0;
        } else if (node->flips_ms[b] == 0) {
            node->flips_ms[b] =
                world->now_ms + (up ? of_token_ms(world, 25, 50) : of_token_ms(world, 50, 80));
        } else if (world->now_ms >= node->flips_ms[b]) {
            node->heard ^= 1U << b;
            node->flips_ms[b] = 0;
        }
    }
}

static bool
talk(const World *world, guint a, guint b)
{
    return carries(world, a, b) && has(world->nodes[a].heard, b) && has(world->nodes[b].heard, a);
}

/* Returns: how long the ring of @index stalls before a new one forms, in percent of the token */
static int
stall_percent(const World *world, guint index)
{
    guint ring = world->nodes[index].ring;
    int percent = 0;

    for (guint a = 0; a < world->count; a++) {
        for (guint b = 0; has(ring, a) && b < world->count; b++) {
            if (a != b && has(ring, b) && (!carries(world, a, b) || world->nodes[b].ring != ring)) {
                return 220;
            }
            percent = !has(ring, b) && talk(world, a, b) ? 140 : percent;
        }
    }
    return percent;
}

static void
form_rings(World *world)
{
    guint first = (guint)q_random_below(&world->random, world->count);
    guint placed = 0;

    for (guint n = 0; n < world->count; n++) {
        guint ring = 0;

        for (guint k = n; k < world->count; k++) {
            guint a = (first + k) % world->count;
            bool fits = !has(placed, a) && runs(&world->nodes[a]);

            for (guint b = 0; fits && b < world->count; b++) {
                fits = !has(ring, b) || talk(world, a, b);
            }
            ring |= (guint)fits << a;
        }
        placed |= ring;
        for (guint a = 0; a < world->count; a++) {
            if (has(ring, a)) {
                world->nodes[a].ring = ring;
                world->nodes[a].stalled_ms = 0;
                world->nodes[a].poll_ms = MIN(world->nodes[a].poll_ms, world->now_ms + 100);
            }
        }
    }
}

static void
follow_ring(World *world, guint index)
{
    Node *node = &world->nodes[index];
    int percent = stall_percent(world, index);

    if (percent == 0) {
        node->stalled_ms = 0;
    } else if (node->stalled_ms == 0) {
        node->stalled_ms = world->now_ms;
    } else if (world->now_ms - node->stalled_ms >= (int64_t)world->token_ms * percent / 100) {
        form_rings(world);
    }
}

/* ------------------------------------------------------------------ the daemons */

static void
send_ping(uint32_t next, const Ping *ping, void *data)
{
    Node *node = data;
    World *world = node->world;
    Datagram datagram = { (guint)(node - world->nodes), next - 1, *ping };

    if (q_random_below(&world->random, LOST_PING_ONE_IN) != 0) {
        g_array_append_val(world->datagrams, datagram);
    }
}

/* Responses and relayed pings are delivered in the same tick. */
static void
deliver_pings(World *world)
{
    for (guint i = 0; i < world->datagrams->len; i++) {
        Datagram datagram = g_array_index(world->datagrams, Datagram, i);
        Node *node = &world->nodes[datagram.to];

        if (reaches(world, datagram.from, datagram.to)
            && step_back_receive(node->step_back, &datagram.ping, world->now_ms)
            && node->poll_ms > world->now_ms + STEP_BACK_POLL_MS) {
            node->poll_ms = world->now_ms;
        }
    }
    g_array_set_size(world->datagrams, 0);
}

/* Node @index crashes, freezes or steps back. The nodes that hear it go on reporting so until their
 * heartbeats time out. */
static void
vanish(World *world, guint index)
{
    bool is_heard = false;

    for (guint a = 0; a < world->count; a++) {
        is_heard = is_heard || (runs(&world->nodes[a]) && has(world->nodes[a].heard, index));
    }
    for (guint a = 0; is_heard && a < world->count; a++) {
        if (a != index && !has(world->nodes[a].heard, index)) {
            world->nodes[a].cut_ms = world->now_ms;
        }
    }
}

static void
poll_node(World *world, guint index)
{
    Node *node = &world->nodes[index];
    bool stalled = node->stalled_ms != 0 && world->now_ms - node->stalled_ms >= 300;
    RingView view;

    if (world->now_ms < node->poll_ms && (!stalled || node->poll_ms <= world->now_ms + 100)) {
        return;
    }
    view = (RingView){ index + 1, 1, (uint32_t)world->token_ms, is_majority(world, node->ring) };
    for (guint b = 0; b < world->count; b++) {
        if (b != index) {
            view.peers[view.count++] =
                (RingPeer){ b + 1, 1, has(node->ring, b), has(node->heard, b) };
        }
    }
    StepBackDecision decision = step_back_poll(node->step_back, &view, stalled, world->now_ms);
    node->poll_ms = world->now_ms + decision.next_poll_ms;
    if (decision.action == STEP_BACK_STAY) {
        return;
    }
    bool leaves = decision.action == STEP_BACK_LEAVE;
    node->away_until_ms = leaves ? world->now_ms + (decision.away_s * 1000) : 0;
    node->absences += leaves;
    world->absences += leaves;
    if (world->trace) {
        printf("%" PRId64 " node %u %s\n", world->now_ms, index + 1,
               leaves ? "steps back" : "returns");
    }
    if (!leaves) {
        return;
    }
    vanish(world, index);
    if (node->cut_ms == 0 || world->now_ms - node->cut_ms > 2L * world->token_ms) {
        world->violation = "1: a node steps back without a partial partition";
    }
}

static void
boot(World *world, guint index)
{
    Node *node = &world->nodes[index];

    step_back_free(node->step_back);
    *node = (Node){ .world = world, .ring = 1U << index };
    node->step_back = step_back_new(q_random_next(&world->random), send_ping, node);
}

/* ------------------------------------------------------------------ checks */

static bool
is_cut_from_one(const World *world, guint a)
{
    for (guint far = 0; far < world->count; far++) {
        for (guint via = 0; has(world->cuts[a], far) && via < world->count; via++) {
            if (via != a && via != far && reaches(world, a, via) && reaches(world, via, far)) {
                return true;
            }
        }
    }
    return false;
}

static bool
quorum_is_possible(const World *world)
{
    for (guint set = 1; set < 1U << world->count; set++) {
        bool connected = is_majority(world, set);

        for (guint a = 0; connected && a < world->count; a++) {
            connected = !has(set, a) || (runs(&world->nodes[a]) && (world->cuts[a] & set) == 0);
        }
        if (connected) {
            return true;
        }
    }
    return false;
}

static bool
has_quorum(const World *world)
{
    for (guint a = 0; a < world->count; a++) {
        if (runs(&world->nodes[a]) && is_majority(world, world->nodes[a].ring)
            && stall_percent(world, a) == 0) {
            return true;
        }
    }
    return false;
}

static void
check_return(World *world, const Node *node)
{
    if (world->whole_ms != 0 && world->now_ms - world->whole_ms > world->token_ms + 1500
        && node->absences == 1 && world->now_ms < node->away_until_ms
        && quorum_is_possible(world)) {
        world->violation = "3: a node stays away though no link is cut";
    }
}

/* ------------------------------------------------------------------ a history */

/* Returns: for how long a quorate ring turned */
static int64_t
run_for(World *world, int64_t length_ms)
{
    int64_t end_ms = world->now_ms + length_ms;
    int64_t quorate_ms = 0;

    for (; world->now_ms < end_ms && world->violation == NULL; world->now_ms += TICK_MS) {
        for (guint a = 0; a < world->count; a++) {
            Node *node = &world->nodes[a];

            if (runs(node)) {
                node->cut_ms = is_cut_from_one(world, a) ? world->now_ms : node->cut_ms;
                follow_heartbeats(world, a);
                follow_ring(world, a);
                poll_node(world, a);
                check_return(world, node);
            }
        }
        deliver_pings(world);
        if (world->now_ms % SAMPLE_MS == 0 && has_quorum(world)) {
            quorate_ms += SAMPLE_MS;
        }
    }
    return quorate_ms;
}

static void
set_all_cuts(World *world, bool cut)
{
    for (guint a = 0; a < world->count; a++) {
        world->cuts[a] = cut ? ((1U << world->count) - 1) & ~(1U << a) : 0;
    }
}

static void
inject_fault(World *world)
{
    enum { CRASH_OR_BOOT, STALL, OUTAGE, HEAL, CUT, KINDS = CUT + 3 };
    guint kind = (guint)q_random_below(&world->random, KINDS);
    guint a = (guint)q_random_below(&world->random, world->count);
    guint b = (a + 1 + (guint)q_random_below(&world->random, world->count - 1)) % world->count;
    Node *node = &world->nodes[a];
    guint any_cuts = 0;

    if (world->trace) {
        static const char *const names[] = { "crash or boot", "stall", "outage", "heal", "cut" };
        printf("%" PRId64 " %s %u %u\n", world->now_ms, names[MIN(kind, CUT)], a + 1, b + 1);
    }
    world->whole_ms = 0;
    if (kind == CRASH_OR_BOOT && node->down) {
        boot(world, a);
    } else if (kind == CRASH_OR_BOOT) {
        node->down = true;
        vanish(world, a);
    } else if (kind == STALL) {
        node->frozen = true;
        vanish(world, a);
        run_for(world, of_token_ms(world, 50, 600));
        node->frozen = false;
    } else if (kind == OUTAGE || kind == HEAL) {
        set_all_cuts(world, kind == OUTAGE);
        run_for(world, kind == OUTAGE ? of_token_ms(world, 50, 1000) : 0);
        set_all_cuts(world, false);
    } else {
        world->cuts[a] |= 1U << b;
        world->cuts[b] |= 1U << a;
    }
    for (guint i = 0; i < world->count; i++) {
        any_cuts |= world->cuts[i];
    }
    world->whole_ms = any_cuts == 0 ? world->now_ms : 0;
}

/* Returns: the violation, or NULL. @absences: (inout) */
static const char *
run_history(uint64_t seed, bool trace, guint *absences)
{
    World world = { .trace = trace, .now_ms = 1000 };

    q_random_seed(&world.random, seed);
    world.count = (guint)q_random_between(&world.random, 3, NODES_MAX);
    world.token_ms = q_random_below(&world.random, 5) == 0 ? 3650 : 1000;
    if (trace) {
        printf("%u nodes, token %d ms\n", world.count, world.token_ms);
    }
    world.datagrams = g_array_new(FALSE, FALSE, sizeof(Datagram));
    for (guint a = 0; a < world.count; a++) {
        boot(&world, a);
    }
    run_for(&world, 5L * world.token_ms);
    for (int phase = 0; phase < PHASES; phase++) {
        inject_fault(&world);
        run_for(&world, of_token_ms(&world, 0, 1200));
    }
    /* A node returns when its time is up, which stalls the others for a few tokens. */
    int64_t half_ms = (int64_t)QUIET_TOKENS * world.token_ms / 2;
    run_for(&world, half_ms);
    int64_t quorate_ms = run_for(&world, half_ms);
    if (world.violation == NULL && quorum_is_possible(&world) && quorate_ms < half_ms / 3) {
        world.violation = "2: no quorate ring turns though the network allows one";
    }
    for (guint a = 0; a < world.count; a++) {
        step_back_free(world.nodes[a].step_back);
    }
    g_array_unref(world.datagrams);
    *absences += world.absences;
    return world.violation;
}

int
sim_partial_main(int argc, char **argv)
{
    SimSeeds seeds;
    guint absences = 0;
    guint violations = 0;

    if (!sim_seeds_parse(argc, argv, &seeds)) {
        return SIM_WRONG_USAGE;
    }
    for (int64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        const char *violation = run_history((uint64_t)seed, seeds.trace, &absences);

        if (violation != NULL) {
            printf("seed %" PRId64 ": invariant %s\n", seed, violation);
            violations++;
        }
    }
    printf("%" PRId64 " histories, %u violations, %u times a node stepped back\n",
           (int64_t)seeds.count, violations, absences);
    return violations > 0;
}
