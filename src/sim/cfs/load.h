#pragma once
#include "sim/cfs/world.h"

/*
 * What clients do: files written, made, moved and removed on every node, and holders of leases as
 * lrmd and crmd hold them. Everything that a client knows of an outcome goes to the checker.
 */
typedef struct {
    double ops_per_s; /* of each node */
    bool leases;
} SimLoadOptions;

void sim_load_new(SimWorld *world, const SimLoadOptions *options);
void sim_load_free(SimWorld *world);
void sim_load_started(SimNode *node); /* hook: a new process */
void sim_load_answer(SimWorld *world, SimNode *node, uint64_t id, const UpdateResult *result);

/** sim_load_weight: gives a node another weight, by whoever can write corosync.conf now (S4). */
void sim_load_weight(SimWorld *world, uint32_t node, uint32_t votes);
/** sim_corosync_conf: (transfer full): of all nodes but those of @without */
char *sim_corosync_conf(uint32_t n_nodes, const uint32_t *votes, SimMask without);

/** sim_load_steady: from now on no lease is released, and the master checks every node each round.
 */
void sim_load_steady(SimWorld *world);
void sim_load_quiet(SimWorld *world); /* no new calls from now on */

/** sim_load_probe: one write on @node; its number. sim_load_probed: was it acknowledged? */
uint64_t sim_load_probe(SimNode *node);
bool sim_load_probed(SimNode *node, uint64_t number);
