#pragma once
#include "base/error.h"

/*
 * Calendar events as systemd and Proxmox VE write them:
 * "[WEEKDAYS] [[YEARS-]MONTHS-DAYS] [[HOURS:]MINUTES[:SECONDS]] [UTC]", or a keyword ("hourly").
 * Fields are "*", "*" "/STEP", or a list of V, A..B, A/STEP and A..B/STEP. Weekday and date must
 * both match. Source: manual of Proxmox VE, "Calendar Events".
 */
typedef struct Calendar Calendar;

/** calendar_parse: Errors: Q_ERROR_INVALID with the part that is wrong */
Calendar *calendar_parse(const char *text, GError **error);
void calendar_free(Calendar *calendar);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Calendar, calendar_free)

/** calendar_has_date: false if no day from 1970 on matches, as with 30 February */
bool calendar_has_date(const Calendar *calendar);

/** calendar_check: whether @text is a calendar event that has a date. Errors: Q_ERROR_INVALID */
[[nodiscard]] bool calendar_check(const char *text, GError **error);

/**
 * calendar_next:
 * @after_s: epoch
 * @zone: of the local time that the event means, unless it says UTC
 *
 * When the clocks change, hours given as "*" fire by real time. Listed hours fire once: at the
 * change if it skips them, and the first time if they come twice.
 *
 * Returns: the first instant after @after_s that matches; 0 if there is none before the year 2200
 */
int64_t calendar_next(const Calendar *calendar, int64_t after_s, GTimeZone *zone);

/** calendar_longest_gap_s: the longest time between two runs of @schedule in the week after @now_s;
 *  G_MAXINT32 if it ends */
int64_t calendar_longest_gap_s(const char *schedule, int64_t now_s);
