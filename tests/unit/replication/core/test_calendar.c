#include "replication/core/calendar.h"

#define REFERENCE_S 1772226450 /* Fri 2026-02-27 21:07:30 UTC */

typedef struct {
    const char *event;
    int64_t after_s;
    const char *next; /* UTC; NULL: never */
} Case;

static void
test_next(void)
{
    static const Case cases[] = {
        { "*", REFERENCE_S, "2026-02-27 21:08:00" },
        { "minutely", REFERENCE_S, "2026-02-27 21:08:00" },
        { "*/5", REFERENCE_S, "2026-02-27 21:10:00" },
        { "0/5", REFERENCE_S, "2026-02-27 21:10:00" },
        { "*/15", REFERENCE_S, "2026-02-27 21:15:00" },
        { "7,22,37", REFERENCE_S, "2026-02-27 21:22:00" },
        { "30/10", REFERENCE_S, "2026-02-27 21:30:00" },
        { "0..3", REFERENCE_S, "2026-02-27 22:00:00" },
        { "10..40/10", REFERENCE_S, "2026-02-27 21:10:00" },
        { "8:00", REFERENCE_S, "2026-02-28 08:00:00" },
        { "8:00/15", REFERENCE_S, "2026-02-28 08:00:00" },
        { "*/2:30", REFERENCE_S, "2026-02-27 22:30:00" },
        { "8..17:0/15", REFERENCE_S, "2026-02-28 08:00:00" },
        { "22", REFERENCE_S, "2026-02-27 21:22:00" },
        { "*:22", REFERENCE_S, "2026-02-27 21:22:00" },
        { "22:0", REFERENCE_S, "2026-02-27 22:00:00" },
        { "22:00:00 UTC", REFERENCE_S, "2026-02-27 22:00:00" },
        { "hourly", REFERENCE_S, "2026-02-27 22:00:00" },
        { "daily", REFERENCE_S, "2026-02-28 00:00:00" },
        { "weekly", REFERENCE_S, "2026-03-02 00:00:00" },
        { "monthly", REFERENCE_S, "2026-03-01 00:00:00" },
        { "quarterly", REFERENCE_S, "2026-04-01 00:00:00" },
        { "semi-annually", REFERENCE_S, "2026-07-01 00:00:00" },
        { "semiannually UTC", REFERENCE_S, "2026-07-01 00:00:00" },
        { "yearly", REFERENCE_S, "2027-01-01 00:00:00" },
        { "mon..fri 8..17,22:0/15", REFERENCE_S, "2026-02-27 22:00:00" },
        { "fri 12..13:5/20", REFERENCE_S, "2026-03-06 12:05:00" },
        { "12/2:5", REFERENCE_S, "2026-02-27 22:05:00" },
        { "mon,tue..wed,fri 22:0", REFERENCE_S, "2026-02-27 22:00:00" },
        { "sat..sun", REFERENCE_S, "2026-02-28 00:00:00" },
        { "fri..mon", REFERENCE_S, "2026-02-28 00:00:00" },
        { "SUNDAY 3:15", REFERENCE_S, "2026-03-01 03:15:00" },
        { "mon..wed 30/10", REFERENCE_S, "2026-03-02 00:30:00" },
        { "*-05", REFERENCE_S, "2026-03-05 00:00:00" },
        { "*-31", REFERENCE_S, "2026-03-31 00:00:00" },
        { "02-29", REFERENCE_S, "2028-02-29 00:00:00" },
        { "sat *-1..7 15:00", REFERENCE_S, "2026-03-07 15:00:00" },
        { "2026,2028-12-24 18:00:30", REFERENCE_S, "2026-12-24 18:00:30" },
        { "*-*-* *:*:0/10", REFERENCE_S, "2026-02-27 21:07:40" },
        { "2015-10-21", REFERENCE_S, NULL },
        { "2099-1-1 2:30", REFERENCE_S, "2099-01-01 02:30:00" },
        { "2199-12-31 23:59", REFERENCE_S, "2199-12-31 23:59:00" },
        { "*/15", 1772229600, "2026-02-27 22:15:00" },
        { "22:00", 1772229599, "2026-02-27 22:00:00" },
        { "22:00", 1772229600, "2026-02-28 22:00:00" },
        { "*/15", 0, "1970-01-01 00:15:00" },
        { "5,10:4,8", 0, "1970-01-01 05:04:00" },
        { "6,4..10:23,5/5", 0, "1970-01-01 04:05:00" },
        { "*/0:*/00", REFERENCE_S, "2026-02-28 00:00:00" },
        { "7/0", REFERENCE_S, "2026-02-27 22:07:00" },
    };
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(Calendar) calendar = calendar_parse(cases[i].event, &error);

        g_test_message("%s", cases[i].event);
        g_assert_no_error(error);
        int64_t next_s = calendar_next(calendar, cases[i].after_s, utc);
        g_autoptr(GDateTime) time = g_date_time_new_from_unix_utc(next_s);
        g_autofree char *text = g_date_time_format(time, "%Y-%m-%d %H:%M:%S");
        g_assert_cmpstr(next_s != 0 ? text : NULL, ==, cases[i].next);
    }
}

/* Nights in which the clocks change. */
static void
test_summer_time(void)
{
    static const struct {
        const char *event;
        int64_t after_s, next_s;
    } cases[] = {
        { "02:30", 1774661400, 1774746000 }, /* skipped: at 03:00 */
        { "02:30", 1774746000, 1774830600 },    { "sat 02:30", 1774661400, 1775262600 },
        { "02:30", 1792801800, 1792888200 }, /* twice: the first */
        { "*/30", 1774744200, 1774746000 },     { "daily", 1774652400, 1774738800 },
        { "mon..fri", 1540677600, 1540767600 }, { "mon..fri UTC", 1540677600, 1540771200 },
        { "*/15", 1792889100, 1792890000 },     { "02:30", 1792888200, 1792978200 },
    };
    g_autoptr(GTimeZone) vienna = g_time_zone_new_identifier("Europe/Vienna");

    if (vienna == NULL) {
        g_test_skip("no time zone data");
        return;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(Calendar) calendar = calendar_parse(cases[i].event, NULL);

        g_test_message("%s after %" G_GINT64_FORMAT, cases[i].event, cases[i].after_s);
        g_assert_cmpint(calendar_next(calendar, cases[i].after_s, vienna), ==, cases[i].next_s);
    }
}

static void
test_refused(void)
{
    static const char *const cases[] = { "",        " ",       "61",         "*/61",      "0..80",
                                         "5..3",    "24:00",   "*/24:0",     "10:60",     "mon 0 0",
                                         "foo",     "Daily",   "mon-fri",    "8:00-9:00", "UTC",
                                         "*/60",    "*-00",    "13-01",      "1,,2",      "1:2:3:4",
                                         "0:0 mon", "daily 5", "99999999999" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(Calendar) calendar = calendar_parse(cases[i], &error);

        g_test_message("'%s'", cases[i]);
        g_assert_null(calendar);
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

static void
test_has_date(void)
{
    static const struct {
        const char *text;
        bool has_date;
    } cases[] = { { "*-02-30", false },        { "2027-02-29", false }, { "mon 2030-01-01", false },
                  { "*-4,6-31 12:00", false }, { "sun *-02-29", true }, { "daily UTC", true } };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].text);
        g_autoptr(Calendar) calendar = calendar_parse(cases[i].text, NULL);
        g_assert_cmpint(calendar_has_date(calendar), ==, cases[i].has_date);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/calendar/next", test_next);
    g_test_add_func("/calendar/summer-time", test_summer_time);
    g_test_add_func("/calendar/refused", test_refused);
    g_test_add_func("/calendar/has-date", test_has_date);
    return g_test_run();
}
