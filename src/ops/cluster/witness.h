#pragma once
#include "ops/ops.h"

/* The cluster's side of the witness. */
typedef struct {
    char *token;
    bool force;
} ClusterWitnessSetup;

/** cluster_witness_setup: enrols the witness of the token and waits until the cluster uses it. */
bool cluster_witness_setup(Ops *ops, const ClusterWitnessSetup *args, GError **error);
bool cluster_witness_remove(Ops *ops, GError **error);

/** cluster_witness_address: (transfer full): NULL if there is no witness. @connected: (out): it
 *  responds to @node, this node */
char *cluster_witness_address(CfsClient *cfs, const char *node, bool *connected);

/** cluster_witness_text: (transfer full) (nullable): a line on how the witness stands.
 *  @decides: (out): half of the votes go on by its word */
char *cluster_witness_text(CfsClient *cfs, const char *node, bool *decides);

/** cluster_witness_answers: one is in force, and @node, this one, reaches it: half of the votes may
 *  go on. */
bool cluster_witness_answers(CfsClient *cfs, const char *node);

/** cluster_witness_trust_new: the witness also accepts a new identity for the members.
 *  @ca, @identity: (out) (transfer full): its CA, and the content for WITNESS_MEMBER_FILE */
bool cluster_witness_trust_new(CfsClient *cfs, const char *node, char **ca, char **identity,
                               GError **error);

/** cluster_witness_trust_only: the witness accepts only @ca. Does nothing if the witness has been
 *  removed or set up again since. */
bool cluster_witness_trust_only(CfsClient *cfs, const char *node, const char *ca, GError **error);
