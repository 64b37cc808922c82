#include "replication/core/verification.h"
#include <string.h>

enum { SPACE = 20000 };

static void
test_ranges(void)
{
    for (int count = 1; count < 3000; count *= 3) {
        g_autoptr(Verification) record = verification_parse(NULL, "b");
        bool added[SPACE + 8] = { 0 }, covered[SPACE + 8] = { 0 };

        for (int i = 0; i < count; i++) {
            ByteRange range = { g_test_rand_int_range(0, SPACE), g_test_rand_int_range(1, 8) };

            memset(added + range.offset, true, range.length);
            verification_add(record, "v", range);
        }
        g_autofree char *text = verification_text(record);
        g_autoptr(Verification) stored = verification_parse(text, "b");
        GArray *ranges = verification_find(stored, "v")->ranges;
        g_assert_cmpuint(ranges->len, <=, VERIFICATION_RANGES_MAX);
        for (guint i = 0; i < ranges->len; i++) {
            const ByteRange *range = &g_array_index(ranges, ByteRange, i);

            g_assert_true(i == 0 || range[-1].offset + range[-1].length < range->offset);
            memset(covered + range->offset, true, range->length);
        }
        for (size_t i = 0; i < sizeof added; i++) {
            g_assert_true(count <= VERIFICATION_RANGES_MAX ? covered[i] == added[i]
                                                           : covered[i] || !added[i]);
        }
    }
}

static void
test_states(void)
{
    static const char *const cases[][2] = {
        { "damaged", "failed" },
        { "{'target':'b','damaged':{'v':[1,{'offset':-1,'length':1}],'w':3}}", NULL },
        { "{'target':'c','started':1,'damaged':{'v':[{'offset':0,'length':1}]}}", NULL },
        { "{'target':'b','started':1}", "ok" },
        { "{'target':'b','started':1,'error':'x'}", "failed" },
        { "{'target':'b','error':'x','damaged':{'v':[{'offset':8796093022208,'length':1}]}}",
          "differs" },
        { "{'target':'b','started':1,'differing':1,'damaged':{'v':[]}}", "repaired" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdelimit(g_strdup(cases[i][0]), "'", '"');
        g_autoptr(Verification) record = verification_parse(text, "b");

        g_test_message("%s", text);
        g_assert_cmpstr(verification_state(record), ==, cases[i][1]);
    }
}

#define BLOCK "{'v':[{'offset':0,'length':1}]}"
#define FROM_A_TO_B "{'source':'a','target':'b','started':1,"
#define DISPUTED FROM_A_TO_B "'damaged':" BLOCK
#define BAD_REPLICA DISPUTED ",'disputed':0,'replica-unreadable':1"
#define BAD_SOURCE FROM_A_TO_B "'source-damaged':" BLOCK

static void
test_repair_steps(void)
{
    static const struct {
        const char *text, *source, *target;
        RepairStep step;
        bool protects;
        const char *suspects; /* of the nodes a, b and c */
    } cases[] = {
        /* clang-format off */
        { "{'target':'b','damaged':" BLOCK "}",        "a", "b", REPAIR_KEEP_FIRST, true,  "b" },
        { DISPUTED "}",                                "a", "b", REPAIR_KEEP_FIRST, true,  "b" },
        { DISPUTED "}",                                "c", "b", REPAIR_KEEP_FIRST, true,  "b" },
        { DISPUTED "}",                                "b", "a", REPAIR_KEEP_FIRST, true,  "a" },
        { DISPUTED "}",                                "c", "a", REPAIR_KEEP_FIRST, true,  "a" },
        { DISPUTED "}",                                "b", "c", REPAIR_KEEP_FIRST, true,  "c" },
        { DISPUTED ",'forced':1}",                     "a", "b", REPAIR_OVERWRITE,  false, "b" },
        { DISPUTED ",'forced':1}",                     "b", "a", REPAIR_KEEP_FIRST, true,  "a" },
        { DISPUTED ",'replica-unreadable':1}",         "a", "b", REPAIR_WAIT,       true,  "b" },
        { BAD_REPLICA "}",                             "a", "b", REPAIR_OVERWRITE,  false, "b" },
        { BAD_REPLICA "}",                             "b", "a", REPAIR_NONE,       true,  "b" },
        { BAD_REPLICA ",'source-damaged':" BLOCK "}",  "a", "b", REPAIR_WAIT,       true,  "ab" },
        { BAD_SOURCE "}",                              "a", "b", REPAIR_NONE,       true,  "a" },
        { BAD_SOURCE "}",                              "b", "a", REPAIR_OVERWRITE,  false, "a" },
        { BAD_SOURCE "}",                              "c", "b", REPAIR_NONE,       false, "" },
        { FROM_A_TO_B "'damaged':{'v':[]}}",           "b", "a", REPAIR_NONE,       false, "" },
        /* clang-format on */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        ReplicationJob job = { .source = (char *)cases[i].source,
                               .target = (char *)cases[i].target };
        g_autofree char *text = g_strdelimit(g_strdup(cases[i].text), "'", '"');
        g_autoptr(Verification) read = verification_parse_for(text, &job);
        g_autofree char *stored = verification_text(read);
        g_autoptr(Verification) record = verification_parse_for(stored, &job);

        g_test_message("%s from %s to %s", text, job.source, job.target);
        g_assert_cmpint(verification_repair_step(record), ==, cases[i].step);
        g_assert_cmpint(verification_protects_replica(record), ==, cases[i].protects);
        for (char node[] = "a"; *node <= 'c'; (*node)++) {
            g_assert_cmpint(verification_suspects(record, node), ==,
                            strstr(cases[i].suspects, node) != NULL);
        }
    }
}

static void
test_due(void)
{
    static const int64_t cases[][3] = {
        { 0, 7200, VERIFICATION_RESTART_SCHEDULE }, { 9000, 7200, VERIFICATION_RESTART_SCHEDULE },
        { 100, 7199, VERIFICATION_NOT_DUE },        { 100, 7200, VERIFICATION_DUE },
        { 100, 900000, VERIFICATION_DUE },          { 7200, 7201, VERIFICATION_NOT_DUE },
    };
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Verification record = { .scheduled_s = cases[i][0] };

        g_test_message("case %zu", i);
        g_assert_cmpint(verification_due(&record, "02:00", cases[i][1], zone), ==, cases[i][2]);
    }
}

static void
test_option(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("local: 100-0\n\ttarget b\n\tverify-schedule sat 02:00\n\n"
                               "local: 101-0\n\ttarget b\n\tverify-schedule often\n");
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) jobs = replication_jobs(config, warnings);

    g_assert_cmpstr(replication_jobs_find(jobs, "100-0")->verify_schedule, ==, "sat 02:00");
    g_assert_null(replication_jobs_find(jobs, "101-0")->verify_schedule);
    g_assert_cmpuint(warnings->len, ==, 1);
}

/* The lost result may have said that the replica is the intact side. */
static void
test_lost(void)
{
    ReplicationJob job = { .id = (char *)"100-0", .source = (char *)"a", .target = (char *)"b" };
    g_autoptr(Verification) missing = verification_parse_for(NULL, &job);
    g_autoptr(Verification) damaged = verification_parse_for("{", &job);
    g_autofree char *text = verification_text(damaged);
    g_autoptr(Verification) rewritten = verification_parse_for(text, &job);
    g_autofree char *remedy = verification_remedy(rewritten, &job);

    g_assert_false(verification_protects_replica(missing));
    g_assert_true(verification_protects_replica(rewritten));
    g_assert_true(g_str_has_suffix(remedy, "pvesr verify 100-0"));
}

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, WEEK_S = 7 * DAY_S, JOBS = 28 };

typedef struct {
    Verification records[JOBS];
    int counts[JOBS], per_day[7];
} WeeklyNode;

/* Runs a node's scheduler for a week from its boot at @boot_s. */
static void
run_week(WeeklyNode *node, int64_t boot_s)
{
    memset(node->counts, 0, sizeof node->counts);
    memset(node->per_day, 0, sizeof node->per_day);
    for (int64_t awake_s = 0; awake_s < WEEK_S; awake_s += 600) {
        VerificationWeek week = { .now_s = boot_s + awake_s, .awake_s = awake_s, .jobs = JOBS };

        for (int i = 0; i < JOBS; i++) {
            week.last_start_s = MAX(week.last_start_s, node->records[i].scheduled_s);
        }
        for (int i = 0; i < JOBS; i++) {
            char id[16];

            g_snprintf(id, sizeof id, "%d-0", 100 + i);
            week.job = id;
            VerificationDue due = verification_due_weekly(&node->records[i], &week);
            if (due != VERIFICATION_NOT_DUE) {
                g_assert_cmpint(awake_s, >=, HOUR_S);
                node->records[i].scheduled_s = week.now_s;
            }
            if (due == VERIFICATION_DUE) {
                node->counts[i]++;
                node->per_day[awake_s / DAY_S]++;
                break; /* one at a time */
            }
        }
    }
}

static void
assert_spread(const WeeklyNode *node, int least_per_job, int most_per_job, int most_per_day)
{
    for (int i = 0; i < JOBS; i++) {
        g_assert_cmpint(node->counts[i], >=, least_per_job);
        g_assert_cmpint(node->counts[i], <=, most_per_job);
    }
    for (int day = 0; day < 7; day++) {
        g_assert_cmpint(node->per_day[day], <=, most_per_day);
    }
}

static void
test_weekly(void)
{
    WeeklyNode node = { 0 };
    int64_t now_s = 1800000000;

    run_week(&node, now_s); /* after an upgrade */
    assert_spread(&node, 0, 1, 5);
    run_week(&node, now_s + WEEK_S);
    assert_spread(&node, 1, 1, 6);
    run_week(&node, now_s + 10 * WEEK_S); /* after a long power-off */
    assert_spread(&node, 1, 2, 12);
}

static void
test_weekly_retry(void)
{
    Verification record = { 0 };
    VerificationWeek week = { "100-0", 1800000000, WEEK_S, 1, 1800000000 };

    for (record.scheduled_s = week.now_s;
         verification_due_weekly(&record, &week) != VERIFICATION_DUE;) {
        week.now_s += 60;
    }
    record.scheduled_s = week.last_start_s = week.now_s;
    week.now_s += DAY_S;
    g_assert_cmpint(verification_due_weekly(&record, &week), ==, VERIFICATION_NOT_DUE);
    record.error = (char *)"the VM has migrated";
    g_assert_cmpint(verification_due_weekly(&record, &week), ==, VERIFICATION_DUE);
    week.now_s -= HOUR_S;
    g_assert_cmpint(verification_due_weekly(&record, &week), ==, VERIFICATION_NOT_DUE);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/verification/ranges", test_ranges);
    g_test_add_func("/verification/states", test_states);
    g_test_add_func("/verification/repair-steps", test_repair_steps);
    g_test_add_func("/verification/due", test_due);
    g_test_add_func("/verification/option", test_option);
    g_test_add_func("/verification/lost", test_lost);
    g_test_add_func("/verification/weekly", test_weekly);
    g_test_add_func("/verification/weekly-retry", test_weekly_retry);
    return g_test_run();
}
