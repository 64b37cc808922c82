#pragma once
#include "monitor/core/finding.h"

/*
 * A consequence of an action is a finding of a kind FINDING_WILL_…. Its sentence is made again for
 * the report, from the facts that the caller may see.
 *
 * The fact "reason" is a clause that may quote the cluster's configuration.
 */

/** consequence_find: (transfer none) (nullable) */
JsonObject *consequence_find(JsonArray *list, const char *kind, uint32_t vmid);

/* What a caller may see. */
typedef struct {
    bool cluster; /* Sys.Audit on / */
    bool all_vms; /* VM.Audit on /vms */
    bool (*vm)(uint32_t vmid, gpointer data);
    bool (*storage)(const char *id, gpointer data);
    gpointer data;
} ConsequenceRights;

/**
 * consequences_report:
 * @list: its elements are changed
 *
 * Returns: (transfer full):
 *   severity      the highest of the consequences: "fault", "warning", or "info" also without any
 *   consequences  those that @rights allow, with severity and text, the most severe first
 *   warnings      [text]: lines for a script: the faults and warnings, at most ten of a kind
 *   partial       the caller may not see everything
 */
JsonObject *consequences_report(JsonArray *list, const ConsequenceRights *rights);

/** consequences_to_warn_of: (transfer full): copies of the faults and warnings among the
 *  @consequences of a report, at most ten of a kind */
JsonArray *consequences_to_warn_of(JsonArray *consequences);

/** consequence_more_line: (transfer full) (nullable): the warning that follows one of those, if
 *  more of its kind were left out */
char *consequence_more_line(JsonObject *consequence);
