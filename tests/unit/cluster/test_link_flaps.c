#include "cluster/link_flaps.h"

enum { MINUTE_MS = 60000, LOOKS = 4 };

/* Losses so far: of links 0 and 1 to the first peer, then to the second. */
typedef struct {
    int minute;
    uint32_t losses[4];
} Look;

static GArray *
peers_of(const Look *look, bool second_is_off)
{
    GArray *peers = g_array_new(FALSE, FALSE, sizeof(LinkPeer));

    for (uint32_t i = 0; i < 2; i++) {
        bool up = i == 0 || !second_is_off;
        LinkPeer peer = { .id = i + 2,
                          .connected = { up, up },
                          .losses = { look->losses[2 * i], look->losses[2 * i + 1] },
                          .links = 3 };
        g_array_append_val(peers, peer);
    }
    return peers;
}

static void
test_cases(void)
{
    /* clang-format off */
    static const struct {
        const char *name;
        bool second_is_off;
        Look looks[LOOKS];
        int link;
    } cases[] = {
        { "three times",     false, { { 1 }, { 2, { 0, 1, 0, 1 } }, { 3, { 0, 2, 0, 2 } },  { 4, { 0, 3, 0, 3 } } },   1 },
        { "in one look",     false, { { 1 }, { 2, { 5, 0, 5, 0 } }, { 3, { 5, 0, 5, 0 } },  { 11, { 5, 0, 5, 0 } } },  0 },
        { "a peer is off",   true,  { { 1 }, { 2, { 0, 1, 0, 0 } }, { 3, { 0, 2, 0, 0 } },  { 4, { 0, 3, 0, 0 } } },   1 },
        { "not quiet yet",   false, { { 1 }, { 2, { 3, 0, 3, 0 } }, { 11, { 4, 0, 4, 0 } }, { 20, { 5, 0, 5, 0 } } },  0 },
        { "quiet again",     false, { { 1 }, { 2, { 3, 0, 3, 0 } }, { 3, { 3, 0, 3, 0 } },  { 12, { 3, 0, 3, 0 } } }, -1 },
        { "twice",           false, { { 1 }, { 2, { 0, 1, 0, 1 } }, { 3, { 0, 2, 0, 2 } },  { 4, { 0, 2, 0, 2 } } },  -1 },
        { "slowly",          false, { { 1 }, { 2, { 0, 1, 0, 1 } }, { 8, { 0, 2, 0, 2 } },  { 14, { 0, 3, 0, 3 } } }, -1 },
        { "a peer's link",   false, { { 1 }, { 2, { 0, 1, 0, 0 } }, { 3, { 0, 2, 0, 0 } },  { 4, { 0, 3, 0, 0 } } },  -1 },
        { "a peer reboots",  true,  { { 1 }, { 2, { 1, 1, 0, 0 } }, { 3, { 2, 2, 0, 0 } },  { 4, { 3, 3, 0, 0 } } },  -1 },
        { "before we began", false, { { 1, { 0, 9, 0, 9 } }, { 2, { 0, 9, 0, 9 } }, { 3 },  { 4, { 0, 1, 0, 1 } } },  -1 },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].name);
        g_autoptr(LinkFlaps) flaps = link_flaps_new();
        int link = -1;
        for (const Look *look = cases[i].looks; look < cases[i].looks + LOOKS; look++) {
            link = link_flaps_note(flaps, peers_of(look, cases[i].second_is_off),
                                   (int64_t)look->minute * MINUTE_MS);
        }
        g_assert_cmpint(link, ==, cases[i].link);
    }
}

/* The links to a node that joins come up one after the other. */
static void
test_connecting(void)
{
    static const struct {
        bool connected[2], is_connecting;
    } samples[] = { { { false, false }, false }, { { true, false }, true },
                    { { true, false }, false },  { { false, false }, false },
                    { { true, true }, false },   { { true, false }, false } };
    g_autoptr(LinkFlaps) flaps = link_flaps_new();

    for (size_t i = 0; i < G_N_ELEMENTS(samples); i++) {
        g_autoptr(GArray) peers = g_array_new(FALSE, FALSE, sizeof(LinkPeer));
        LinkPeer peer = { 2, { samples[i].connected[0], samples[i].connected[1] }, .links = 3 };

        g_array_append_val(peers, peer);
        link_flaps_note(flaps, g_array_ref(peers), (int64_t)i * MINUTE_MS);
        g_assert_cmpint(g_array_index(peers, LinkPeer, 0).is_connecting, ==,
                        samples[i].is_connecting);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/link-flaps/cases", test_cases);
    g_test_add_func("/link-flaps/connecting", test_connecting);
    return g_test_run();
}
