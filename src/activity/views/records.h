#pragma once
#include "base/json_fields.h"

/* What the events and the summary are made of. Each array is as the named route returns it, or
 * nullptr if it could not be read. Times are seconds since the epoch, in cluster time. */
typedef struct {
    int64_t since_s, now_s;
    JsonArray *decisions;     /* /nodes/NODE/ha/history, of all nodes, by time */
    JsonArray *tasks;         /* /nodes/NODE/tasks, of all nodes, oldest first */
    JsonArray *revisions;     /* /cluster/revisions */
    JsonArray *notifications; /* /cluster/notifications/history */
    JsonArray *gaps;          /* of activity_add_gap(); never nullptr */

    /* Only for the summary: */
    JsonArray *resources; /* /cluster/resources */
    JsonArray *offline;   /* [{hostname, left, vms}], like the fields of a `node-down` event */
    JsonArray *backups;   /* [{vmid, made, verified, damaged}]: the times of the last ones */
    JsonArray *losses;    /* ha_what_if() for each online node, with its name in "lost" */
    JsonObject *verdict;  /* /cluster/verdict */
} ActivityRecords;

void activity_records_init(ActivityRecords *records, int64_t since_s, int64_t now_s);
void activity_records_clear(ActivityRecords *records);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ActivityRecords, activity_records_clear)

/**
 * activity_add_gap:
 * @kind: "offline": both records of @node are missing; "unreadable"; "denied"; "cut": it lacks what
 * is older than its "time", if that is set; "no-quorum"; "clock": it has entries of the future
 * @record: (nullable): "decisions", "tasks", "revisions", "notifications", "backups", "verdict" or
 *   "reserves"
 * @node, @reason: (nullable)
 *
 * Returns: (transfer none): {kind, record, node, reason}
 */
JsonObject *activity_add_gap(ActivityRecords *records, const char *kind, const char *record,
                             const char *node, const char *reason);

/* These take the whole of one record, and add a gap if it begins within the period. */
void activity_add_decisions(ActivityRecords *records, const char *node, JsonArray *rows);
void activity_add_notifications(ActivityRecords *records, JsonArray *rows);
/** activity_add_tasks: @kept_bytes: a list that is shorter than this has dropped no task */
void activity_add_tasks(ActivityRecords *records, const char *node, JsonArray *rows,
                        size_t kept_bytes);

/** activity_records_sort: call it after the last of those */
void activity_records_sort(ActivityRecords *records);

/* ------------------------------------------------------------------ reading rows */

/* @rows may be nullptr. */
#define ACTIVITY_FOR_EACH(row, rows)                                                               \
    for (guint row##_at = 0, row##_go = 1; row##_go; row##_go = 0)                                 \
        for (JsonObject * (row); ((row) = q_json_object_at(rows, row##_at)) != nullptr; row##_at++)

/** activity_is: whether the member @name is one of the blank-separated @words */
bool activity_is(JsonObject *row, const char *name, const char *words);

/** activity_sorted: (transfer full): @rows by their number @name; equal ones keep their order */
JsonArray *activity_sorted(JsonArray *rows, const char *name);

uint32_t activity_vmid(const char *id); /* of "vm:100", or of a task's ID; 0: it names no VM */

/** activity_task_severity: "info", "warning" or "error" */
const char *activity_task_severity(JsonObject *task);
