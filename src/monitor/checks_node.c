#include "monitor/checks.h"
#include <string.h>
#include "base/disk_stall.h"
#include "cfs/client/conditions.h"
#include "guest/node/paused.h"
#include "guest/node/steward.h"
#include "storage/core/storage_cfg.h"

enum { NODE_DOWN_MS = 20 * 1000 };

static void
add_node_down(NotifyFindings *findings, const char *node)
{
    g_autofree char *key = g_strdup_printf("node/%s/down", node);
    g_autofree char *title = g_strdup_printf("Node '%s' is down", node);
    g_autofree char *end = g_strdup_printf("Node '%s' is no longer down", node);
    g_autofree char *body = g_strdup_printf(
        "Node '%s' is not a member of the cluster. Its VMs without HA stay where they are.\n"
        "Check its power and network, and run: pvecm status\n",
        node);

    notify_findings_add(findings, key, NODE_DOWN_MS, 0,
                        notify_event_new("node-down", node, NOTIFY_ERROR, title, body), end);
}

static bool
is_shared_storage(const MonitorCluster *cluster, const NodeCondition *condition)
{
    if (condition->kind != NODE_STORAGE_SPACE) {
        return false;
    }
    g_autofree char *text = cfs_read(cluster->cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);
    const QSection *section = storage_config_find(storages, condition->subject, NULL);

    return section != NULL && storage_section_is_shared(section);
}

/* @seen: the keys so far. All nodes see a shared storage; it is reported once. */
static void
add_condition(const MonitorCluster *cluster, NotifyFindings *findings, GHashTable *seen,
              const char *node, const NodeCondition *condition)
{
    const NodeConditionType *type = node_condition_type(condition->kind);
    bool shared = is_shared_storage(cluster, condition);
    /* Stalls have their own key, so that waiting for the next one hides no other cause. */
    bool is_stall = condition->kind == NODE_CANNOT_WRITE && disk_stall_is_cause(condition->text);
    char *key = g_strdup_printf("node/%s/condition/%s/%s", shared ? "" : node, type->name,
                                is_stall ? "stall" : condition->subject);

    if (!g_hash_table_add(seen, key) || type->notify_ms < 0) {
        return;
    }
    g_autofree char *title = g_strdup_printf(
        "%s '%s'%s: %s", shared ? "Seen from node" : "Node", node,
        condition->kind == NODE_CANNOT_WRITE ? " cannot write" : "", condition->text);
    g_autofree char *end =
        g_strdup_printf("The condition %s%s%s of node '%s' has ended", type->name,
                        condition->subject[0] != '\0' ? " " : "", condition->subject, node);
    g_autofree char *body =
        g_strdup_printf("%s.\n%s\n\nFor all findings, run: pvecm doctor\n", title, type->remedy);
    NotifyEvent *event = notify_event_new(
        "node-condition", node, type->is_fault ? NOTIFY_ERROR : NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "condition", type->name);
    notify_event_set_field(event, "subject",
                           condition->subject[0] != '\0' ? condition->subject : NULL);
    notify_findings_add(findings, key, type->notify_ms, 0, event, end);
    if (is_stall) {
        notify_findings_delay_end(findings, DISK_STALL_QUIET_MS);
    }
}

bool
monitor_check_nodes(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    bool any_kvm = false;

    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        g_ptr_array_add(all, node->online ? cfs_conditions_read(cluster->cfs, node->name)
                                          : node_conditions_new());
        any_kvm =
            any_kvm || (node->online && !node_conditions_find(all->pdata[i], NODE_NO_KVM, NULL));
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        const GPtrArray *conditions = all->pdata[i];

        if (!node->online) {
            g_autofree char *prefix = g_strdup_printf("node/%s/condition/", node->name);

            add_node_down(findings, node->name);
            notify_findings_unknown(findings, prefix);
        }
        for (guint k = 0; k < conditions->len; k++) {
            const NodeCondition *condition = conditions->pdata[k];

            /* A cluster without any KVM is a test cluster, which needs no notification. */
            if (condition->kind != NODE_NO_KVM || any_kvm || cluster->reported == NULL) {
                add_condition(cluster, findings, seen, node->name, condition);
            }
        }
    }
    return true;
}

static const char *
remedy_of(const DiskFault *fault)
{
    return fault->remedy != NULL ? fault->remedy : "Do as the message says.";
}

static void
add_pause(NotifyFindings *findings, const char *node, const GuestPause *pause)
{
    bool is_corrupt = pause->is_final && pause->corrupt != NULL;
    g_autofree char *vmid = g_strdup_printf("%u", pause->vmid);
    g_autofree char *key = g_strdup_printf("paused/%s/%s", node, vmid);
    g_autofree char *title =
        g_strdup_printf("VM %s is paused on node '%s': %s", vmid, node, pause->cause);
    g_autofree char *end = g_strdup_printf("VM %s is no longer paused on node '%s'", vmid, node);
    g_autofree char *body = g_strdup_printf("%s.\n%s\n", title,
                                            is_corrupt             ? MONITOR_CORRUPT_DISK_REMEDY
                                            : pause->fault != NULL ? remedy_of(pause->fault)
                                            : strcmp(pause->state, "io-error") == 0
                                                ? "Free space on its storage, or repair the "
                                                  "storage. The VM then resumes within a minute."
                                                : "Check its console, then reset or restart it.");
    NotifyEvent *event = notify_event_new("vm-paused", node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "vmid", vmid);
    if (is_corrupt) {
        notify_event_set_field(event, MONITOR_CORRUPT_DISK_FIELD, pause->corrupt);
    }
    if (pause->fault != NULL) {
        notify_event_set_field(event, pause->fault->field, "1");
        notify_event_set_field(event, MONITOR_REMEDY_FIELD, remedy_of(pause->fault));
    }
    notify_findings_add(findings, key, 0, 0, event, end);
}

static void
add_corrupt_disk(NotifyFindings *findings, const char *node, const GuestPause *pause)
{
    g_autofree char *vmid = g_strdup_printf("%u", pause->vmid);
    g_autofree char *key = g_strdup_printf("paused/%s/%s/corrupt", node, vmid);
    g_autofree char *title = g_strdup_printf(
        "VM %s on node '%s' cannot use its disk %s: QEMU has marked the image as corrupt", vmid,
        node, pause->corrupt);
    g_autofree char *end =
        g_strdup_printf("VM %s no longer runs with a corrupt disk on node '%s'", vmid, node);
    g_autofree char *body = g_strdup_printf("%s.\n" MONITOR_CORRUPT_DISK_REMEDY "\n", title);
    NotifyEvent *event = notify_event_new("disk-corrupt", node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_event_set_field(event, MONITOR_CORRUPT_DISK_FIELD, pause->corrupt);
    notify_findings_add(findings, key, 0, 0, event, end);
}

static void
add_disk_fault(NotifyFindings *findings, const char *node, const DiskFault *fault)
{
    g_autofree char *vmid = g_strdup_printf("%u", fault->vmid);
    g_autofree char *key = g_strdup_printf("paused/%s/%s/%s", node, vmid, fault->kind);
    g_autofree char *title = g_strdup_printf(
        "VM %s %s node '%s': %s", vmid,
        (fault->blocks & DISK_USE_START) != 0 ? "cannot start on" : "has a disk fault on", node,
        fault->text);
    g_autofree char *end =
        g_strdup_printf("VM %s no longer has that disk fault on node '%s'", vmid, node);
    g_autofree char *body = g_strdup_printf("%s\n%s\n", title, remedy_of(fault));
    NotifyEvent *event = notify_event_new("disk-fault", node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_event_set_field(event, "fault", fault->kind);
    notify_event_set_field(event, MONITOR_REMEDY_FIELD, remedy_of(fault));
    notify_findings_add(findings, key, 0, 0, event, end);
}

/* Those that are not reported with @pauses. Other nodes that have tried the VM repeat its fault. */
static void
add_disk_faults(NotifyFindings *findings, const char *node, const char *status,
                const GPtrArray *pauses)
{
    g_autoptr(JsonObject) value = q_json_parse_object(status, -1, NULL);
    g_autoptr(GPtrArray) faults = disk_faults_parse(value);

    for (guint i = 0; i < faults->len; i++) {
        const DiskFault *fault = faults->pdata[i];
        const GuestPause *pause = guest_pauses_find(pauses, fault->vmid);

        if (fault->is_home && fault->blocks != 0 && !g_str_equal(fault->kind, DISK_FAULT_CORRUPT)
            && (pause == NULL || pause->fault == NULL
                || !g_str_equal(pause->fault->kind, fault->kind))) {
            add_disk_fault(findings, node, fault);
        }
    }
}

bool
monitor_check_paused(const MonitorCluster *cluster, NotifyFindings *findings)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autofree char *status =
            node->online ? cfs_status_get(cluster->cfs, node->name, GUEST_HALTED_KEY, NULL) : NULL;
        g_autoptr(GPtrArray) pauses = guest_pauses_parse(status);

        if (status != NULL) {
            add_disk_faults(findings, node->name, status, pauses);
        }
        for (guint k = 0; k < pauses->len; k++) {
            const GuestPause *pause = pauses->pdata[k];

            if (pause->is_fault) {
                add_pause(findings, node->name, pause);
            }
            if (pause->corrupt != NULL) {
                add_corrupt_disk(findings, node->name, pause);
            }
        }
    }
    return true;
}
