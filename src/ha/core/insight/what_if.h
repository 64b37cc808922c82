#pragma once
#include "ha/core/model/env.h"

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
 * What is under way without the question is let end first, and told apart. A failure interrupts the
 * migrations that are in progress from or to its nodes.
 *
 * Returns: (transfer full):
 *   quorate     does a majority of votes remain
 *   pending     [{sid, from, to, action}]: moves that come anyway
 *   moves       [{sid, from, to, action}]: "recover", "migrate", "relocate", "start"
 *   unplaced    [{sid, node, why, cause, hold, nodes: [{node, verdict, text}]}]: do not run
 *               afterwards. cause is why, or a summary of nodes; hold needs a confirmation.
 *               statement is the cause as data and as a sentence (statement.h).
 *               A recovery from a replica, also a held one, has replica (its node) and loss (s)
 *   others      the VMs outside HA, and without quorum those of the remaining nodes (other_vms.h)
 *   all-run     quorum remains, and no VM is down afterwards
 *   staying     [{sid, node, nodes}]: cannot leave a node for its maintenance, if that is asked
 *   rules       [{rule, text}]: rules that would not be in force, and why
 *   nodes       [{node, state, services, services_after, memory, memory_after, max_memory,
 *               cpus, cpus_after, max_cpus}]: by what is configured; bytes; max_* only if known
 *               vm_memory is max_memory less the reserve for the host
 *   overcommitted  [{node, memory_after, vm_memory}]: nodes that get more VMs than fit
 *   unknown     [text]: facts that are missing or stale; the prediction assumes that they are good
 *   warning     (optional): how the failure harms the VMs of the remaining nodes
 *   time        {seconds, parts: [{what, seconds}]}: until all that can be placed runs again
 *   settled     false: services still moved when the trial was given up
 */
JsonObject *ha_what_if(const HaWorld *world, const HaTiming *timing, const HaQuestion *question,
                       GError **error);

/** ha_what_if_put_copy: adds replica, loss and in-sync to @row, if @copies has one on @node. A
 *  replica with a missing or modified disk is left out: no recovery uses it. */
void ha_what_if_put_copy(JsonObject *row, GHashTable *copies, const char *node, int64_t now_s);
