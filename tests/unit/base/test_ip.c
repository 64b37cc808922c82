#include "base/ip.h"

static QCidr
cidr(const char *text)
{
    QCidr prefix;

    g_assert_true(q_cidr_parse(text, &prefix));
    return prefix;
}

static void
test_refused(void)
{
    static const char *const cases[] = { "",    "/",       "10.0.0",    "10.0.0.1/33", "10.0.0.1/",
                                         "::g", "::1/129", "010.0.0.1", "10.0.0.1 " };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        QCidr prefix;

        g_test_message("'%s'", cases[i]);
        g_assert_false(q_cidr_parse(cases[i], &prefix));
    }
}

static void
test_networks(void)
{
    QCidr host = cidr("10.1.2.3/23"), network = q_cidr_network(&host), six = cidr("FD00:0::1/64");
    QCidr inside = cidr("10.1.3.128/25"), beside = cidr("10.1.4.0/24"), all = cidr("::/0");
    QIp last = q_cidr_last(&host);

    g_assert_cmpstr(Q_CIDR_TEXT(&network), ==, "10.1.2.0/23");
    g_assert_cmpstr(Q_IP_TEXT(&last), ==, "10.1.3.255");
    g_assert_cmpstr(Q_CIDR_TEXT(&six), ==, "fd00::1/64");
    g_assert_true(q_cidr_overlaps(&host, &inside) && q_cidr_overlaps(&inside, &host));
    g_assert_false(q_cidr_overlaps(&host, &beside) || q_cidr_overlaps(&host, &all));
    g_assert_true(q_ip_increment(&last));
    g_assert_cmpint(q_ip_compare(&last, &beside.address), ==, 0);
    last = q_cidr_last(&all);
    g_assert_false(q_ip_increment(&last));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ip/refused", test_refused);
    g_test_add_func("/ip/networks", test_networks);
    return g_test_run();
}
