#include "setup/files.h"

#define MIRROR "deb http://deb.debian.org/debian/ trixie main"
#define STANZA                                                                                     \
    "Types: deb deb-src\nURIs: mirror+file:///etc/apt/mirrors/debian.list\nSuites: trixie\n"
#define KEY "Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg\n"

static void
test_hosts(void)
{
    static const char *const cases[][2] = {
        { "", "192.0.2.1 n1\n" },
        { "127.0.1.1\tn1.lan\tn1\n", "# 127.0.1.1\tn1.lan\tn1\n192.0.2.1 n1.lan n1\n" },
        { "127.0.0.1 localhost N1 # mine\r\n::1 n1 n10",
          "127.0.0.1 localhost # mine\r\n::1 n10\n192.0.2.1 n1\n" },
        { "192.0.2.9 n1\n 192.0.2.1 n1\n", "# 192.0.2.9 n1\n 192.0.2.1 n1\n" },
        { "192.0.2.1 n1.lan n1\n10.0.0.1 n1.san\n2001:db8::1 n1\n#127.0.1.1 n1", NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *once = setup_edit_hosts(cases[i][0], "n1", "192.0.2.1");
        g_autofree char *twice = setup_edit_hosts(once, "n1", "192.0.2.1");
        g_assert_cmpstr(once, ==, cases[i][cases[i][1] != NULL]);
        g_assert_cmpstr(twice, ==, once);
    }
}

static void
test_sources(void)
{
    static const struct {
        bool is_deb822, has_mirror;
        const char *before, *after;
    } cases[] = {
        { false, false, "deb cdrom:[Debian 13]/ trixie contrib main\n",
          "# deb cdrom:[Debian 13]/ trixie contrib main\n" },
        { false, true, MIRROR " # no contrib \xe4\r\n", MIRROR " contrib # no contrib \xe4\r\n" },
        { false, true, MIRROR " contrib" },
        { false, false,
          "#" MIRROR "\ndeb [signed-by=/k.gpg] https://example.org/debian trixie main\n" },
        { false, false,
          "deb http://security.debian.org/debian-security trixie-security main contrib" },
        { true, true, STANZA "Components: main\n" KEY "\n" STANZA "components:\n main\n",
          STANZA "Components: main contrib\n" KEY "\n" STANZA "components: contrib\n main\n" },
        { true, false, STANZA "Components: main\nEnabled: no\n" },
        { true, false, "Types: deb\nURIs: cdrom:[Debian]/\n",
          "# Types: deb\n# URIs: cdrom:[Debian]/\n" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        SetupSources sources = { .add_contrib = true };
        g_autofree char *once = setup_edit_sources(cases[i].before, cases[i].is_deb822, &sources);
        g_autofree char *twice = setup_edit_sources(once, cases[i].is_deb822, &sources);
        g_assert_cmpstr(once, ==, cases[i].after != NULL ? cases[i].after : cases[i].before);
        g_assert_cmpstr(twice, ==, once);
        g_assert_cmpint(sources.has_mirror, ==, cases[i].has_mirror);
    }
    g_autofree char *unasked = setup_edit_sources(MIRROR, false, &(SetupSources){ 0 });
    g_assert_cmpstr(unasked, ==, MIRROR);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/setup/files/hosts", test_hosts);
    g_test_add_func("/setup/files/sources", test_sources);
    return g_test_run();
}
