#include "base/ranges.h"

enum { SPAN = 64, ROUNDS = 2000 };

static uint64_t
mask_of(const GArray *ranges)
{
    uint64_t mask = 0;

    for (guint i = 0; i < ranges->len; i++) {
        const QRange *range = &g_array_index(ranges, QRange, i);

        g_assert_cmpuint(range->start, <, range->end);
        g_assert_true(i == 0 || range[-1].end < range->start);
        for (uint64_t at = range->start; at < range->end; at++) {
            mask |= (uint64_t)1 << at;
        }
    }
    return mask;
}

static GArray *
draw(uint64_t *mask)
{
    GArray *ranges = q_ranges_new();

    *mask = 0;
    for (int n = g_test_rand_int_range(0, 10); n > 0; n--) {
        int start = g_test_rand_int_range(0, SPAN), length = g_test_rand_int_range(0, 9);
        int end = MIN(start + length, SPAN);

        q_ranges_add(ranges, start, end);
        for (int at = start; at < end; at++) {
            *mask |= (uint64_t)1 << at;
        }
    }
    return ranges;
}

static void
test_agrees_with_bit_masks(void)
{
    for (int round = 0; round < ROUNDS; round++) {
        uint64_t mask_a, mask_b;
        g_autoptr(GArray) a = draw(&mask_a), b = draw(&mask_b);
        g_autoptr(GArray) all = q_ranges_union(a, b), rest = q_ranges_subtract(a, b);
        g_autoptr(JsonObject) object = json_object_new();
        q_ranges_put(object, "r", a);
        g_autoptr(GArray) parsed = q_ranges_get(object, "r", NULL);

        g_assert_cmphex(mask_of(a), ==, mask_a);
        g_assert_cmphex(mask_of(all), ==, mask_a | mask_b);
        g_assert_cmphex(mask_of(rest), ==, mask_a & ~mask_b);
        g_assert_cmphex(mask_of(parsed), ==, mask_a);
        g_assert_cmpuint(q_ranges_bytes(a), ==, (uint64_t)__builtin_popcountll(mask_a));
        q_ranges_coarsen(all, 4, 2);
        g_assert_cmpuint(all->len, <=, 2);
        g_assert_cmpuint(q_ranges_bytes(all) % 4, ==, 0);
        g_assert_cmphex((mask_a | mask_b) & ~mask_of(all), ==, 0);
    }
}

static void
test_scattered_blocks_are_compact(void)
{
    enum { COUNT = 250000, BLOCK = 65536 };
    g_autoptr(GArray) ranges = q_ranges_new();
    g_autoptr(JsonObject) object = json_object_new();

    for (uint64_t at = 0; ranges->len < COUNT;) { /* over about 8 TiB */
        at += (uint64_t)g_test_rand_int_range(2, 1024) * BLOCK;
        q_ranges_add(ranges, at, at + BLOCK);
    }
    q_ranges_put(object, "r", ranges);
    g_assert_cmpuint(strlen(q_json_string(object, "r", "")), <=, (size_t)4 * COUNT);
    g_autoptr(GArray) parsed = q_ranges_get(object, "r", NULL);
    g_assert_cmpmem(parsed->data, parsed->len * sizeof(QRange), ranges->data,
                    COUNT * sizeof(QRange));
}

static void
test_refuses_invalid_lists(void)
{
    static const char *const texts[] = { "{}",
                                         "{\"r\":[1]}",
                                         "{\"r\":\"AA==\"}",
                                         "{\"r\":\"AQE=\"}",
                                         "{\"r\":\"AQGA\"}",
                                         "{\"r\":\"AQEB!\"}",
                                         "{\"r\":\"Af///////////wEB\"}" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(JsonObject) object = q_json_parse_object(texts[i], -1, NULL);
        g_autoptr(GError) error = NULL;

        g_assert_null(q_ranges_get(object, "r", &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ranges/agrees-with-bit-masks", test_agrees_with_bit_masks);
    g_test_add_func("/ranges/refuses-invalid-lists", test_refuses_invalid_lists);
    g_test_add_func("/ranges/scattered-blocks-are-compact", test_scattered_blocks_are_compact);
    return g_test_run();
}
