#include <string.h>
#include "base/json_write.h"
#include "cfs/client/queries.h"
#include "monitor/core/verdict.h"
#include "monitor/verdict/findings_priv.h"
#include "view/samples.h"

void
verdict_set(JsonObject *finding, const char *name, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    json_object_set_string_member(finding, name, text);
}

static void
set_command(JsonObject *finding, const char *command)
{
    json_object_set_string_member(finding, "command", command);
    json_object_remove_member(finding, "remedy");
}

static void
restate_node_down(Doctor *doctor, JsonObject *finding)
{
    const char *node = q_json_string(finding, "node", "");

    if (doctor->cluster->cluster != NULL
        && !q_json_bool(doctor->cluster->cluster, "quorate", false)) {
        verdict_set(finding, "text", "Node %s is unreachable from this node", node);
        verdict_set(finding, "remedy",
                    "It may be down, or run with the majority. Check it and the cluster network.");
        return;
    }
    verdict_set(finding, "text", "Node %s is down", node);
    verdict_set(finding, "remedy",
                "Check its power and network. If it is lost permanently: pvecm delnode %s", node);
}

/* A further node depends on the link too, so the members are among the facts. */
static void
restate_single_link(Doctor *doctor, JsonObject *finding)
{
    g_autoptr(GString) nodes = g_string_new(NULL);

    for (guint i = 0; i < doctor->cluster->nodes->len; i++) {
        g_string_append_printf(nodes, "%s ",
                               g_array_index(doctor->cluster->nodes, MonitorNode, i).name);
    }
    verdict_set(finding, "facts", "%s", nodes->str);
    verdict_set(finding, "text",
                "All HA VMs would be interrupted if one network fails: Corosync has only one link");
    set_command(finding, "pvecm addlink NETWORK");
}

bool
verdict_is_online(const MonitorCluster *cluster, const char *name)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (strcmp(node->name, name) == 0) {
            return node->online;
        }
    }
    return false;
}

/* Returns: (transfer full) (nullable): where the VMs of @node can go, if any runs there. A node
 * with a replica is preferred, because less has to be copied. */
static char *
evacuation_target(Doctor *doctor, const char *node)
{
    const MonitorCluster *cluster = doctor->cluster;
    bool runs_vms = false;

    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];

        runs_vms = runs_vms || (strcmp(vm->node, node) == 0 && strcmp(vm->status, "running") == 0);
    }
    if (!runs_vms) {
        return NULL;
    }
    const GPtrArray *jobs = doctor->jobs;
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];

        if (g_strcmp0(job->source, node) == 0 && strcmp(job->target, node) != 0
            && verdict_is_online(cluster, job->target)) {
            return g_strdup(job->target);
        }
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *other = &g_array_index(cluster->nodes, MonitorNode, i);

        if (other->online && strcmp(other->name, node) != 0) {
            return g_strdup(other->name);
        }
    }
    return NULL;
}

static void
restate_watchdog(Doctor *doctor, JsonObject *finding)
{
    const char *node = q_json_string(finding, "node", "");
    g_autofree char *target = evacuation_target(doctor, node);
    g_autofree char *text = cfs_read(doctor->cluster->cfs, "ha/rules.cfg", NULL, NULL, NULL);
    const char *rules = text != NULL ? g_strstrip(text) : "";

    verdict_set(finding, "text", "The watchdog of %s has not been tested", node);
    verdict_set(finding, "remedy", "The test resets the node.");
    /* One target cannot take all VMs if rules place them, and a failback would undo it. */
    if (target != NULL && *rules != '\0') {
        verdict_set(finding, "remedy",
                    "The test resets the node. Empty it first: ha-manager crm-command "
                    "node-maintenance enable %s --all-vms 1",
                    node);
    }
    if (target == NULL || *rules != '\0') {
        verdict_set(finding, "command", "ha-manager watchdog-test %s", node);
        return;
    }
    verdict_set(finding, "command",
                "pvesh create /nodes/%s/migrateall --target %s --with-local-disks 1 && ha-manager "
                "watchdog-test %s",
                node, target, node);
}

static void
restate_notification(Doctor *doctor, JsonObject *finding)
{
    verdict_set(finding, "remedy",
                "Mail needs a working sendmail. For other targets, see the notifications guide.");
    verdict_set(finding, "command",
                "pveum user modify root@pam --email ADDRESS && pvesh create "
                "/cluster/notifications/targets/mail-to-root/test");
}

static void
restate_config_backup(Doctor *doctor, JsonObject *finding)
{
    verdict_set(finding, "remedy", "Prefer a directory that survives the system disks.");
    verdict_set(finding, "command",
                "pvesh create /cluster/backup --schedule daily --config-dir /var/backups "
                "--prune-backups keep-daily=14");
}

static void
restate_replica_age(Doctor *doctor, JsonObject *finding)
{
    uint32_t vmid = (uint32_t)q_json_int(finding, "vmid", 0);
    int64_t newest_s = 0;

    for (guint i = 0; doctor->jobs != NULL && i < doctor->jobs->len; i++) {
        const MonitorJob *job = doctor->jobs->pdata[i];

        newest_s = job->vmid == vmid ? MAX(newest_s, job->replica_s) : newest_s;
    }
    if (newest_s > 0) {
        g_autofree char *age = verdict_age_text(doctor->cluster->now_s - newest_s);

        json_object_set_int_member(finding, "age", doctor->cluster->now_s - newest_s);
        verdict_set(finding, "facts", "too old");
        verdict_set(finding, "text",
                    "VM %u would lose more than max-loss allows in a failover: its newest replica "
                    "is %s old",
                    vmid, age);
    }
}

static void
restate_replica_sync(Doctor *doctor, JsonObject *finding)
{
    verdict_set(finding, "text",
                "VM %u would lose writes in a failover: its replica is not in sync",
                (uint32_t)q_json_int(finding, "vmid", 0));
}

static void
restate_as_unknown(Doctor *doctor, JsonObject *finding)
{
    json_object_set_string_member(finding, "severity", "unknown");
}

/* clang-format off */
static const struct {
    const char *kind;
    void (*restate)(Doctor *doctor, JsonObject *finding);
} kinds[] = {
    { "node-down",         restate_node_down },
    { "single-link",       restate_single_link },
    { "watchdog-untested", restate_watchdog },
    { "no-notification",   restate_notification },
    { "no-config-backup",  restate_config_backup },
    { "replica-age",       restate_replica_age },
    { "replica-sync",      restate_replica_sync },
    { "domains-unknown",   restate_as_unknown },
};
/* clang-format on */

static void
fill_vmid(JsonObject *finding)
{
    g_autoptr(GString) remedy = g_string_new(q_json_string(finding, "remedy", ""));
    g_autofree char *vmid = g_strdup_printf("%u", (uint32_t)q_json_int(finding, "vmid", 0));

    if (json_object_has_member(finding, "vmid") && g_string_replace(remedy, "VMID", vmid, 0) > 0) {
        json_object_set_string_member(finding, "remedy", remedy->str);
    }
}

void
verdict_add_doctor_rows(Doctor *doctor, Severity severity, JsonArray *findings)
{
    for (guint i = 0; i < json_array_get_length(doctor->rows[severity]); i++) {
        JsonObject *row = json_array_get_object_element(doctor->rows[severity], i);
        const char *kind = q_json_string(row, "kind", q_json_string(row, "check", ""));

        if (json_object_has_member(row, FINDING_RESTATED)) {
            continue;
        }
        JsonObject *finding = q_json_object_copy(row);
        json_object_set_string_member(finding, "kind", kind);
        fill_vmid(finding);
        for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
            if (strcmp(kinds[k].kind, kind) == 0) {
                kinds[k].restate(doctor, finding);
            }
        }
        json_array_add_object_element(findings, finding);
    }
}
