#include "sim/cfs/recovery.h"
#include <string.h>
#include "sim/cfs/faults.h"
#include "sim/cfs/load.h"
#include "sim/cfs/world_priv.h"

enum {
    SETTLE_US = 20 * SIM_S, /* longer than a call waits, and than an epoch takes */
    TROUBLE_US = 60 * SIM_S,
    WRITE_US = 700 * SIM_MS,
};

/* Beyond the ids of load.c, whose last calls may still be answered. */
#define FIRST_ID (UINT64_C(1) << 32)

typedef struct {
    const SimNode *by;
    bool acknowledged;
} Write;

typedef struct {
    GArray *writes; /* Write, of the file that path_of() its index names */
    bool quiet;
} Recovery;

static bool
is_lost(const SimNode *node)
{
    return node->world->lost & 1u << node->number;
}

static void
wait_us(SimWorld *world, int64_t us)
{
    sim_run_until(world, world->now_us + us);
}

/* ------------------------------------------------------------------ both sides write */

static char *
path_of(guint index)
{
    return g_strdup_printf("u/recovery-%u", index);
}

static void
write_text(SimNode *node, uint64_t id, const char *path, const char *text)
{
    g_autoptr(GBytes) bytes = g_bytes_new(text, strlen(text));
    Update *update = update_new();

    update_write(update, path, bytes);
    sim_request(node, id, update);
}

/* Returns: its index */
static guint
write_next(SimNode *node)
{
    GArray *writes = ((Recovery *)node->world->recovery)->writes;
    guint index = writes->len;
    g_autofree char *path = path_of(index);
    Write write = { .by = node };

    g_array_append_val(writes, write);
    if (sim_serves(node)) {
        write_text(node, FIRST_ID + index, path, node->name);
    }
    return index;
}

static void
on_write(SimWorld *world, gpointer node, uint64_t number)
{
    if (!((Recovery *)world->recovery)->quiet) {
        sim_at(world, world->now_us + WRITE_US, on_write, node, 0);
        write_next(node);
    }
}

static void
on_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result)
{
    GArray *writes = ((Recovery *)world->recovery)->writes;

    if (id >= FIRST_ID) {
        g_array_index(writes, Write, id - FIRST_ID).acknowledged = result->code == UPDATE_DONE;
    }
}

/* ------------------------------------------------------------------ what an administrator does */

static void
lose_majority(SimWorld *world)
{
    uint32_t count = q_random_between(&world->random, (world->n_nodes + 1) / 2, world->n_nodes - 1);

    while ((uint32_t)__builtin_popcount(world->lost) < count) {
        world->lost |= 1u << q_random_below(&world->random, world->n_nodes);
    }
    sim_faults_heal(world);
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        if (is_lost(&world->nodes[n])) {
            sim_power_off(&world->nodes[n]);
        }
    }
}

/* Of what the survivors show: the highest version. */
static uint64_t
newest_shown(const SimWorld *world)
{
    uint64_t newest = 0;

    for (uint32_t n = 0; n < world->n_nodes; n++) {
        if (!is_lost(&world->nodes[n])) {
            newest = MAX(newest, tree_figures(replica_tree(world->nodes[n].replica)).version);
        }
    }
    return newest;
}

/* Tries one survivor after the other. Returns: the one that did it, or NULL */
static SimNode *
recover(SimWorld *world)
{
    const char *lost[SIM_NODES_MAX + 1] = { NULL };

    for (uint32_t n = 0, count = 0; n < world->n_nodes; n++) {
        if (is_lost(&world->nodes[n])) {
            lost[count++] = world->nodes[n].name;
        }
    }
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        SimNode *node = &world->nodes[n];
        if (is_lost(node)) {
            continue;
        }
        g_autofree char *refusal = replica_recover_refusal(node->replica, lost);
        sim_trace(world, "%s recovers: %s", node->name, refusal != NULL ? refusal : "yes");
        if (refusal == NULL) {
            sim_step(node, &(ReplicaInput){ .kind = REPLICA_RECOVER, .recover.lost = lost });
            return node;
        }
    }
    return NULL;
}

/* As `pvecm recover` does it. */
static void
go_on_by_force(SimWorld *world)
{
    g_autofree char *conf = sim_corosync_conf(world->n_nodes, world->votes, world->lost);
    uint64_t shown = newest_shown(world);
    SimNode *first = recover(world);

    if (first == NULL) {
        sim_violate(world, 30, "no survivor goes on by force");
        return;
    }
    wait_us(world, 5 * SIM_S);
    if (tree_figures(replica_tree(first->replica)).version < shown) {
        sim_violate(world, 10, "%s goes on without what a survivor had shown", first->name);
    }
    write_text(first, 0, "corosync.conf", conf);
    wait_us(world, SETTLE_US);
}

/* ------------------------------------------------------------------ judgement */

/* All see each other: the survivors write, and nobody else. */
static void
check_who_writes(SimWorld *world)
{
    GArray *writes = ((Recovery *)world->recovery)->writes;

    for (uint32_t n = 0; n < world->n_nodes && world->violation == NULL; n++) {
        SimNode *node = &world->nodes[n];
        guint index = write_next(node);

        wait_us(world, SIM_S);
        bool wrote = g_array_index(writes, Write, index).acknowledged;
        if (wrote && is_lost(node)) {
            sim_violate(world, 14, "%s was named lost, and writes beside a survivor", node->name);
        } else if (!wrote && !is_lost(node)) {
            sim_violate(world, 30, "%s has survived, and cannot write: %s", node->name,
                        replica_quorum(node->replica).why);
        }
    }
}

static void
check_lineage(SimWorld *world, const SimNode *node)
{
    GArray *writes = ((Recovery *)world->recovery)->writes;

    for (guint i = 0; i < writes->len && world->violation == NULL; i++) {
        const Write *write = &g_array_index(writes, Write, i);
        g_autofree char *path = path_of(i);
        bool has = tree_lookup(replica_tree(node->replica), path) != NULL;

        if (has && is_lost(node) != is_lost(write->by)) {
            sim_violate(world, 14, "%s has '%s' of the other lineage", node->name, path);
        } else if (!has && write->acknowledged && !is_lost(node) && !is_lost(write->by)) {
            sim_violate(world, 3, "%s lost '%s' of the new lineage", node->name, path);
        }
    }
}

/* The lost ones were not gone after all, and may be a majority of the old kind among themselves. */
static void
come_back(SimWorld *world, uint32_t kinds)
{
    g_autoptr(GArray) faults = sim_faults_draw(~world->seed, world->n_nodes, world->now_us,
                                               world->now_us + TROUBLE_US, kinds);

    for (uint32_t n = 0; n < world->n_nodes; n++) {
        sim_power_on(&world->nodes[n]);
        on_write(world, &world->nodes[n], 0);
    }
    sim_faults_plan(world, faults);
    wait_us(world, TROUBLE_US);
    ((Recovery *)world->recovery)->quiet = true;
    sim_faults_heal(world);
    wait_us(world, SETTLE_US);
}

void
sim_recovery(SimWorld *world, uint32_t kinds)
{
    g_autoptr(GArray) writes = g_array_new(FALSE, FALSE, sizeof(Write));
    Recovery recovery = { .writes = writes };

    world->recovery = &recovery;
    world->hooks = (SimHooks){ .answer = on_answer };
    sim_load_quiet(world);
    lose_majority(world);
    wait_us(world, SETTLE_US);
    if (world->violation == NULL) {
        go_on_by_force(world);
    }
    come_back(world, kinds);
    check_who_writes(world);
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        check_lineage(world, &world->nodes[n]);
    }
    world->recovery = NULL;
}
