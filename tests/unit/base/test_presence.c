#include "base/presence.h"

#define BOOTS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* The record of a node that saw a, b and c from 1000 to @until_s, as read after a power cut. */
static Presence *
after_power_cut(const char *voters, int64_t until_s)
{
    g_autoptr(Presence) presence = presence_new(voters, 900);

    presence_note(presence, BOOTS("a", "b", "c"), 1000, 0);
    presence_note(presence, BOOTS("a", "b", "c"), until_s, until_s - 1000);
    g_autofree char *text = presence_text(presence);
    Presence *stored = presence_parse(text);
    presence_resume(stored);
    return stored;
}

/* As another node reads the reports of @first and @second (nullable). */
static PresenceEnd
end_of(const char *boot, const Presence *first, const Presence *second)
{
    g_autoptr(GPtrArray) reports = g_ptr_array_new_with_free_func((GDestroyNotify)presence_free);
    g_autofree char *one = presence_report(first);
    g_autofree char *two = second != NULL ? presence_report(second) : NULL;

    g_ptr_array_add(reports, presence_parse(one));
    g_ptr_array_add(reports, presence_parse(two));
    return presence_end(reports, boot);
}

static void
test_blackout(void)
{
    g_autoptr(Presence) early = after_power_cut("v", 1100), late = after_power_cut("v", 2000);

    /* The clocks are wrong now, in both directions. */
    presence_note(early, BOOTS("b2", "c2"), 5, 0);
    presence_note(late, BOOTS("b2", "c2"), 999999, 0);
    PresenceEnd end = end_of("a", early, late);
    g_assert_cmpint(end.seen_s, ==, 2000 + PRESENCE_MARGIN_S);
    g_assert_cmpint(end.set_back_s, ==, 0);
    g_assert_cmpint(end_of("a", late, early).seen_s, ==, end.seen_s);
}

static void
test_no_evidence(void)
{
    g_autoptr(Presence) one = after_power_cut("v", 1100), other = after_power_cut("w", 1100);
    g_autoptr(Presence) fresh = presence_new("v", 5000), sees = after_power_cut("v", 1100);

    presence_note(sees, BOOTS("a"), 1200, 0);
    g_assert_cmpint(end_of("a", one, NULL).seen_s, ==, 0);
    g_assert_cmpint(end_of("a", one, other).seen_s, ==, 0);
    g_assert_cmpint(end_of("a", one, sees).seen_s, ==, 0);
    g_assert_cmpint(end_of("unseen", one, fresh).seen_s, ==, 0);
    g_assert_cmpint(end_of("a", one, fresh).seen_s, ==, 5000);
}

static void
test_clock_set_back(void)
{
    g_autoptr(Presence) presence = presence_new("v", 900);

    presence_note(presence, BOOTS("a", "b"), 5000, 0);
    g_assert_false(presence_note(presence, BOOTS("a", "b"), 1401, 1));
    g_assert_true(presence_note(presence, BOOTS("b"), 1500, 99));
    PresenceEnd end = end_of("a", presence, presence);
    g_assert_cmpint(end.seen_s, ==, 1500);
    g_assert_cmpint(end.set_back_s, ==, 3600);
    g_assert_cmpint(end.set_back_at_s, ==, 1401);
}

static void
test_forgotten_boots_stay_bounded(void)
{
    g_autoptr(Presence) stale = after_power_cut("v", 1100), busy = after_power_cut("v", 2000);

    for (int i = 0; i < PRESENCE_BOOTS_MAX; i++) {
        g_autofree char *boot = g_strdup_printf("%d", i);

        presence_note(busy, BOOTS(boot), 3000 + i, 1);
    }
    g_assert_cmpint(end_of("a", stale, busy).seen_s, ==, 2000 + PRESENCE_MARGIN_S);
}

static void
test_damaged(void)
{
    static const char *const cases[] = { NULL,
                                         "",
                                         "{",
                                         "{\"boots\":[]}",
                                         "{\"floor\":5}",
                                         "{\"floor\":5,\"boots\":[1]}",
                                         "{\"floor\":5,\"boots\":[{\"boot\":\"a\"}]}" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_null(presence_parse(cases[i]));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/presence/blackout", test_blackout);
    g_test_add_func("/presence/no-evidence", test_no_evidence);
    g_test_add_func("/presence/clock-set-back", test_clock_set_back);
    g_test_add_func("/presence/forgotten-boots", test_forgotten_boots_stay_bounded);
    g_test_add_func("/presence/damaged", test_damaged);
    return g_test_run();
}
