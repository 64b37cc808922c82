#include "sim/cfs/failover.h"
#include "sim/cfs/load.h"
#include "sim/cfs/witness.h"

enum {
    SETTLE_US = 3 * SIM_S,
    POLL_US = 100 * SIM_MS,
    /* The load polls every 500 ms for each of two leases, and the clocks may be slow by 8.3 %. */
    BOUND_US = SIM_LAPSE_MS * SIM_MS * 1000L / 917 + 1500 * SIM_MS,
    /* Two writes form the epoch and two take the leases; each may wait for one that is under way.
     */
    WRITES = 8,
    RESTART_US = 300 * SIM_MS,
};

typedef enum { BESIDE_NOTHING, BESIDE_STALL, BESIDE_RESTART, BESIDE_KINDS } Beside;

static LeaseState
agent_lease(const SimNode *viewer, const SimNode *node)
{
    g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", node->name);
    Clocks now = sim_clocks(viewer);
    LeaseView view;

    return viewer->replica != NULL && replica_lease(viewer->replica, name, &now, &view)
               ? view.state
               : LEASE_FREE;
}

static void
set_hanging(SimWorld *world, gpointer node, uint64_t hangs)
{
    ((SimNode *)node)->disk.hanging = hangs != 0;
}

static void
set_running(SimWorld *world, gpointer node, uint64_t runs)
{
    if (runs != 0)
        sim_cfsd_start(node);
    else
        sim_cfsd_kill(node);
}

/* Returns: by how much they may delay the failover */
static int64_t
draw_delays(SimWorld *world, QRandom *random)
{
    static const int64_t fsync_ms[] = { 0, 0, 200, 700, 1500, 3000, 4500 };
    static const int64_t witness_ms[] = { 0, 900, 3000, 6000, 12000 };
    int64_t fsync_us = fsync_ms[q_random_below(random, G_N_ELEMENTS(fsync_ms))] * SIM_MS;
    SimMask slow = (SimMask)q_random_between(random, 1, (1 << world->n_nodes) - 1);
    SimWitness *witness = world->witness;

    for (uint32_t n = 0; n < world->n_nodes; n++)
        world->nodes[n].disk.delay_us = slow & 1u << n ? fsync_us : 0;
    if (witness == NULL)
        return WRITES * fsync_us;
    witness->delay_us = witness_ms[q_random_below(random, G_N_ELEMENTS(witness_ms))] * SIM_MS;
    return WRITES * fsync_us + witness->delay_us;
}

/* What happens to a survivor meanwhile, and is no outage. Returns: as draw_delays() */
static int64_t
draw_beside(SimWorld *world, QRandom *random, SimNode *survivor)
{
    Beside beside = q_random_below(random, BESIDE_KINDS);
    int64_t after_us = q_random_between(random, 0, 6 * SIM_S), at_us = world->now_us + after_us;

    if (beside == BESIDE_STALL) {
        int64_t lasts_us = q_random_between(random, SIM_S, 8 * SIM_S);

        sim_at(world, at_us, set_hanging, survivor, true);
        sim_at(world, at_us + lasts_us, set_hanging, survivor, false);
        return lasts_us;
    }
    /* A new process counts L from its start (S21). The only survivor cannot rule out an outage. */
    if (beside == BESIDE_RESTART && world->n_nodes > 2) {
        sim_at(world, at_us, set_running, survivor, false);
        sim_at(world, at_us + RESTART_US, set_running, survivor, true);
        return MAX(after_us + RESTART_US, 3 * SIM_S) + SIM_S + 4 * survivor->disk.delay_us;
    }
    return 0;
}

void
sim_failover(SimWorld *world)
{
    QRandom random;

    q_random_seed(&random, world->seed ^ 0xfa110fe4);
    uint32_t number = q_random_below(&random, world->n_nodes);
    SimNode *dead = &world->nodes[number], *survivor = &world->nodes[(number + 1) % world->n_nodes];
    int64_t bound_us = BOUND_US + draw_delays(world, &random);

    sim_load_steady(world);
    sim_run_until(world, world->now_us + SETTLE_US + 2 * dead->disk.delay_us);
    if (world->violation != NULL || agent_lease(survivor, dead) != LEASE_HELD)
        return;
    int64_t began_us = world->now_us;
    sim_trace(world, "failover: %s loses power", dead->name);
    sim_power_off(dead);
    bound_us += draw_beside(world, &random, survivor);
    while (world->violation == NULL && agent_lease(survivor, dead) != LEASE_FENCED) {
        if (world->now_us - began_us > bound_us) {
            sim_violate(world, 31, "%s is not fenced %.1f s after it lost power", dead->name,
                        (double)bound_us / SIM_S);
        }
        sim_run_until(world, world->now_us + POLL_US);
    }
}
