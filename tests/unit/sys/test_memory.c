#include <glib.h>
#include "sys/memory.h"

#define GIB ((int64_t)1 << 30)
#define MEMINFO "MemTotal:       16777216 kB\nMemFree: 1 kB\nMemAvailable:    1048576 kB\n"
#define ARC(size)                                                                                  \
    "13 1 0x01 123 33456 1 2\nname    type data\nc_min      4    1073741824\n"                     \
    "data_size      4    5\nsize       4    " size "\nl2_size    4    7\n"

static void
test_available(void)
{
    g_assert_cmpint(q_memory_available_from(MEMINFO, NULL), ==, GIB);
    g_assert_cmpint(q_memory_available_from(MEMINFO, ARC("9663676416")), ==, 9 * GIB);
    g_assert_cmpint(q_memory_available_from(MEMINFO, ARC("4096")), ==, GIB);
    g_assert_cmpint(q_memory_available_from(MEMINFO, ARC("99663676416")), ==, 16 * GIB);
    g_assert_cmpint(q_memory_available_from(NULL, NULL), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/memory/available", test_available);
    return g_test_run();
}
