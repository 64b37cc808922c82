#pragma once
#include "notify/core/request.h"

/* Whether an alert would reach anybody, by the real matchers and the real requests. */

/* A success counts only for the settings that it was made with. @results: NotifyLedger.targets */

/** notify_target_digest: (transfer full): of all that decides where and how @target is reached: its
 *  options, its secrets, the addresses of its users, and the cluster's sender or proxy */
char *notify_target_digest(const NotifyContext *context, const char *target);

/** notify_success_bind: the last success of @target was made with the settings of @digest */
void notify_success_bind(JsonObject *results, const char *target, const char *digest);

/** notify_success_unbound: (nullable): a target whose last success has no digest, because 0.5.0 or
 *  a node without quorum has made it. Such a success counts until it is bound. */
const char *notify_success_unbound(JsonObject *results);

/** notify_target_has_changed: since its last success */
bool notify_target_has_changed(const NotifyContext *context, JsonObject *results,
                               const char *target);

/** notify_working_targets: (transfer container) (element-type utf8): the targets that are enabled
 *  and unchanged, whose last attempt succeeded, and that still have a recipient */
GPtrArray *notify_working_targets(const NotifyContext *context, JsonObject *results);

/** notify_mailto_works: for an event with its own recipients, which bypasses the matchers. One of
 *  @mailto has an address, and the last such mail was sent. Before the first, a sendmail target in
 *  @working counts. */
bool notify_mailto_works(const NotifyContext *context, JsonObject *results,
                         const GPtrArray *working, char **mailto);

/** notify_reaches: whether a matcher sends an error of @type to one of @working, for each of @nodes
 *  (%NULL-terminated) as its hostname, and in every hour of the week */
bool notify_reaches(const NotifyContext *context, const GPtrArray *working, const char *type,
                    const char *const *nodes);
