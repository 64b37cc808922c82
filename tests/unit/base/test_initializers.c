/* The code expects `= { 0 }` to clear a whole object. GCC does so only with an option. */
#include <glib.h>

#define BYTES 64

typedef union {
    char first;
    char bytes[BYTES];
} ShortFirstMember;

[[gnu::noipa]] static void
assert_zero(const char *bytes)
{
    static const char zeros[BYTES];

    g_assert_cmpmem(bytes, BYTES, zeros, BYTES);
}

[[gnu::noipa]] static void
fill_stack(void)
{
    volatile char bytes[16 * BYTES];

    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = 1;
    }
}

[[gnu::noipa]] static void
initialize_union(void)
{
    ShortFirstMember value = { 0 };

    assert_zero(value.bytes);
}

static void
test_union(void)
{
    fill_stack();
    initialize_union();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/initializers/union", test_union);
    return g_test_run();
}
