#include "cluster/ping.h"
#include <string.h>

static const Ping question = { .kind = PING_QUESTION,
                               .from = 1,
                               .via = 3,
                               .to = 70000,
                               .nonce = G_MAXUINT64 - 1,
                               .asked_ms = G_MAXINT64,
                               .stalled = true };

static GBytes *
key_of(const char *text)
{
    return g_bytes_new_static(text, strlen(text));
}

static void
test_round_trip(void)
{
    g_autoptr(GBytes) key = key_of("ours");
    g_autoptr(GBytes) datagram = ping_encode(&question, key);
    Ping ping;

    g_assert_true(
        ping_decode(&ping, g_bytes_get_data(datagram, NULL), g_bytes_get_size(datagram), key));
    g_assert_cmpint(ping.kind, ==, PING_QUESTION);
    g_assert_true(ping.from == 1 && ping.via == 3 && ping.to == 70000);
    g_assert_cmpuint(ping.nonce, ==, question.nonce);
    g_assert_cmpint(ping.asked_ms, ==, question.asked_ms);
    g_assert_true(ping.stalled && !ping.only_you);
}

/* A forged answer would make a node leave its cluster. */
static void
test_forgeries(void)
{
    g_autoptr(GBytes) key = key_of("ours");
    g_autoptr(GBytes) other = key_of("theirs");
    gsize length;
    g_autofree uint8_t *data = g_bytes_unref_to_data(ping_encode(&question, key), &length);
    Ping ping;

    g_assert_false(ping_decode(&ping, data, length, other));
    for (gsize i = 0; i < length; i++) {
        g_assert_false(ping_decode(&ping, data, i, key));
        data[i] ^= 1;
        g_assert_false(ping_decode(&ping, data, length, key));
        data[i] ^= 1;
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ping/round-trip", test_round_trip);
    g_test_add_func("/ping/forgeries", test_forgeries);
    return g_test_run();
}
