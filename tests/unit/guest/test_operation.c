#include <string.h>
#include "guest/effects.h"
#include "guest/qemu/graph_permit.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/operation/core/effect.h"
#include "guest/operation/core/table.h"
#include "guest/operation/operation.h"
#include "../replication/place.h"

static bool
conflicts(OperationKind a, OperationKind b)
{
    return operation_conflicts(operation_row(a), operation_row(b));
}

static void
test_table(void)
{
    for (OperationKind kind = 0; kind < OPERATION_KINDS; kind++) {
        const OperationRow *row = operation_row(kind);

        g_assert_true(operation_row_named(row->name) == row);
        /* A nested operation exchanges a shared block graph for an exclusive one. */
        g_assert_true(row->graph != OPERATION_EXCLUSIVE || row->config == OPERATION_EXCLUSIVE);
    }
    g_assert_true(conflicts(OPERATION_CLONE_RUNNING, OPERATION_REPLICATE));
    g_assert_true(conflicts(OPERATION_HIBERNATE, OPERATION_REPLICATE));
    g_assert_true(conflicts(OPERATION_SNAPSHOT_IMAGE, OPERATION_SYNC));
    g_assert_false(conflicts(OPERATION_SNAPSHOT, OPERATION_SYNC));
    g_assert_false(conflicts(OPERATION_SNAPSHOT, OPERATION_REPLICATE));
    g_assert_false(conflicts(OPERATION_BACKUP, OPERATION_REPLICATE));
    g_assert_false(conflicts(OPERATION_BACKUP, OPERATION_PAUSE));
    g_assert_false(conflicts(OPERATION_STOP, OPERATION_SYNC));
    g_assert_false(conflicts(OPERATION_CLONE_STOPPED, OPERATION_CLONE_STOPPED));
}

static void
test_lock_words(void)
{
    const char *cleared[] = { "backup",   "mounted",         "migrate",    "clone",
                              "snapshot", "snapshot-delete", "suspending", "suspended" };
    const char *kept[] = { "rollback", "create", "destroyed", "other" };

    for (size_t i = 0; i < G_N_ELEMENTS(cleared); i++) {
        g_assert_true(operation_lock_is_cleared(cleared[i]));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(kept); i++) {
        g_assert_false(operation_lock_is_cleared(kept[i]));
    }
}

static void
test_journal_text(void)
{
    const char *later = "{\"effect\":\"later\",\"id\":\"d\",\"more\":1}";
    g_autofree char *text =
        g_strconcat("{\"effect\":\"paused\",\"id\":\"a\",\"subject\":\"running\"}\n"
                    "{\"effect\":\"frozen\",\"id\":\"b\"}\n{\"effect\":\"fro\n{\"effect\":\"end\","
                    "\"id\":\"b\"}\n"
                    "{\"effect\":\"volume-dropped\",\"id\":\"c\",\"owner\":\"o\",\"node\":\"n\"}\n",
                    later, NULL);
    g_autoptr(GPtrArray) effects = effects_parse(text);
    g_autofree char *written = effects_text(effects);
    g_autoptr(GPtrArray) again = effects_parse(written);

    g_assert_cmpuint(again->len, ==, 2);
    g_assert_cmpstr(((Effect *)again->pdata[0])->subject, ==, "running");
    g_assert_nonnull(strstr(written, later));
}

static void
test_volumes(void)
{
    Effect made = { EFFECT_VOLUME_CREATED, .node = "a", .volume = "s:100/vm-100-disk-1.qcow2",
                    .number = 4096, .created = 7 };

    g_assert_true(effect_reserves(&made, "s:100/vm-100-disk-1.raw"));
    g_assert_true(effect_reserves(&made, "s:9/base-9-disk-0.raw/100/vm-100-disk-1.qcow2"));
    g_assert_false(effect_reserves(&made, "s:100/vm-100-disk-10.qcow2"));
    g_assert_false(effect_reserves(&made, "t:100/vm-100-disk-1.qcow2"));
    Effect dropped = { EFFECT_VOLUME_DROPPED, .volume = made.volume };
    g_assert_true(effect_reserves(&dropped, made.volume));
    g_assert_true(effect_reserves(&dropped, "s:vm-100-disk-1"));
    g_assert_false(effect_reserves(&dropped, "s:100/vm-100-disk-1.raw"));
    Effect given = { EFFECT_VOLUME_REASSIGNED, .volume = made.volume,
                     .target = "s:vm-101-disk-0.qcow2" };
    g_assert_true(effect_reserves(&given, made.volume));
    g_assert_true(effect_reserves(&given, "s:101/vm-101-disk-0.raw"));
    g_assert_true(effect_lends(&given, "s:101/vm-101-disk-0.qcow2"));
    g_assert_false(effect_lends(&given, made.volume));
    g_assert_true(effect_identifies(&made, 4096, 0));
    g_assert_false(effect_identifies(&made, 4096, 8));
    g_assert_false(effect_identifies(&made, 8192, 7));
    g_assert_true(effect_is_for_node(&made, "b", "b", false));
    g_assert_false(effect_is_for_node(&made, "a", "b", false));
    g_assert_false(effect_is_for_node(&made, "b", "b", true));
    g_assert_true(effect_is_for_node(&made, "a", "b", true));
    g_assert_true(effect_is_for_node(&made, "a", NULL, false));
}

static void
test_run_state(void)
{
    static const struct {
        EffectKind kind;
        const char *before, *now;
        unsigned steps;
    } cases[] = {
        { EFFECT_PAUSED, "running", "paused", EFFECT_CONTINUE },
        { EFFECT_PAUSED, "running", "shutdown", 0 },
        { EFFECT_PAUSED, "paused", "running", 0 },
        { EFFECT_RESET, "paused", "prelaunch", EFFECT_CONTINUE | EFFECT_STOP },
        { EFFECT_RESET, "paused", "running", EFFECT_STOP },
        { EFFECT_STREAMED, "running", "postmigrate", EFFECT_CONTINUE },
        { EFFECT_STREAMED, "paused", "postmigrate", EFFECT_CONTINUE | EFFECT_STOP },
        { EFFECT_STREAMED, "prelaunch", "prelaunch", 0 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Effect effect = { cases[i].kind, .subject = cases[i].before };

        g_test_message("case %zu", i);
        g_assert_cmpuint(effect_run_state_steps(&effect, cases[i].now), ==, cases[i].steps);
    }
}

static gpointer
begin_elsewhere(gpointer kind)
{
    GuestCall call = { .vmid = 100, .undo = &guest_effects, .say = guest_say_nothing };
    GError *error = NULL;

    operation_end(operation_begin_within(&call, GPOINTER_TO_INT(kind), 0, &error));
    return error;
}

static GError *
try_beside(OperationKind kind)
{
    return g_thread_join(g_thread_new("other", begin_elsewhere, GINT_TO_POINTER(kind)));
}

static void
test_entrance(void)
{
    GuestCall call = { .vmid = 100, .undo = &guest_effects, .say = guest_say_nothing };

    if (!place_make()) {
        g_test_skip("a mount namespace needs root");
        return;
    }
    g_assert_false(graph_permit_check(100, "blockdev-add", NULL));
    Operation *import = operation_begin(&call, OPERATION_DISK_IMPORT, NULL);
    g_assert_false(graph_permit_check(100, "blockdev-add", NULL));
    g_assert_true(graph_permit_check(100, "query-block", NULL));
    g_autoptr(GError) refusal = try_beside(OPERATION_START);
    g_assert_nonnull(strstr(refusal->message, "got timeout: VM 100 is busy with a disk import"));
    g_assert_null(try_beside(OPERATION_REPLICATE));

    Operation *move = operation_begin(&call, OPERATION_DISK_MOVE, NULL);
    g_assert_true(graph_permit_check(100, "blockdev-add", NULL));
    g_assert_false(graph_permit_check(101, "blockdev-add", NULL));
    g_autoptr(GError) busy = try_beside(OPERATION_REPLICATE);
    g_assert_error(busy, Q_ERROR, Q_ERROR_BUSY);
    operation_end(move);
    g_assert_false(graph_permit_check(100, "blockdev-add", NULL));
    g_assert_null(try_beside(OPERATION_REPLICATE));
    operation_end(import);
    g_assert_null(try_beside(OPERATION_START));
    g_assert_false(operation_recovery_is_due());
}

/* An effect without a handler would leave the journal without being undone. */
static void
test_every_effect_has_a_handler(void)
{
    for (EffectKind kind = 0; kind < EFFECT_KINDS; kind++) {
        const UndoRow *row = &guest_effects.rows[kind];
        bool is_stored = kind >= EFFECT_VM_CREATED;
        bool is_in_qemu = kind >= EFFECT_STARTED && !is_stored && kind != EFFECT_REBOOT;

        g_test_message("kind %d", kind);
        g_assert_cmpint(row->in_qemu != NULL, ==, is_in_qemu);
        g_assert_cmpint((row->in_storage != NULL) + (row->in_config != NULL), ==, is_stored);
    }
}

static void
test_entrance_needs_handlers(void)
{
    g_autoptr(GError) error = NULL;

    g_assert_null(operation_begin(&(GuestCall){ .vmid = 100 }, OPERATION_DISK_MOVE, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INTERNAL);
    g_assert_false(graph_permit_check(100, "blockdev-add", NULL));
}

static void
test_newer_entry(void)
{
    const char *text = "{\"effect\":\"frozen\",\"id\":\"a\",\"format-version\":99}\n";
    g_autoptr(GPtrArray) effects = effects_parse(text);
    g_autofree char *written = effects_text(effects);
    const Effect *effect = effects->pdata[0];

    g_assert_cmpint(effect->kind, ==, EFFECT_UNKNOWN);
    g_assert_cmpstr(written, ==, text);
    g_assert_true(effect_blocks(effect, operation_row(OPERATION_DISK_MOVE)));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/operation/table", test_table);
    g_test_add_func("/operation/lock-words", test_lock_words);
    g_test_add_func("/operation/journal-text", test_journal_text);
    g_test_add_func("/operation/volumes", test_volumes);
    g_test_add_func("/operation/run-state", test_run_state);
    g_test_add_func("/operation/entrance", test_entrance);
    g_test_add_func("/operation/handlers", test_every_effect_has_a_handler);
    g_test_add_func("/operation/needs-handlers", test_entrance_needs_handlers);
    g_test_add_func("/operation/newer-entry", test_newer_entry);
    return g_test_run();
}
