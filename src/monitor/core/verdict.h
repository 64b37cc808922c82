#pragma once
#include "base/json.h"

/*
 * One verdict from all findings. A finding is a statement (ha/core/insight/statement.h) with the
 * severity "fault", "warning" or "unknown".
 *
 * Its ID is a digest of its facts, so an acceptance ends when they change. The facts are its kind,
 * severity, node, VM and text. A finding whose text has an age or another number that drifts sets
 * the member "facts", which then stands for the text.
 */

extern const char *const verdict_levels[]; /* safe, at-risk, trouble, unknown; NULL at the end */

/**
 * verdict_judge:
 * @findings: each gets its "id", and "accepted" if @acceptances has it
 * @acceptances: of acceptances_parse()
 * @promise: (nullable): the failures that the cluster survives, as a sentence. It is left out
 *   while there is a fault, or something is unknown.
 *
 * Returns: (transfer full): {level, text, promise, faults, warnings, unknown, accepted, findings}.
 *   The numbers count findings; an accepted one counts only as accepted. The order is: faults,
 *   unknown facts, warnings, accepted findings.
 */
JsonObject *verdict_judge(JsonArray *findings, JsonObject *acceptances, const char *promise);

/** verdict_shorten: keeps the first @max open and the first @max accepted findings of each kind.
 *  The last of them gets "more", the number of those that were left out. */
void verdict_shorten(JsonObject *verdict, int max);

/** verdict_age_text: (transfer full): "48 s", "5 min", "3 h", "12 d" */
char *verdict_age_text(int64_t age_s);
