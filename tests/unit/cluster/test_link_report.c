#include "cluster/link_report.h"

enum { NOW_S = 1790000000 };

static char *
report(void)
{
    static const LinkPeer peers[] = { { .id = 2, .connected = { true, false }, .links = 3 },
                                      { .id = 3, .links = 3, .is_passive = true },
                                      { .id = 4 } };
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(LinkPeer));

    g_array_append_vals(all, peers, G_N_ELEMENTS(peers));
    return link_report_text("node1", all, 1, NOW_S);
}

static void
test_told(void)
{
    g_autofree char *text = report();
    g_autoptr(JsonObject) state = link_report_parse(text, NOW_S + LINK_REPORT_GOOD_S);

    g_assert_cmpint(link_report_link(state, 2, 0), ==, LINK_UP);
    g_assert_cmpint(link_report_link(state, 2, 1), ==, LINK_DOWN);
    g_assert_cmpint(link_report_link(state, 3, 0), ==, LINK_DOWN);
    g_assert_cmpint(link_report_link(state, 4, 0), ==, LINK_UNKNOWN);
    g_assert_cmpint(link_report_link(state, 5, 0), ==, LINK_UNKNOWN);
    g_assert_false(link_report_flaps(state, 0));
    g_assert_true(link_report_flaps(state, 1));
    g_assert_true(link_report_is_passive(state));
    g_assert_false(link_report_is_passive(NULL));
}

static void
test_not_believed(void)
{
    static const char *const odd[] = { NULL, "", "[]", "{}", "{\"time\":1790000000,\"state\":7}" };
    g_autofree char *text = report();

    for (size_t i = 0; i < G_N_ELEMENTS(odd); i++) {
        g_assert_null(link_report_parse(odd[i], NOW_S));
    }
    g_assert_null(link_report_parse(text, NOW_S + LINK_REPORT_GOOD_S + 1));
    g_assert_null(link_report_parse(text, NOW_S - LINK_REPORT_GOOD_S - 1));
    g_assert_cmpint(link_report_link(NULL, 2, 0), ==, LINK_UNKNOWN);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/link-report/told", test_told);
    g_test_add_func("/link-report/not-believed", test_not_believed);
    return g_test_run();
}
