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

static void
test_probe(void)
{
    const LinkProbe echo = { .from = 1,
                             .to = 70000,
                             .is_echo = true,
                             .link = 7,
                             .kind = LINK_PROBE_FULL,
                             .nonce = G_MAXUINT64,
                             .round = 9,
                             .bytes = 1472,
                             .troubled = 2 };
    g_autoptr(GBytes) key = key_of("ours");
    g_autoptr(GBytes) other = key_of("theirs");
    gsize length;
    g_autofree uint8_t *data = g_bytes_unref_to_data(ping_encode_probe(&echo, key), &length);
    LinkProbe probe;
    Ping ping;

    g_assert_cmpuint(length, ==, echo.bytes);
    g_assert_true(ping_decode_probe(&probe, data, length, key));
    g_assert_true(probe.is_echo && probe.to == 70000 && probe.link == 7
                  && probe.kind == LINK_PROBE_FULL);
    g_assert_true(probe.nonce == G_MAXUINT64 && probe.round == 9 && probe.troubled == 2);
    g_assert_false(ping_decode(&ping, data, length, key));
    g_assert_false(ping_decode_probe(&probe, data, length, other));
    g_assert_false(ping_decode_probe(&probe, data, length - 1, key));
    data[5] ^= 1;
    g_assert_false(ping_decode_probe(&probe, data, length, key));

    g_autoptr(GBytes) request = ping_encode_probe(&(LinkProbe){ .fits = 5 }, key);
    g_assert_true(
        ping_decode_probe(&probe, g_bytes_get_data(request, NULL), g_bytes_get_size(request), key));
    g_assert_true(probe.fits == 5 && probe.hears == 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ping/round-trip", test_round_trip);
    g_test_add_func("/ping/forgeries", test_forgeries);
    g_test_add_func("/ping/probe", test_probe);
    return g_test_run();
}
