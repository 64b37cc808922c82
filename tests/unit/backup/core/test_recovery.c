#include <string.h>
#include "backup/core/recovery.h"

#define GIB (INT64_C(1) << 30)

static const SiteBackup history[] = {
    { "a-vm-100-1", 100, 10 },
    { "a-vm-100-1", 100, 50 },
    { "a-vm-100-1", 100, 9000 }, /* forged */
    { "a-vm-101-1", 101, 20, .destroyed_s = 30 },
    { "a-vm-102-1", 102, 20, .destroyed_s = 30 }, /* its ID was reused */
    { "a-vm-102-35", 102, 40 },
    { "a-vm-103-1", 103, 40, .destroyed_s = 30 }, /* its configuration was imported again */
};

static RecoveryPlan *
plan_of(const GArray *vmids, int64_t before_s, bool rehearses)
{
    static GArray backups = { (char *)history, G_N_ELEMENTS(history) };

    return recovery_plan_new(&backups, vmids, before_s, rehearses);
}

static void
assert_vms(const RecoveryPlan *plan, const char *expected)
{
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < plan->vms->len; i++) {
        const RecoveryVm *vm = plan->vms->pdata[i];

        g_string_append_printf(text, "%s%u@%d%s", i > 0 ? " " : "", vm->vmid,
                               (int)vm->backup->time_s, vm->node != NULL ? vm->node : "");
    }
    g_assert_cmpstr(text->str, ==, expected);
}

static void
assert_only(const GPtrArray *messages, const char *pattern)
{
    g_assert_cmpuint(messages->len, ==, 1);
    g_test_message("%s", (char *)messages->pdata[0]);
    g_assert_true(g_pattern_match_simple(pattern, messages->pdata[0]));
}

static void
test_choice(void)
{
    g_autoptr(RecoveryPlan) now = plan_of(NULL, 100, false), earlier = plan_of(NULL, 25, false);
    g_autoptr(RecoveryPlan) none = plan_of(NULL, 5, false);

    assert_vms(now, "100@50 102@40 103@40");
    g_assert_cmpuint(now->notes->len, ==, 2);
    g_assert_cmpuint(now->problems->len + now->warnings->len, ==, 0);
    assert_vms(earlier, "100@10 101@20 102@20");
    assert_only(earlier->warnings, "VM 103 has no backup that is dated early enough*");
    assert_only(none->problems, "there is no VM to recover");
}

static void
test_named(void)
{
    static uint32_t ids[] = { 101, 999, 101 };
    GArray vmids = { (char *)ids, G_N_ELEMENTS(ids) };
    g_autoptr(RecoveryPlan) plan = plan_of(&vmids, 100, false);

    assert_vms(plan, "101@20");
    assert_only(plan->problems, "VM 999 has no backup");
}

static void
test_ids(void)
{
    /* clang-format off */
    static const struct { RecoveryId id; RecoveryAction action; guint problems; } cases[] = {
        { RECOVERY_ID_FREE,       RECOVERY_RESTORE,  0 },
        { RECOVERY_ID_RESTORED,   RECOVERY_SKIP,     0 },
        { RECOVERY_ID_UNFINISHED, RECOVERY_CONTINUE, 0 },
        { RECOVERY_ID_RUNS,       RECOVERY_SKIP,     0 },
        { RECOVERY_ID_STALE,      RECOVERY_SKIP,     1 },
        { RECOVERY_ID_ORIGINAL,   RECOVERY_SKIP,     0 },
        { RECOVERY_ID_TAKEN,      RECOVERY_SKIP,     1 },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(RecoveryPlan) real = plan_of(NULL, 100, false), trial = plan_of(NULL, 100, true);
        RecoveryVm *vm = real->vms->pdata[0], *rehearsed = trial->vms->pdata[0];

        g_test_message("case %zu", i);
        vm->starts = rehearsed->starts = true;
        recovery_judge(real, vm, cases[i].id);
        recovery_judge(trial, rehearsed, cases[i].id);
        g_assert_cmpint(vm->action, ==, cases[i].action);
        g_assert_cmpuint(real->problems->len, ==, cases[i].problems);
        g_assert_cmpint(rehearsed->action, ==, RECOVERY_RESTORE);
        g_assert_cmpuint(trial->problems->len, ==, 0);
        g_assert_cmpuint(trial->warnings->len, ==, cases[i].problems);
    }
}

/* Two nodes share the storage `nas`, and only the first has the bridge vmbr1. Each of the three VMs
 * has 4 GiB of memory and two disks of 1 GiB. */
typedef struct {
    const char *name;
    int64_t memory_gib[2], space_gib;
    const char *storage, *bridge; /* of VM 100 */
    bool rehearses, last_was_stopped;
    const char *vms, *problem, *warning;
} Placement;

static void
describe_vms(RecoveryPlan *plan, const Placement *row)
{
    static const int64_t orders[] = { -1, 2, 0 };

    for (guint i = 0; i < G_N_ELEMENTS(orders); i++) {
        RecoveryVm *vm = plan->vms->pdata[i];
        RecoveryDisk disk = { i == 0 ? row->storage : "nas", GIB };

        vm->starts = i != 2 || !row->last_was_stopped;
        vm->order = orders[i];
        vm->memory_bytes = 4 * GIB;
        g_array_append_val(vm->disks, disk);
        g_array_append_val(vm->disks, disk);
        g_ptr_array_add(vm->bridges, g_strdup(i == 0 ? row->bridge : "vmbr0"));
        recovery_judge(plan, vm, RECOVERY_ID_FREE);
    }
}

static void
check_placement(const Placement *row)
{
    g_autoptr(RecoveryPlan) plan = plan_of(NULL, 100, row->rehearses);
    g_autoptr(GHashTable) space = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) both = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) one = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    int64_t shared_bytes = row->space_gib * GIB;
    RecoveryNode first = { (char *)"a", row->memory_gib[0] * GIB, space, both };
    RecoveryNode second = { (char *)"b", row->memory_gib[1] * GIB, space, one };

    g_hash_table_insert(space, (char *)"nas", &shared_bytes);
    g_hash_table_add(one, (char *)"vmbr0");
    g_hash_table_add(both, (char *)"vmbr0");
    g_hash_table_add(both, (char *)"vmbr1");
    g_ptr_array_add(nodes, &first);
    g_ptr_array_add(nodes, &second);
    describe_vms(plan, row);
    recovery_place(plan, nodes);
    assert_vms(plan, row->vms);
    g_assert_cmpuint(plan->problems->len, ==, row->problem != NULL);
    g_assert_cmpuint(plan->warnings->len, ==, row->warning != NULL);
    if (row->problem != NULL || row->warning != NULL) {
        assert_only(row->problem != NULL ? plan->problems : plan->warnings,
                    row->problem != NULL ? row->problem : row->warning);
    }
}

static void
test_placement(void)
{
    /* clang-format off */
    static const Placement cases[] = {
        { "start order",      { 12, 12 }, 6, "nas",  "vmbr1", false, false, "103@40a 102@40a 100@50a" },
        { "the next node",    { 5, 8 },   6, "nas",  "vmbr0", false, false, "103@40a 102@40b 100@50b" },
        { "stopped: last",    { 8, 0 },   6, "nas",  "vmbr0", false, true,  "102@40a 100@50a 103@40a" },
        { "not rehearsed",    { 8, 0 },   6, "nas",  "vmbr0", true,  true,  "102@40a 100@50a" },
        { "memory",           { 5, 7 },   6, "nas",  "vmbr0", false, false, "103@40a 102@40b 100@50",
          "VM 100*node 'a'*1.0 GiB of memory*node 'b'*3.0 GiB of memory*" },
        { "shared space",     { 4, 8 },   5, "nas",  "vmbr0", false, false, "103@40a 102@40b 100@50",
          "VM 100*node 'b'*1.0 GiB of storage 'nas'*needs 2.0 GiB" },
        { "bridge",           { 8, 8 },   6, "nas",  "vmbr1", false, false, "103@40a 102@40a 100@50",
          "VM 100*node 'b' has no bridge 'vmbr1'*" },
        { "storage",          { 12, 12 }, 6, "tank", "vmbr0", true,  false, "103@40a 102@40a 100@50",
          "VM 100*no active storage 'tank'*" },
        { "rehearsal's room", { 8, 0 },   6, "nas",  "vmbr0", true,  false, "103@40a 102@40a 100@50a",
          NULL, "VM 100*memory*" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].name);
        check_placement(&cases[i]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/recovery/choice", test_choice);
    g_test_add_func("/recovery/named", test_named);
    g_test_add_func("/recovery/ids", test_ids);
    g_test_add_func("/recovery/placement", test_placement);
    return g_test_run();
}
