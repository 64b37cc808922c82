#pragma once
#include "cfs/client/client.h"

/* What the monitors of the nodes (monitor.h) say of their storages. */

#define STORAGE_STATUS_KEY "storage"

/** storage_states_read: Returns: (transfer full): id -> state, as in monitor.h; NULL if @node's
 *  monitor has said nothing for a minute: then nothing is known */
JsonObject *storage_states_read(CfsClient *cfs, const char *node);

/** storage_states_parse: @text of the status key; @now_s: wall clock */
JsonObject *storage_states_parse(const char *text, int64_t now_s);

/** storage_state_check: Errors: Q_ERROR_IO "storage 'nas' on node 'node1' is lost since 10:14:03:
 *  connect 10.0.0.9:2049: timed out" if it is known to be lost. @states may be NULL. */
[[nodiscard]] bool storage_state_check(JsonObject *states, const char *node, const char *id,
                                       GError **error);

/** storage_state_check_readable: the same, but a read-only storage passes. */
[[nodiscard]] bool storage_state_check_readable(JsonObject *states, const char *node,
                                                const char *id, GError **error);

/** storage_states_lost: Returns: (transfer full): ids of those that are lost, sorted, blanks
 * between, STORAGE_GONE_MARK after those that were lost for 30 s when they were last told; "" if
 * none is, or nothing is known. STORAGE_READABLE_MARK comes before the ID of a read-only one. */
#define STORAGE_GONE_MARK "!"
#define STORAGE_READABLE_MARK "+"
char *storage_states_lost(const char *text, int64_t now_s);

/** storage_states_name: whether @lost, as storage_states_lost() gives it or NULL, names @id
 *  as unreadable */
bool storage_states_name(const char *lost, const char *id);
