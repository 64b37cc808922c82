#include "ha/planned_outage.h"
#include <glib.h>

static void
test_parse(void)
{
    g_assert_cmpint(planned_outage_parse("54 boot-2", "boot-2"), ==, 54);
    g_assert_cmpint(planned_outage_parse("54 boot-1", "boot-2"), ==, 0);
    g_assert_cmpint(planned_outage_parse("54 boot-1", NULL), ==, 0);
    g_assert_cmpint(planned_outage_parse("99999999999 b", "b"), ==, 3600);
    g_assert_cmpint(planned_outage_parse("", "b"), ==, 0);
    g_assert_cmpint(planned_outage_parse(NULL, "b"), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/planned-outage/parse", test_parse);
    return g_test_run();
}
