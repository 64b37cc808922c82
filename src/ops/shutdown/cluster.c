#include "ops/shutdown/cluster.h"
#include "base/sorted.h"
#include "cfs/client/conditions.h"
#include "ops/ha/files.h"
#include "sys/clock.h"

static void
read_report(ShutdownCluster *cluster, const char *node)
{
    g_autofree char *text = cfs_status_get(cluster->cfs, node, SHUTDOWN_REPORT_KEY, NULL);
    g_autoptr(JsonObject) report = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    /* Without quorum, the known boots may be out of date. */
    const char *boot = cluster->quorate ? q_json_string(cluster->boots, node, NULL) : NULL;

    if (report != NULL && (boot == NULL || g_str_equal(boot, q_json_string(report, "boot", "")))) {
        json_object_set_object_member(cluster->reports, node, g_steal_pointer(&report));
    }
}

static void
read_cluster(ShutdownCluster *cluster)
{
    CfsClient *cfs = cluster->cfs;

    cfs_client_set_relay(cfs, true);
    cluster->node = cfs_client_node(cfs);
    cluster->quorate = cfs_quorate(cfs, NULL);
    g_autofree char *text = cfs_read_or_empty(cfs, SHUTDOWN_RECORD_PATH, &cluster->version, NULL);
    g_autoptr(JsonObject) records = cfs_client_call(cfs, "records", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *boots = records != NULL ? q_json_object(records, "boots") : NULL;
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    cluster->quorate = cluster->quorate && text != NULL && records != NULL;
    cluster->record = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    if (boots != NULL) {
        json_object_unref(cluster->boots);
        cluster->boots = json_object_ref(boots);
    }
    json_object_set_string_member(cluster->boots, cluster->node, cfs_client_boot(cfs));
    g_hash_table_add(online, g_strdup(cluster->node));
    g_autoptr(GPtrArray) names = q_sorted_keys(online);
    for (guint i = 0; i < names->len; i++) {
        g_ptr_array_add(cluster->online, g_strdup(names->pdata[i]));
        read_report(cluster, names->pdata[i]);
    }
}

ShutdownCluster *
shutdown_cluster_read(void)
{
    ShutdownCluster *cluster = g_new0(ShutdownCluster, 1);

    cluster->cfs = cfs_client_connect("cluster-shutdown", NULL);
    cluster->node = "";
    cluster->online = g_ptr_array_new_with_free_func(g_free);
    cluster->boots = json_object_new();
    cluster->reports = json_object_new();
    if (cluster->cfs != NULL) {
        read_cluster(cluster);
    }
    if (cluster->record == NULL) { /* a damaged record must not prevent a shutdown */
        cluster->record = json_object_new();
    }
    return cluster;
}

void
shutdown_cluster_free(ShutdownCluster *cluster)
{
    g_clear_pointer(&cluster->cfs, cfs_client_free);
    g_ptr_array_unref(cluster->online);
    json_object_unref(cluster->boots);
    json_object_unref(cluster->reports);
    json_object_unref(cluster->record);
    g_free(cluster);
}

bool
shutdown_is_online(const ShutdownCluster *cluster, const char *node)
{
    return g_ptr_array_find_with_equal_func(cluster->online, node, g_str_equal, NULL);
}

bool
shutdown_is_plain(const ShutdownCluster *cluster, const char *node)
{
    g_autofree char *text = cfs_status_get(cluster->cfs, node, SHUTDOWN_SERVICE_KEY, NULL);

    return !g_str_equal(node, cluster->node) && (text == NULL || *text == '\0');
}

bool
shutdown_record_is(const ShutdownCluster *cluster, const char *state)
{
    return *shutdown_id(cluster->record) != '\0'
           && g_str_equal(q_json_string(cluster->record, "state", ""), state);
}

bool
shutdown_record_is_open(const ShutdownCluster *cluster)
{
    return shutdown_record_is(cluster, "stopping") || shutdown_record_is(cluster, "starting");
}

JsonObject *
shutdown_record_node(const ShutdownCluster *cluster, const char *node)
{
    JsonObject *nodes = q_json_object(cluster->record, "nodes");

    return nodes != NULL ? q_json_object(nodes, node) : NULL;
}

bool
shutdown_has_rebooted(const ShutdownCluster *cluster, const char *node)
{
    JsonObject *entry = shutdown_record_node(cluster, node);

    return entry != NULL
           && !g_str_equal(q_json_string(entry, "boot", ""),
                           q_json_string(cluster->boots, node, ""));
}

GPtrArray *
shutdown_record_vms(const ShutdownCluster *cluster, const char *node)
{
    GPtrArray *vms = shutdown_vms_new();

    shutdown_vms_add(vms, cluster->record);
    for (guint i = vms->len; i-- > 0;) {
        if (!g_str_equal(q_json_string(vms->pdata[i], "node", ""), node)) {
            g_ptr_array_remove_index(vms, i);
        }
    }
    return vms;
}

bool
shutdown_record_commit(const ShutdownCluster *cluster, JsonObject *record, const char *ha_commands,
                       GError **error)
{
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    cfs_txn_if_version(txn, SHUTDOWN_RECORD_PATH, cluster->version);
    if (ha_commands != NULL) {
        uint64_t version = CFS_ABSENT;
        g_autofree char *queued =
            cfs_read_or_empty(cluster->cfs, HA_COMMANDS_FILE, &version, error);

        if (queued == NULL) {
            return false;
        }
        g_strchomp(queued);
        g_autofree char *lines =
            g_strconcat(queued, *queued != '\0' ? "\n" : "", ha_commands, NULL);
        cfs_txn_if_version(txn, HA_COMMANDS_FILE, version);
        cfs_txn_write(txn, HA_COMMANDS_FILE, lines);
    }
    cfs_txn_write(txn, SHUTDOWN_RECORD_PATH, text);
    return cfs_txn_commit(cluster->cfs, g_steal_pointer(&txn), NULL, error);
}

const char *
shutdown_id(JsonObject *holder)
{
    JsonObject *request = holder != NULL ? q_json_object(holder, "request") : NULL;

    return request != NULL ? q_json_string(request, "id", "") : "";
}

bool
shutdown_phase_is(JsonObject *report, const char *phase)
{
    return report != NULL && g_str_equal(q_json_string(report, "phase", ""), phase);
}

bool
shutdown_goes_down(JsonObject *report)
{
    return report != NULL && !shutdown_phase_is(report, "starting")
           && !shutdown_phase_is(report, "done");
}

/* The calling node may be lost before another one has seen its report. A reboot of any node may be
 * the power-on, so from then on only reports count. */
static bool
record_is_current(const ShutdownCluster *cluster)
{
    bool any = false;

    for (guint i = 0; i < cluster->online->len; i++) {
        if (shutdown_has_rebooted(cluster, cluster->online->pdata[i])) {
            return false;
        }
        any = any || shutdown_record_node(cluster, cluster->online->pdata[i]) != NULL;
    }
    return any && cluster->quorate && shutdown_record_is(cluster, "stopping");
}

static JsonObject *
earlier(JsonObject *request, JsonObject *holder)
{
    JsonObject *other = q_json_object(holder, "request");
    int64_t deadline_s = other != NULL ? q_json_int(other, "deadline", 0) : 0;

    return deadline_s > q_clock_wall_s()
                   && (request == NULL || deadline_s < q_json_int(request, "deadline", 0))
               ? other
               : request;
}

JsonObject *
shutdown_in_progress(const ShutdownCluster *cluster)
{
    JsonObject *request = record_is_current(cluster) ? earlier(NULL, cluster->record) : NULL;

    for (guint i = 0; i < cluster->online->len; i++) {
        JsonObject *report = q_json_object(cluster->reports, cluster->online->pdata[i]);

        if (shutdown_goes_down(report) && !shutdown_phase_is(report, "off")) {
            request = earlier(request, report);
        }
    }
    return request;
}
