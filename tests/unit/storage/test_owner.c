#include "storage/core/owner.h"

static void
test_owner_in_log(void)
{
#define LINE "2026-02-01 00:00:00 INFO: backup owner: cluster "
    static const char *const logs[][2] = {
        { "", "unknown" },
        { LINE "ab, job night", "unknown" }, /* truncated */
        { "2026-02-01 00:00:00 INFO: VM Name: " LINE "ab, manual\n", "unknown" },
        { LINE "ab, manual\n" LINE "ab, job later\n", "manual" },
        { "first\n" LINE "ab, job manual\n", "job:manual" },
        { LINE "cd, job nightly\n", "cluster:cd" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(logs); i++) {
        StorageOwner owner = storage_owner_from_log(logs[i][0]);
        g_autofree char *text = storage_owner_text(&owner, "ab");

        g_assert_cmpstr(text, ==, logs[i][1]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/storage/owner/in-log", test_owner_in_log);
    return g_test_run();
}
