#include <string.h>
#include "monitor/core/verdict.h"
#include "monitor/verdict/findings_priv.h"
#include "replication/core/calendar.h"
#include "replication/state/files.h"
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
JsonObject *
verdict_add_for_vm(JsonArray *findings, const ViewSample *vm, JsonObject *finding)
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
        json_object_set_string_member(verdict_add_for_vm(findings, vm, finding), "kind",
                                      "vm-unprotected");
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

            verdict_set(verdict_add_for_vm(findings, vm, finding), "remedy",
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

/* Returns: how old the VM's newest replica gets between runs, at the least; 0: unknown */
static int64_t
replica_age_max_s(const Doctor *doctor, const GPtrArray *configured, guint first)
{
    uint32_t vmid = ((const MonitorJob *)doctor->jobs->pdata[first])->vmid;
    int64_t age_s = 0;

    for (guint i = first; i < doctor->jobs->len; i++) {
        const MonitorJob *job = doctor->jobs->pdata[i];

        if (job->vmid != vmid) {
            break;
        }
        const ReplicationJob *entry = replication_jobs_find((GPtrArray *)configured, job->id);
        if (job->sync || entry == NULL) {
            return 0;
        }
        int64_t gap_s = calendar_longest_gap_s(entry->schedule, doctor->cluster->now_s);
        age_s = job->enabled && (age_s == 0 || gap_s < age_s) ? gap_s : age_s;
    }
    return age_s;
}

/* Just after a run the replica is young enough, so the recovery plan alone would miss this. */
void
verdict_add_tight_max_loss(Doctor *doctor, JsonArray *findings)
{
    g_autoptr(GPtrArray) configured = replication_read_jobs(doctor->cluster->cfs, NULL);
    uint32_t last_vmid = 0;

    for (guint i = 0; configured != NULL && doctor->jobs != NULL && i < doctor->jobs->len; i++) {
        const MonitorJob *job = doctor->jobs->pdata[i];
        bool is_first = job->vmid != last_vmid;

        last_vmid = job->vmid;
        if (!is_first || !job->has_own_max_loss) {
            continue;
        }
        int64_t age_s = replica_age_max_s(doctor, configured, i);
        if (age_s > job->max_loss_s) {
            g_autofree char *age = verdict_age_text(age_s);
            JsonObject *finding = ha_statement_new(
                "max-loss-below-schedule", "warning",
                "VM %u would not always restart: its replica gets %s old, and its max-loss is %d s",
                job->vmid, age, (int)MIN(job->max_loss_s, G_MAXINT));

            json_object_set_int_member(finding, "vmid", job->vmid);
            verdict_set(finding, "remedy",
                        "Replicate more often, or run: ha-manager set vm:%u --max-loss auto",
                        job->vmid);
            json_array_add_object_element(findings, finding);
        }
    }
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
