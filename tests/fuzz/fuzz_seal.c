#include <string.h>
#include "cluster/seal.h"
#include "fuzz.h"

/* Anybody can send an encrypted corosync.conf. Only an unchanged one may open. */

#define SECRET "secret"
#define PLAIN "{\"conf\":\"totem {\\n}\\n\"}"

static void
grow(GPtrArray *seeds)
{
    char *sealed = seal_text(SECRET, PLAIN, NULL);

    g_ptr_array_add(seeds, g_bytes_new_take(sealed, strlen(sealed)));
}

static void
run(const char *text, size_t length)
{
    g_autofree char *opened = seal_open(SECRET, text);
    g_autofree char *sealed = seal_text(SECRET, text, NULL);
    g_autofree char *again = seal_open(SECRET, sealed);

    g_assert_true(opened == NULL || g_str_equal(opened, PLAIN));
    g_assert_cmpstr(again, ==, text);
}

int
main(int argc, char **argv)
{
    static const FuzzTarget targets[] = { { "sealed-text", run, NULL, grow }, { 0 } };

    return fuzz_main(argc, argv, targets);
}
