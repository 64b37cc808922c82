#include "sim/cfs/adoption.h"
#include <string.h>
#include "base/wire.h"
#include "cfs/core/config.h"
#include "sim/cfs/load.h"
#include "sim/cfs/point.h"

/*
 * Nodes start in any order with a database whose corosync.conf names them all, with an older copy
 * of it, or with none; or each with the cluster of its own that version 0.1.0 made of it. Processes
 * die and the network splits while every node tries to write.
 *
 * Invariant 37: a write is acknowledged only if the disks of a majority of the nodes in
 * corosync.conf belong to the writer's cluster.
 */

enum {
    INVARIANT_ONE_CLUSTER = 37,
    ROUNDS = 40,
    PEACE_US = 20 * SIM_S,
    OLD_VERSION = 5,
    NEW_VERSION = 9,
};

typedef struct {
    uint64_t calls;
    GArray *acknowledged; /* uint64_t: call N writes the file "N" */
    SimMask imported, newest;
    bool split;
} Adoption;

/* ------------------------------------------------------------------ disks */

static void
put_file(SimDisk *disk, uint64_t inode, const char *name, const char *text)
{
    TreeEntry *entry = tree_entry_new(inode, TREE_ROOT, inode, 1, 1800000000, TREE_FILE, name,
                                      g_bytes_new(text, strlen(text)));

    g_hash_table_insert(disk->entries, g_memdup2(&inode, sizeof inode), entry);
    disk->figures = (TreeFigures){ .version = inode, .writer = 1, .mtime_s = 1800000000 };
}

static void
put_import(SimNode *node, bool newest)
{
    static const uint32_t votes[SIM_NODES_MAX] = { 1, 1, 1, 1, 1, 1, 1 };
    g_autofree char *conf = sim_corosync_conf(node->world->n_nodes, votes, 0);

    put_file(&node->disk, 1, "corosync.conf", conf);
    put_file(&node->disk, OLD_VERSION, "old", "");
    if (newest) {
        put_file(&node->disk, NEW_VERSION, "new", "");
    }
}

/* The rows of a cluster with this node as its only voter (docs/internals/cfs-protocol.md). */
static void
put_own_cluster(SimNode *node)
{
    QRandom *random = &node->world->random;
    uint64_t database = q_random_id(random), cluster = q_random_id(random);
    g_autoptr(Config) config = config_sole(node->id, node->name, database, cluster, cluster);
    GByteArray *tip = g_byte_array_new();

    q_put_u64(tip, database);
    epoch_put(tip, (Epoch){ 1, cluster });
    epoch_put(tip, (Epoch){ 1, cluster });
    q_put_u64(tip, 1);
    digest_put(tip, (Digest){ cluster, database });
    g_hash_table_insert(node->disk.rows, g_strdup("tip"), g_byte_array_free_to_bytes(tip));
    g_hash_table_insert(node->disk.rows, g_strdup("record/config"), config_encode(config));
}

static void
draw_disks(SimWorld *world, Adoption *adoption)
{
    uint32_t first = (uint32_t)q_random_between(&world->random, 0, world->n_nodes - 1);
    bool all = q_random_chance(&world->random, 0.5);

    adoption->split = q_random_chance(&world->random, 0.25);
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        bool newest = n == first || q_random_chance(&world->random, 0.7);

        if (n == first || all || adoption->split || q_random_chance(&world->random, 0.3)) {
            put_import(&world->nodes[n], newest);
            adoption->imported |= 1U << n;
            adoption->newest |= newest ? 1U << n : 0;
        }
        if (adoption->split) {
            put_own_cluster(&world->nodes[n]);
        }
    }
}

/* 0: the disk has installed no epoch. */
static uint64_t
cluster_on(const SimDisk *disk)
{
    GBytes *row = g_hash_table_lookup(disk->rows, "record/config");
    g_autoptr(Config) config = row != NULL ? config_decode(row) : NULL;
    SimPoint point;

    return config != NULL && sim_point_of(disk, &point) && point.installed.number > 0
               ? config->cluster
               : 0;
}

/* ------------------------------------------------------------------ writers */

static void
on_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result)
{
    Adoption *adoption = world->load;
    uint64_t cluster = cluster_on(&node->disk);
    uint32_t members = 0;

    if (result->code != UPDATE_DONE) {
        return;
    }
    g_array_append_val(adoption->acknowledged, id);
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        members += cluster != 0 && cluster_on(&world->nodes[n].disk) == cluster;
    }
    if (2 * members <= world->n_nodes) {
        sim_violate(world, INVARIANT_ONE_CLUSTER,
                    "%s acknowledged a write in a cluster of %u of the %u nodes in corosync.conf",
                    node->name, members, world->n_nodes);
    }
}

static void
write_everywhere(SimWorld *world, Adoption *adoption)
{
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        if (sim_serves(&world->nodes[n])) {
            g_autofree char *name = g_strdup_printf("%" G_GUINT64_FORMAT, ++adoption->calls);
            g_autoptr(GBytes) content = g_bytes_new_static("x", 1);
            Update *update = update_new();

            update_write(update, name, content);
            sim_request(&world->nodes[n], adoption->calls, update);
        }
    }
}

/* ------------------------------------------------------------------ the history */

static void
split_network(SimWorld *world, SimMask side)
{
    SimMask all = (1U << world->n_nodes) - 1;

    for (uint32_t n = 0; n < world->n_nodes; n++) {
        world->reach[n] = side & 1U << n ? side & all : all & ~side;
    }
    sim_links_changed(world, side != 0);
}

static void
disturb(SimWorld *world)
{
    SimNode *node = &world->nodes[q_random_between(&world->random, 0, world->n_nodes - 1)];
    int64_t draw = q_random_between(&world->random, 0, 11);

    if (draw == 0) {
        sim_power_off(node);
    } else if (draw == 1) {
        sim_cfsd_kill(node);
    } else if (draw == 2) {
        split_network(world, (SimMask)q_random_between(&world->random, 1, 127));
    } else if (draw <= 4) {
        split_network(world, 0);
    } else {
        sim_power_on(node);
        sim_cfsd_start(node);
    }
}

static void
heal(SimWorld *world)
{
    split_network(world, 0);
    for (uint32_t n = 0; n < world->n_nodes; n++) {
        sim_power_on(&world->nodes[n]);
        sim_cfsd_start(&world->nodes[n]);
    }
    sim_run_until(world, world->now_us + PEACE_US);
}

/* The documented steps that merge separate clusters. */
static void
keep_first_database(SimWorld *world)
{
    for (uint32_t n = 1; n < world->n_nodes; n++) {
        sim_cfsd_kill(&world->nodes[n]);
        sim_disk_reinstall(&world->nodes[n]);
        sim_cfsd_start(&world->nodes[n]);
    }
    sim_run_until(world, world->now_us + PEACE_US);
}

static void
check_node(SimWorld *world, const Adoption *adoption, const SimNode *node)
{
    const Tree *tree = replica_tree(node->replica);
    g_autoptr(GArray) voters = replica_voters(node->replica);
    /* Every majority has a node with the newest tree. */
    bool has_newest = !adoption->split
                      && (adoption->newest == adoption->imported
                          || 2 * (uint32_t)__builtin_popcount(adoption->newest) >= world->n_nodes);

    if (replica_quorum(node->replica).state != QUORUM_YES || voters->len != world->n_nodes) {
        sim_violate(world, 30, "all nodes run, and %s has %u voters: %s", node->name, voters->len,
                    replica_quorum(node->replica).why);
    }
    if (tree_lookup(tree, has_newest ? "new" : "old") == NULL) {
        sim_violate(world, 3, "%s lacks a file of the adopted database", node->name);
    }
    for (guint i = 0; i < adoption->acknowledged->len; i++) {
        g_autofree char *name = g_strdup_printf("%" G_GUINT64_FORMAT,
                                                g_array_index(adoption->acknowledged, uint64_t, i));
        if (tree_lookup(tree, name) == NULL) {
            sim_violate(world, 3, "%s lacks the acknowledged file '%s'", node->name, name);
        }
    }
}

void
sim_adoption(SimWorld *world)
{
    g_autoptr(GArray) acknowledged = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    Adoption adoption = { .acknowledged = acknowledged };

    world->load = &adoption;
    world->hooks = (SimHooks){ .answer = on_answer };
    draw_disks(world, &adoption);
    for (int round = 0; round < ROUNDS && world->violation == NULL; round++) {
        /* Some pauses end in the middle of forming an epoch. */
        int64_t longest_us = q_random_chance(&world->random, 0.4) ? 20 * SIM_MS : 3 * SIM_S;

        disturb(world);
        write_everywhere(world, &adoption);
        sim_run_until(world, world->now_us + q_random_between(&world->random, 1, longest_us));
    }
    heal(world);
    if (adoption.split) {
        keep_first_database(world);
    }
    for (uint32_t n = 0; n < world->n_nodes && world->violation == NULL; n++) {
        check_node(world, &adoption, &world->nodes[n]);
    }
    world->hooks = (SimHooks){ 0 };
    world->load = NULL;
}
