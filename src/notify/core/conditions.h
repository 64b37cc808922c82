#pragma once
#include "notify/core/event.h"

/*
 * Conditions: faults that are reported once when they have lasted long enough (`state` begin), and
 * once more, as a notice, when they end (`state` end).
 */

/* What one check of the cluster has found. */
typedef struct {
    GPtrArray *present; /* private */
    GPtrArray *unknown; /* char *: prefixes of keys that could not be checked */
} NotifyFindings;

NotifyFindings *notify_findings_new(void);
void notify_findings_free(NotifyFindings *findings);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyFindings, notify_findings_free)

/**
 * notify_findings_add:
 * @key: names the condition, such as "storage/node1/nas"
 * @delay_ms: how long it must last before it is reported
 * @stage: a condition that reaches a higher stage is reported again
 * @event: (transfer full): what is reported when it begins
 * @end_title: the title of the notice at its end
 */
void notify_findings_add(NotifyFindings *findings, const char *key, int delay_ms, int stage,
                         NotifyEvent *event, const char *end_title);

/** notify_findings_delay_end: the condition that was added last ends only when it has been absent
 *  for @quiet_ms. If it returns earlier, nothing is reported. */
void notify_findings_delay_end(NotifyFindings *findings, int quiet_ms);

/** notify_findings_unknown: conditions whose key starts with @prefix neither begin nor end. */
void notify_findings_unknown(NotifyFindings *findings, const char *prefix);

/** notify_findings_are_due: whether notify_conditions_step() would report the begin of a condition
 *  of @findings that an earlier step has seen. The check must then be repeated first, because old
 *  findings do not show that a condition has lasted. */
bool notify_findings_are_due(const NotifyFindings *findings, JsonObject *reported,
                             GHashTable *since, int64_t now_ms);

/**
 * notify_conditions_step:
 * @reported: (inout): the conditions whose begin was reported; the caller stores it
 * @since: (inout): key -> int64_t *, since when a condition is present, or absent; both are
 * g_free()d
 * @findings: (element-type NotifyFindings): of all checks
 * @now_ms: monotonic
 *
 * Returns: (transfer full) (element-type NotifyEvent): events without ID and time. @reported has
 *   changed if there are any.
 */
GPtrArray *notify_conditions_step(JsonObject *reported, GHashTable *since,
                                  const GPtrArray *findings, int64_t now_ms);
