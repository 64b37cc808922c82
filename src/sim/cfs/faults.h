#pragma once
#include "sim/cfs/world.h"

typedef enum {
    FAULT_POWER,
    FAULT_FREEZE,
    FAULT_CFSD_KILL,
    FAULT_CFSD_STOP,
    FAULT_COROSYNC_KILL,
    FAULT_PARTITION, /* argument: mask of one side */
    FAULT_ONE_WAY,   /* argument: who does not hear the node */
    FAULT_LOSS,
    FAULT_SLOW_DISK,
    FAULT_HANGING_DISK,
    FAULT_FULL_DISK,
    FAULT_REINSTALL,
    FAULT_WITNESS,     /* its host is off */
    FAULT_WITNESS_CUT, /* argument: who does not reach it */
    FAULT_WITNESS_SLOW,
    FAULT_WEIGHT,      /* argument: votes of the node, while it lasts */
    FAULT_HOLE,        /* argument: bytes that a message has at least which the node misses */
    FAULT_UNSENT,      /* argument: the same of one that its own Corosync does not take */
    FAULT_WITNESS_OLD, /* its disk is put back to a backup; only scripts have it */
} FaultKind;
#define FAULT_KINDS (FAULT_WITNESS_OLD + 1)
/* All but those that Corosync should not make, or hardly ever does. */
#define FAULTS_UNASKED ((1u << FAULT_HOLE) - 1)
#define FAULTS_OF_WITNESS (1u << FAULT_WITNESS | 1u << FAULT_WITNESS_CUT | 1u << FAULT_WITNESS_SLOW)
#define FAULTS_ALWAYS                                                                              \
    ((1u << FAULT_WITNESS) - 1) /* those that need neither witness nor changes                     \
                                 */

const char *fault_kind_name(FaultKind kind);
bool fault_kind_parse(const char *name, FaultKind *kind);

typedef struct {
    FaultKind kind;
    uint32_t node; /* number */
    uint32_t argument;
    int64_t from_us, until_us;
} Fault;

/** sim_faults_draw: (element-type Fault): from the seed alone; @kinds: bit per kind allowed. */
GArray *sim_faults_draw(uint64_t seed, uint32_t n_nodes, int64_t from_us, int64_t until_us,
                        uint32_t kinds);
/** sim_faults_plan: puts them into the world's queue. @faults must live as long as the world. */
void sim_faults_plan(SimWorld *world, const GArray *faults);
void sim_faults_heal(SimWorld *world); /* ends whatever is still on, starts what does not run */

char *sim_faults_text(const GArray *faults); /* one a line: KIND node N ARGUMENT FROM UNTIL */
GArray *sim_faults_parse(const char *text, GError **error);
