#pragma once
#include "ha/core/insight/decision.h"

/*
 * The record of decisions on this node's disk: /var/lib/quorate/decision-record/NUMBER.jsonl, each
 * beginning with a base; the last 1,000 decisions, at most 64 MiB. Only whoever is master writes,
 * so the history of a cluster lies on the nodes that were. It is no journal of record: it may lack
 * what was decided in the moment of a power loss, and a full disk costs nothing but the record.
 */
typedef struct HaDecisions HaDecisions;

/** ha_decisions_new: @folder: is made if need be; NULL: the usual one. Never fails: what cannot be
 *  written is said once. */
HaDecisions *ha_decisions_new(const char *folder);
void ha_decisions_free(HaDecisions *decisions);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaDecisions, ha_decisions_free)

/** ha_decisions_recorder: (transfer full): before @inner; its lines are kept. Must be freed before
 *  the record. */
HaRecorder *ha_decisions_recorder(HaDecisions *decisions, HaEnv *inner);

/**
 * ha_decisions_read:
 * @folder: NULL: the usual one
 * @sid: (nullable): only decisions with an event about that service
 * @limit: of the newest, at most this many
 *
 * Returns: (transfer full): [{n, at_s, node, events: [text], data: [object]}], oldest first;
 * without @sid also events about nodes and the manager itself. Events of a refused commit are left
 * out, and a row has unconfirmed=1 if its commit has an unknown outcome.
 */
JsonArray *ha_decisions_read(const char *folder, const char *sid, guint limit);

/**
 * ha_decisions_export:
 * @folder: NULL: the usual one
 * @first, @last: numbers of decisions
 * @error: Q_ERROR_NOT_FOUND: none of them is on record
 *
 * Returns: (transfer full): their lines, and those back to the base before: `quorate-sim replay`
 *   reads that. It holds no secret.
 */
char *ha_decisions_export(const char *folder, uint64_t first, uint64_t last, GError **error);
