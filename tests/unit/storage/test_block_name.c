#include "storage/core/block_name.h"

/* clang-format off */
static const struct {
    const char *text, *name, *base; /* name NULL: refused */
    uint32_t vmid;
    bool is_base;
} cases[] = {
    { "vm-100-disk-0",                   "vm-100-disk-0",    NULL,              100, false },
    { "base-100-disk-0",                 "base-100-disk-0",  NULL,              100, true },
    { "base-100-disk-0/vm-101-disk-3",   "vm-101-disk-3",    "base-100-disk-0", 101, false },
    { "vm-100-state-before_upgrade",     "vm-100-state-before_upgrade", NULL,   100, false },
    { "vm-99-disk-0" }, { "vm-100" }, { "vm-100-" }, { "root" }, { "vm-100-disk-0@x" }, { "" },
    { "vm-100-disk-0/vm-101-disk-0" }, { "../vm-100-disk-0" }, { "vm-100-disk 0" }, { "vm-100-a/b" },
};
/* clang-format on */

static void
test_parse(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(BlockName) name = { 0 };
        g_autoptr(GError) error = NULL;

        g_test_message("'%s'", cases[i].text);
        g_assert_cmpint(block_name_parse(cases[i].text, &name, &error), ==, cases[i].name != NULL);
        g_assert_cmpstr(name.name, ==, cases[i].name);
        g_assert_cmpstr(name.base, ==, cases[i].base);
        g_assert_cmpuint(name.vmid, ==, cases[i].vmid);
        g_assert_cmpint(name.is_base, ==, cases[i].is_base);
    }
}

static void
test_choose(void)
{
    static const char *const names[] = { "vm-100-disk-0", "base-100-disk-1", "vm-101-disk-2" };
    g_autoptr(GPtrArray) used = g_ptr_array_new();
    g_autoptr(GError) error = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_ptr_array_add(used, (gpointer)names[i]);
    }
    g_autofree char *free_one = block_name_choose(used, 100, NULL, &error);
    g_assert_cmpstr(free_one, ==, "vm-100-disk-2");
    g_autofree char *wanted = block_name_choose(used, 100, "vm-100-cloudinit", &error);
    g_assert_cmpstr(wanted, ==, "vm-100-cloudinit");
    g_autofree char *replica = block_name_choose(used, 100, "base-100-disk-0", &error);
    g_assert_cmpstr(replica, ==, "base-100-disk-0");
    g_assert_null(block_name_choose(used, 100, "vm-101-disk-9", &error)); /* another's */
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    g_assert_null(block_name_choose(used, 100, "vm-100-disk-0", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_EXISTS);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/block-name/parse", test_parse);
    g_test_add_func("/storage/block-name/choose", test_choose);
    return g_test_run();
}
