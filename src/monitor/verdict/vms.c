#include <string.h>
#include "backup/ages.h"
#include "monitor/core/verdict.h"
#include "monitor/verdict/findings_priv.h"
#include "storage/core/storage_cfg.h"
#include "view/samples.h"

static void
append_name(GString *facts, GHashTable *names, int64_t vmid)
{
    const char *name = g_hash_table_lookup(names, GUINT_TO_POINTER((guint)vmid));

    g_string_append(facts, name != NULL ? name : "");
}

void
verdict_bind_to_vms(const Doctor *doctor, JsonArray *findings)
{
    g_autoptr(GHashTable) names = g_hash_table_new(NULL, NULL);

    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];

        g_hash_table_insert(names, GUINT_TO_POINTER(vm->vmid), vm->name);
    }
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        JsonArray *vmids = q_json_array(finding, "vmids");
        g_autoptr(GString) facts =
            g_string_new(q_json_string(finding, "facts", q_json_string(finding, "text", "")));

        append_name(facts, names, q_json_int(finding, "vmid", 0));
        for (guint k = 0; vmids != NULL && k < json_array_get_length(vmids); k++) {
            g_string_append_printf(facts, "\n%d ", (int)json_array_get_int_element(vmids, k));
            append_name(facts, names, json_array_get_int_element(vmids, k));
        }
        json_object_set_string_member(finding, "facts", facts->str);
    }
}

/* The VM's node is not among the facts, so a migration leaves an acceptance in force. */
static JsonObject *
add_for_vm(JsonArray *findings, const ViewSample *vm, JsonObject *finding)
{
    json_object_set_int_member(finding, "vmid", vm->vmid);
    json_object_set_string_member(finding, "facts", "");
    json_array_add_object_element(findings, finding);
    return finding;
}

static bool
is_running(const ViewSample *vm)
{
    return strcmp(vm->status, "running") == 0;
}

static void
add_single_node(Doctor *doctor, JsonArray *findings)
{
    JsonObject *finding = ha_statement_new("single-node", "warning",
                                           "No VM would restart if %s fails: it is the only node",
                                           cfs_client_node(doctor->cluster->cfs));

    verdict_set(finding, "remedy", "Create or join a cluster: pvecm setup");
    json_array_add_object_element(findings, finding);
}

bool
verdict_add_unprotected(Doctor *doctor, JsonArray *findings)
{
    bool found = false;

    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        bool is_ignored = g_strcmp0(vm->ha_state, "ignored") == 0;

        if (is_running(vm) && doctor->cluster->nodes->len < 2) {
            add_single_node(doctor, findings);
            return true;
        }
        if (!is_running(vm) || (vm->ha_state != NULL && !is_ignored)) {
            continue;
        }
        JsonObject *finding = ha_statement_stays_down(
            vm->vmid, (const char *const[]){ vm->node, NULL }, HA_DOWN_NOT_HA, NULL);
        json_object_set_string_member(add_for_vm(findings, vm, finding), "kind", "vm-unprotected");
        if (is_ignored) {
            json_object_set_string_member(finding, "cause", "ignored");
            verdict_set(finding, "command", "ha-manager set vm:%u --state started", vm->vmid);
        }
        found = true;
    }
    return found;
}

/* Without quorum, a VM of an offline node may run on the other side. */
static bool
is_known_to_be_off(const Doctor *doctor, const ViewSample *vm)
{
    JsonObject *cluster = doctor->cluster->cluster;

    if (cluster != NULL && !q_json_bool(cluster, "quorate", false)) {
        return false;
    }
    return strcmp(vm->status, "stopped") == 0
           || (!is_running(vm) && !verdict_is_online(doctor->cluster, vm->node));
}

/* The doctor leaves out a start or a failover that is under way. */
void
verdict_add_starting(Doctor *doctor, JsonArray *findings)
{
    g_autoptr(GHashTable) reported = g_hash_table_new(NULL, NULL);

    for (Severity severity = WARNING; severity <= FAULT; severity++) {
        for (guint i = 0; i < json_array_get_length(doctor->rows[severity]); i++) {
            JsonObject *row = json_array_get_object_element(doctor->rows[severity], i);

            if (g_str_has_prefix(q_json_string(row, "check", ""), "ha-")) {
                g_hash_table_add(reported, GUINT_TO_POINTER((guint)q_json_int(row, "vmid", 0)));
            }
        }
    }
    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        bool should_run =
            g_strcmp0(vm->ha_state, "started") == 0 || g_strcmp0(vm->ha_state, "fence") == 0;

        if (should_run && is_known_to_be_off(doctor, vm)
            && !g_hash_table_contains(reported, GUINT_TO_POINTER(vm->vmid))) {
            JsonObject *finding = ha_statement_new("vm-not-running", "warning",
                                                   "VM %u should run, but does not", vm->vmid);

            verdict_set(add_for_vm(findings, vm, finding), "remedy",
                        "To see what it waits for: ha-manager explain %u", vm->vmid);
        }
    }
}

/* HA still starts the VM from the replica, which only gets older. */
static JsonObject *
disabled_job(const MonitorJob *job, int64_t age_s)
{
    g_autofree char *age = verdict_age_text(age_s);
    JsonObject *finding =
        job->replica_s == 0
            ? ha_statement_new("replication-disabled", "warning",
                               "VM %u is not replicated to %s: job %s is disabled", job->vmid,
                               job->target, job->id)
            : ha_statement_new(
                "replication-disabled", "warning",
                "VM %u is not replicated to %s: job %s is disabled, and the replica is %s old",
                job->vmid, job->target, job->id, age);

    if (job->replica_s != 0) {
        json_object_set_int_member(finding, "age", age_s);
    }
    json_object_set_int_member(finding, "vmid", job->vmid);
    verdict_set(finding, "facts", "%s %s", job->id, job->target);
    verdict_set(finding, "command", "pvesr enable %s", job->id);
    return finding;
}

/* The doctor reports a job that fails. It compares only a VM's newest replica, and with max-loss.
 */
void
verdict_add_late_replicas(Doctor *doctor, JsonArray *findings)
{
    for (guint i = 0; doctor->jobs != NULL && i < doctor->jobs->len; i++) {
        const MonitorJob *job = doctor->jobs->pdata[i];
        int64_t age_s = doctor->cluster->now_s - job->replica_s;

        if (job->disabled) {
            json_array_add_object_element(findings, disabled_job(job, age_s));
        }
        if (!job->enabled || job->sync || job->fail_count > 0 || job->late_s == 0
            || age_s <= job->late_s) {
            continue;
        }
        g_autofree char *age = verdict_age_text(age_s);
        JsonObject *finding =
            ha_statement_new("replica-late", "warning",
                             "VM %u has missed runs of job %s: its replica on %s is %s old",
                             job->vmid, job->id, job->target, age);
        json_object_set_int_member(finding, "vmid", job->vmid);
        json_object_set_int_member(finding, "age", age_s);
        verdict_set(finding, "facts", "%s %s", job->id, job->target);
        verdict_set(finding, "remedy", "Check the job on the VM's node: pvesr status");
        json_array_add_object_element(findings, finding);
    }
}

/* ------------------------------------------------------------------ backups */

/* Returns: (nullable): a storage for the backups of @node. A shared one survives that node. */
static const char *
backup_storage(const StorageConfig *config, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    const char *local = NULL;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);
        g_auto(GStrv) content = storage_section_content(section);

        if (storage_section_is_disabled(section) || !storage_section_is_on(section, node)
            || !g_strv_contains((const char *const *)content, "backup")) {
            continue;
        }
        if (storage_section_is_shared(section)) {
            return ids->pdata[i];
        }
        local = local != NULL ? local : ids->pdata[i];
    }
    return local;
}

/* Returns: (transfer full) (nullable) */
static JsonObject *
backup_finding(const BackupAge *backup, int64_t now_s)
{
    g_autofree char *age = verdict_age_text(now_s - backup->last_s);

    if (!backup->is_selected) {
        return ha_statement_new("no-backup-job", "warning",
                                "VM %u is not backed up: no backup job selects it", backup->vmid);
    }
    if (backup->last_s == 0) {
        return ha_statement_new("no-backup", "warning",
                                "VM %u has no backup: its job has not succeeded yet", backup->vmid);
    }
    if (backup->overdue_job == NULL) {
        return NULL;
    }
    JsonObject *finding =
        ha_statement_new("backup-overdue", "warning",
                         "VM %u has missed a backup: its last one is %s old", backup->vmid, age);
    json_object_set_int_member(finding, "age", now_s - backup->last_s);
    return finding;
}

static void
set_backup_command(JsonObject *finding, const BackupAge *backup, const char *storage)
{
    if (storage == NULL) {
        verdict_set(finding, "remedy", "Add a storage with the content type backup.");
    } else if (backup->is_selected) {
        verdict_set(finding, "command", "pvesh create /nodes/%s/vzdump --vmid %u --storage %s",
                    backup->node, backup->vmid, storage);
    } else {
        verdict_set(finding, "command",
                    "pvesh create /cluster/backup --vmid %u --schedule daily --storage %s "
                    "--prune-backups keep-last=3",
                    backup->vmid, storage);
    }
}

void
verdict_add_backups(Doctor *doctor, JsonArray *findings)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) ages = backup_ages(doctor->cluster->cfs, &error);
    g_autofree char *text = cfs_read(doctor->cluster->cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);

    if (ages == NULL) {
        json_array_add_object_element(findings, ha_statement_new("backups-unknown", "unknown",
                                                                 "The backups are unknown: %s",
                                                                 error->message));
        return;
    }
    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        const BackupAge *backup = backup_ages_find(ages, vm->vmid);
        JsonObject *finding =
            backup != NULL ? backup_finding(backup, doctor->cluster->now_s) : NULL;

        if (finding != NULL) {
            set_backup_command(add_for_vm(findings, vm, finding), backup,
                               backup_storage(storages, vm->node));
        }
    }
}
