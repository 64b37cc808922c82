#pragma once
#include "ha/core/rules/affinity.h"

/*
 * The cheapest placement of the groups of one component in which no two groups that are kept
 * separate share a node. The search starts from the groups that need a node and reaches others only
 * where it displaces them, so its effort depends on the size of the problem, not of the cluster.
 */

/* Each kind of cost outweighs any realistic number of the kinds after it. */
#define HA_COST_DOWN (INT64_C(1) << 48)      /* a VM does not run */
#define HA_COST_VIOLATION (INT64_C(1) << 38) /* a running group stays where it must not */
#define HA_COST_STALE (INT64_C(1) << 29)     /* a VM is recovered from an older replica */
#define HA_COST_MOVE (INT64_C(1) << 20)      /* a running VM is migrated */
#define HA_COST_YIELD (INT64_C(1) << 14)     /* it is, to leave its node to a higher priority */
#define HA_COST_LATER (INT64_C(1) << 10)     /* no node is left for a VM that is not fenced yet */
#define HA_COST_DELAY INT64_C(1)             /* a node is not free yet, or is unreliable */
#define HA_COST_NEVER INT64_C(-1)

enum { HA_NOWHERE = -1 };

typedef struct {
    const HaGroup *group;
    int home;              /* the node that it occupies unless it moves, or HA_NOWHERE */
    bool fixed;            /* it cannot be displaced */
    int64_t unplaced_cost; /* of finding no node, so that it stays at home; 0: it needs no node */

    /* the result */
    int planned; /* its node; home if it is unplaced */
    bool unplaced;
} HaSearchUnit;

typedef struct HaSearch HaSearch;

/** HaSearchCosts: fills @costs, by node, for @unit. Called at most once for each unit. */
typedef void (*HaSearchCosts)(HaSearchUnit *unit, int64_t *costs, gpointer data);

/** ha_search_new: all units of @component are nowhere; describe them, then call ha_search_run().
 *  @work: (inout): borrowed; an allowance that all searches of one round share */
HaSearch *ha_search_new(GPtrArray *component, guint nodes, int64_t *work, HaSearchCosts costs,
                        gpointer data);
void ha_search_free(HaSearch *search);
HaSearchUnit *ha_search_unit(HaSearch *search, const HaGroup *group);

void ha_search_run(HaSearch *search);

/** ha_search_was_cut_short: a unit is unplaced, and the search stopped before it had proven that
 * this cannot be avoided */
bool ha_search_was_cut_short(const HaSearch *search);

/**
 * ha_search_try:
 * @for_free: @unit moves for reasons of its own, so only the costs of the others count
 *
 * Returns: whether a placement with @unit on @node is as cheap as the result. It is the result
 * then.
 */
bool ha_search_try(HaSearch *search, HaSearchUnit *unit, int node, bool for_free);

/** ha_search_fix: @unit has been sent to its planned node, and keeps that from now on. */
void ha_search_fix(HaSearch *search, HaSearchUnit *unit);
