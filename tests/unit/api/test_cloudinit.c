#include <crypt.h>
#include <string.h>
#include "api/qemu/qemu_priv.h"

#define DOTS_22 "......................"
#define DOTS_43 DOTS_22 "....................."
#define DOTS_86 DOTS_43 DOTS_43

/* What somebody else has hashed is the guest's business. */
static void
test_hashes(void)
{
    static const char *const cases[] = {
        "$6$salt$" DOTS_86, "$6$rounds=5000$salt$" DOTS_86, "$5$salt$" DOTS_43,
        "$1$salt$" DOTS_22, "$y$j9T$abcdefgh$" DOTS_43,     "$2b$05$" DOTS_43 "..........",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *told = qemu_hash_password(cases[i], "l26");
        g_assert_cmpstr(told, ==, cases[i]);
    }
}

/* Whoever chooses a password that begins with "$" logs in with it, and nobody reads it. */
static void
test_passwords(void)
{
    static const char *const cases[] = {
        "secret",           "$ecret", "$6$ecret", "$6$salt$short", "$1$salt$" DOTS_22 "x",
        "$9$salt$" DOTS_86, "$",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        struct crypt_data data = { 0 };
        g_autofree char *told = qemu_hash_password(cases[i], "l26");
        g_test_message("%s", cases[i]);
        g_assert_true(g_str_has_prefix(told, "$6$"));
        g_assert_cmpstr(told, !=, cases[i]);
        g_assert_cmpstr(crypt_r(cases[i], told, &data), ==, told);
    }
    g_autofree char *windows = qemu_hash_password("$ecret", "win11");
    g_assert_cmpstr(windows, ==, "$ecret");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cloudinit/hashes", test_hashes);
    g_test_add_func("/cloudinit/passwords", test_passwords);
    return g_test_run();
}
