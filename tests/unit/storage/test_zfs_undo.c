#include "storage/core/zfs_undo.h"

#define POINT "__replicate_100-0_2__"

static void
test_plan(void)
{
    /* A later snapshot that begins with '+' has other content than the one before it. */
    /* clang-format off */
    static const struct {
        const char *expected, *later;
        bool is_written;
        ZfsUndoWay way;
        const char *snapshot, *why;
    } cases[] = {
        { POINT,        "",                    false, ZFS_UNDO_NOTHING,    "base", "nothing has arrived" },
        { POINT,        "tool",                false, ZFS_UNDO_NOTHING,    "tool", "a snapshot during the stream" },
        { POINT,        "",                    true,  ZFS_UNDO_NOTHING,    "base", "an edit is not ours to undo" },
        { POINT,        "+" POINT,             false, ZFS_UNDO_ROLLBACK,   "base", "the usual case" },
        { "one " POINT, "a b +one c +" POINT,  false, ZFS_UNDO_WRITE_BACK, "b",    "a snapshot between two streams" },
        { POINT,        "a b +" POINT,         false, ZFS_UNDO_ROLLBACK,   "b",    "snapshots before the run stay" },
        { POINT,        "+" POINT " tool",     false, ZFS_UNDO_WRITE_BACK, "base", "and so do those after it" },
        { POINT,        "+" POINT,             true,  ZFS_UNDO_WRITE_BACK, "base", "an edit after the stream" },
        { "hourly",     "",                    true,  ZFS_UNDO_WRITE_BACK, "base", "what has arrived was pruned" },
        { "hourly",     "+tool",               false, ZFS_UNDO_WRITE_BACK, "base", "by a tool that rotates" },
        { "hourly",     "tool",                false, ZFS_UNDO_NOTHING,    "tool", "it has not arrived" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat("base ", cases[i].expected, NULL);
        g_auto(GStrv) names = g_strsplit(text, " ", -1);
        g_auto(GStrv) words = g_strsplit(cases[i].later, " ", -1);
        g_autoptr(GArray) later = g_array_new(FALSE, FALSE, sizeof(ZfsLater));

        for (guint k = 0; words[k] != NULL; k++) {
            ZfsLater one = { words[k] + (words[k][0] == '+'), k, words[k][0] == '+' };
            g_array_append_val(later, one);
        }
        g_test_message("%s", cases[i].why);
        ZfsUndo plan = zfs_undo_plan((const char *const *)names, later, cases[i].is_written);
        g_assert_cmpint(plan.way, ==, cases[i].way);
        g_assert_cmpstr(plan.snapshot, ==, cases[i].snapshot);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/zfs-undo/plan", test_plan);
    return g_test_run();
}
