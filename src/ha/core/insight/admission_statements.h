#pragma once
#include "ha/core/insight/statement.h"

/* The result of ha_admission() as statements. */

/** ha_admission_statements: (transfer full): what keeps a failure from being tolerated, the worst
 *  first. @which: "one" or "two" failed nodes. Faults and unknown facts are listed under "one". */
JsonArray *ha_admission_statements(JsonObject *admission, const char *which);

/** ha_admission_promises: as ha_admission_tolerates(), but without overcommit or a risk */
int ha_admission_promises(JsonObject *admission);

/** ha_admission_summary: (transfer full): one sentence: what is tolerated, or the first obstacle */
char *ha_admission_summary(JsonObject *admission);

/** ha_admission_changes: (transfer full): the statements of @after that @before does not have */
JsonArray *ha_admission_changes(JsonObject *before, JsonObject *after, const char *which);
