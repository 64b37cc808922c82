#include "storage/config/state.h"

static const char text[] =
    "{\"nas\":{\"state\":\"lost\",\"since\":1000,\"at\":5000,\"error\":\"connect 10.0.0.9:2049: "
    "timed out\"},\"local\":{\"state\":\"ok\",\"since\":900,\"at\":5000}}";

static void
test_check(void)
{
    g_autoptr(JsonObject) states = storage_states_parse(text, 5030);
    g_autoptr(GError) error = NULL;

    g_assert_nonnull(states);
    g_assert_true(storage_state_check(states, "node1", "local", NULL));
    g_assert_true(storage_state_check(states, "node1", "new", NULL));
    g_assert_true(storage_state_check(NULL, "node1", "nas", NULL));
    g_assert_false(storage_state_check(states, "node1", "nas", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_true(g_pattern_match_simple(
        "storage 'nas' on node 'node1' is lost since *: connect 10.0.0.9:2049: timed out",
        error->message));
}

/* A monitor that died must not keep a storage lost for ever. */
static void
test_stale(void)
{
    g_assert_null(storage_states_parse(text, 5061));
    g_assert_null(storage_states_parse("{}", 5000));
    g_assert_null(storage_states_parse("no json", 5000));
}

static void
test_lost(void)
{
    g_autofree char *now = storage_states_lost(text, 5030), *late = storage_states_lost(text, 5061);

    g_assert_cmpstr(now, ==, "nas!");
    g_assert_cmpstr(late, ==, "");
    g_autofree char *fresh =
        storage_states_lost("{\"nas\":{\"state\":\"lost\",\"since\":4971,\"at\":5000}}", 5030);
    g_assert_cmpstr(fresh, ==, "nas");
    g_autofree char *readable = storage_states_lost(
        "{\"nas\":{\"state\":\"lost\",\"read-only\":true,\"since\":4000,\"at\":5000}}", 5030);
    g_assert_cmpstr(readable, ==, "+nas!");
    g_assert_false(storage_states_name(readable, "nas"));
}

static void
test_name(void)
{
    g_assert_true(storage_states_name("nas", "nas"));
    g_assert_true(storage_states_name("a nas! z", "nas"));
    g_assert_true(storage_states_name("a nas! z", "z"));
    g_assert_false(storage_states_name("a nas! z", "na"));
    g_assert_false(storage_states_name("a nas! z", "nas2"));
    g_assert_false(storage_states_name("", "nas"));
    g_assert_false(storage_states_name(NULL, "nas"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/state/check", test_check);
    g_test_add_func("/storage/state/stale", test_stale);
    g_test_add_func("/storage/state/lost", test_lost);
    g_test_add_func("/storage/state/name", test_name);
    return g_test_run();
}
