#pragma once
#include "sim/cfs/world.h"
#include "witness/core/register.h"

/* The third host of an even cluster (S3): a register behind links that fail like others. */
typedef struct {
    WitnessRegister *reg; /* on its disk */
    char *backup;         /* its text as the history began */
    uint64_t word;        /* what it said last to have been set to, whatever became of its disk */
    GArray *word_members; /* uint64_t */
    bool off;             /* no power, or its daemon does not run */
    SimMask cut;          /* nodes that do not reach it */
    bool slow;
    int64_t delay_us;    /* what each call takes longer */
    GHashTable *granted; /* char * "number/plan": what it ever held */
} SimWitness;

#define SIM_WITNESS_ID 0x77

void sim_witness_new(SimWorld *world);
void sim_witness_free(SimWorld *world);
void sim_witness_copy(SimWorld *to, const SimWorld *from);
void sim_witness_restore(SimWorld *world); /* somebody puts its backup back */

/** sim_witness_asked: an EFFECT_WITNESS of @node: answered later, or so late that it is none. */
void sim_witness_asked(SimNode *node, const ReplicaEffect *effect);

bool sim_witness_granted(const SimWorld *world, Epoch plan);
/** sim_witness_would: might it give itself to these databases, whose winner installed this? */
bool sim_witness_would(const SimWorld *world, uint64_t id, uint64_t installed,
                       const GArray *databases);
