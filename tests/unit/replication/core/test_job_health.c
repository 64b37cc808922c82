#include "replication/core/job_health.h"

#define COMPLETE "'time':1000,'max_loss':60"

/* The last run began at 1000 and ended at 1002. Branch 20 began from 10.3.0.p. */
static const struct {
    const char *row;
    int64_t now_s;
    const char *problem; /* a pattern */
    const char *session;
    int64_t max_loss_s;
    bool offline;
} cases[] = {
    { COMPLETE, 1060, NULL },
    { COMPLETE, 1002, "node 'b' is offline", .offline = true },
    { NULL, 1003, NULL },
    { NULL, 1008, "node 'b' reports no replica" },
    { NULL, 900, "node 'b' reports no replica" },
    { "'why':'not yet'", 1003, NULL },
    { "'why':'not yet'", 1008, "*: not yet" },
    { "'partial_time':900,'why':'lacks a disk'", 1003, NULL },
    { "'partial_time':1000,'why':'lacks a disk'", 1003, "*: lacks a disk" },
    { COMPLETE ",'doubt':'missing'", 1003, "*: missing" },
    { COMPLETE ",'outdated':'the resize'", 1010, "*predates the resize" },
    { COMPLETE, 1061, "*older than the allowed 60 s" },
    { COMPLETE, 1011, "*older than the allowed 10 s", .max_loss_s = 10 },
    { COMPLETE, 9000, NULL, .max_loss_s = -1 },
    { COMPLETE ",'position':'20.0.0.f'", 9000, NULL },
    { COMPLETE ",'position':'10.3.0.p'", 1010, NULL },
    { COMPLETE ",'position':'10.4.0.p'", 1010, "*diverged*" },
    { COMPLETE ",'session':'s'", 9000, NULL, "s" },
    { COMPLETE ",'session':'s','doubt':'missing'", 1003, "*: missing", "s" },
    { COMPLETE ",'session':'r'", 1003, NULL, "s" },
    { COMPLETE ",'session':'r'", 1008, "*not the one that was in sync", "s" },
};

static void
test_problems(void)
{
    g_autoptr(DataHistory) history = data_history_parse(NULL);

    data_history_reserve(history, (DataPosition){ 0 }, NULL, 10);
    g_assert_true(data_history_activate(history, 10, "a", "boot"));
    data_history_reserve(history, data_position_parse("10.3.0.p"), NULL, 20);
    g_assert_true(data_history_activate(history, 20, "a", "boot"));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdelimit(g_strconcat("{", cases[i].row, "}", NULL), "'", '"');
        g_autoptr(JsonObject) row =
            cases[i].row != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
        g_autofree char *problem = job_health_problem(
            &(JobEvidence){ "b", !cases[i].offline, row, history, cases[i].session, 1000, 1002,
                            cases[i].max_loss_s, cases[i].now_s });

        g_test_message("case %zu: %s", i, problem != NULL ? problem : "OK");
        g_assert_true(cases[i].problem == NULL
                          ? problem == NULL
                          : problem != NULL && g_pattern_match_simple(cases[i].problem, problem));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/job-health/problems", test_problems);
    return g_test_run();
}
