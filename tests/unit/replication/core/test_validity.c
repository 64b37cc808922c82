#include "replication/core/validity.h"
#include "base/disk_history.h"

#define DISK "tank:vm-100-disk-0"
#define OTHER "tank:vm-100-disk-1"

enum { CREATED_S = 900, SYNC_S = 1000, SYNC_MS = SYNC_S * 1000 };

static ReplicaContext
context_new(void)
{
    ReplicaContext context = { disk_history_parse(NULL, NULL), CREATED_S, "node2" };

    disk_history_advance(context.history, SYNC_MS - 1);
    return context;
}

static GPtrArray *
both_disks(void)
{
    GPtrArray *volumes = g_ptr_array_new();

    g_ptr_array_add(volumes, (gpointer)DISK);
    g_ptr_array_add(volumes, (gpointer)OTHER);
    return volumes;
}

/* A complete replica of both disks, as read back from its file. @context: NULL: as a version
 * without disk histories writes it */
static Replica *
replica_of(const ReplicaContext *context)
{
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volumes = both_disks();

    replica_begin(replica, "node1", volumes);
    if (context != NULL) {
        replica_identify(replica, disk_history_serial(context->history), context->created_s);
    }
    replica_complete(replica, 1, "one", SYNC_S);
    replica_applied(replica);
    replica->changed_s = SYNC_S;
    g_autofree char *text = replica_text(replica);
    return replica_parse(text, NULL);
}

/* Adds an event, and reads the history back from its text. */
static void
happen(ReplicaContext *context, DiskEventKind kind, const char *subject, const char *node,
       int64_t now_ms)
{
    disk_history_add(context->history, kind, subject, node, now_ms);
    g_autofree char *text = disk_history_text(context->history);
    disk_history_free(context->history);
    context->history = disk_history_parse(text, NULL);
}

static void
test_events(void)
{
    /* clang-format off */
    static const struct {
        DiskEventKind kind;
        ReplicaOrigin origin;
        const char *subject, *node, *outdated;
        bool has_disk, has_other;
    } cases[] = {
        { DISK_EVENT_VM_DESTROYED,     REPLICA_OF_DESTROYED_VM, NULL,  "node1", NULL, false, false },
        { DISK_EVENT_VM_CREATED,       REPLICA_OF_EARLIER_VM,   NULL,  "node3", NULL, false, false },
        { DISK_EVENT_VOLUME_REPLACED,  REPLICA_OF_THIS_VM,      DISK,  "node1", "the replacement of '" DISK "'", false, true },
        { DISK_EVENT_VOLUME_REPLACED,  REPLICA_OF_THIS_VM,      DISK,  "node2", NULL, true, true },
        { DISK_EVENT_VOLUME_REPLACED,  REPLICA_OF_THIS_VM,      DISK "0", "node1", NULL, true, true },
        { DISK_EVENT_VOLUME_RESIZED,   REPLICA_OF_THIS_VM,      OTHER, "node1", "the resize of '" OTHER "'", true, true },
        { DISK_EVENT_ROLLBACK,         REPLICA_OF_THIS_VM,      "s1",  "node1", "the rollback to snapshot 's1'", true, true },
        { DISK_EVENT_SNAPSHOT_DELETED, REPLICA_OF_THIS_VM,      "s1",  "node1", NULL, true, true },
    };
    /* clang-format on */
    g_autoptr(GPtrArray) volumes = both_disks();

    for (size_t i = 0; i < 2 * G_N_ELEMENTS(cases); i++) {
        bool legacy = i % 2 == 1;
        g_auto(ReplicaContext) context = context_new();
        g_autoptr(Replica) replica = replica_of(legacy ? NULL : &context);

        g_test_message("case %zu%s", i / 2, legacy ? ", no serial number" : "");
        g_assert_false(replica_drop_stale(replica, &context));
        /* With a serial number, a clock that was set back changes nothing. */
        happen(&context, cases[i / 2].kind, cases[i / 2].subject, cases[i / 2].node,
               legacy ? SYNC_MS + 1 : 0);
        g_assert_cmpint(replica_origin(replica, &context), ==, cases[i / 2].origin);
        g_autofree char *outdated = replica_outdated_by(replica, &context, volumes);
        g_assert_cmpstr(outdated, ==, cases[i / 2].outdated);
        replica_drop_stale(replica, &context);
        g_assert_cmpint(replica_has(replica, DISK), ==, cases[i / 2].has_disk);
        g_assert_cmpint(replica_has(replica, OTHER), ==, cases[i / 2].has_other);

        g_autoptr(Replica) later = replica_of(&context);
        g_assert_false(replica_drop_stale(later, &context));
        g_assert_null(replica_outdated_by(later, &context, volumes));
    }
}

/* A target that is upgraded later keeps the replica that it received after the events. */
static void
test_legacy_after_events(void)
{
    g_auto(ReplicaContext) context = { disk_history_parse(NULL, NULL), CREATED_S, "node2" };
    g_autoptr(Replica) replica = replica_of(NULL);

    happen(&context, DISK_EVENT_VM_DESTROYED, NULL, "node1", SYNC_MS - 3000);
    happen(&context, DISK_EVENT_VM_CREATED, NULL, "node1", SYNC_MS - 2000);
    happen(&context, DISK_EVENT_VOLUME_REPLACED, DISK, "node1", SYNC_MS - 1000);
    g_assert_false(replica_drop_stale(replica, &context));
}

static void
test_recreated_without_event(void)
{
    g_auto(ReplicaContext) context = context_new();
    g_autoptr(Replica) replica = replica_of(&context), legacy = replica_of(NULL);

    context.created_s = SYNC_S + 1;
    g_assert_cmpint(replica_origin(replica, &context), ==, REPLICA_OF_EARLIER_VM);
    g_assert_cmpint(replica_origin(legacy, &context), ==, REPLICA_OF_EARLIER_VM);
    /* A VM that was created on a node whose clock is ahead. */
    g_autoptr(Replica) skewed = replica_of(&context);
    g_assert_cmpint(replica_origin(skewed, &context), ==, REPLICA_OF_THIS_VM);
}

static void
test_stale_snapshot(void)
{
    g_auto(ReplicaContext) context = context_new();
    g_autoptr(Replica) replica = replica_of(&context);

    happen(&context, DISK_EVENT_SNAPSHOT_DELETED, "s1", "node1", SYNC_MS);
    happen(&context, DISK_EVENT_SNAPSHOT_DELETED, "s2", "node2", SYNC_MS);
    g_assert_true(replica_has_stale_snapshot(replica, &context, "s1"));
    g_assert_false(replica_has_stale_snapshot(replica, &context, "s2"));
    g_assert_false(replica_has_stale_snapshot(replica, &context, "s"));
    replica->snapshots_serial = disk_history_serial(context.history);
    g_assert_false(replica_has_stale_snapshot(replica, &context, "s1"));
}

static void
test_overflow(void)
{
    g_auto(ReplicaContext) context = context_new();
    g_autoptr(Replica) replica = replica_of(&context);

    happen(&context, DISK_EVENT_VOLUME_REPLACED, DISK, "node1", SYNC_MS);
    for (int i = 0; i < DISK_HISTORY_EVENTS_MAX; i++) {
        g_autofree char *name = g_strdup_printf("auto%d", i);
        disk_history_add(context.history, DISK_EVENT_SNAPSHOT_DELETED, name, "node1", SYNC_MS);
    }
    g_assert_null(disk_history_find(context.history, DISK_EVENT_VOLUME_REPLACED, DISK));
    g_assert_true(replica_is_stale(replica, &context, DISK));
    g_autoptr(Replica) later = replica_of(&context);
    g_assert_false(replica_is_stale(later, &context, DISK));
}

static void
test_only_needed_volumes_count(void)
{
    g_autoptr(Replica) replica = replica_of(NULL);
    g_autoptr(GPtrArray) needed = g_ptr_array_new();

    json_object_set_string_member(replica->faults, OTHER, REPLICA_FAULT_MISSING);
    g_ptr_array_add(needed, (gpointer)DISK);
    ReplicaVerdict verdict = replica_judge(replica, needed);
    g_assert_true(verdict.complete);
    g_assert_null(verdict.faulty);

    g_ptr_array_add(needed, (gpointer)OTHER);
    g_ptr_array_add(needed, (gpointer) "tank:vm-100-disk-2");
    verdict = replica_judge(replica, needed);
    g_assert_false(verdict.complete);
    g_assert_cmpstr(verdict.lacking, ==, "tank:vm-100-disk-2");
    g_assert_cmpstr(verdict.faulty, ==, OTHER);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/validity/events", test_events);
    g_test_add_func("/validity/legacy-after-events", test_legacy_after_events);
    g_test_add_func("/validity/recreated-without-event", test_recreated_without_event);
    g_test_add_func("/validity/stale-snapshot", test_stale_snapshot);
    g_test_add_func("/validity/overflow", test_overflow);
    g_test_add_func("/validity/only-needed-volumes-count", test_only_needed_volumes_count);
    return g_test_run();
}
