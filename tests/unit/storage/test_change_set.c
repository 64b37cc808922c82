#include "storage/core/change_set.h"

static void
assert_covers(const GArray *outer, const GArray *inner)
{
    g_autoptr(GArray) rest = q_ranges_subtract(inner, outer);

    g_assert_cmpuint(rest->len, ==, 0);
}

static void
test_bounded(void)
{
    const uint64_t large_bytes = (uint64_t)1 << 40;
    g_auto(ChangeSet) changes = change_set_new();
    g_autoptr(GArray) written = q_ranges_new(), holes = q_ranges_new();
    g_autoptr(GRand) dice = g_rand_new_with_seed(1);
    uint64_t at = large_bytes;

    change_set_add_hole(&changes, 0, large_bytes);
    q_ranges_add(holes, 0, large_bytes);
    for (int i = 0; i < 5 * CHANGE_SET_RANGES_MAX; i++) {
        uint64_t length = (uint64_t)512 << g_rand_int_range(dice, 0, 12);
        bool is_hole = g_rand_boolean(dice);

        at += (uint64_t)512 << g_rand_int_range(dice, 0, 16);
        (is_hole ? change_set_add_hole : change_set_add_written)(&changes, at, length);
        q_ranges_add(is_hole ? holes : written, at, at + length);
        at += length;
        g_assert_cmpuint(MAX(changes.written->len, changes.holes->len), <=,
                         2 * (guint64)CHANGE_SET_RANGES_MAX);
    }
    change_set_finish(&changes, at);
    g_autoptr(GArray) all = q_ranges_union(changes.written, changes.holes);
    g_assert_cmpuint(MAX(changes.written->len, changes.holes->len), <=, CHANGE_SET_RANGES_MAX);
    g_assert_cmpuint(q_ranges_bytes(all), ==,
                     q_ranges_bytes(changes.written) + q_ranges_bytes(changes.holes));
    assert_covers(changes.written, written);
    assert_covers(all, holes);
    assert_covers(holes, changes.holes);
    g_assert_cmpuint(q_ranges_next(changes.holes, 0)->end, ==, large_bytes);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/change-set/bounded", test_bounded);
    return g_test_run();
}
