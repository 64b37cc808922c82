#include "monitor/core/evidence.h"
#include "monitor/core/finding.h"
#include "monitor/core/groups.h"
#include "monitor/core/sentence.h"

constexpr int64_t NOW_S = 1'800'000'000;
constexpr int64_t DAY_S = 24 * 3600;

static const ReplicaEvidence good_replica = { "100-0", "node2", NOW_S - 60, NOW_S - DAY_S, true };

static VmEvidence
good_vm(void)
{
    return (VmEvidence){ 100,
                         "db",
                         "node1",
                         "started",
                         VM_STATUS_RUNNING,
                         NOW_S - 1,
                         .restart_node = "node2",
                         .replicas = &good_replica,
                         .replica_count = 1,
                         .backup = { "nas", NOW_S - DAY_S } };
}

/* Returns: (transfer full): "KIND[/CASE][:CAUSE] …" of what is added beside @other (nullable) */
static char *
judge(const VmEvidence *vm, const Finding *other)
{
    g_autoptr(JsonArray) findings = json_array_new();
    GString *kinds = g_string_new(nullptr);

    if (other != nullptr) {
        finding_append(findings, other);
    }
    evidence_add_findings(findings, vm, 1, false, NOW_S);
    for (guint i = other != nullptr; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *kind = sentence_make("{kind}[/{case}][:{cause}]", finding);

        g_assert_cmpint(q_json_int(finding, "vmid", 0), ==, vm->vmid);
        g_string_append_printf(kinds, "%s%s", kinds->len > 0 ? " " : "", kind);
    }
    return g_string_free(kinds, FALSE);
}

#define EXPECT_BESIDE(other, expected, ...)                                                        \
    do {                                                                                           \
        VmEvidence vm = good_vm();                                                                 \
        ReplicaEvidence replica = good_replica;                                                    \
        vm.replicas = &replica;                                                                    \
        __VA_ARGS__;                                                                               \
        g_autofree char *kinds = judge(&vm, other);                                                \
        g_assert_cmpstr(kinds, ==, expected);                                                      \
    } while (false)
#define EXPECT(...) EXPECT_BESIDE(nullptr, __VA_ARGS__)
#define OTHER(...) (&(const Finding){ __VA_ARGS__ })

static void
test_nothing_reported(void)
{
    EXPECT("");
    EXPECT("no-evidence:status no-evidence:backup", vm = (VmEvidence){ 100, .node = "node1" });
    EXPECT("no-evidence:status", vm.status_s = 0);
    EXPECT("no-evidence:restart", vm.restart_node = nullptr);
    EXPECT("no-evidence:replica", replica = (ReplicaEvidence){ "100-0", "node2" });
    EXPECT("no-evidence:replica", replica.is_usable = false);
    EXPECT("no-evidence:replica", replica.time_s = 0);
    EXPECT("no-evidence:backup", vm.backup = (BackupEvidence){});
    EXPECT("", vm.backup = (BackupEvidence){ .is_exempt = true });
}

static void
test_explained(void)
{
    EXPECT_BESIDE(OTHER(FINDING_STALE_HA, .node = "node1"), "", vm.status_s = 0);
    EXPECT_BESIDE(OTHER(FINDING_STALE_HA, .node = "node2"), "no-evidence:status", vm.status_s = 0);
    EXPECT_BESIDE(OTHER(FINDING_DISARMED), "", vm.restart_node = nullptr);
    EXPECT_BESIDE(OTHER(FINDING_STAYS_DOWN, 100), "", vm.restart_node = nullptr);
    EXPECT_BESIDE(OTHER(FINDING_STAYS_DOWN, 101), "no-evidence:restart", vm.restart_node = nullptr);
    EXPECT_BESIDE(OTHER(FINDING_REPLICA_DAMAGED, 100, .job = "100-0"), "",
                  replica.is_usable = false);
    EXPECT_BESIDE(OTHER(FINDING_REPLICA_DAMAGED, 100, .job = "100-1"), "no-evidence:replica",
                  replica.is_usable = false);
    EXPECT_BESIDE(OTHER(FINDING_NO_BACKUP_JOB, 100), "", vm.backup.time_s = 0);
}

static void
test_status(void)
{
    EXPECT("vm-unprotected:not-ha", vm.ha_state = nullptr);
    EXPECT("", vm.ha_state = nullptr, vm.status = VM_STATUS_STOPPED);
    EXPECT("vm-not-running", vm.status = VM_STATUS_DOWN);
#define DOWN vm.ha_state = nullptr, vm.status = VM_STATUS_DOWN, vm.down_node = "node1"
    EXPECT("vm-down:crash", DOWN, vm.down_cause = "crash");
    EXPECT("vm-down/offline", DOWN, vm.is_node_offline = true);
    EXPECT_BESIDE(OTHER(FINDING_NODE_DOWN, .node = "node1"), "vm-down/offline", DOWN,
                  vm.is_node_offline = true);
    EXPECT_BESIDE(OTHER(FINDING_SHUTDOWN), "", DOWN);
    EXPECT_BESIDE(OTHER(FINDING_VM_NOT_RESTARTED, 101), "vm-down", DOWN);
}

static void
test_paused(void)
{
    VmEvidence paused = good_vm();

    paused.is_paused = true;
    g_autoptr(JsonObject) shown = evidence_json(&paused);
    g_assert_cmpstr(q_json_string(shown, "status", ""), ==, "paused");
    EXPECT("vm-unprotected:not-ha", vm.is_paused = true, vm.ha_state = nullptr);
}

static void
test_new_backup_goes_where_the_job_writes(void)
{
    g_autoptr(JsonArray) findings = json_array_new();
    VmEvidence vm = good_vm();

    vm.backup = (BackupEvidence){ "usb", NOW_S - 3 * DAY_S, .job_storage = "vault" };
    evidence_add_findings(findings, &vm, 1, false, NOW_S);
    g_assert_cmpstr(
        q_json_string(json_array_get_object_element(findings, 0), "command", ""), ==,
        "pvesh create /nodes/node1/vzdump --vmid 100 --storage vault --prune-backups keep-all=1");
}

static void
test_ages(void)
{
    EXPECT("replica-unverified", replica.verified_s = 0);
    EXPECT("replica-unverified", replica.verified_s = NOW_S - 22 * DAY_S);
    EXPECT("", replica.verified_s = NOW_S - 22 * DAY_S, replica.has_verify_schedule = true);
    EXPECT("backup-unconfirmed", vm.backup.time_s = NOW_S - 3 * DAY_S);
    EXPECT("", vm.backup.time_s = NOW_S - 30 * DAY_S, vm.backup.seen_s = NOW_S - DAY_S);
    EXPECT("backup-never-verified", vm.backup.can_verify = true);
    EXPECT("", vm.backup.can_verify = true, vm.backup.verified_s = NOW_S - 2 * DAY_S);
}

/* The command runs on one node, and starts no VM elsewhere. */
static void
test_groups(void)
{
    g_autoptr(JsonArray) findings = json_array_new();
    VmEvidence vms[3];

    for (size_t i = 0; i < G_N_ELEMENTS(vms); i++) {
        vms[i] = (VmEvidence){
            100 + i,           .node = i < 2 ? "node1" : "node2", .status = VM_STATUS_DOWN,
            .status_s = NOW_S, .is_node_offline = true,           .backup.is_exempt = true
        };
    }
    evidence_add_findings(findings, vms, G_N_ELEMENTS(vms), false, NOW_S);
    g_autoptr(JsonArray) groups = finding_groups(findings);
    g_assert_cmpint(json_array_get_length(groups), ==, 2);
    g_assert_true(
        g_str_has_prefix(q_json_string(json_array_get_object_element(groups, 0), "command", ""),
                         "for vmid in 100 101; do qm start $vmid; done"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/evidence/nothing-reported", test_nothing_reported);
    g_test_add_func("/evidence/explained", test_explained);
    g_test_add_func("/evidence/status", test_status);
    g_test_add_func("/evidence/ages", test_ages);
    g_test_add_func("/evidence/groups", test_groups);
    g_test_add_func("/evidence/paused", test_paused);
    g_test_add_func("/evidence/new-backup", test_new_backup_goes_where_the_job_writes);
    return g_test_run();
}
