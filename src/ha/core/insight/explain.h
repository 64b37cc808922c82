#pragma once
#include "ha/core/model/env.h"

typedef struct HaView HaView; /* view.h */

/* What the snapshot does not tell, of which the asker may know something. All nullable. */
typedef struct {
    GHashTable *lease_left; /* lease name -> int64_t *: ms that it may still live */
    const char *node;       /* where the question is asked */
} HaExplainFacts;

/**
 * ha_explain:
 * @error: Q_ERROR_NOT_FOUND: @sid is not under HA's management, in no way
 *
 * Returns: (transfer full):
 *   sid, node, state, request
 *   why    [text]: what holds for it now, and on what grounds
 *   waits  [as ha_wait_new(), left_ms]: what it waits for; left_ms only if that is known
 *   wait   as ha_wait_choose(), if it should run and does not
 *   next   node to which it goes, or where it stays; absent: nowhere
 *   nodes  [{node, verdict, text, score}]: verdicts as ha_verdict_name(); score only if it counts
 */
JsonObject *ha_explain(const HaWorld *world, const HaTiming *timing, const char *sid,
                       const HaExplainFacts *facts, GError **error);

/** ha_explain_wait: (transfer full) (nullable): `wait` of ha_explain(), without its trials;
 *  also for a VM that still runs on a node in maintenance, or is frozen */
JsonObject *ha_explain_wait(HaView *view, const char *sid, const HaExplainFacts *facts);
