#include "replication/replica/copy_list.h"

/* The VM's node has begun branch 20 from 10.3.0.p. */
static const struct {
    const char *own, *other, *states;
    bool fault, offline, in_sync, doubt;
} cases[] = {
    { "20.5.0.w", "20.5.0.p", "current older" },
    { "20.5.0.w", "10.3.0.p", "current older" },
    { "20.5.0.w", "10.3.0.w", "current diverged" },
    { "20.5.0.w", "", "current unknown" },
    { "20.5.2.w", "20.5.1.m", "current current", .in_sync = true },
    { "20.0.0.f", "20.0.0.f", "current current" },
    { "20.0.0.f", "20.0.0.f", "current unknown", .doubt = true },
    /* The owner's report is late. */
    { "20.5.0.w", "20.6.0.p", "current older" },
    { "20.5.0.w", "20.0.0.f", "current current" },
    { "10.3.0.p", "10.3.0.p", "current older" },
    /* The owner was restored from an image, or has lost its disks. */
    { "20.5.0.w", "20.6.0.p", "current newer", .offline = true },
    { "20.5.0.w", "20.6.0.p", "older newer", .fault = true },
    { "10.3.0.p", "20.5.1.m", "older newer", .fault = true, .in_sync = true },
    { "", "20.6.0.p", "unknown older", .fault = true },
    { "", "20.5.1.m", "unknown current", .fault = true, .in_sync = true },
};

static void
test_relations(void)
{
    g_autoptr(DataHistory) history = data_history_parse(NULL);
    char node[] = "a", problem[] = "problem";

    data_history_reserve(history, (DataPosition){ 0 }, NULL, 10);
    g_assert_true(data_history_activate(history, 10, "b", "boot"));
    data_history_reserve(history, data_position_parse("10.3.0.p"), NULL, 20);
    g_assert_true(data_history_activate(history, 20, node, "boot"));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Copy own = { COPY_OWN, node, true, .position = data_position_parse(cases[i].own),
                     .problem = cases[i].fault ? problem : NULL };
        Copy other = { COPY_REPLICA, .online = !cases[i].offline, .in_sync = cases[i].in_sync,
                       .position = data_position_parse(cases[i].other),
                       .problem = cases[i].doubt ? problem : NULL };
        g_autoptr(GPtrArray) copies = g_ptr_array_new();

        g_test_message("case %zu", i);
        g_ptr_array_add(copies, &own);
        g_ptr_array_add(copies, &other);
        copy_list_relate(copies, history);
        g_autofree char *states =
            g_strjoin(" ", copy_state_name(&own), copy_state_name(&other), NULL);
        g_assert_cmpstr(states, ==, cases[i].states);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/copy-list/relations", test_relations);
    return g_test_run();
}
