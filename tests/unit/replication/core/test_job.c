#include "replication/core/plan.h"

static const char file[] = "local: 0100-00\n"
                           "\tcomment R%C3%BCcklage%3A 10%25\n"
                           "\trate 12.5\n"
                           "\tsource node1\n"
                           "\ttarget node2\n"
                           "\n"
                           "local: 100-7\n"
                           "\ttarget node2\n"
                           "\n"
                           "local: 99-0\n"
                           "\ttarget node2\n"
                           "\n"
                           "local: 100-1\n"
                           "\tdisable\n"
                           "\tschedule *:*:0/10\n"
                           "\ttarget node3\n";

static GPtrArray *
read_jobs(void)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(file);

    return replication_jobs(config, NULL);
}

static void
test_file(void)
{
    g_autoptr(GPtrArray) jobs = read_jobs();

    g_assert_cmpuint(jobs->len, ==, 2); /* a second job to node2 and a guest 99 do not count */
    ReplicationJob *first = replication_jobs_find(jobs, "100-0");
    g_assert_nonnull(first);
    g_assert_cmpstr(first->comment, ==, "Rücklage: 10%");
    g_assert_cmpstr(first->schedule, ==, "*/15");
    g_assert_cmpfloat(first->rate_mb_s, ==, 12.5);
    g_assert_false(first->disabled);
    g_assert_true(replication_jobs_find(jobs, "100-1")->disabled);
    g_autofree char *encoded = replication_comment_encode(first->comment);
    g_assert_cmpstr(encoded, ==, "R%C3%BCcklage%3A 10%25");
}

/* A job whose schedule nobody understands still runs; what is no job is told. */
static void
test_wrong(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("local: 100-0\n\ttarget n2\n\tschedule now and then\n\trate 10,5\n\n"
                               "local: 101\n\ttarget n2\n\nlocal: 102-0\n\ttarget n2\n");
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) jobs = replication_jobs(config, warnings);

    g_assert_cmpuint(jobs->len, ==, 2);
    g_assert_cmpstr(replication_jobs_find(jobs, "100-0")->schedule, ==, REPLICATION_SCHEDULE);
    g_assert_cmpuint(warnings->len, ==, 3);
}

static void
test_state(void)
{
    ReplicationState before = { .last_try_s = 5,
                                .last_sync_s = 4,
                                .duration_s = 1.5,
                                .fail_count = 2,
                                .error = g_strdup("link down"),
                                .seq = 7,
                                .generation = g_strdup("abc"),
                                .sent_bytes = 1 << 20 };
    g_autofree char *text = replication_state_text(&before);
    g_auto(ReplicationState) after = { 0 }, damaged = { 0 };

    replication_state_read(text, &after);
    g_assert_cmpint(after.fail_count, ==, 2);
    g_assert_cmpstr(after.error, ==, "link down");
    g_assert_cmpfloat(after.duration_s, ==, 1.5);
    g_assert_cmpint(after.seq, ==, 7);
    replication_state_clear(&before);
    replication_state_read("{\"seq\":", &damaged);
    g_assert_cmpint(damaged.last_try_s, ==, 0);
}

/* What is not over may have gone wrong, and what is to come cannot have been. */
static void
test_odd_states(void)
{
    g_auto(ReplicationState) state = { .last_try_s = 2000, .last_iteration_s = 900, .pid = 7 };

    replication_state_check_clock(&state, 2000);
    g_assert_cmpint(state.last_try_s, ==, 2000);
    replication_state_check_clock(&state, 1000);
    g_assert_cmpint(state.last_try_s, ==, 0);
    g_assert_cmpint(state.last_iteration_s, ==, 900);
    replication_state_interrupt(&state);
    g_assert_cmpint(state.pid, ==, 0);
    g_assert_cmpint(state.fail_count, ==, 1);
    g_assert_nonnull(state.error);
}

static void
test_next(void)
{
    static const struct {
        const char *schedule;
        int64_t last_try_s;
        int fail_count;
        bool online;
        int64_t next_s;
    } cases[] = {
        { "*/15", 0, 0, true, 1 },           { "*/15", 0, 0, false, 0 },
        { "*/15", 900, 0, true, 1800 },      { "*/15", 900, 0, false, 1800 },
        { "*/15", 900, 1, true, 1200 },      { "*/15", 900, 3, true, 1800 },
        { "*/15", 900, 9, true, 2700 },      { "*/15", 900, 9, false, 0 },
        { "*:*:0/10", 900, 1, true, 920 },   { "*:*:0/10", 900, 4, true, 1060 },
        { "*:*:0/10", 900, 40, true, 1200 },
    };
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        ReplicationJob job = { .schedule = (char *)cases[i].schedule };
        ReplicationState state = { .last_try_s = cases[i].last_try_s,
                                   .fail_count = cases[i].fail_count };

        g_test_message("%zu: %s", i, cases[i].schedule);
        g_assert_cmpint(replication_next(&job, &state, cases[i].online, utc), ==, cases[i].next_s);
    }
    ReplicationJob gone = { .schedule = (char *)"*/15", .remove_job = (char *)"full" };
    g_assert_cmpint(replication_next(&gone, &(ReplicationState){ .last_try_s = 9 }, false, utc), ==,
                    1);
    ReplicationState failed = { .last_try_s = 9, .fail_count = 100 };
    g_assert_cmpint(replication_next(&gone, &failed, true, utc), ==, 9 + 32);
}

/* However often it runs, and through the state's file. */
static void
test_freeze(void)
{
    g_auto(ReplicationState) state = { 0 };
    int freezes = 0;

    for (int64_t now_s = 6000; now_s < 6000 + 5 * 60; now_s += 15) {
        if (replication_should_freeze(&state, now_s)) {
            state.last_freeze_s = now_s;
            freezes++;
        }
        state.last_sync_s = now_s;
        g_autofree char *text = replication_state_text(&state);
        replication_state_read(text, &state);
    }
    g_assert_cmpint(freezes, ==, 5);
}

/* Three scheduled runs may be missed, however far apart they are. */
static void
test_max_loss(void)
{
    enum { FRIDAY_17_45 = 1772214300 };
    static const struct {
        const char *schedule;
        int64_t copy_s, max_loss_s;
    } cases[] = {
        { "8..17:0/15", FRIDAY_17_45, 15 * 3600 }, /* nothing is missed all night long */
        { "8..17:0/15", FRIDAY_17_45 - 7200, 3600 },
        { "*/15", FRIDAY_17_45 + 5, 3600 - 5 },
        { "*:*:0/10", FRIDAY_17_45, 60 },
        { "2026-3-1..3", FRIDAY_17_45, -1 },
        { "", FRIDAY_17_45, 60 },
    };
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%zu: %s", i, cases[i].schedule);
        g_assert_cmpint(replication_max_loss_s(cases[i].schedule, cases[i].copy_s, utc), ==,
                        cases[i].max_loss_s);
    }
}

static void
test_mail(void)
{
    static const int told[] = { 1, 2, 3, 48, 96, 192, 384 }, silent[] = { 0, 4, 47, 49, 144, 150 };

    for (size_t i = 0; i < G_N_ELEMENTS(told); i++) {
        g_assert_true(replication_should_mail(told[i]));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(silent); i++) {
        g_assert_false(replication_should_mail(silent[i]));
    }
}

#define TO(vmid, target, whole)                                                                    \
    {                                                                                              \
        NULL, vmid, (char *)target, whole                                                          \
    }

static void
test_room(void)
{
    /* clang-format off */
    static const struct {
        ReplicationSlot running[4], run;
        int workers;
        bool room;
    } cases[] = {
        { { TO(1, "a", false) },                                       TO(1, "b", false),  4, false },
        { { TO(1, "a", true) },                                        TO(1, "b", false),  4, false },
        { { TO(1, "a", false) },                                       TO(2, "a", false),  4, true },
        { { TO(1, "a", false) },                                       TO(2, "b", false),  1, false },
        { { TO(1, "a", false), TO(2, "a", false) },                    TO(3, "a", false),  4, false },
        { { TO(1, "a", false), TO(2, "a", false) },                    TO(3, "b", false),  4, true },
        { { TO(1, "a", false), TO(2, "a", false) },                    TO(3, "a", true),   2, true },
        { { TO(1, "a", false), TO(2, "a", true) },                     TO(3, "a", false),  2, true },
        { { TO(1, "a", true) },                                        TO(2, "b", true),   4, false },
        { { TO(1, NULL, false), TO(2, NULL, false) },                  TO(3, NULL, false), 4, true },
        { { TO(1, "a", false), TO(2, "b", false), TO(3, "c", false) }, TO(4, "d", false),  3, false },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) running = g_ptr_array_new();

        g_test_message("case %zu", i);
        for (const ReplicationSlot *slot = cases[i].running; slot->vmid != 0; slot++) {
            g_ptr_array_add(running, (gpointer)slot);
        }
        g_assert_cmpint(replication_has_room(running, &cases[i].run, cases[i].workers), ==,
                        cases[i].room);
    }
}

static void
test_make_room(void)
{
    ReplicationSlot one = TO(1, "a", false), two = TO(2, "a", false), third = TO(3, "a", false);
    g_autoptr(GPtrArray) running = g_ptr_array_new();

    g_ptr_array_add(running, &one);
    g_ptr_array_add(running, &two);
    replication_make_room(running, &two);
    replication_make_room(running, &one);
    g_assert_true(two.whole && !one.whole);
    g_assert_true(replication_has_room(running, &third, 4));
}

/* D3: only a file that is understood proves that job 100-0 was removed. */
static void
test_may_exist(void)
{
#define OTHER "local: 101-0\n\ttarget a\n"
    static const char *const doubtful[] = {
        "#local: 100-0\n#\ttarget b\n",
        "# Local : 100-0\n\ttarget b\n",
        "local 100-0\n\ttarget b\n",
        "locla: 100-0\n\ttarget b\n",
        "local: 100-O\n\ttarget b\n",
        "local: 100-0\n\ttraget b\n",
        "local: 101-0\n\ttarget b\n\n" OTHER,
        OTHER "\n\ttarget b\n",
        OTHER "\ttarget b\n",
        OTHER "\nloc",
    };
    static const char *const clear[] = { "", OTHER,
                                         "# was 100-0\n#local: 100-01\n\n" OTHER "\tratte 5\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(doubtful); i++) {
        g_test_message("%s", doubtful[i]);
        g_assert_true(replication_job_may_exist(doubtful[i], "100-0"));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(clear); i++) {
        g_test_message("%s", clear[i]);
        g_assert_false(replication_job_may_exist(clear[i], "100-0"));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/file", test_file);
    g_test_add_func("/replication/wrong", test_wrong);
    g_test_add_func("/replication/may-exist", test_may_exist);
    g_test_add_func("/replication/state", test_state);
    g_test_add_func("/replication/odd-states", test_odd_states);
    g_test_add_func("/replication/next", test_next);
    g_test_add_func("/replication/room", test_room);
    g_test_add_func("/replication/make-room", test_make_room);
    g_test_add_func("/replication/freeze", test_freeze);
    g_test_add_func("/replication/max-loss", test_max_loss);
    g_test_add_func("/replication/mail", test_mail);
    return g_test_run();
}
