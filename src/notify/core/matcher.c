#include "notify/core/matcher.h"
#include <string.h>
#include "base/section_repeat.h"

enum { DAY_MINUTES = 24 * 60, WEEK_DAYS = 7, ALL_DAYS = (1 << WEEK_DAYS) - 1 };

typedef enum { ENTRY_INVALID = -1, ENTRY_NO, ENTRY_YES } EntryResult;

static EntryResult
invalid(GError **error, const char *expected)
{
    q_set_error(error, Q_ERROR_INVALID, "expected %s", expected);
    return ENTRY_INVALID;
}

static EntryResult
match_severity(const char *entry, const NotifyEvent *event, GTimeZone *zone, GError **error)
{
    g_auto(GStrv) names = g_strsplit(entry, ",", -1);
    bool found = false;

    for (char **name = names; *name != NULL; name++) {
        NotifySeverity severity;

        if (!notify_severity_parse(g_strstrip(*name), &severity)) {
            return invalid(error,
                           "a comma-separated list of info, notice, warning, error, unknown");
        }
        found = found || severity == event->severity;
    }
    return found;
}

static EntryResult
match_regex(const char *pattern, const char *value, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GRegex) regex = g_regex_new(pattern, 0, 0, &cause);

    if (regex == NULL) {
        q_wrap_error(error, cause, Q_ERROR_INVALID, "%s", cause->message);
        return ENTRY_INVALID;
    }
    return value != NULL && g_regex_match(regex, value, 0, NULL);
}

static EntryResult
match_field(const char *entry, const NotifyEvent *event, GTimeZone *zone, GError **error)
{
    bool is_regex = g_str_has_prefix(entry, "regex:");
    const char *start =
        is_regex || g_str_has_prefix(entry, "exact:") ? strchr(entry, ':') + 1 : entry;
    size_t length = strspn(start, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-.");

    if (length == 0 || start[length] != '=' || start[length + 1] == '\0') {
        return invalid(error, "exact:FIELD=VALUE[,VALUE...] or regex:FIELD=EXPRESSION");
    }
    g_autofree char *name = g_strndup(start, length);
    const char *value = notify_event_field(event, name);
    if (is_regex) {
        return match_regex(start + length + 1, value, error);
    }
    g_auto(GStrv) choices = g_strsplit(start + length + 1, ",", -1);
    for (char **choice = choices; *choice != NULL; choice++) {
        if (g_strcmp0(g_strstrip(*choice), value) == 0) {
            return ENTRY_YES;
        }
    }
    return ENTRY_NO;
}

/* Returns: 0 for Monday to 6 for Sunday, or -1 */
static int
parse_day(const char *text)
{
    static const char *const days[] = { "monday", "tuesday",  "wednesday", "thursday",
                                        "friday", "saturday", "sunday" };

    for (int i = 0; i < WEEK_DAYS; i++) {
        if (g_ascii_strcasecmp(text, days[i]) == 0
            || (strlen(text) == 3 && g_ascii_strncasecmp(text, days[i], 3) == 0)) {
            return i;
        }
    }
    return -1;
}

/* "sun,tue-wed", "mon..fri". Returns: a bit for each day, or 0 if @text is invalid */
static unsigned
parse_days(const char *text)
{
    g_auto(GStrv) ranges = g_strsplit(text, ",", -1);
    unsigned days = 0;

    for (char **range = ranges; *range != NULL; range++) {
        g_auto(GStrv) ends = g_strsplit(*range, strstr(*range, "..") != NULL ? ".." : "-", 2);
        int first = ends[0] != NULL ? parse_day(g_strstrip(ends[0])) : -1;
        int last = first >= 0 && ends[1] != NULL ? parse_day(g_strstrip(ends[1])) : first;

        if (last < 0) {
            return 0;
        }
        for (int day = first; day != last; day = (day + 1) % WEEK_DAYS) {
            days |= 1U << day;
        }
        days |= 1U << last;
    }
    return days;
}

/* "9", "17:30". Returns: minutes since midnight, or -1 */
static int
parse_time(const char *text)
{
    g_auto(GStrv) parts = g_strsplit(text, ":", 2);
    guint64 hour = 0, minute = 0;

    if (parts[0] == NULL || !g_ascii_string_to_unsigned(parts[0], 10, 0, 24, &hour, NULL)
        || (parts[1] != NULL && !g_ascii_string_to_unsigned(parts[1], 10, 0, 59, &minute, NULL))) {
        return -1;
    }
    return hour * 60 + minute <= DAY_MINUTES ? (int)(hour * 60 + minute) : -1;
}

static EntryResult
match_calendar(const char *entry, const NotifyEvent *event, GTimeZone *zone, GError **error)
{
    size_t length = strcspn(entry, G_CSET_DIGITS);
    g_autofree char *day_text = g_strndup(entry, length);
    g_auto(GStrv) ends = g_strsplit(entry + length, "-", 2);
    unsigned days = length > 0 ? parse_days(day_text) : ALL_DAYS;
    int start = ends[0] != NULL ? parse_time(g_strstrip(ends[0])) : -1;
    int end = start >= 0 && ends[1] != NULL ? parse_time(g_strstrip(ends[1])) : -1;

    if (days == 0 || end < 0) {
        return invalid(error, "[WEEKDAYS] H[:MM]-H[:MM], such as 'mon-fri 9-17:30'");
    }
    if (end <= start) {
        return invalid(error, "an end after the start; across midnight, use two entries");
    }
    g_autoptr(GDateTime) utc = g_date_time_new_from_unix_utc(event->time_ms / 1000);
    g_autoptr(GDateTime) local = utc != NULL ? g_date_time_to_timezone(utc, zone) : NULL;
    if (local == NULL) {
        return ENTRY_NO;
    }
    int minute = g_date_time_get_hour(local) * 60 + g_date_time_get_minute(local);
    return (days >> (g_date_time_get_day_of_week(local) - 1) & 1) != 0 && minute >= start
           && minute < end;
}

static const struct {
    const char *key;
    EntryResult (*match)(const char *entry, const NotifyEvent *event, GTimeZone *zone,
                         GError **error);
} lists[] = {
    { "match-severity", match_severity },
    { "match-field", match_field },
    { "match-calendar", match_calendar },
};

bool
notify_matcher_check_entry(const char *key, const char *entry, GError **error)
{
    g_autoptr(NotifyEvent) event = notify_event_new(NULL, NULL, NOTIFY_INFO, "", "");
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();

    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        if (strcmp(lists[i].key, key) == 0) {
            return lists[i].match(entry, event, zone, error) != ENTRY_INVALID;
        }
    }
    g_assert_not_reached();
}

bool
notify_matcher_matches(const QSection *matcher, const NotifyEvent *event, GTimeZone *zone,
                       GError **error)
{
    int entries = 0, matches = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        g_auto(GStrv) list = q_section_get_all(matcher, lists[i].key);

        for (char **entry = list; *entry != NULL; entry++) {
            EntryResult result = lists[i].match(*entry, event, zone, error);

            if (result == ENTRY_INVALID) {
                q_prefix_error(error, "matcher '%s': %s '%s': ", q_section_id(matcher),
                               lists[i].key, *entry);
                return true;
            }
            entries++;
            matches += result == ENTRY_YES;
        }
    }
    bool any = strcmp(q_section_get(matcher, "mode", "all"), "any") == 0;
    bool matched = any ? matches > 0 : matches == entries;
    return entries == 0 || matched != q_section_get_bool(matcher, "invert-match", false);
}
