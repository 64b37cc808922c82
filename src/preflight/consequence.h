#pragma once
#include "base/json.h"

/*
 * A consequence of an action is a statement (ha/core/insight/statement.h). It is collected as a
 * kind with flat facts. Its sentence is made last, from the facts that the caller may see.
 *
 * The fact "reason" is a clause that may quote the cluster's configuration.
 */

/** consequence_add: @vmid: 0: none. @...: names and string values of facts, then NULL. A NULL value
 *  is left out. Returns: (transfer none): the new element of @list */
JsonObject *consequence_add(JsonArray *list, const char *kind, uint32_t vmid,
                            ...) G_GNUC_NULL_TERMINATED;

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
