#pragma once
#include "notify/core/request.h"

/* Whether an alert would reach anybody, by the real matchers and the real requests. */

/** notify_working_targets: (transfer container) (element-type utf8): the targets that are enabled,
 *  whose last attempt succeeded, and that still have a recipient. @results: NotifyLedger.targets */
GPtrArray *notify_working_targets(const NotifyContext *context, JsonObject *results);

/** notify_reaches: whether a matcher sends an error of @type to one of @working, for each of @nodes
 *  (%NULL-terminated) as its hostname, and in every hour of the week */
bool notify_reaches(const NotifyContext *context, const GPtrArray *working, const char *type,
                    const char *const *nodes);
