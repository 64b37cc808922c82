#pragma once
#include "base/json.h"

/* The results of activity_events() and activity_summary() for a terminal or a mail. All are
 * (transfer full), with times in @zone. ui/src/pages/activity.tsx has the console's sentences. */

char *activity_events_text(JsonObject *result, bool has_header, GTimeZone *zone);

/** activity_notes_text: what either result lacks, a line each; may be empty */
char *activity_notes_text(JsonObject *result, GTimeZone *zone);

/** activity_summary_text: with its notes. Its length does not grow with the cluster. */
char *activity_summary_text(JsonObject *summary, GTimeZone *zone);
char *activity_summary_title(JsonObject *summary);
