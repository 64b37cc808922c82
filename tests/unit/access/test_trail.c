#include <string.h>
#include "access/core/trail.h"

static void
test_shown(void)
{
    static const char *const cases[][2] = {
        { "", "" },
        { "two\nlines", "two lines" },
        { "http://ada:hush@host/a", "http://*@host/a" },
        { "http://hush@host", "http://*@host" },
        { "http://ada:hu@sh@host/a", "http://*@host/a" },
        { "http://ada:hu/sh@host/a", "http://*@host/a" },
        { "http://evil:80/@good/a", "http://evil:80/@good/a" },
        { "\"http://host/a?sig=hush\"", "\"http://host/a?*\"" },
        { "ada@pve?", "ada@pve?" },
        { "12345678901234567890123456789ä", "12345678901234567890123456789" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *shown = trail_shown(cases[i][0], 30);
        g_assert_cmpstr(shown, ==, cases[i][1]);
    }
}

static void
test_flood(void)
{
    static const char early[] = "{\"ok\":1,\"user\":\"root@pam\"}\n"
                                "{\"ok\":0,\"user\":\"ada@pve\"}\n"
                                "{\"ok\":1,\"user\":\"eve@pve\"}\n";
    g_autoptr(GString) records = g_string_new(early);

    for (int i = 0; i < 1000; i++) {
        g_string_append_printf(records, "{\"ok\":0,\"user\":\"eve@pve!t%d\"}\n", i);
    }
    g_autofree char *kept = trail_thin(records->str, 1000);
    g_assert_true(g_str_has_prefix(kept, early));
    g_assert_true(g_str_has_suffix(kept, "!t999\"}\n"));
    g_assert_cmpuint(strlen(kept), <=, 1000);
    g_assert_cmpuint(strlen(kept), >, 950);

    g_autoptr(GString) logins = g_string_new("{\"ok\":1,\"user\":\"ada@pve\"}\n");
    for (int i = 0; i < 1000; i++) {
        g_string_append(logins, "{\"login\":1,\"ok\":1,\"user\":\"ada@pve\"}\n");
    }
    g_autofree char *despite = trail_thin(logins->str, 1000);
    g_assert_true(g_str_has_prefix(despite, "{\"ok\":1,"));

    g_autofree char *all = trail_thin(early, 1000);
    g_assert_cmpstr(all, ==, early);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/trail/shown", test_shown);
    g_test_add_func("/trail/flood", test_flood);
    return g_test_run();
}
