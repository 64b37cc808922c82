#pragma once
#include "ops/ha/files.h"
#include "ops/ops.h"

/* Requests to the CRM, checked against its status and the rules before they are queued. */

/** ha_check_armed: Errors: Q_ERROR_CONFLICT while HA is disarmed */
[[nodiscard]] bool ha_check_armed(const HaStatus *status, GError **error);

/** ha_takes_requests: whether the master would do what is asked of @sid, and not drop it: while HA
 * is disarmed, and for a service in error. Errors: the way out */
bool ha_takes_requests(CfsClient *cfs, const char *sid, GError **error);

/**
 * ha_request_move:
 * @action: "migrate" or "relocate"
 * @options: (nullable): of a "migrate", from ha_migrate_options_text()
 * @error: Q_ERROR_INVALID blames `node` if a rule keeps @sid from it
 *
 * Returns: (transfer full): the answer of the API: `comigrated-resources` go along; if there are
 *   `blocking-resources`, which it is to be apart from, the master was not asked
 */
JsonObject *ha_request_move(Ops *ops, CfsClient *cfs, const char *action, const char *sid,
                            const char *node, const char *options, GError **error);

/** ha_move_obstacles: adds to @reasons (element-type utf8) all for which ha_request_move() would
 * not ask the master. */
void ha_move_obstacles(CfsClient *cfs, const char *sid, const char *node, GPtrArray *reasons);

/** ha_move_blockers: (transfer full): rows of `sid` and `cause`: whom rules keep apart from @sid on
 *  @node, and @sid itself if a rule keeps it from that node. None for a guest without rules. */
JsonArray *ha_move_blockers(CfsClient *cfs, const char *sid, const char *node);

/** ha_apart_text: (transfer full): says that @other keeps @sid from @node */
char *ha_apart_text(const char *sid, const char *other, const char *node);

/** ha_kept_with: (transfer full): the services that rules keep together with @sid */
JsonArray *ha_kept_with(CfsClient *cfs, const char *sid);

/** ha_put_companions: adds to each of @places, by its `node`, the `comigrated-resources` that rules
 *  would take there along with @sid, and `failback` (failback.h). */
void ha_put_companions(CfsClient *cfs, const char *sid, JsonArray *places);
