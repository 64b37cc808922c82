#include "base/shared_record.h"

static void
test_parse(void)
{
    static const struct {
        const char *text;
        bool is_damaged;
        guint members;
    } cases[] = {
        { NULL, false, 0 },
        { "", true, 0 },
        { "[]", true, 0 },
        { "{\"jobs\":", true, 0 },
        { "{\"other\":1}", true, 0 },
        { "{\"jobs\":{},\"other\":1}", false, 2 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        bool is_damaged = !cases[i].is_damaged;

        g_test_message("case %zu", i);
        g_autoptr(JsonObject) record = shared_record_parse(cases[i].text, "jobs", &is_damaged);
        g_assert_cmpint(is_damaged, ==, cases[i].is_damaged);
        g_assert_cmpuint(json_object_get_size(record), ==, cases[i].members);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/base/shared-record/parse", test_parse);
    return g_test_run();
}
