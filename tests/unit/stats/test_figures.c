#include "stats/figures.h"

static void
test_cpu(void)
{
    StatsCpu before, after;
    double wait;

    g_assert_false(stats_cpu_parse("", &before));
    g_assert_false(stats_cpu_parse("cpu0 1 2 3 4 5 6 7 8\n", &before));
    g_assert_true(stats_cpu_parse("cpu  100 0 100 700 100 0 0 0 50 0\ncpu0 1 1 1\n", &before));
    g_assert_true(stats_cpu_parse("cpu  150 0 120 710 110 5 5 0 90 0\n", &after));
    /* 90 of 100 ticks: 80 busy, 10 idle, 10 waiting; guest ticks are in user already */
    g_assert_cmpfloat_with_epsilon(stats_cpu_share(&before, &after, &wait), 0.8, 1e-9);
    g_assert_cmpfloat_with_epsilon(wait, 0.1, 1e-9);
    g_assert_cmpfloat(stats_cpu_share(&after, &after, NULL), ==, 0);
    /* Counters that fell, as after a suspend: never below nothing */
    g_assert_cmpfloat(stats_cpu_share(&after, &before, &wait), >=, 0);
}

static void
test_memory(void)
{
    const char *text = "MemTotal:       16000 kB\nMemFree:  10 kB\nMemAvailable:    4000 kB\n";

    g_assert_cmpint(stats_meminfo(text, "MemTotal:"), ==, 16000 * 1024);
    g_assert_cmpint(stats_meminfo(text, "MemAvailable:"), ==, 4000 * 1024);
    g_assert_cmpint(stats_meminfo(text, "Available:"), ==, 0); /* not at the begin of a line */
    g_assert_cmpint(stats_meminfo("", "MemTotal:"), ==, 0);
}

static void
test_pressure(void)
{
    const char *text = "some avg10=12.50 avg60=1.00 avg300=0.10 total=5\n"
                       "full avg10=0.25 avg60=0.00 avg300=0.00 total=1\n";

    g_assert_cmpfloat(stats_pressure(text, "some"), ==, 12.5);
    g_assert_cmpfloat(stats_pressure(text, "full"), ==, 0.25);
    g_assert_cmpfloat(stats_pressure("some total=5\n", "some"), ==, -1);
    g_assert_cmpfloat(stats_pressure("", "full"), ==, -1);
}

static void
test_process(void)
{
    /* fields 14 and 15 are user and system time */
    const char *text = "7 (a) b (c) S 1 7 7 0 -1 4194560 1 2 3 4 250 50 9 9 20 0 3 0 100";

    g_assert_cmpint(stats_process_ticks(text), ==, 300);
    g_assert_cmpint(stats_process_ticks("7 (cut"), ==, 0);
    g_assert_cmpint(stats_process_ticks(""), ==, 0);
}

static void
test_counter(void)
{
    const char *text = "usage_usec 4500\nuser_usec 1\nVmRSS:\t  77 kB\nread_bytes: 12\n";

    g_assert_cmpint(stats_counter(text, "usage_usec"), ==, 4500);
    g_assert_cmpint(stats_counter(text, "VmRSS"), ==, 77);
    g_assert_cmpint(stats_counter(text, "read_bytes"), ==, 12);
    g_assert_cmpint(stats_counter(text, "usage"), ==, -1); /* a whole word */
    g_assert_cmpint(stats_counter("", "x"), ==, -1);
}

static void
test_net(void)
{
    const char *text = "Inter-| Receive | Transmit\n face |bytes packets|bytes packets\n"
                       "    lo: 900 1 0 0 0 0 0 0 900 1 0 0 0 0 0 0\n"
                       "  eth0: 100 1 0 0 0 0 0 0 40 1 0 0 0 0 0 0\n"
                       "tap100i0: 7 1 0 0 0 0 0 0 7 1 0 0 0 0 0 0\n"
                       "  eth1:1000 1 0 0 0 0 0 0 2 1 0 0 0 0 0 0\n";
    int64_t received, sent;

    stats_net_bytes(text, &received, &sent);
    g_assert_cmpint(received, ==, 1100);
    g_assert_cmpint(sent, ==, 42);
}

static void
test_arc(void)
{
    const char *stats =
        "name    type data\nc_min    4    100\nc_max    4    15000\nsize    4    7\n";

    g_assert_cmpint(stats_arc_reserve("", "", 16000), ==, 0);
    g_assert_cmpint(stats_arc_reserve(stats, "15000\n", 16000), ==, 15000);
    g_assert_cmpint(stats_arc_reserve(stats, "0\n", 16000), ==, 8000);
    g_assert_cmpint(stats_arc_reserve(stats, "0\n", 64000), ==, 15000);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/stats/cpu", test_cpu);
    g_test_add_func("/stats/memory", test_memory);
    g_test_add_func("/stats/pressure", test_pressure);
    g_test_add_func("/stats/process", test_process);
    g_test_add_func("/stats/counter", test_counter);
    g_test_add_func("/stats/net", test_net);
    g_test_add_func("/stats/arc", test_arc);
    return g_test_run();
}
