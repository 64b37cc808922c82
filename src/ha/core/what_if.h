#pragma once
#include "ha/core/env.h"

/* What would happen: the real manager on a copy of the real state (trial.h). */
typedef struct {
    const char *const *fail;        /* nodes that lose power at the same instant; NULL: none */
    const char *const *maintenance; /* nodes that are asked into maintenance; NULL: none */
    const char *rules_text;         /* rules.cfg as it would be; NULL: as it is */
} HaQuestion;

/**
 * ha_what_if:
 * @error: Q_ERROR_INVALID: a node of the question is not of this cluster, or twice in it;
 *   Q_ERROR_NO_QUORUM: the snapshot is of a node that may not decide
 *
 * What is under way without the question is let end first, and told apart.
 *
 * Returns: (transfer full):
 *   quorate     does a majority of votes remain
 *   pending     [{sid, from, to, action}]: moves that come anyway
 *   moves       [{sid, from, to, action}]: "recover", "migrate", "relocate", "start"
 *   unplaced    [{sid, node, why, nodes: [{node, verdict, text}]}]: do not run afterwards
 *               A recovery from a replica, also a held one, has replica (its node) and loss (s)
 *   staying     [{sid, node, nodes}]: cannot leave a node for its maintenance, if that is asked
 *   rules       [{rule, text}]: rules that would not be in force, and why
 *   nodes       [{node, state, services, services_after, memory, memory_after, max_memory,
 *               cpus, cpus_after, max_cpus}]: by what is configured; bytes; max_* only if known
 *   time        {seconds, parts: [{what, seconds}]}: until all that can be placed runs again
 *   settled     false: services still moved when the trial was given up
 */
JsonObject *ha_what_if(const HaWorld *world, const HaTiming *timing, const HaQuestion *question,
                       GError **error);
