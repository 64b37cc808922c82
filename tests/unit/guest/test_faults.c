#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include "guest/fault/table.h"
#include "guest/node/crash.h"
#include "guest/node/paused.h"
#include "storage/core/disk_fault.h"

static void
assert_cause(int status, bool oom, const char *output, const char *pattern)
{
    g_autofree char *cause = guest_crash_cause(status, oom, output);

    if (!g_pattern_match_simple(pattern, cause)) {
        g_test_fail_printf("'%s' does not match '%s'", cause, pattern);
    }
}

static void
test_crash_cause(void)
{
    assert_cause(W_EXITCODE(0, SIGKILL), true, "old", "*OOM killer killed it");
    assert_cause(-1, true, NULL, "*OOM killer*");
    assert_cause(-1, false, NULL, "it crashed or was killed");
    assert_cause(W_EXITCODE(0, SIGKILL), false, "old", "*signal 9 (*)");
    assert_cause(W_EXITCODE(0, SIGSEGV), true, NULL, "*signal 11*");
    assert_cause(W_EXITCODE(1, 0), false, "no disk", "*status 1; its last output: no disk");
}

static void
test_pauses(void)
{
    g_autoptr(GPtrArray) none = guest_pauses_parse("{");
    g_autoptr(GPtrArray) pauses =
        guest_pauses_parse("{\"guests\": {\"100\": \"io-error\", \"101\": \"paused\"}}");

    g_assert_cmpuint(none->len, ==, 0);
    g_assert_true(guest_pauses_find(pauses, 100)->is_fault);
    g_assert_false(guest_pauses_find(pauses, 101)->is_fault);
    g_assert_null(guest_pauses_find(pauses, 102));
}

static void
test_table(void)
{
    g_autoptr(GHashTable) kinds = g_hash_table_new(g_str_hash, g_str_equal);

    for (const DiskFaultRow *row = disk_fault_rows; row->kind != NULL; row++) {
        g_test_message("%s", row->kind);
        g_assert_true(g_hash_table_add(kinds, (char *)row->kind));
        g_assert_true(q_matches("[a-z-]+", row->kind)); /* it is part of a file's name */
        g_assert_true(row->detect != NULL);
        g_assert_nonnull(row->ends);
        g_assert_cmpuint(row->blocks, !=, 0);
    }
}

/* A SAN can renumber the LUNs of all VMs at once, and a status key holds 32 KiB. */
static void
test_many_faults(void)
{
    g_autoptr(GPtrArray) faults = disk_faults_new();
    g_autoptr(JsonObject) status = json_object_new();

    for (uint32_t vmid = 100; vmid < 250; vmid++) {
        DiskFault *fault = g_new(DiskFault, 1);

        *fault = (DiskFault){ .vmid = vmid,
                              .kind = g_strdup("lun"),
                              .text = g_strnfill(350, 'x'),
                              .field = g_strdup("lun-fault"),
                              .blocks = DISK_USE_START };
        g_ptr_array_add(faults, fault);
    }
    disk_faults_publish(faults, status);
    g_autofree char *text = q_json_object_text(status, Q_JSON_COMPACT);
    g_autoptr(GPtrArray) parsed = disk_faults_parse(status);
    g_assert_cmpuint(strlen(text), <, 24 << 10);
    g_assert_cmpuint(parsed->len, ==, faults->len);
    const DiskFault *first = parsed->pdata[0], *last = parsed->pdata[parsed->len - 1];
    g_assert_cmpuint(strlen(first->text), ==, 350);
    g_assert_cmpuint(last->blocks, ==, DISK_USE_START);
    g_assert_nonnull(last->text);
}

static void
test_faults_of_0_5(void)
{
    g_autoptr(GPtrArray) pauses =
        guest_pauses_parse("{\"guests\": {\"100\": \"paused\"}, \"luns\": {\"100\": \"why\"},"
                           " \"corrupt\": {\"101\": \"scsi0\"}}");

    g_assert_true(guest_pauses_find(pauses, 100)->is_fault);
    g_assert_cmpstr(guest_pauses_find(pauses, 100)->cause, ==, "why");
    g_assert_cmpstr(guest_pauses_find(pauses, 101)->corrupt, ==, "scsi0");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/faults/crash-cause", test_crash_cause);
    g_test_add_func("/guest/faults/pauses", test_pauses);
    g_test_add_func("/guest/faults/table", test_table);
    g_test_add_func("/guest/faults/many", test_many_faults);
    g_test_add_func("/guest/faults/of-0.5", test_faults_of_0_5);
    return g_test_run();
}
