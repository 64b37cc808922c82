#include "base/numbers.h"

static void
test_compare(void)
{
    g_assert_cmpint(q_compare_u32(&(uint32_t){ 0 }, &(uint32_t){ UINT32_MAX }), <, 0);
    g_assert_cmpint(q_compare_u64(&(uint64_t){ UINT64_MAX }, &(uint64_t){ 0 }), >, 0);
    g_assert_cmpint(q_compare_i64(&(int64_t){ INT64_MIN }, &(int64_t){ 1 }), <, 0);
    g_assert_cmpint(q_compare_i64(&(int64_t){ 7 }, &(int64_t){ 7 }), ==, 0);
}

static void
test_read(void)
{
    static const uint8_t bytes[] = { 0xff, 2, 3, 4, 5, 6, 7, 8 };
    g_autoptr(GArray) ids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    g_assert_cmphex(q_big_endian(bytes, 2), ==, 0xff02);
    g_assert_cmphex(q_big_endian(bytes, 8), ==, 0xff02030405060708);
    g_array_append_vals(ids, (uint32_t[]){ 100, 102 }, 2);
    g_assert_true(q_ids_contain(ids, 102));
    g_assert_false(q_ids_contain(ids, 101));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/numbers/compare", test_compare);
    g_test_add_func("/numbers/read", test_read);
    return g_test_run();
}
