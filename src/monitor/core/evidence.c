#include "monitor/core/evidence.h"
#include <string.h>
#include "base/json_write.h"
#include "monitor/core/finding.h"

/* The kinds of findings that explain why a piece of evidence is missing. */
typedef struct {
    const char *of_vm, *of_job, *of_node, *of_cluster;
} Causes;

/* clang-format off */
static const Causes
    no_status       = { .of_node = "stale-report node-down", .of_cluster = "quorum" },
    not_started     = { .of_vm = "shutdown", .of_cluster = "shutdown" },
    no_restart      = { .of_vm = "vm-stays-down vm-suspended ha-error ha-held ha-waiting",
                        .of_cluster = "quorum quorum-at-risk disarmed recovery no-plan failover-unknown stale-report shutdown" },
    no_replica      = { .of_job = "replication replica-sync", .of_node = "stale-report node-down", .of_cluster = "quorum" },
    no_backup       = { .of_vm = "no-backup-job no-backup", .of_cluster = "backups-unknown" },
    backup_not_seen = { .of_vm = "no-backup-job backup-overdue backup-storage-disabled", .of_node = "node-down" },
    backup_unproven = { .of_vm = "backup-damaged backup-storage-disabled" };
/* clang-format on */

typedef struct {
    JsonArray *findings;
    GHashTable *known; /* a set of "KIND", "KIND vm=100", "KIND job=100-0" and "KIND node=node1" */
    bool is_alone;
    int64_t now_s;
} Judge;

static GHashTable *
index_findings(JsonArray *findings)
{
    GHashTable *known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        const char *kind = q_json_string(finding, "kind", "");
        int vmid = (int)q_json_int(finding, "vmid", 0);

        if (vmid != 0) {
            g_hash_table_add(known, g_strdup_printf("%s vm=%d", kind, vmid));
            g_hash_table_add(
                known, g_strconcat(kind, " job=", q_json_string(finding, "job", ""), nullptr));
        } else {
            g_hash_table_add(known, g_strdup(kind));
            g_hash_table_add(
                known, g_strconcat(kind, " node=", q_json_string(finding, "node", ""), nullptr));
        }
    }
    return known;
}

/* @kinds: (nullable) */
static bool
knows_any(const Judge *judge, const char *kinds, const char *label, const char *value)
{
    g_auto(GStrv) list = g_strsplit(kinds ?: "", " ", -1);

    for (char **kind = list; *kind != nullptr; kind++) {
        g_autofree char *key = g_strconcat(*kind, label, value, nullptr);

        if (g_hash_table_contains(judge->known, key)) {
            return true;
        }
    }
    return false;
}

/* @job: (nullable) */
static bool
is_explained(const Judge *judge, const Causes *causes, const VmEvidence *vm, const char *job)
{
    g_autofree char *vmid = g_strdup_printf("%u", vm->vmid);

    return knows_any(judge, causes->of_vm, " vm=", vmid)
           || knows_any(judge, causes->of_job, " job=", job)
           || knows_any(judge, causes->of_node, " node=", vm->node)
           || knows_any(judge, causes->of_cluster, "", "");
}

#define ADD(kind, ...) FINDING_ADD(judge->findings, kind, .vmid = vm->vmid, __VA_ARGS__)

static void
judge_status(const Judge *judge, const VmEvidence *vm)
{
    if (vm->status == VM_STATUS_UNKNOWN || vm->status_s == 0) {
        if (!is_explained(judge, &no_status, vm, nullptr)) {
            ADD(FINDING_NO_EVIDENCE, .cause = "status");
        }
        return;
    }
    if (vm->status != VM_STATUS_DOWN || is_explained(judge, &not_started, vm, nullptr)) {
        return;
    }
    if (vm->ha_state != nullptr) {
        ADD(FINDING_VM_NOT_RUNNING);
    } else if (vm->is_node_offline) {
        ADD(FINDING_VM_DOWN_OFFLINE, .node = vm->node);
    } else {
        ADD(FINDING_VM_DOWN, .node = vm->down_node, .cause = vm->down_cause, .target = vm->node);
    }
}

static void
judge_restart(const Judge *judge, const VmEvidence *vm)
{
    const char *const nodes[] = { vm->node, nullptr };

    if (vm->status != VM_STATUS_RUNNING) {
        return;
    }
    if (judge->is_alone) {
        FINDING_ADD(judge->findings, FINDING_SINGLE_NODE, .nodes = nodes);
    } else if (vm->ha_state == nullptr) {
        ADD(FINDING_VM_UNPROTECTED, .nodes = nodes, .cause = "not-ha");
    } else if (vm->restart_node == nullptr && !g_str_equal(vm->ha_state, "request_stop")
               && !is_explained(judge, &no_restart, vm, nullptr)) {
        ADD(FINDING_NO_EVIDENCE, .cause = "restart");
    }
}

static void
judge_replica(const Judge *judge, const VmEvidence *vm, const ReplicaEvidence *replica)
{
    int64_t age_s = replica->verified_s != 0 ? judge->now_s - replica->verified_s : 0;

    if (!replica->is_usable || replica->time_s == 0) {
        if (!is_explained(judge, &no_replica, vm, replica->job)) {
            ADD(FINDING_NO_EVIDENCE, .cause = "replica", .job = replica->job,
                .target = replica->node);
        }
    } else if (replica->verified_s == 0
               || (!replica->has_verify_schedule && age_s > REPLICA_VERIFIED_WITHIN_S)) {
        const char *dash = strchr(replica->job, '-');

        ADD(FINDING_REPLICA_UNVERIFIED, .node = vm->node, .job = replica->job,
            .target = replica->node, .subject = dash != nullptr ? dash + 1 : nullptr,
            .age_s = age_s);
    }
}

static void
judge_backup(const Judge *judge, const VmEvidence *vm)
{
    const BackupEvidence *backup = &vm->backup;
    int64_t unseen_s = judge->now_s - MAX(backup->time_s, backup->seen_s);

    if (backup->time_s == 0) {
        if (!backup->is_exempt && !is_explained(judge, &no_backup, vm, nullptr)) {
            ADD(FINDING_NO_EVIDENCE, .cause = "backup");
        }
        return;
    }
    if (unseen_s > BACKUP_SEEN_WITHIN_S && !is_explained(judge, &backup_not_seen, vm, nullptr)) {
        ADD(FINDING_BACKUP_UNCONFIRMED, .node = vm->node, .name = backup->storage,
            .storage = backup->job_storage, .file = backup->job_directory, .age_s = unseen_s);
    }
    if (backup->can_verify && backup->verified_s == 0
        && !is_explained(judge, &backup_unproven, vm, nullptr)) {
        ADD(FINDING_BACKUP_NEVER_VERIFIED, .storage = backup->storage);
    }
}

void
evidence_add_findings(JsonArray *findings, const VmEvidence *vms, size_t count, bool is_alone,
                      int64_t now_s)
{
    g_autoptr(GHashTable) known = index_findings(findings);
    const Judge judge = { findings, known, is_alone, now_s };

    for (const VmEvidence *vm = vms; vm < vms + count; vm++) {
        judge_status(&judge, vm);
        judge_restart(&judge, vm);
        for (size_t i = 0; i < vm->replica_count; i++) {
            judge_replica(&judge, vm, &vm->replicas[i]);
        }
        judge_backup(&judge, vm);
    }
}

/* ------------------------------------------------------------------ for the API */

static JsonObject *
replica_json(const ReplicaEvidence *replica)
{
    JsonObject *object = q_json_with_int("usable", replica->is_usable && replica->time_s != 0);

    json_object_set_string_member(object, "job", replica->job);
    json_object_set_string_member(object, "node", replica->node);
    q_json_set_nonzero(object, "time", replica->time_s);
    q_json_set_nonzero(object, "verified", replica->verified_s);
    return object;
}

static JsonObject *
backup_json(const BackupEvidence *backup)
{
    JsonObject *object = q_json_with_int("time", backup->time_s);

    q_json_set_optional(object, "storage", backup->storage);
    json_object_set_int_member(object, "seen", MAX(backup->time_s, backup->seen_s));
    json_object_set_int_member(object, "verifiable", backup->can_verify);
    q_json_set_nonzero(object, "verified", backup->verified_s);
    return object;
}

JsonObject *
evidence_json(const VmEvidence *vm)
{
    static const char *const statuses[] = { "unknown", "running", "stopped", "down" };
    JsonObject *object = q_json_with_int("vmid", vm->vmid);
    JsonArray *replicas = json_array_new();

    q_json_set_optional(object, "name", vm->name);
    json_object_set_string_member(object, "node", vm->node);
    json_object_set_string_member(object, "status",
                                  vm->is_paused ? "paused" : statuses[vm->status]);
    q_json_set_nonzero(object, "confirmed", vm->status_s);
    if (vm->restart_node != nullptr) {
        JsonObject *restart = q_json_with_string("node", vm->restart_node);

        if (vm->is_loss_known) {
            json_object_set_int_member(restart, "loss", vm->loss_s);
        }
        json_object_set_object_member(object, "restart", restart);
    }
    for (size_t i = 0; i < vm->replica_count; i++) {
        json_array_add_object_element(replicas, replica_json(&vm->replicas[i]));
    }
    json_object_set_array_member(object, "replicas", replicas);
    if (vm->backup.time_s != 0) {
        json_object_set_object_member(object, "backup", backup_json(&vm->backup));
    }
    return object;
}
