#include "storage/core/snapshot.h"

/* Points are deleted without asking: nothing else may pass for one. */
static void
test_points(void)
{
    static const char *const others[] = { "", "__base__", "__replicate_mine",
                                          "a__replicate_100-0_1__", "__replicate_100-0_1__kept" };
    g_autofree char *name = storage_point_name("100-0", 1772226450);
    g_autofree char *job = storage_point_job(name);

    g_assert_cmpstr(name, ==, "__replicate_100-0_1772226450__");
    g_assert_cmpstr(job, ==, "100-0");
    for (size_t i = 0; i < G_N_ELEMENTS(others); i++) {
        g_test_message("'%s'", others[i]);
        g_assert_null(storage_point_job(others[i]));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/snapshot/points", test_points);
    return g_test_run();
}
