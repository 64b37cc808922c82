#include "replication/core/sync_turns.h"

#define MIB ((uint64_t)1 << 20)
#define TIB ((uint64_t)1 << 40)

/* @expected has a 1 for each request that has a turn afterwards. */
#define assert_turns(limit, now_ms, expected, ...)                                                 \
    do {                                                                                           \
        SyncTurnRequest requests[] = { __VA_ARGS__ };                                              \
        char turns[G_N_ELEMENTS(requests) + 1] = "";                                               \
        sync_turns_assign(requests, G_N_ELEMENTS(requests), limit, now_ms);                        \
        for (guint i = 0; i < G_N_ELEMENTS(requests); i++) {                                       \
            turns[i] = requests[i].has_turn ? '1' : '0';                                           \
        }                                                                                          \
        g_assert_cmpstr(turns, ==, expected);                                                      \
    } while (0)

static void
test_shortest_first(void)
{
    assert_turns(2, 9, "011", { 100, 3 * MIB, 0 }, { 101, MIB, 1 }, { 102, 2 * MIB, 2 });
    assert_turns(2, 9, "110", { 100, 3 * MIB, 0, true }, { 101, MIB, 1 }, { 102, 2 * MIB, 2 });
    assert_turns(1, 9, "01", { 100, MIB, 2 }, { 101, MIB, 1 });
    assert_turns(1, 9, "01", { 101, MIB, 1 }, { 100, MIB, 1 });
}

static void
test_limit(void)
{
    assert_turns(1, 9, "110", { 100, MIB, 0, true }, { 101, MIB, 0, true }, { 102, 0, 0 });
    assert_turns(0, 9, "10", { 100, TIB, 0 }, { 101, 2 * TIB, 0 });
}

static void
test_place_for_short(void)
{
    assert_turns(3, 9, "110", { 100, TIB, 0 }, { 101, TIB, 1 }, { 102, TIB, 2 });
    assert_turns(2, 9, "10", { 100, TIB, 0, true }, { 101, SYNC_TURN_SHORT_BYTES, 1 });
    assert_turns(2, 9, "11", { 100, MIB, 0, true }, { 101, TIB, 1 });
    assert_turns(2, SYNC_TURN_OVERDUE_MS, "101", { 100, TIB, 0, true }, { 101, TIB, 0 },
                 { 102, SYNC_TURN_SHORT_BYTES - 1, 5 });
}

static void
test_overdue(void)
{
    assert_turns(1, SYNC_TURN_OVERDUE_MS - 1, "01", { 100, TIB, 0 }, { 101, MIB, 5 });
    assert_turns(1, SYNC_TURN_OVERDUE_MS, "10", { 100, TIB, 0 }, { 101, MIB, 5 });
    assert_turns(1, SYNC_TURN_OVERDUE_MS + 9, "01", { 101, MIB, 5 }, { 100, TIB, 0 });
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/sync-turns/shortest-first", test_shortest_first);
    g_test_add_func("/replication/sync-turns/limit", test_limit);
    g_test_add_func("/replication/sync-turns/place-for-short", test_place_for_short);
    g_test_add_func("/replication/sync-turns/overdue", test_overdue);
    return g_test_run();
}
