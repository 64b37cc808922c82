#include "ha/core/model/probe.h"

static void
test_refused(void)
{
    static const char *const cases[] = {
        "",
        "icmp",
        "tcp",
        "tcp,address=10.0.0.5",
        "tcp,port=22",
        "tcp,address=10.0.0.5,port=0",
        "tcp,address=10.0.0.5,port=70000",
        "http",
        "http,address=a b",
        "http,address=web,path=index",
        "agent,interval=0",
        "agent,failures=0",
        "agent,timeout=61",
        "agent,colour=red",
        "agent,interval=5,interval=6",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i]);
        g_autoptr(GError) error = NULL;
        g_autoptr(HaProbe) probe = ha_probe_parse(cases[i], &error);
        g_assert_null(probe);
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

static void
test_read(void)
{
    g_autoptr(HaProbe) agent = ha_probe_parse("agent", NULL);
    g_autoptr(HaProbe) tcp = ha_probe_parse(
        "tcp,address=10.0.0.5,port=5432,interval=5,timeout=2,failures=4,grace=30,quiet=1", NULL);
    g_autoptr(HaProbe) http =
        ha_probe_parse("type=http,address=web.example,path=/health?x=1", NULL);

    g_assert_cmpint(agent->type, ==, HA_PROBE_AGENT);
    g_assert_cmpint(agent->interval_s, ==, 10);
    g_assert_cmpint(agent->failures, ==, 3);
    g_assert_cmpint(agent->grace_s, ==, 120);
    g_assert_false(agent->quiet);
    g_assert_cmpint(tcp->type, ==, HA_PROBE_TCP);
    g_assert_cmpstr(tcp->address, ==, "10.0.0.5");
    g_assert_cmpint(tcp->port, ==, 5432);
    g_assert_cmpint(tcp->interval_s, ==, 5);
    g_assert_cmpint(tcp->timeout_s, ==, 2);
    g_assert_cmpint(tcp->failures, ==, 4);
    g_assert_cmpint(tcp->grace_s, ==, 30);
    g_assert_true(tcp->quiet);
    g_assert_cmpint(http->port, ==, 80);

    g_autoptr(HaProbe) copy = ha_probe_copy(http);
    g_assert_cmpstr(copy->address, ==, "web.example");
    g_assert_cmpstr(copy->path, ==, "/health?x=1");
    g_assert_null(ha_probe_copy(NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/probe/refused", test_refused);
    g_test_add_func("/ha/core/probe/read", test_read);
    return g_test_run();
}
