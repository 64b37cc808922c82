#include "ops/bandwidth.h"

static void
test_set(void)
{
    static const struct {
        const char *text, *operation;
        int64_t kib_s;
    } cases[] = {
        { NULL, "move", -1 },
        { "", "move", -1 },
        { "clone=10", "move", -1 },
        { "move=10,default=20", "move", 10 },
        { "default=20,move=10", "clone", 20 },
        { "move=0,default=20", "move", 0 }, /* no limit for this one */
        { "move=0.5", "move", 1 },
        { "migration=1e6", "migration", 1000000 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s of '%s'", cases[i].operation, cases[i].text);
        g_assert_cmpint(bandwidth_parse(cases[i].text, cases[i].operation), ==, cases[i].kib_s);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/api/bandwidth/set", test_set);
    return g_test_run();
}
