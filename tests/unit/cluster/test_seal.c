#include "cluster/seal.h"
#include <string.h>

static void
test_round_trip(void)
{
    static const char *const texts[] = { "", "totem {\n  version: 2\n}\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autofree char *sealed = seal_text("secret", texts[i], NULL);
        g_autofree char *again = seal_text("secret", texts[i], NULL);
        g_autofree char *opened = seal_open("secret", sealed);

        g_assert_cmpstr(opened, ==, texts[i]);
        g_assert_cmpstr(sealed, !=, again);
        g_assert_null(seal_open("another", sealed));
    }
}

static void
test_damage(void)
{
    g_autofree char *sealed = seal_text("secret", "some text", NULL);
    gsize size = 0;
    g_autofree guchar *bytes = g_base64_decode(sealed, &size);

    for (gsize i = 0; i < size; i++) {
        g_autofree char *truncated = g_base64_encode(bytes, i);

        bytes[i] ^= 1;
        g_autofree char *changed = g_base64_encode(bytes, size);
        bytes[i] ^= 1;
        g_assert_null(seal_open("secret", truncated));
        g_assert_null(seal_open("secret", changed));
    }
    g_assert_null(seal_open("secret", "no base64!"));
}

static void
test_proof(void)
{
    g_autofree char *proof = seal_proof("secret");
    g_autofree char *other = seal_proof("another");
    g_autofree char *sealed = seal_text("secret", "some text", NULL);

    g_assert_cmpstr(proof, !=, other);
    g_assert_null(seal_open(proof, sealed));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cluster/seal/round-trip", test_round_trip);
    g_test_add_func("/cluster/seal/damage", test_damage);
    g_test_add_func("/cluster/seal/proof", test_proof);
    return g_test_run();
}
