#include "monitor/doctor.h"
#include <string.h>
#include "cfs/client/cluster_version.h"
#include "cfs/client/datacenter.h"
#include "backup/ages.h"
#include "backup/core/selection.h"
#include "base/node_condition.h"
#include "base/property_string.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/link_report.h"
#include "ha/core/insight/admission.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/insight/outcome.h"
#include "ha/crm_socket.h"
#include "ha/world/mirror.h"
#include "ha/watchdog/watchdog_report.h"
#include "monitor/checks.h"
#include "monitor/doctor_claims.h"
#include "monitor/doctor_confinement.h"
#include "monitor/doctor_diverged.h"
#include "monitor/doctor_domains.h"
#include "monitor/doctor_encryption.h"
#include "monitor/doctor_files.h"
#include "monitor/doctor_host.h"
#include "monitor/doctor_keys.h"
#include "monitor/doctor_links.h"
#include "monitor/doctor_media.h"
#include "monitor/doctor_network.h"
#include "monitor/doctor_ports.h"
#include "monitor/doctor_records.h"
#include "monitor/doctor_restic.h"
#include "monitor/doctor_shutdown.h"
#include "monitor/doctor_waits.h"
#include "monitor/findings.h"
#include "monitor/full_size.h"
#include "monitor/planned_work.h"
#include "needs/node.h"
#include "notify/core/config.h"
#include "notify/core/ledger.h"
#include "notify/store.h"
#include "storage/node/deadline.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/version.h"
#include "validate/new_options.h"
#include "view/samples.h"

enum { CRM_WAIT_MS = 3000, NAMED_MAX = 10 };

JsonObject *
finding_add(Doctor *doctor, Severity severity, const char *check, const char *remedy,
            const char *format, ...)
{
    JsonObject *row = q_json_with_string("check", check);
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    json_object_set_string_member(row, "severity", severity == FAULT ? "fault" : "warning");
    json_object_set_string_member(row, "text", text);
    json_object_set_string_member(row, "remedy", remedy);
    json_array_add_object_element(doctor->rows[severity], row);
    return row;
}

static void
set_node(JsonObject *row, const char *node)
{
    q_json_set_optional(row, "node", node);
}

static JsonObject *
set_kind(JsonObject *row, const char *kind)
{
    json_object_set_string_member(row, "kind", kind);
    return row;
}

/* Marks the warnings from number @first on. */
static void
mark_restated(Doctor *doctor, guint first)
{
    for (guint i = first; i < json_array_get_length(doctor->rows[WARNING]); i++) {
        json_object_set_int_member(json_array_get_object_element(doctor->rows[WARNING], i),
                                   FINDING_RESTATED, 1);
    }
}

/* ------------------------------------------------------------------ notified conditions */

static const char *
remedy_of(const char *check, const NotifyEvent *event)
{
    if (g_strcmp0(notify_event_field(event, "filename"), MONITOR_CUSTOM_CERTIFICATE) == 0) {
        return MONITOR_CUSTOM_CERTIFICATE_REMEDY;
    }
    if (notify_event_field(event, MONITOR_CORRUPT_DISK_FIELD) != NULL) {
        return MONITOR_CORRUPT_DISK_REMEDY;
    }
    if (notify_event_field(event, MONITOR_REMEDY_FIELD) != NULL) {
        return notify_event_field(event, MONITOR_REMEDY_FIELD);
    }
    /* clang-format off */
    static const struct {
        const char *check, *remedy;
    } remedies[] = {
        { "node-down",   "Check the node's power and network. Remove a node that is gone for good with: pvecm delnode NODE" },
        { "vm-paused",   "After an I/O error, free space on the VM's storage or repair it: the VM then resumes by itself. Otherwise reset the VM." },
        { "vm-unfinished", "The VM's node retries the cleanup. Remove the cause that the finding names, or power that node on." },
        { "vm-locked",   "Check the VM's last task. Repeat an interrupted rollback, and start a VM to continue its live restore; otherwise run: qm unlock VMID" },
        { "storage",     "Check the storage's server and the network to it: pvesm status" },
        { "replica-sync", "Run 'pvesr status' on the VM's node, and check the job's target." },
        { "replica-age", "Run 'pvesr status' on the VM's node, and fix the job or shorten its schedule." },
        { "certificate", "Renew it with: pvecm updatecerts --force" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(remedies); i++) {
        if (strcmp(remedies[i].check, check) == 0) {
            return remedies[i].remedy;
        }
    }
    for (int kind = 0; kind < NODE_CONDITION_KINDS; kind++) {
        if (strcmp(node_condition_type(kind)->name, check) == 0) {
            return node_condition_type(kind)->remedy;
        }
    }
    return "See the troubleshooting guide.";
}

static void
check_conditions(Doctor *doctor)
{
    static bool (*const checks[])(const MonitorCluster *, NotifyFindings *) = {
        monitor_check_nodes, monitor_check_paused,     monitor_check_storages,
        monitor_check_links, monitor_check_replicas,   monitor_check_certificates,
        monitor_check_locks, monitor_check_operations,
    };
    g_autoptr(NotifyFindings) findings = notify_findings_new();

    for (size_t i = 0; i < G_N_ELEMENTS(checks); i++) {
        checks[i](doctor->cluster, findings);
    }
    for (guint i = 0; i < findings->present->len; i++) {
        const NotifyEvent *event = notify_findings_event(findings, i);

        if (notify_event_field(event, MONITOR_MEDIUM_FIELD) != NULL) {
            continue;
        }
        const char *condition = notify_event_field(event, "condition");
        const char *check = condition != NULL ? condition : notify_event_field(event, "type");
        const char *vmid = notify_event_field(event, "vmid");
        bool link_down = condition == NULL && strcmp(check, "link") == 0;
        JsonObject *row = finding_add(
            doctor, event->severity == NOTIFY_ERROR || link_down ? FAULT : WARNING,
            link_down ? "link-down" : check, remedy_of(check, event), "%s", event->title);

        set_node(row, notify_event_field(event, "hostname"));
        if (vmid != NULL) {
            json_object_set_int_member(row, "vmid", g_ascii_strtoll(vmid, NULL, 10));
        }
    }
}

/* ------------------------------------------------------------------ the cluster */

static void
check_link_mode(Doctor *doctor, const CorosyncConf *conf)
{
    const MonitorCluster *cluster = doctor->cluster;
    const char *mode = corosync_conf_link_mode(conf);

    if (strcmp(mode, "active") != 0) {
        finding_add(doctor, WARNING, "link-mode",
                    "Set 'link_mode: active' in corosync.conf, which ignores link priorities, and "
                    "restart Corosync: see 'Link mode' in the guide to faulty links.",
                    "Corosync uses one link at a time (link_mode: %s): a link that fails twice "
                    "within seconds can get a healthy node fenced",
                    mode);
        return;
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autofree char *text = cfs_status_get(cluster->cfs, node->name, LINK_REPORT_KEY, NULL);
        g_autoptr(JsonObject) report = link_report_parse(text, cluster->now_s);

        if (node->online && link_report_is_passive(report)) {
            set_node(finding_add(doctor, WARNING, "link-mode",
                                 "To apply 'link_mode: active', " COROSYNC_RESTART_ADVICE ".",
                                 "Corosync on node '%s' still uses one link at a time", node->name),
                     node->name);
        }
    }
}

static void
check_membership(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autofree char *why = NULL;
    g_autofree char *text = cfs_read(cfs, "corosync.conf", NULL, NULL, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;

    if (!cfs_quorate(cfs, &why)) {
        set_node(finding_add(doctor, FAULT, "quorum",
                             "Bring the missing nodes back, or fix this node: pvecm status. "
                             "If a majority is lost permanently: pvecm recover --lost NODES",
                             "Node '%s' has no quorum: %s", cfs_client_node(cfs), why),
                 cfs_client_node(cfs));
    }
    if (conf != NULL && doctor->cluster->nodes->len > 1 && corosync_conf_link_count(conf) == 1) {
        finding_add(doctor, WARNING, "single-link", "Add a second one with: pvecm addlink NETWORK",
                    "Corosync has only one link");
    } else if (conf != NULL && doctor->cluster->nodes->len > 1) {
        check_link_mode(doctor, conf);
    }
}

static void
check_watchdog(Doctor *doctor, const char *node)
{
    g_autofree char *refusal = cfs_status_get(doctor->cluster->cfs, node, HA_REFUSAL_KEY, NULL);
    g_autofree char *text = cfs_status_get(doctor->cluster->cfs, node, WATCHDOG_REPORT_KEY, NULL);
    g_autoptr(JsonObject) report = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    if (refusal != NULL && refusal[0] != '\0') {
        set_node(finding_add(doctor, doctor->uses_ha ? FAULT : WARNING, "watchdog",
                             "Give the node a working watchdog: run 'pvecm setup' on it, which "
                             "chooses one, or see the fencing guide.",
                             "Node '%s' takes no part in HA: %s", node, refusal),
                 node);
    } else if (report != NULL && q_json_object(report, "test") == NULL) {
        g_autofree char *remedy = g_strdup_printf(
            "Migrate its VMs away, then run (it resets the node): ha-manager watchdog-test %s",
            node);
        JsonObject *row = finding_add(doctor, WARNING, "watchdog", remedy,
                                      "The watchdog of node '%s' has not been tested", node);

        set_node(set_kind(row, "watchdog-untested"), node);
    }
}

static void
check_fencing(Doctor *doctor)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autofree char *file = cfs_read(cluster->cfs, "ha/fence.cfg", NULL, NULL, NULL);
    g_autofree char *status = cfs_read(cluster->cfs, "ha/fence_status", NULL, NULL, NULL);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(file);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status);

    for (guint i = 0; cluster->cluster != NULL && i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        const char *device;

        if (node->online) {
            check_watchdog(doctor, node->name);
        }
        for (guint try = 0; (device = ha_fence_device(config, node->name, try)) != NULL; try++) {
            g_autofree char *remedy = g_strdup_printf("Migrate its VMs away, then run (it cuts the "
                                                      "node's power): ha-manager fence-test %s",
                                                      node->name);

            if (!ha_fence_trusted(config, trust, node->name, try)) {
                set_node(finding_add(doctor, WARNING, "fence-device", remedy,
                                     "Fence device '%s' of node '%s' has not passed a test, and is "
                                     "not used",
                                     device, node->name),
                         node->name);
            }
        }
    }
}

typedef struct {
    JsonObject *admission; /* NULL: the CRM did not respond */
} Recovery;

static void
recovery_free(gpointer data)
{
    g_clear_pointer(&((Recovery *)data)->admission, json_object_unref);
    g_free(data);
}

static void
ask_crm(gpointer data)
{
    Recovery *recovery = data;
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);

    recovery->admission = world != NULL ? ha_admission(world, &timing) : NULL;
}

static void
add_losses(Doctor *doctor, JsonArray *losses)
{
    for (guint i = 0; losses != NULL && i < json_array_get_length(losses); i++) {
        JsonObject *loss = json_array_get_object_element(losses, i);
        JsonArray *unplaced = q_json_array(loss, "unplaced");
        const char *node = json_array_get_string_element(q_json_array(loss, "nodes"), 0);

        if (!q_json_bool(loss, "quorate", true)) {
            finding_add(doctor, WARNING, "recovery",
                        "Bring the missing nodes back, add a node, or add a witness: pvecm qdevice "
                        "setup",
                        "If node '%s' fails, no majority is left, and HA VMs stop", node);
        }
        for (guint k = 0; k < json_array_get_length(unplaced); k++) {
            JsonObject *vm = json_array_get_object_element(unplaced, k);
            uint32_t vmid = ha_sid_vmid(q_json_string(vm, "sid", ""));
            g_autofree char *remedy = g_strdup_printf(
                "Make another node fit for it; 'ha-manager explain vm:%u' lists the obstacles.",
                vmid);
            JsonObject *row =
                finding_add(doctor, WARNING, "recovery", remedy,
                            "VM %u cannot be recovered if node '%s' fails: %s", vmid, node,
                            q_json_string(q_json_object(vm, "statement"), "detail", ""));

            json_object_set_int_member(row, "vmid", vmid);
        }
    }
}

static void
add_overcommitted(Doctor *doctor, JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *text = ha_outcome_overcommit_text(row);

        finding_add(
            doctor, WARNING, "recovery",
            "Free some memory, or let VMs wait for it: 'ha: overcommit=0' in datacenter.cfg",
            "If node '%s' fails, memory is overcommitted: %s",
            json_array_get_string_element(q_json_array(row, "nodes"), 0), text);
    }
}

static void
add_risks(Doctor *doctor, JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *risk = json_array_get_object_element(rows, i);
        uint32_t vmid = ha_sid_vmid(q_json_string(risk, "sid", ""));
        JsonObject *row = finding_add(
            doctor, WARNING, "recovery", q_json_string(risk, "remedy", ""),
            "The recovery of VM %u is at risk if node '%s' fails: %s", vmid,
            q_json_string_at(q_json_array(risk, "nodes"), 0), q_json_string(risk, "why", ""));

        json_object_set_int_member(row, "vmid", vmid);
    }
}

static void
add_readiness(Doctor *doctor, JsonObject *admission)
{
    JsonArray *faults = q_json_array(admission, "faults");
    JsonArray *doubts = q_json_array(admission, "doubts");

    for (guint i = 0; i < json_array_get_length(faults); i++) {
        JsonObject *fault = json_array_get_object_element(faults, i);
        const char *node = q_json_string(fault, "node", "");

        set_node(finding_add(doctor, WARNING, "recovery",
                             "Check that node with: journalctl -u 'quorate-*'",
                             "A failover cannot count on node '%s': %s", node,
                             q_json_string(fault, "text", "")),
                 node);
    }
    for (guint i = 0; i < json_array_get_length(doubts); i++) {
        finding_add(doctor, WARNING, "recovery",
                    "Start that node's daemons, complete its upgrade, or repair its links.",
                    "It is unknown whether a failover would work: %s",
                    json_array_get_string_element(doubts, i));
    }
}

static void
ask_for_admission(Doctor *doctor)
{
    Recovery *recovery = g_new0(Recovery, 1);

    if (storage_within(CRM_WAIT_MS, ask_crm, recovery, recovery_free)) {
        doctor->admission = g_steal_pointer(&recovery->admission);
        recovery_free(recovery);
    }
}

JsonObject *
doctor_admission(Doctor *doctor)
{
    if (!doctor->uses_ha && doctor->admission == NULL) { /* else check_recovery() asks */
        ask_for_admission(doctor);
    }
    return doctor->admission;
}

static void
check_recovery(Doctor *doctor)
{
    guint first = json_array_get_length(doctor->rows[WARNING]);

    ask_for_admission(doctor);
    if (doctor->admission == NULL) {
        finding_add(doctor, FAULT, "recovery", "Check it with: systemctl status quorate-crmd",
                    "quorate-crmd of node '%s' does not respond, so recoveries were not checked",
                    cfs_client_node(doctor->cluster->cfs));
    } else if (q_json_bool(doctor->admission, "disarmed", false)) {
        finding_add(doctor, WARNING, "recovery", "Arm it with: ha-manager crm-command arm-ha",
                    "HA is disarmed: no VM is recovered");
    } else if (doctor->cluster->cluster != NULL) {
        JsonObject *one = q_json_object(doctor->admission, "one");

        add_readiness(doctor, doctor->admission);
        add_losses(doctor, q_json_array(one, "losses"));
        add_overcommitted(doctor, q_json_array(one, "overcommitted"));
        add_risks(doctor, q_json_array(one, "risks"));
        if (json_object_has_member(one, "warning")) {
            finding_add(doctor, WARNING, "recovery",
                        "Raise the tolerance, or use a closer witness.", "If a node fails, %s",
                        q_json_string(one, "warning", ""));
        }
    }
    mark_restated(doctor, first);
}

/* ------------------------------------------------------------------ VMs */

typedef struct {
    GString *names;
    int count;
} VmList;

static void
list_add(VmList *list, uint32_t vmid)
{
    if (list->count++ == 0) {
        list->names = g_string_new(NULL);
    }
    if (list->count <= NAMED_MAX) {
        g_string_append_printf(list->names, "%s%u", list->count > 1 ? ", " : "", vmid);
    }
}

static void
list_report(Doctor *doctor, VmList *list, const char *check, const char *what, const char *remedy)
{
    if (list->count > NAMED_MAX) {
        g_string_append_printf(list->names, " and %d more", list->count - NAMED_MAX);
    }
    if (list->count > 0) {
        finding_add(doctor, WARNING, check, remedy, "%s: %s", what, list->names->str);
        g_string_free(list->names, TRUE);
    }
}

static void
check_vms(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autofree char *jobs = notify_store_read(cfs, BACKUP_JOBS_FILE, NULL, NULL);
    g_autoptr(BackupCoverage) coverage = backup_coverage_new(jobs);
    VmList unprotected = { 0 }, uncovered = { 0 }, unsaved = { 0 }, overdue = { 0 };
    g_autoptr(GPtrArray) ages = backup_ages(cfs, NULL);

    for (guint i = 0; ages != NULL && i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];

        if (age->overdue_job != NULL && age->last_s != 0) {
            list_add(&overdue, age->vmid);
        }
    }
    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];
        const BackupAge *age = ages != NULL ? backup_ages_find(ages, vm->vmid) : NULL;

        if (doctor->cluster->nodes->len > 1 && vm->ha_state == NULL
            && strcmp(vm->status, "running") == 0) {
            list_add(&unprotected, vm->vmid);
        }
        if (!backup_coverage_has(coverage, vm->vmid, vm->node, vm->pool)) {
            list_add(&uncovered, vm->vmid);
        } else if (age == NULL || age->last_s == 0) {
            list_add(&unsaved, vm->vmid);
        }
    }
    guint first = json_array_get_length(doctor->rows[WARNING]);
    list_report(doctor, &unprotected, "recovery", "Running VMs that HA does not recover",
                "Protect a VM with: ha-manager protect VMID");
    list_report(doctor, &uncovered, "backup", "VMs that no backup job selects",
                "Add them to a job, or create one: pvesh create /cluster/backup");
    list_report(doctor, &overdue, "backup-age",
                "VMs without a successful backup since their job was due",
                "Read the job's last result, and run it again: pvesh get /cluster/backup");
    list_report(doctor, &unsaved, "backup", "VMs without a successful backup",
                "Wait for their job, or run it now and read its log.");
    mark_restated(doctor, first);
}

static void
check_discards(Doctor *doctor, const GPtrArray *jobs)
{
    g_autoptr(GPtrArray) rows = full_size_list(doctor->cluster, jobs);

    for (guint i = 0; i < rows->len; i++) {
        const FullSize *row = rows->pdata[i];
        g_autofree char *size = q_size_text(row->disk_bytes);
        bool exceeds = row->total_bytes > 0 && row->disk_bytes > row->total_bytes;
        g_autofree char *what = g_strdup_printf(
            "Synchronous jobs drop discards, so disks with discard=on count at their full size of "
            "%s on storage '%s' of node '%s'%s. VMs",
            size, row->storage, row->node, exceeds ? ", which is smaller than that" : "");
        VmList vms = { 0 };

        for (guint k = 0; k < row->vmids->len; k++) {
            list_add(&vms, g_array_index(row->vmids, uint32_t, k));
        }
        list_report(doctor, &vms, "replica-discard", what,
                    "Keep that much space, or reclaim it regularly: see 'Discards' in the guide to "
                    "synchronous replication.");
    }
}

static void
check_replication(Doctor *doctor)
{
    g_autoptr(GPtrArray) jobs = monitor_jobs(doctor->cluster, NULL);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];
        JsonObject *row = NULL;

        if (job->damage != NULL) {
            row = finding_add(
                doctor, FAULT, "replication",
                "Check the disks of both nodes, then run that command on the VM's node.",
                "Replication job %s: %s", job->id, job->damage);
        } else if (job->fail_count > 0) {
            row = finding_add(doctor, FAULT, "replication",
                              "'pvesr status' on the VM's node shows the error.",
                              "Replication job %s to node '%s' fails", job->id, job->target);
        } else if (job->enabled && job->problem != NULL) {
            row = finding_add(
                doctor, WARNING, "replication", "'pvesr copies VMID' lists the VM's other copies.",
                "Replication job %s has no usable replica: %s", job->id, job->problem);
        }
        if (row != NULL) {
            set_node(row, job->source);
            json_object_set_int_member(row, "vmid", job->vmid);
        }
        if (job->sync && job->not_durable != NULL) {
            row = finding_add(doctor, WARNING, "replica-durability",
                              "Undo that setting, or use a storage that honors flushes.",
                              "Writes of the synchronous job %s are not durable on node '%s': %s",
                              job->id, job->target, job->not_durable);
            set_node(row, job->target);
            json_object_set_int_member(row, "vmid", job->vmid);
        }
    }
    check_discards(doctor, jobs);
    doctor->jobs = g_steal_pointer(&jobs);
}

static void
check_targets(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autofree char *config_text = notify_store_read(cfs, NOTIFY_CONFIG_FILE, NULL, NULL);
    g_autofree char *ledger_text = notify_store_read(cfs, NOTIFY_LEDGER_FILE, NULL, NULL);
    g_autoptr(NotifyConfig) config = notify_config_parse(config_text, NULL);
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(ledger_text);
    g_autoptr(GPtrArray) targets = notify_config_sections(config, NOTIFY_TARGET_TYPES);
    bool any_worked = false;

    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);
        JsonObject *state = q_json_object(ledger->targets, name);
        int64_t success_s = state != NULL ? q_json_int(state, "last-success", 0) : 0;

        if (success_s == 0 || q_section_get_bool(targets->pdata[i], "disable", false)) {
            continue;
        }
        any_worked = true;
        if (q_json_int(state, "last-error-time", 0) > success_s) {
            g_autofree char *remedy = g_strdup_printf(
                "Fix it, then test it: pvesh create /cluster/notifications/targets/%s/test", name);

            finding_add(doctor, WARNING, "notification", remedy,
                        "The last delivery to notification target '%s' failed", name);
        }
    }
    if (!any_worked) {
        set_kind(
            finding_add(doctor, WARNING, "notification",
                        "Set up a target, then test it: pvesh create "
                        "/cluster/notifications/targets/NAME/test",
                        "No notification target has ever worked, so a fault would go unnoticed"),
            "no-notification");
    }
}

/* ------------------------------------------------------------------ versions */

static void
add_upgrade(const char *id, const char *text, const char *remedy, gpointer doctor)
{
    g_autofree char *check = g_strconcat("upgrade-", id, NULL);

    finding_add(doctor, WARNING, check, remedy, "[%s] %s", id, text);
}

/* Returns: whether @node is too old for this cluster */
static bool
check_release(Doctor *doctor, const ClusterVersion *versions, const char *node)
{
    g_autoptr(GError) error = NULL;

    if (versions == NULL || cluster_version_check_member(versions, node, &error)) {
        return false;
    }
    set_node(finding_add(doctor, FAULT, "version", "See 'Older nodes' in the guide to upgrading.",
                         "The %s", error->message),
             node);
    return true;
}

/* Commands refuse such options, but an edit of the file is not refused. */
static void
check_new_options(Doctor *doctor, const ClusterVersion *versions)
{
    for (const char *const *path = new_options_files; *path != NULL; path++) {
        g_autofree char *text = cfs_read(doctor->cluster->cfs, *path, NULL, NULL, NULL);
        g_autoptr(GPtrArray) options = new_options_find(*path, text);

        for (guint i = 0; i < options->len; i++) {
            const NewOption *option = options->pdata[i];
            g_autoptr(GError) error = NULL;

            if (!cluster_version_check(versions, option->since, option->what, &error)) {
                finding_add(doctor, WARNING, "version",
                            "Until then, undo that edit: older nodes ignore the option.", "%s",
                            error->message);
            }
        }
    }
}

static void
check_versions(Doctor *doctor)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autofree char *own = cfs_status_get(cluster->cfs, NULL, Q_VERSION_STATUS_KEY, NULL);
    g_autoptr(ClusterVersion) versions = cluster_version_read(cluster->cfs, NULL);

    if (versions != NULL && versions->version < FORMAT_VERSION) {
        check_new_options(doctor, versions);
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autofree char *version =
            cfs_status_get(cluster->cfs, node->name, Q_VERSION_STATUS_KEY, NULL);

        if (!node->online || check_release(doctor, versions, node->name) || version == NULL
            || version[0] == '\0' || g_strcmp0(version, own) == 0) {
            continue;
        }
        set_node(finding_add(doctor, WARNING, "version",
                             "Upgrade all nodes to the same version. To list them: pvecm nodes",
                             "Node '%s' runs another version than node '%s': %s", node->name,
                             cfs_client_node(cluster->cfs), version),
                 node->name);
    }
}

/* Takes the rows of @doctor. */
static JsonObject *
result_of(const Doctor *doctor)
{
    g_autoptr(JsonArray) warnings = doctor->rows[WARNING];
    JsonArray *findings = doctor->rows[FAULT];
    JsonObject *result = q_json_with_int("faults", json_array_get_length(findings));

    json_object_set_int_member(result, "warnings", json_array_get_length(warnings));
    for (guint i = 0; i < json_array_get_length(warnings); i++) {
        json_object_remove_member(json_array_get_object_element(warnings, i), FINDING_RESTATED);
        json_array_add_element(findings, json_array_dup_element(warnings, i));
    }
    json_object_set_array_member(result, "findings", findings);
    return result;
}

JsonObject *
monitor_doctor_upgrade(UpgradeFrom from, GError **error)
{
    if (!g_file_test(Q_PVE_DIR "/.members", G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_IO, Q_PVE_DIR " is not mounted: start quorate-cfsd");
        return NULL;
    }
    Doctor doctor = { .rows = { json_array_new(), json_array_new() } };
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);
    g_autoptr(ClusterVersion) cluster = cfs != NULL ? cluster_version_read(cfs, NULL) : NULL;
    if (from < UPGRADE_FROM_0_5 || (cluster != NULL && cluster->version < FORMAT_VERSION_OLDEST)) {
        add_upgrade("one-release", "The package does not install below cluster version 5",
                    "Upgrade every node to 0.5.0 first, and have all of them online.", &doctor);
    }
    upgrade_checks_run("", from, add_upgrade, &doctor);
    return result_of(&doctor);
}

JsonObject *
monitor_doctor(CfsClient *cfs, ClusterView *view, void (*then)(Doctor *doctor, gpointer data),
               gpointer data, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(cfs, error);

    if (cluster == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) vms = view_samples(view);
    Doctor doctor = { .cluster = cluster,
                      .vms = vms,
                      .rows = { json_array_new(), json_array_new() } };

    for (guint i = 0; i < vms->len; i++) {
        doctor.uses_ha = doctor.uses_ha || ((const ViewSample *)vms->pdata[i])->ha_state != NULL;
    }
    check_membership(&doctor);
    doctor_check_records(&doctor);
    doctor_check_keys(&doctor);
    doctor_check_shutdown(&doctor);
    check_conditions(&doctor);
    doctor_check_ports(&doctor);
    doctor_check_host(&doctor);
    doctor_check_waits(&doctor);
    doctor_check_files(&doctor);
    doctor_check_storage_links(&doctor);
    doctor_check_media(&doctor);
    doctor_check_claims(&doctor);
    doctor_check_network(&doctor);
    check_fencing(&doctor);
    doctor_check_planned_work(&doctor);
    if (doctor.uses_ha) {
        check_recovery(&doctor);
    }
    check_vms(&doctor);
    check_replication(&doctor);
    doctor_check_diverged(&doctor);
    check_targets(&doctor);
    doctor_check_domains(&doctor);
    doctor_check_encryption(&doctor);
    doctor_check_confinement(&doctor);
    doctor_check_restic(&doctor);
    check_versions(&doctor);
    if (then != NULL) {
        then(&doctor, data);
    }
    g_clear_pointer(&doctor.admission, json_object_unref);
    g_clear_pointer(&doctor.jobs, g_ptr_array_unref);
    return result_of(&doctor);
}
