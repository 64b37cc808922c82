#pragma once
#include "base/json.h"

/* Compares two results of `pvecm doctor`, without I/O. */

/** update_findings_count: (transfer full): how many of the doctor's @findings are of each kind */
JsonObject *update_findings_count(JsonArray *findings);

/**
 * update_findings_new:
 * @before: of update_findings_count()
 * @in_maintenance: a node has entered maintenance since, so predictions of failovers do not count
 *
 * Returns: (transfer full) (nullable): the texts of the first few @findings that are new
 */
char *update_findings_new(JsonArray *findings, JsonObject *before, bool in_maintenance);
