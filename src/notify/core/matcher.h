#pragma once
#include "base/section_config.h"
#include "notify/core/event.h"

/* A `matcher` section: its lists match-severity, match-field and match-calendar. */

/** notify_matcher_check_entry: @key is one of the three lists. Errors: Q_ERROR_INVALID */
[[nodiscard]] bool notify_matcher_check_entry(const char *key, const char *entry, GError **error);

/**
 * notify_matcher_matches:
 * @zone: in which match-calendar is tested
 * @error: set if an entry is invalid, which only editing the file can cause. The matcher then
 *   matches: one notification too many does less harm than a lost one.
 */
bool notify_matcher_matches(const QSection *matcher, const NotifyEvent *event, GTimeZone *zone,
                            GError **error);
