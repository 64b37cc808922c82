#include "cluster/pki.h"
#include "cluster/pki_verify.h"

/* Issued in 2001, so the system clock is outside every period of validity. */
static void
test_verify(void)
{
    static const char *const addresses[] = { NULL };
    const int64_t then_s = 1000000000;
    const int64_t day_s = 86400;
    PkiSubject subject = { .node = "node1", .addresses = addresses };
    g_autofree char *ca_key = pki_key_new(PKI_NODE_BITS, NULL);
    g_autofree char *key = pki_key_new(PKI_NODE_BITS, NULL);
    g_autofree char *ca = pki_ca_new(ca_key, then_s, NULL);
    g_autofree char *other_ca = pki_ca_new(key, then_s, NULL);
    g_autofree char *both = g_strconcat(other_ca, ca, NULL);
    g_autofree char *cert = pki_cert_new(ca, ca_key, key, &subject, then_s, NULL);

    g_assert_true(pki_verify_node(cert, ca, "node1", then_s));
    g_assert_true(pki_verify_node(cert, both, "node1", then_s));
    g_assert_true(pki_verify_node(cert, ca, NULL, then_s));
    g_assert_false(pki_verify_node(cert, other_ca, NULL, then_s));
    g_assert_false(pki_verify_node(cert, ca, "node2", then_s));
    g_assert_false(pki_verify_node(cert, other_ca, "node1", then_s));
    g_assert_false(pki_verify_node(cert, ca, "node1", then_s - (2 * day_s)));
    g_assert_false(pki_verify_node(cert, ca, "node1", then_s + ((PKI_NODE_DAYS + 1) * day_s)));
    g_assert_false(pki_verify_node("", ca, "node1", then_s));
    g_assert_false(pki_verify_node(cert, "none", "node1", then_s));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/pki/verify", test_verify);
    return g_test_run();
}
