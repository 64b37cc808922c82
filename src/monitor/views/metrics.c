#include "monitor/views/metrics.h"
#include <inttypes.h>
#include <string.h>
#include "backup/ages.h"
#include "backup/core/selection.h"
#include "cfs/client/clocks.h"
#include "cfs/client/conditions.h"
#include "ha/core/model/status.h"
#include "monitor/core/verdict.h"
#include "monitor/views/exposition.h"
#include "monitor/facts/facts.h"
#include "notify/store.h"
#include "storage/config/state.h"
#include "sys/clock.h"
#include "view/samples.h"

enum { TOLERANCE_VALID_S = 150, NUMBER_BYTES = 24 };

/* The pve_ names, labels and states are those that dashboards for prometheus-pve-exporter use. */
/* clang-format off */
enum {
    M_UP, M_UPTIME, M_CPU_USAGE, M_CPU_LIMIT, M_MEMORY_SIZE, M_MEMORY_USAGE, M_DISK_SIZE, M_DISK_USAGE,
    M_STORAGE_SHARED, M_QDEVICE_UP, M_TRANSMIT_TOTAL, M_RECEIVE_TOTAL, M_READ_TOTAL, M_WRITTEN_TOTAL, M_TRANSMIT,
    M_RECEIVE, M_READ, M_WRITTEN, M_GUEST_INFO, M_NODE_INFO, M_STORAGE_INFO, M_CLUSTER_INFO, M_VERSION_INFO,
    M_REPLICATION_INFO, M_HA_STATE, M_LOCK_STATE, M_ONBOOT, M_JOB_DURATION, M_JOB_FAILURES, M_JOB_LAST_SYNC,
    M_JOB_LAST_TRY, M_JOB_NEXT_SYNC, M_UNCOVERED_TOTAL, M_UNCOVERED_INFO, M_VOTES, M_EXPECTED_VOTES,
    M_NODE_CONDITION, M_VM_EXECUTING, M_VM_PAUSED,
    M_NEEDED_VOTES, M_HA_ARMED, M_HA_TOLERATED, M_PENDING, M_FAILED, M_DROPPED, M_HA_MASTER, M_LAST_FENCE,
    M_CLOCK_OFFSET, M_LINK_UP, M_LINK_FLAPPING, M_CERTIFICATE, M_RECOVERY_HELD, M_REPLICA_AGE, M_REPLICA_USABLE, M_IN_SYNC, M_MAX_LOSS, M_LAST_BACKUP,
    M_BACKUP_AGE, M_BACKUP_OVERDUE, M_VERDICT, M_VERDICT_AGE, M_FINDINGS,
    M_KINDS, METRICS
};

static const ExpositionMetric metrics[METRICS] = {
    [M_UP] = { "pve_up", "1 if the cluster is quorate, the node online, the VM running or the storage available." },
    [M_UPTIME] = { "pve_uptime_seconds", "Time since the node or VM started." },
    [M_CPU_USAGE] = { "pve_cpu_usage_ratio", "Busy fraction of the CPUs." },
    [M_CPU_LIMIT] = { "pve_cpu_usage_limit", "Number of CPUs." },
    [M_MEMORY_SIZE] = { "pve_memory_size_bytes", "Size of the memory." },
    [M_MEMORY_USAGE] = { "pve_memory_usage_bytes", "Memory in use." },
    [M_DISK_SIZE] = { "pve_disk_size_bytes", "Size of the storage, the root file system or the boot disk." },
    [M_DISK_USAGE] = { "pve_disk_usage_bytes", "Space in use on the storage or the root file system." },
    [M_STORAGE_SHARED] = { "pve_storage_shared", "1 if the storage is shared between nodes." },
    [M_QDEVICE_UP] = { "pve_qdevice_up", "1 if the witness is reachable." },
    [M_TRANSMIT_TOTAL] = { "pve_network_transmit_bytes_total", "Bytes that the VM has sent since it started.", .is_counter = TRUE },
    [M_RECEIVE_TOTAL] = { "pve_network_receive_bytes_total", "Bytes that the VM has received since it started.", .is_counter = TRUE },
    [M_READ_TOTAL] = { "pve_disk_read_bytes_total", "Bytes that the VM has read since it started.", .is_counter = TRUE },
    [M_WRITTEN_TOTAL] = { "pve_disk_written_bytes_total", "Bytes that the VM has written since it started.", .is_counter = TRUE },
    [M_TRANSMIT] = { "pve_network_transmit_bytes", "pve_network_transmit_bytes_total as a gauge." },
    [M_RECEIVE] = { "pve_network_receive_bytes", "pve_network_receive_bytes_total as a gauge." },
    [M_READ] = { "pve_disk_read_bytes", "pve_disk_read_bytes_total as a gauge." },
    [M_WRITTEN] = { "pve_disk_write_bytes", "pve_disk_written_bytes_total as a gauge." },
    [M_GUEST_INFO] = { "pve_guest_info", "Labels of the VM." },
    [M_NODE_INFO] = { "pve_node_info", "Labels of the node." },
    [M_STORAGE_INFO] = { "pve_storage_info", "Labels of the storage." },
    [M_CLUSTER_INFO] = { "pve_cluster_info", "Labels of the cluster." },
    [M_VERSION_INFO] = { "pve_version_info", "Version of the API on the scraped node." },
    [M_REPLICATION_INFO] = { "pve_replication_info", "Labels of the replication job." },
    [M_HA_STATE] = { "pve_ha_state", "1 for the current HA state of the VM or node." },
    [M_LOCK_STATE] = { "pve_lock_state", "1 for the lock that the VM has." },
    [M_ONBOOT] = { "pve_onboot_status", "1 if the VM starts when its node boots." },
    [M_JOB_DURATION] = { "pve_replication_duration_seconds", "Duration of the job's last run." },
    [M_JOB_FAILURES] = { "pve_replication_failed_syncs", "Consecutive failed runs of the job." },
    [M_JOB_LAST_SYNC] = { "pve_replication_last_sync_timestamp_seconds", "Time of the job's last successful run." },
    [M_JOB_LAST_TRY] = { "pve_replication_last_try_timestamp_seconds", "Time of the job's last run." },
    [M_JOB_NEXT_SYNC] = { "pve_replication_next_sync_timestamp_seconds", "Time of the job's next run." },
    [M_UNCOVERED_TOTAL] = { "pve_not_backed_up_total", "Number of VMs that no backup job selects." },
    [M_UNCOVERED_INFO] = { "pve_not_backed_up_info", "Present if no backup job selects the VM." },
    [M_VOTES] = { "quorate_quorum_votes", "Votes of the nodes that the scraped node reaches." },
    [M_EXPECTED_VOTES] = { "quorate_quorum_expected_votes", "Votes of all nodes." },
    [M_NEEDED_VOTES] = { "quorate_quorum_needed_votes", "Votes that quorum needs." },
    [M_NODE_CONDITION] = { "quorate_node_condition", "Present while the node has the condition." },
    [M_VM_EXECUTING] = { "quorate_vm_executing", "1 if the VM executes, 0 if it is stopped or paused." },
    [M_VM_PAUSED] = { "quorate_vm_paused", "Present while the VM is paused, with QEMU's state as the cause." },
    [M_HA_ARMED] = { "quorate_ha_armed", "0 while HA is disarmed." },
    [M_HA_TOLERATED] = { "quorate_ha_tolerated_node_failures", "Node failures that HA can absorb, counted up to 2." },
    [M_PENDING] = { "quorate_notifications_pending", "Events that wait for delivery to the target." },
    [M_FAILED] = { "quorate_notifications_failed", "Events in the history whose delivery to the target was given up." },
    [M_DROPPED] = { "quorate_notifications_dropped_total", "Events that a full notification queue has dropped.", .is_counter = TRUE },
    [M_HA_MASTER] = { "quorate_ha_master", "1 on the node of the active CRM." },
    [M_LAST_FENCE] = { "quorate_ha_last_fence_timestamp_seconds", "Time at which the node was last fenced." },
    [M_CLOCK_OFFSET] = { "quorate_clock_offset_seconds", "How far the node's clock is from cluster time, in either direction." },
    [M_LINK_UP] = { "quorate_link_up", "1 if the node reaches the peer over the Corosync link." },
    [M_LINK_FLAPPING] = { "quorate_link_flapping", "1 if the node's Corosync link is flapping." },
    [M_CERTIFICATE] = { "quorate_certificate_expiry_timestamp_seconds", "Time at which the certificate expires." },
    [M_RECOVERY_HELD] = { "quorate_ha_recovery_held", "1 if HA cannot recover the VM." },
    [M_REPLICA_AGE] = { "quorate_replica_age_seconds", "Age of the VM's replica on the node." },
    [M_REPLICA_USABLE] = { "quorate_replica_usable", "1 if the node is online and reports a replica of the VM that HA would use." },
    [M_IN_SYNC] = { "quorate_replica_in_sync", "1 if the VM's synchronous replica on the node has every completed write." },
    [M_MAX_LOSS] = { "quorate_replica_max_loss_seconds", "Greatest age of a replica that HA uses without confirmation." },
    [M_LAST_BACKUP] = { "quorate_backup_last_success_timestamp_seconds", "Time of the VM's last successful backup." },
    [M_BACKUP_AGE] = { "quorate_backup_age_seconds", "Age of the VM's last successful backup." },
    [M_BACKUP_OVERDUE] = { "quorate_backup_overdue", "Whether a job that selects the VM has been due since its last successful backup." },
    [M_VERDICT] = { "quorate_verdict", "1 for the level of the cluster's verdict." },
    [M_VERDICT_AGE] = { "quorate_verdict_age_seconds", "Time since the verdict was computed." },
    [M_FINDINGS] = { "quorate_verdict_findings", "Open findings of each severity, and accepted ones." },
    [M_KINDS] = { "quorate_verdict_kinds", "Open findings of each kind and severity that has any." },
};

static const char *const vm_states[] = { "stopped", "request_stop", "request_start", "request_start_balance", "started",
                                         "fence", "recovery", "migrate", "relocate", "freeze", "error", NULL };
static const char *const node_states[] = { "online", "maintenance", "unknown", "fence", "gone", NULL };
static const char *const locks[] = { "backup", "clone", "create", "migrate", "rollback", "snapshot", "snapshot-delete",
                                     "suspended", "suspending", NULL };
/* clang-format on */

typedef struct {
    Exposition *out;
    const MonitorCluster *cluster;
    ClusterView *view;
    const NotifyLedger *ledger;
    JsonObject *clocks; /* (nullable): of cfs_members_with_clocks() */
} Scrape;

/* Parsing a full history costs as much as the series of thousands of VMs, and it rarely changes.
 * Immutable and reference-counted, because scrapes run in parallel. */
typedef struct {
    char *text;
    NotifyLedger *ledger;
} ParsedLedger;

static void
parsed_ledger_clear(gpointer data)
{
    ParsedLedger *parsed = data;

    g_free(parsed->text);
    notify_ledger_free(parsed->ledger);
}

static void
parsed_ledger_unref(ParsedLedger *parsed)
{
    g_atomic_rc_box_release_full(parsed, parsed_ledger_clear);
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(ParsedLedger, parsed_ledger_unref)

static ParsedLedger *
read_ledger(CfsClient *cfs, GError **error)
{
    static GMutex lock;
    static ParsedLedger *last;
    g_autofree char *text = notify_store_read(cfs, NOTIFY_LEDGER_FILE, NULL, error);

    if (text == NULL) {
        return NULL;
    }
    g_mutex_lock(&lock);
    if (last == NULL || strcmp(last->text, text) != 0) {
        g_clear_pointer(&last, parsed_ledger_unref);
        last = g_atomic_rc_box_new0(ParsedLedger);
        last->ledger = notify_ledger_parse(text);
        last->text = g_steal_pointer(&text);
    }
    ParsedLedger *parsed = g_atomic_rc_box_acquire(last);
    g_mutex_unlock(&lock);
    return parsed;
}

static double
number_of(JsonObject *object, const char *name)
{
    JsonNode *node = object != NULL ? json_object_get_member(object, name) : NULL;

    return node != NULL && JSON_NODE_HOLDS_VALUE(node) ? json_node_get_double(node) : -1;
}

/* A time of 0 means "never". */
static double
time_or_unknown(int64_t time_s)
{
    return time_s > 0 ? (double)time_s : -1;
}

static void
select_cluster(const Scrape *scrape)
{
    JsonObject *about = scrape->cluster->cluster;

    exposition_object(scrape->out, "cluster",
                      about != NULL ? q_json_string(about, "name", "")
                                    : cfs_client_node(scrape->cluster->cfs));
}

static void
select_vm(const Scrape *scrape, const char *type, uint32_t vmid)
{
    char id[NUMBER_BYTES];

    g_snprintf(id, sizeof id, "%u", vmid);
    exposition_object(scrape->out, type, id);
}

/* ------------------------------------------------------------------ the cluster */

static void
put_quorum(const Scrape *scrape, JsonObject *quorum)
{
    JsonArray *voters = q_json_array(quorum, "voters");
    JsonObject *witness = q_json_object(quorum, "witness");
    bool has_witness = witness != NULL && q_json_bool(witness, "in_force", false);
    bool witness_up = has_witness && *q_json_string(witness, "why", "") == '\0';
    int64_t present = 0, expected = 0;

    for (guint i = 0; voters != NULL && i < json_array_get_length(voters); i++) {
        JsonObject *voter = json_array_get_object_element(voters, i);

        expected += q_json_int(voter, "weight", 0);
        present += q_json_bool(voter, "present", false) ? q_json_int(voter, "weight", 0) : 0;
    }
    /* The witness has no vote; it grants quorum to one exact half. */
    int64_t needed = expected / 2 + !(witness_up && expected % 2 == 0);
    exposition_put(scrape->out, M_UP, q_json_bool(quorum, "quorate", false));
    exposition_put(scrape->out, M_QDEVICE_UP, has_witness ? witness_up : -1);
    if (expected > 0) {
        exposition_put(scrape->out, M_VOTES, (double)present);
        exposition_put(scrape->out, M_EXPECTED_VOTES, (double)expected);
        exposition_put(scrape->out, M_NEEDED_VOTES, (double)needed);
    }
}

/* The newest that any online node has published; an earlier sender's key stays behind. */
static double
tolerated_failures(const MonitorCluster *cluster)
{
    int64_t newest_s = cluster->now_s - TOLERANCE_VALID_S;
    double failures = -1;

    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(JsonNode) status =
            node->online ? monitor_status(cluster, node->name, MONITOR_TOLERANCE_KEY) : NULL;
        JsonObject *object =
            status != NULL && JSON_NODE_HOLDS_OBJECT(status) ? json_node_get_object(status) : NULL;

        if (object != NULL && q_json_int(object, "time", 0) > newest_s) {
            newest_s = q_json_int(object, "time", 0);
            failures = number_of(object, "failures");
        }
    }
    return failures;
}

static bool
put_cluster(const Scrape *scrape, GError **error)
{
    JsonObject *about = scrape->cluster->cluster;
    g_autoptr(JsonObject) quorum =
        cfs_client_call(scrape->cluster->cfs, "quorum", NULL, CFS_TIMEOUT_MS, error);

    if (quorum == NULL) {
        return false;
    }
    bool quorate = q_json_bool(quorum, "quorate", false);
    select_cluster(scrape);
    put_quorum(scrape, quorum);
    exposition_put(scrape->out, M_HA_ARMED, !view_ha_is_disarmed(scrape->view));
    if (about != NULL) {
        g_autofree char *nodes = g_strdup_printf("%u", scrape->cluster->nodes->len);
        g_autofree char *version = g_strdup_printf("%" PRId64, q_json_int(about, "version", 0));

        exposition_put_with(scrape->out, M_CLUSTER_INFO, 1, "nodes", nodes, "quorate",
                            quorate ? "1" : "0", "version", version, NULL);
        exposition_put(scrape->out, M_HA_TOLERATED,
                       quorate ? tolerated_failures(scrape->cluster) : -1);
    }
    return true;
}

static void
put_verdict(const Scrape *scrape, const MonitorVerdict *verdict)
{
    select_cluster(scrape);
    exposition_put_states(scrape->out, M_VERDICT, verdict_levels, verdict->level);
    exposition_put(scrape->out, M_VERDICT_AGE, verdict->age_s);
    exposition_put_with(scrape->out, M_FINDINGS, verdict->faults, "severity", "fault", NULL);
    exposition_put_with(scrape->out, M_FINDINGS, verdict->warnings, "severity", "warning", NULL);
    exposition_put_with(scrape->out, M_FINDINGS, verdict->unknown, "severity", "unknown", NULL);
    exposition_put_with(scrape->out, M_FINDINGS, verdict->accepted, "severity", "accepted", NULL);
    for (size_t i = 0; i < FINDING_KINDS; i++) {
        if (verdict->open[i] > 0) {
            const FindingRow *row = &finding_rows[i];
            g_autofree char *kind = g_strndup(row->name, strcspn(row->name, "/"));

            exposition_put_with(scrape->out, M_KINDS, verdict->open[i], "kind", kind, "severity",
                                row->severity, nullptr);
        }
    }
}

static void
put_target(const Scrape *scrape, const char *target, bool if_unused)
{
    int counts[] = { [NOTIFY_PENDING] = 0, [NOTIFY_SENT] = 0, [NOTIFY_FAILED] = 0 };

    for (guint i = 0; i < scrape->ledger->entries->len; i++) {
        const NotifyDelivery *delivery =
            notify_entry_delivery(scrape->ledger->entries->pdata[i], target);

        if (delivery != NULL) {
            counts[delivery->state]++;
            if_unused = true;
        }
    }
    if (if_unused) {
        exposition_put_with(scrape->out, M_PENDING, counts[NOTIFY_PENDING], "target", target, NULL);
        exposition_put_with(scrape->out, M_FAILED, counts[NOTIFY_FAILED], "target", target, NULL);
    }
}

static bool
put_notifications(const Scrape *scrape, GError **error)
{
    g_autofree char *text =
        notify_store_read(scrape->cluster->cfs, NOTIFY_CONFIG_FILE, NULL, error);
    g_autoptr(NotifyConfig) config = notify_config_parse(text, NULL);
    g_autoptr(GPtrArray) targets = notify_config_sections(config, NOTIFY_TARGET_TYPES);

    select_cluster(scrape);
    for (guint i = 0; i < targets->len; i++) {
        put_target(scrape, q_section_id(targets->pdata[i]), true);
    }
    put_target(scrape, NOTIFY_MAILTO_TARGET, false);
    exposition_put(scrape->out, M_DROPPED, (double)scrape->ledger->dropped);
    return text != NULL;
}

/* ------------------------------------------------------------------ nodes and storages */

static JsonObject *
row_of_node(JsonArray *rows, const char *node)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "node", ""), node) == 0) {
            return row;
        }
    }
    return NULL;
}

static void
put_node(const Scrape *scrape, const MonitorNode *node, JsonObject *row, const CfsLease *master)
{
    Exposition *out = scrape->out;
    g_autofree char *id = g_strdup_printf("%u", node->id);

    exposition_object(out, "node", node->name);
    exposition_put(out, M_UP, node->online);
    exposition_put_with(out, M_NODE_INFO, 1, "level", "", "name", node->name, "nodeid", id, NULL);
    exposition_put(out, M_UPTIME, number_of(row, "uptime"));
    exposition_put(out, M_CPU_USAGE, number_of(row, "cpu"));
    exposition_put(out, M_CPU_LIMIT, number_of(row, "maxcpu"));
    exposition_put(out, M_MEMORY_SIZE, number_of(row, "maxmem"));
    exposition_put(out, M_MEMORY_USAGE, number_of(row, "mem"));
    exposition_put(out, M_DISK_SIZE, number_of(row, "maxdisk"));
    exposition_put(out, M_DISK_USAGE, number_of(row, "disk"));
    exposition_put_states(out, M_HA_STATE, node_states,
                          row != NULL ? q_json_string(row, "hastate", NULL) : NULL);
    exposition_put(out, M_LAST_FENCE, number_of(scrape->ledger->fenced, node->name));
    JsonObject *list = scrape->clocks != NULL ? q_json_object(scrape->clocks, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node->name) : NULL;
    JsonObject *clock = member != NULL ? q_json_object(member, "clock") : NULL;
    if (clock != NULL) {
        exposition_put(out, M_CLOCK_OFFSET, (double)ABS(q_json_int(clock, "offset_ms", 0)) / 1000);
    }
    if (master != NULL) {
        exposition_put(out, M_HA_MASTER,
                       strcmp(master->state, "held") == 0 && strcmp(master->node, node->name) == 0);
    }
}

static void
put_nodes(const Scrape *scrape)
{
    const MonitorCluster *cluster = scrape->cluster;
    g_autoptr(JsonArray) rows = view_rows(scrape->view, "node");
    /* Without quorum, this node cannot know who holds the lease. */
    g_autoptr(CfsLease) master =
        cluster->cluster == NULL || q_json_bool(cluster->cluster, "quorate", false)
            ? cfs_lease_get(cluster->cfs, HA_MANAGER_LEASE, NULL)
            : NULL;

    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        put_node(scrape, node, row_of_node(rows, node->name), master);
    }
}

static void
put_conditions(const Scrape *scrape)
{
    for (guint i = 0; i < scrape->cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(scrape->cluster->nodes, MonitorNode, i);
        g_autoptr(GPtrArray) conditions =
            node->online ? cfs_conditions_read(scrape->cluster->cfs, node->name) : NULL;

        exposition_object(scrape->out, "node", node->name);
        for (guint k = 0; conditions != NULL && k < conditions->len; k++) {
            const NodeCondition *condition = conditions->pdata[k];
            const NodeConditionType *type = node_condition_type(condition->kind);

            exposition_put_with(scrape->out, M_NODE_CONDITION, 1, "condition", type->name,
                                "severity", type->is_fault ? "fault" : "warning", "subject",
                                condition->subject, NULL);
        }
    }
}

static void
put_links(const Scrape *scrape)
{
    g_autoptr(GArray) links = monitor_links(scrape->cluster);

    for (guint i = 0; i < links->len; i++) {
        const MonitorLink *link = &g_array_index(links, MonitorLink, i);
        char number[NUMBER_BYTES];

        g_snprintf(number, sizeof number, "%d", link->link);
        exposition_object(scrape->out, "node", link->node->name);
        exposition_put_with(scrape->out, M_LINK_UP, link->up, "link", number, "peer",
                            link->peer->name, NULL);
        if (i == 0 || link[-1].node != link->node || link[-1].link != link->link) {
            exposition_put_with(scrape->out, M_LINK_FLAPPING, link->flapping, "link", number, NULL);
        }
    }
}

static void
put_certificates(const Scrape *scrape)
{
    g_autoptr(GArray) certificates = monitor_certificates(scrape->cluster);

    for (guint i = 0; i < scrape->cluster->nodes->len; i++) {
        const char *node = g_array_index(scrape->cluster->nodes, MonitorNode, i).name;

        exposition_object(scrape->out, "node", node);
        for (guint k = 0; certificates != NULL && k < certificates->len; k++) {
            const MonitorCertificate *found = &g_array_index(certificates, MonitorCertificate, k);

            if (found->node == NULL || strcmp(found->node, node) == 0) {
                exposition_put_with(scrape->out, M_CERTIFICATE, (double)found->expires_s,
                                    "filename", found->filename, NULL);
            }
        }
    }
}

/* A storage that is not available may just not have been probed yet. */
static bool
is_known_lost(const MonitorCluster *cluster, const char *name, const char *storage)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (node->online && strcmp(node->name, name) == 0) {
            g_autoptr(JsonObject) states = storage_states_read(cluster->cfs, name);
            return !storage_state_check(states, name, storage, NULL);
        }
    }
    return false;
}

static void
put_storages(const Scrape *scrape)
{
    g_autoptr(JsonArray) rows = view_rows(scrape->view, "storage");
    Exposition *out = scrape->out;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *node = q_json_string(row, "node", "");
        bool available = strcmp(q_json_string(row, "status", ""), "available") == 0;

        exposition_object(out, NULL, q_json_string(row, "id", ""));
        if (available || is_known_lost(scrape->cluster, node, q_json_string(row, "storage", ""))) {
            exposition_put(out, M_UP, available);
        }
        exposition_put(out, M_STORAGE_SHARED, number_of(row, "shared"));
        exposition_put(out, M_DISK_SIZE, available ? number_of(row, "maxdisk") : -1);
        exposition_put(out, M_DISK_USAGE, available ? number_of(row, "disk") : -1);
        exposition_put_with(out, M_STORAGE_INFO, 1, "content", q_json_string(row, "content", ""),
                            "node", node, "plugintype", q_json_string(row, "plugintype", ""),
                            "storage", q_json_string(row, "storage", ""), NULL);
    }
}

/* ------------------------------------------------------------------ VMs and their jobs */

static void
put_vm(Exposition *out, const ViewSample *vm)
{
    static const struct {
        int metric;
        ViewValue value;
    } values[] = {
        { M_UPTIME, VIEW_UPTIME },
        { M_CPU_USAGE, VIEW_CPU },
        { M_CPU_LIMIT, VIEW_CPUS },
        { M_MEMORY_SIZE, VIEW_MEMORY },
        { M_MEMORY_USAGE, VIEW_MEMORY_USED },
        { M_DISK_SIZE, VIEW_DISK },
        { M_TRANSMIT_TOTAL, VIEW_NET_OUT },
        { M_TRANSMIT, VIEW_NET_OUT },
        { M_RECEIVE_TOTAL, VIEW_NET_IN },
        { M_RECEIVE, VIEW_NET_IN },
        { M_READ_TOTAL, VIEW_DISK_READ },
        { M_READ, VIEW_DISK_READ },
        { M_WRITTEN_TOTAL, VIEW_DISK_WRITE },
        { M_WRITTEN, VIEW_DISK_WRITE },
    };
    /* The view has "recovery-held" for one kind of "recovery". */
    bool held = vm->ha_state != NULL && g_str_has_prefix(vm->ha_state, "recovery");

    exposition_put(out, M_UP,
                   strcmp(vm->status, "unknown") == 0 ? -1 : strcmp(vm->status, "running") == 0);
    for (size_t i = 0; i < G_N_ELEMENTS(values); i++) {
        exposition_put(out, values[i].metric, vm->values[values[i].value]);
    }
    exposition_put_with(out, M_GUEST_INFO, 1, "name", vm->name, "node", vm->node, "tags",
                        vm->tags != NULL ? vm->tags : "", "template", vm->template ? "1" : "0",
                        "type", vm->type, NULL);
    exposition_put(out, M_VM_EXECUTING,
                   strcmp(vm->status, "unknown") == 0
                       ? -1
                       : strcmp(vm->status, "running") == 0 && vm->halt == NULL);
    if (vm->halt != NULL) {
        exposition_put_with(out, M_VM_PAUSED, 1, "cause", vm->halt, NULL);
    }
    exposition_put_with(out, M_ONBOOT, vm->onboot, "node", vm->node, "type", vm->type, NULL);
    exposition_put_states(out, M_HA_STATE, vm_states, held ? "recovery" : vm->ha_state);
    exposition_put_states(out, M_LOCK_STATE, locks, vm->lock);
    exposition_put(out, M_RECOVERY_HELD, vm->ha_state != NULL ? held : -1);
}

/* @age: (nullable) */
static void
put_backup(Exposition *out, const BackupAge *age)
{
    if (age != NULL && age->last_s != 0) {
        exposition_put(out, M_LAST_BACKUP, (double)age->last_s);
        exposition_put(out, M_BACKUP_AGE, (double)MAX(q_clock_wall_s() - age->last_s, 0));
    }
    if (age != NULL && age->is_selected) {
        exposition_put(out, M_BACKUP_OVERDUE, age->overdue_job != NULL);
    }
}

static bool
put_vms(const Scrape *scrape, GError **error)
{
    CfsClient *cfs = scrape->cluster->cfs;
    g_autofree char *jobs = notify_store_read(cfs, BACKUP_JOBS_FILE, NULL, error);
    g_autoptr(GPtrArray) ages = jobs != NULL ? backup_ages(cfs, error) : NULL;

    if (ages == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) vms = view_samples(scrape->view);
    BackupCoverage *coverage = backup_coverage_new(jobs);
    int uncovered = 0;
    for (guint i = 0; i < vms->len; i++) {
        const ViewSample *vm = vms->pdata[i];
        char id[NUMBER_BYTES];

        g_snprintf(id, sizeof id, "%u", vm->vmid);
        exposition_object(scrape->out, vm->type, id);
        put_vm(scrape->out, vm);
        put_backup(scrape->out, backup_ages_find(ages, vm->vmid));
        if (!backup_coverage_has(coverage, vm->vmid, vm->node, vm->pool)) {
            exposition_put(scrape->out, M_UNCOVERED_INFO, 1);
            uncovered++;
        }
    }
    backup_coverage_free(coverage);
    select_cluster(scrape);
    exposition_put(scrape->out, M_UNCOVERED_TOTAL, uncovered);
    return true;
}

static void
put_job(Exposition *out, const MonitorJob *job)
{
    g_autofree char *guest = g_strdup_printf("qemu/%u", job->vmid);
    g_autofree char *source = job->source != NULL ? g_strconcat("node/", job->source, NULL) : NULL;
    g_autofree char *target = g_strconcat("node/", job->target, NULL);

    exposition_object(out, NULL, job->id);
    exposition_put_with(out, M_REPLICATION_INFO, 1, "guest", guest, "source",
                        source != NULL ? source : "", "target", target, "type", "local", NULL);
    exposition_put(out, M_JOB_DURATION, (double)job->duration_ms / 1000);
    exposition_put(out, M_JOB_FAILURES, job->source != NULL ? (double)job->fail_count : -1);
    exposition_put(out, M_JOB_LAST_SYNC, time_or_unknown(job->last_sync_s));
    exposition_put(out, M_JOB_LAST_TRY, time_or_unknown(job->last_try_s));
    exposition_put(out, M_JOB_NEXT_SYNC, time_or_unknown(job->next_sync_s));
}

static bool
put_jobs(const Scrape *scrape, GError **error)
{
    g_autoptr(GPtrArray) jobs = monitor_jobs(scrape->cluster, error);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const MonitorJob *job = jobs->pdata[i];

        put_job(scrape->out, job);
        select_vm(scrape, "qemu", job->vmid);
        exposition_put_with(scrape->out, M_REPLICA_USABLE, job->problem == NULL, "node",
                            job->target, NULL);
        if (job->sync) {
            exposition_put_with(scrape->out, M_IN_SYNC, job->in_sync, "node", job->target, NULL);
        }
        if (job->replica_s > 0) {
            exposition_put_with(scrape->out, M_REPLICA_AGE,
                                (double)MAX(scrape->cluster->now_s - job->replica_s, 0), "node",
                                job->target, NULL);
        }
        if (i == 0 || ((const MonitorJob *)jobs->pdata[i - 1])->vmid != job->vmid) {
            exposition_put(scrape->out, M_MAX_LOSS, time_or_unknown(job->max_loss_s));
        }
    }
    return jobs != NULL;
}

GBytes *
monitor_metrics(CfsClient *cfs, ClusterView *view, const MonitorVersion *version,
                const MonitorVerdict *verdict, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(cfs, error);
    g_autoptr(ParsedLedger) parsed = cluster != NULL ? read_ledger(cfs, error) : NULL;

    if (parsed == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) clocks = cfs_members_with_clocks(cfs, NULL);
    const Scrape scrape = { exposition_new(metrics, METRICS), cluster, view, parsed->ledger,
                            clocks };
    exposition_put_with(scrape.out, M_VERSION_INFO, 1, "release", version->release, "repoid",
                        version->repoid, "version", version->version, NULL);
    put_verdict(&scrape, verdict);
    put_nodes(&scrape);
    put_conditions(&scrape);
    put_links(&scrape);
    put_certificates(&scrape);
    put_storages(&scrape);
    bool complete = put_cluster(&scrape, error) && put_notifications(&scrape, error)
                    && put_vms(&scrape, error) && put_jobs(&scrape, error);
    g_autoptr(GBytes) text = exposition_finish(scrape.out);
    return complete ? g_steal_pointer(&text) : NULL;
}
