#pragma once
#include "ha/core/insight/statement.h"

/* The result of ha_admission() as statements. */

/** ha_admission_statements: (transfer full): what keeps a failure from being tolerated, the worst
 *  first. @which: "one" or "two" failed nodes. Faults and unknown facts are listed under "one". */
JsonArray *ha_admission_statements(JsonObject *admission, const char *which);

/** ha_admission_promises: as ha_admission_tolerates(), but without overcommit or a risk */
int ha_admission_promises(JsonObject *admission);

/** ha_survival_new: (transfer full): the facts of a promise: the VMs, or only those under HA,
 *  survive the loss of any @failures nodes */
JsonObject *ha_survival_new(int failures, bool is_only_ha);

/** ha_survival_text: (transfer full) (nullable): its sentence; NULL if no node may fail */
char *ha_survival_text(JsonObject *survival);

/** ha_admission_summarize: adds "summary", one sentence, and its facts: "survives" if a failure is
 *  tolerated, or else the first obstacle as "statement", which is absent without quorum */
void ha_admission_summarize(JsonObject *admission);

/** ha_admission_changes: (transfer full): the statements of @after that @before does not have */
JsonArray *ha_admission_changes(JsonObject *before, JsonObject *after, const char *which);
