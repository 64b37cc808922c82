#include "replication/core/calendar.h"
#include <string.h>

enum { DAY_S = 86400, QUARTER_S = 900, YEAR_LAST = 2199 };

/* One field: which of its values match, a bit each. */
typedef struct {
    uint8_t bits[YEAR_LAST / 8 + 1];
    bool any; /* "*" or "*" "/N" */
} Field;

struct Calendar {
    Field weekdays; /* 0: Monday */
    Field years, months, days;
    Field hours, minutes, seconds;
    bool utc;
};

typedef struct {
    const char *name;
    int first, last;
} Range;

static const Range of_year = { "year", 0, YEAR_LAST }, of_month = { "month", 1, 12 },
                   of_day = { "day", 1, 31 }, of_hour = { "hour", 0, 23 },
                   of_minute = { "minute", 0, 59 }, of_second = { "second", 0, 59 };

static void
set(Field *field, int value)
{
    field->bits[value / 8] |= (uint8_t)(1 << value % 8);
}

static bool
has(const Field *field, int value)
{
    return value >= 0 && value <= YEAR_LAST && (field->bits[value / 8] >> value % 8 & 1) != 0;
}

/* ------------------------------------------------------------------ reading */

static bool
take_number(const char **text, int *value)
{
    const char *start = *text;

    *value = 0;
    while (g_ascii_isdigit(**text) && *text - start < 5) {
        *value = *value * 10 + (*(*text)++ - '0');
    }
    return *text > start && !g_ascii_isdigit(**text);
}

/* "V", "A..B", "A/N", "A..B/N", "*", "*" "/N": one element of a list. */
static bool
read_element(const char *text, const Range *range, Field *field, GError **error)
{
    const char *at = text;
    int from = range->first, to = range->last, step = 0;
    bool any = *at == '*', span = any, good = true;

    if (any) {
        at++;
    } else {
        good = take_number(&at, &from);
        if (good && g_str_has_prefix(at, "..")) {
            at += 2;
            span = true;
            good = take_number(&at, &to);
        }
    }
    if (good && *at == '/') {
        at++;
        good = take_number(&at, &step) && step <= range->last;
        to = span && step == 0 ? from : to;
        span = step > 0;
    }
    if (!good || *at != '\0' || from < range->first || to > range->last || from > to) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a valid %s (%d to %d)", text,
                           range->name, range->first, range->last);
    }
    field->any = field->any || (any && (step > 0 || span));
    for (int value = from; value <= (span ? to : from); value += MAX(step, 1)) {
        set(field, value);
    }
    return true;
}

static bool
read_field(const char *text, const Range *range, Field *field, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);

    for (char **part = parts; *part != NULL; part++) {
        if (!read_element(*part, range, field, error)) {
            return false;
        }
    }
    return parts[0] != NULL || q_set_error(error, Q_ERROR_INVALID, "a %s is missing", range->name);
}

/* 0: Monday; -1: none. */
static int
weekday(const char *name, size_t length)
{
    static const char *const names[] = { "monday", "tuesday",  "wednesday", "thursday",
                                         "friday", "saturday", "sunday" };

    for (int i = 0; i < 7; i++) {
        if ((length == 3 || length == strlen(names[i]))
            && g_ascii_strncasecmp(name, names[i], length) == 0) {
            return i;
        }
    }
    return -1;
}

static bool
read_weekdays(const char *text, Field *field, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);

    for (char **part = parts; *part != NULL; part++) {
        const char *dots = strstr(*part, "..");
        int from = weekday(*part, dots != NULL ? (size_t)(dots - *part) : strlen(*part));
        int to = dots != NULL ? weekday(dots + 2, strlen(dots + 2)) : from;

        if (from < 0 || to < 0) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' is neither a weekday nor a keyword",
                               *part);
        }
        for (int day = from;; day = (day + 1) % 7) {
            set(field, day);
            if (day == to) {
                break;
            }
        }
    }
    return true;
}

static bool
read_date(Calendar *calendar, const char *text, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(text, "-", -1);
    guint count = g_strv_length(parts);

    if (count < 2 || count > 3) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a date: [YEARS-]MONTHS-DAYS", text);
    }
    return read_field(count == 3 ? parts[0] : "*", &of_year, &calendar->years, error)
           && read_field(parts[count - 2], &of_month, &calendar->months, error)
           && read_field(parts[count - 1], &of_day, &calendar->days, error);
}

static bool
read_time(Calendar *calendar, const char *text, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(text, ":", -1);
    guint count = g_strv_length(parts);

    if (count > 3) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a time: [HOURS:]MINUTES[:SECONDS]",
                           text);
    }
    return read_field(count > 1 ? parts[0] : "*", &of_hour, &calendar->hours, error)
           && read_field(count > 1 ? parts[1] : parts[0], &of_minute, &calendar->minutes, error)
           && read_field(count > 2 ? parts[2] : "0", &of_second, &calendar->seconds, error);
}

static const char *
keyword(const char *text)
{
    static const char *const words[][2] = {
        { "minutely", "*:*:00" },
        { "hourly", "*:00" },
        { "daily", "0:0" },
        { "weekly", "mon 0:0" },
        { "monthly", "*-01 0:0" },
        { "quarterly", "*-1,4,7,10-01 0:0" },
        { "semiannually", "*-1,7-01" },
        { "semi-annually", "*-1,7-01" },
        { "yearly", "*-01-01" },
        { "annually", "*-01-01" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(words); i++) {
        if (strcmp(words[i][0], text) == 0) {
            return words[i][1];
        }
    }
    return NULL;
}

/* The parts come in this order, each at most once. */
static bool
read_parts(Calendar *calendar, char **parts, GError **error)
{
    bool weekdays = false, date = false, time = false;

    for (char **part = parts; *part != NULL; part++) {
        bool ok;
        if (g_ascii_isalpha(**part) && !weekdays && !date && !time) {
            ok = weekdays = read_weekdays(*part, &calendar->weekdays, error);
        } else if (strchr(*part, '-') != NULL && !date && !time) {
            ok = date = read_date(calendar, *part, error);
        } else if (!time) {
            ok = time = read_time(calendar, *part, error);
        } else {
            return q_set_error(error, Q_ERROR_INVALID, "unexpected trailing '%s'", *part);
        }
        if (!ok) {
            return false;
        }
    }
    return (weekdays || read_weekdays("mon..sun", &calendar->weekdays, error))
           && (date || read_date(calendar, "*-*", error))
           && (time || read_time(calendar, "0:0", error));
}

Calendar *
calendar_parse(const char *text, GError **error)
{
    g_autoptr(Calendar) calendar = g_new0(Calendar, 1);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_auto(GStrv) words = g_strsplit_set(text, " \t", -1);

    for (char **word = words; *word != NULL; word++) {
        if (**word != '\0') {
            g_strv_builder_add(builder, *word);
        }
    }
    g_auto(GStrv) parts = g_strv_builder_end(builder);
    guint count = g_strv_length(parts);
    if (count > 1 && strcmp(parts[count - 1], "UTC") == 0) {
        calendar->utc = true;
        g_clear_pointer(&parts[--count], g_free);
    }
    const char *expanded = count == 1 ? keyword(parts[0]) : NULL;
    if (expanded != NULL) {
        g_strfreev(parts);
        parts = g_strsplit(expanded, " ", -1);
    }
    if (count == 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "a calendar event is empty; expected one like '*/15' or 'mon..fri 22:00'");
        return NULL;
    }
    if (!read_parts(calendar, parts, error)) {
        q_prefix_error(error, "calendar event '%s': ", text);
        return NULL;
    }
    return g_steal_pointer(&calendar);
}

void
calendar_free(Calendar *calendar)
{
    g_free(calendar);
}

/* ------------------------------------------------------------------ the next instant */

static int
offset_at(const Calendar *calendar, GTimeZone *zone, int64_t at_s)
{
    if (calendar->utc) {
        return 0;
    }
    return g_time_zone_get_offset(zone,
                                  g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, at_s));
}

static GDate
date_of(int64_t local_s)
{
    /* Day 1 of GLib's calendar is 1 January of year 1; the epoch is day 719163. */
    GDate date;

    g_date_clear(&date, 1);
    g_date_set_julian(&date, (guint32)(local_s / DAY_S + 719163));
    return date;
}

static bool
date_matches(const Calendar *calendar, const GDate *date)
{
    return has(&calendar->years, g_date_get_year(date))
           && has(&calendar->months, (int)g_date_get_month(date))
           && has(&calendar->days, g_date_get_day(date))
           && has(&calendar->weekdays, (int)g_date_get_weekday(date) - 1);
}

bool
calendar_has_date(const Calendar *calendar)
{
    enum { YEAR_FIRST = 1970 };

    for (int month = of_month.first; month <= of_month.last; month++) {
        for (int day = of_day.first; has(&calendar->months, month) && day <= of_day.last; day++) {
            for (int year = YEAR_FIRST; has(&calendar->days, day) && year <= YEAR_LAST; year++) {
                GDate date;

                if (!has(&calendar->years, year) || !g_date_valid_dmy(day, month, year)) {
                    continue;
                }
                g_date_clear(&date, 1);
                g_date_set_dmy(&date, day, month, year);
                if (has(&calendar->weekdays, (int)g_date_get_weekday(&date) - 1)) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* Did the clock show the same a moment ago, before it was put back? */
static bool
came_before(const Calendar *calendar, GTimeZone *zone, int64_t at_s, int offset_s)
{
    for (int back_s = 2 * QUARTER_S; back_s <= 8 * QUARTER_S; back_s += 2 * QUARTER_S) {
        if (offset_at(calendar, zone, at_s - back_s) == offset_s + back_s) {
            return true;
        }
    }
    return false;
}

/* Whether the clock was put forward at @at_s, over a time that matches. */
static bool
skips_a_match(const Calendar *calendar, GTimeZone *zone, int64_t at_s, int offset_s)
{
    if (calendar->hours.any || at_s % QUARTER_S != 0) {
        return false;
    }
    for (int64_t local_s = at_s + offset_at(calendar, zone, at_s - 1); local_s < at_s + offset_s;
         local_s += 60) {
        GDate date = date_of(local_s);

        if (date_matches(calendar, &date) && has(&calendar->hours, (int)(local_s / 3600 % 24))
            && has(&calendar->minutes, (int)(local_s / 60 % 60))) {
            return true;
        }
    }
    return false;
}

/* Goes on by @step_s, but not past a change of clocks: those happen at quarters of an hour. */
static int64_t
step(const Calendar *calendar, GTimeZone *zone, int64_t at_s, int offset_s, int64_t step_s)
{
    int64_t to_quarter_s = QUARTER_S - at_s % QUARTER_S;

    if (step_s <= to_quarter_s || offset_at(calendar, zone, at_s + step_s) == offset_s) {
        return at_s + step_s;
    }
    return at_s + to_quarter_s;
}

int64_t
calendar_next(const Calendar *calendar, int64_t after_s, GTimeZone *zone)
{
    const int64_t end_s = (int64_t)(YEAR_LAST + 1 - 1970) * 366 * DAY_S;

    for (int64_t at_s = MAX(after_s, 0) + 1; at_s < end_s;) {
        int offset_s = offset_at(calendar, zone, at_s);
        int64_t local_s = at_s + offset_s;
        int second = (int)(local_s % 60), minute = (int)(local_s / 60 % 60),
            hour = (int)(local_s / 3600 % 24);
        GDate date = date_of(local_s);

        if (skips_a_match(calendar, zone, at_s, offset_s)) {
            return at_s;
        }
        if (!has(&calendar->years, g_date_get_year(&date)) && g_date_get_day_of_year(&date) < 364) {
            /* To the end of December, with a day to spare for a change of clocks. */
            at_s += (int64_t)(364 - g_date_get_day_of_year(&date)) * DAY_S;
        } else if (!date_matches(calendar, &date)) {
            at_s = step(calendar, zone, at_s, offset_s, DAY_S - local_s % DAY_S);
        } else if (!has(&calendar->hours, hour)) {
            at_s = step(calendar, zone, at_s, offset_s, 3600 - local_s % 3600);
        } else if (!has(&calendar->minutes, minute)) {
            at_s = step(calendar, zone, at_s, offset_s, 60 - second);
        } else if (!has(&calendar->seconds, second)
                   || (!calendar->hours.any && came_before(calendar, zone, at_s, offset_s))) {
            at_s++;
        } else {
            return at_s;
        }
    }
    return 0;
}

/* Samples each hour of a week, because a schedule may leave out nights or weekends. */
int64_t
calendar_longest_gap_s(const char *schedule, int64_t now_s)
{
    enum { HOUR_S = 3600, WEEK_S = 7 * 24 * HOUR_S };
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc();
    g_autoptr(Calendar) calendar = calendar_parse(schedule, NULL);
    int64_t gap_s = 0;

    for (int64_t at_s = now_s; calendar != NULL && at_s < now_s + WEEK_S;) {
        int64_t first_s = calendar_next(calendar, at_s, utc);
        int64_t second_s = first_s > 0 ? calendar_next(calendar, first_s, utc) : 0;

        if (second_s == 0) {
            return G_MAXINT32;
        }
        gap_s = MAX(gap_s, MAX(first_s - at_s, second_s - first_s));
        at_s = MAX(at_s + HOUR_S, first_s);
    }
    return gap_s;
}

bool
calendar_check(const char *text, GError **error)
{
    g_autoptr(Calendar) calendar = calendar_parse(text, error);

    return calendar != nullptr
           && (calendar_has_date(calendar)
               || q_set_error(error, Q_ERROR_INVALID, "that date does not exist"));
}
