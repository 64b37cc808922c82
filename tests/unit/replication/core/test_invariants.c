#include "replication/core/invariants.h"

static void
test_session(void)
{
    /* clang-format off */
    static const struct {
        SyncSource before, after; /* phase, holds, sent, acknowledged */
        bool may_leave;
        const char *broken;
    } cases[] = {
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_IN_SYNC, false, 2, 2 },   false, NULL },
        { { SYNC_CAUGHT_UP, true, 2, 1 },  { SYNC_ALONE, true, 2, 1 },      false, NULL },
        { { SYNC_LEAVING, false, 2, 1 },   { SYNC_ALONE, false, 2, 1 },     true,  NULL },
        { { SYNC_LEAVING, false, 2, 1 },   { SYNC_ALONE, false, 2, 1 },     false, "writes complete without" },
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_ALONE, false, 2, 1 },     false, "writes complete without" },
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_IN_SYNC, false, 2, 3 },   false, "more messages are acknowledged" },
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_IN_SYNC, false, 1, 1 },   false, "a message number has fallen" },
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_IN_SYNC, false, 2, 0 },   false, "a message number has fallen" },
        { { SYNC_COPYING, false, 0, 0 },   { SYNC_COPYING, false, 1, 0 },   false, "a message of the copy" },
        { { SYNC_ALONE, false, 2, 1 },     { SYNC_IN_SYNC, false, 2, 1 },   false, "the session has returned" },
        { { SYNC_FINISHING, false, 2, 1 }, { SYNC_IN_SYNC, false, 2, 1 },   false, "the session is in sync before" },
        { { SYNC_IN_SYNC, false, 2, 1 },   { SYNC_IN_SYNC, true, 2, 1 },    false, "the session holds writes again" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const char *broken =
            sync_source_broken_invariant(&cases[i].before, &cases[i].after, cases[i].may_leave);

        g_test_message("case %zu: %s", i, broken != NULL ? broken : "valid");
        g_assert_true(cases[i].broken == NULL
                          ? broken == NULL
                          : broken != NULL && g_str_has_prefix(broken, cases[i].broken));
    }
}

static void
test_session_asserts(void)
{
    if (g_test_subprocess()) {
        SyncSource source = { .phase = SYNC_IN_SYNC, .sent = 1, .acknowledged = 2 };

        sync_source_next(&source, &(SyncView){ .timeout_ms = 5000 });
        return;
    }
    g_test_trap_subprocess(NULL, 0, 0);
    g_test_trap_assert_failed();
    g_test_trap_assert_stderr("*more messages are acknowledged than sent*");
}

#define NOW "'now':{'seq':1,'volumes':['a']}"

/* Stored records with these faults are detected, and still reach no assertion. */
static void
test_record(void)
{
    static const struct {
        const char *text, *broken;
    } cases[] = {
        { "{'state':'idle'," NOW ",'partial':{'volumes':['b']}}", NULL },
        { "{'state':'receive'}", NULL }, /* of a VM without local disks */
        { "{'state':'empty','next':{'volumes':['b']}}",
          "the next generation does not match the state" },
        { "{'state':'idle'," NOW ",'next':{'seq':2}}",
          "the next generation does not match the state" },
        { "{'state':'idle'}", "the complete generation is missing" },
        { "{'state':'empty'," NOW "}", "an empty replica has a complete generation" },
        { "{'state':'idle'," NOW ",'partial':{'volumes':['a']}}",
          "a volume is both complete and partial" },
        { "{'state':'empty','partial':{'volumes':['b','b']}}", "a partial volume is listed twice" },
    };
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    g_ptr_array_add(volumes, (char *)"b");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdelimit(g_strdup(cases[i].text), "'", '"');
        g_autoptr(Replica) replica = replica_parse(text, NULL);

        g_test_message("%s", text);
        g_assert_cmpstr(replica_record_broken_invariant(replica), ==, cases[i].broken);
        if (replica_duty(replica) == REPLICA_DROP_PARTS) {
            replica_dropped(replica);
        }
        replica_begin(replica, "node1", volumes);
        replica_complete(replica, 2, "id", 0);
        replica_applied(replica);
        g_assert_true(replica_usable(replica, volumes, NULL));
    }
}

static void
test_stray_undo(void)
{
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);

    replica->undo = g_ptr_array_new();
    g_assert_cmpstr(replica_record_broken_invariant(replica), ==,
                    "there is an undo outside a resynchronization");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/invariants/session", test_session);
    g_test_add_func("/replication/invariants/session-asserts", test_session_asserts);
    g_test_add_func("/replication/invariants/record", test_record);
    g_test_add_func("/replication/invariants/stray-undo", test_stray_undo);
    return g_test_run();
}
