#include "guest/core/balloon.h"
#include "guest/core/node_config.h"

/* Two guests between 1000 and 2000 MiB; the first has three times the shares of the second. */
static void
test_plan(void)
{
    static const struct {
        const char *what;
        int64_t actual[2], spare, next[2];
    } cases[] = {
        { "a lower bound holds at once", { 500, 1000 }, -9000, { 1000, 1000 } },
        { "nobody grows on a full node", { 1000, 2000 }, -20, { 1000, 1900 } },
        { "a newcomer gets his part", { 1000, 2000 }, 0, { 1100, 1900 } },
        { "noise moves nobody", { 1300, 1100 }, 8, { 1300, 1100 } },
        { "but a bound is reached", { 1995, 2000 }, 9000, { 2000, 2000 } },
        { "given by shares", { 1000, 1000 }, 80, { 1060, 1020 } },
        { "taken by shares", { 1300, 1100 }, -80, { 1240, 1080 } },
        { "what one cannot take is the other's", { 2000, 1500 }, 80, { 2000, 1580 } },
        { "up in steps", { 1000, 1000 }, 9000, { 1100, 1100 } },
        { "down in steps", { 2000, 1050 }, -9000, { 1900, 1000 } },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        GuestBalloon balloons[] = { { 100, 1000, 2000, 3000, cases[i].actual[0] },
                                    { 101, 1000, 2000, 1000, cases[i].actual[1] } };

        g_test_message("%s", cases[i].what);
        guest_balloon_plan(balloons, G_N_ELEMENTS(balloons), cases[i].spare);
        g_assert_cmpint(balloons[0].next_mib, ==, cases[i].next[0]);
        g_assert_cmpint(balloons[1].next_mib, ==, cases[i].next[1]);
    }
}

static void
test_bounds(void)
{
    static const struct {
        const char *config;
        bool takes_part;
    } cases[] = {
        { "memory: 512\n", false },
        { "memory: 512\nballoon: 0\n", false },
        { "memory: 512\nballoon: 512\n", false },
        { "memory: 512\nballoon: 256\nshares: 0\n", false },
        { "memory: 512\nballoon: 256\n", true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].config);
        GuestBalloon balloon;

        g_test_message("%s", cases[i].config);
        g_assert_cmpint(guest_balloon_bounds(guest_config_main(config), &balloon), ==,
                        cases[i].takes_part);
    }
}

static void
test_target(void)
{
    g_autofree char *set =
        node_config_with("#rack 4\nballooning-target: 5\nother: 1", GUEST_BALLOON_TARGET, "0");
    g_autofree char *deleted = node_config_with(set, GUEST_BALLOON_TARGET, NULL);

    g_assert_cmpint(guest_balloon_target(NULL, 80), ==, 80);
    g_assert_cmpint(guest_balloon_target("ballooning-target: 101\n", 80), ==, 80);
    g_assert_cmpint(guest_balloon_target(set, 80), ==, 0);
    g_assert_cmpstr(deleted, ==, "#rack 4\nother: 1\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/balloon/plan", test_plan);
    g_test_add_func("/guest/balloon/bounds", test_bounds);
    g_test_add_func("/guest/balloon/target", test_target);
    return g_test_run();
}
