#pragma once
#include "base/json.h"

/*
 * One verdict from all findings (finding.h).
 *
 * A finding's ID is a digest of its severity, its identity and the names of its VMs, because
 * another VM may get a VM's ID. So an acceptance ends when the facts change, and covers no later
 * VM.
 */

extern const char *const verdict_levels[]; /* safe, at-risk, trouble, unknown; NULL at the end */

/**
 * verdict_judge:
 * @findings: each gets its "id", and "accepted" if @acceptances has it
 * @names: VM ID -> the VM's name
 * @acceptances: (inout): see acceptances_apply()
 * @promise: (nullable): the failures that the cluster survives, as a sentence. It is left out
 *   while there is a fault, or something is unknown.
 *
 * Returns: (transfer full): {level, text, promise, faults, warnings, unknown, accepted, findings}.
 *   The numbers count findings; an accepted one counts only as accepted. The order is: faults,
 *   unknown facts, warnings, accepted findings.
 */
JsonObject *verdict_judge(JsonArray *findings, GHashTable *names, JsonObject *acceptances,
                          const char *promise);
