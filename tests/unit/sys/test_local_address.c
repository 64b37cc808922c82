#include "sys/local_address.h"

static void
test_loopback(void)
{
    g_autofree char *address = q_local_address("127.0.0.0/8", NULL);

    g_assert_cmpstr(address, ==, "127.0.0.1");
}

static void
test_refused(gconstpointer network)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *address = q_local_address(network, &error);

    g_assert_null(address);
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/local-address/loopback", test_loopback);
    g_test_add_data_func("/local-address/elsewhere", "127.255.0.0/16", test_refused);
    g_test_add_data_func("/local-address/no-network", "eth0", test_refused);
    return g_test_run();
}
