#include "ops/shutdown/cluster.h"
#include "base/sorted.h"
#include "cfs/client/conditions.h"
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "sys/clock.h"

static void
add_boot(JsonObject *boots, const char *node, JsonNode *value, gpointer table)
{
    const char *boot = q_json_string(boots, node, NULL);

    if (boot != NULL) {
        g_hash_table_insert(table, g_strdup(node), g_strdup(boot));
    }
}

static ShutdownView *
read_view(CfsClient *cfs, uint64_t *version)
{
    cfs_client_set_relay(cfs, true);
    bool quorate = cfs_quorate(cfs, NULL);
    g_autofree char *text = cfs_read_or_empty(cfs, SHUTDOWN_RECORD_PATH, version, NULL);
    g_autoptr(JsonObject) records = cfs_client_call(cfs, "records", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *boots = records != NULL ? q_json_object(records, "boots") : NULL;
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    ShutdownView *view = shutdown_view_new(shutdown_record_parse(text));

    view->node = cfs_client_node(cfs);
    view->quorate = quorate && text != NULL && records != NULL;
    if (boots != NULL) {
        json_object_foreach_member(boots, add_boot, view->boots);
    }
    g_hash_table_insert(view->boots, g_strdup(view->node), g_strdup(cfs_client_boot(cfs)));
    g_hash_table_add(online, g_strdup(view->node));
    g_autoptr(GPtrArray) names = q_sorted_keys(online);
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *report = cfs_status_get(cfs, names->pdata[i], SHUTDOWN_REPORT_KEY, NULL);
        g_autofree char *off = cfs_status_get(cfs, names->pdata[i], SHUTDOWN_SERVICE_KEY, NULL);
        int64_t off_s = off != NULL ? g_ascii_strtoll(off, NULL, 10) : 0;

        shutdown_view_add_online(view, names->pdata[i], report);
        view->off_s = MAX(view->off_s, off_s);
    }
    return view;
}

ShutdownCluster *
shutdown_cluster_read(void)
{
    ShutdownCluster *cluster = g_new0(ShutdownCluster, 1);

    cluster->cfs = cfs_client_connect("cluster-shutdown", NULL);
    cluster->view = cluster->cfs != NULL ? read_view(cluster->cfs, &cluster->version)
                                         : shutdown_view_new(shutdown_record_parse(NULL));
    int64_t own_off_s = shutdown_last_off_s(); /* its key may not be published yet */
    cluster->view->off_s = MAX(cluster->view->off_s, own_off_s);
    cluster->view->now_s = q_clock_wall_s();
    return cluster;
}

void
shutdown_cluster_free(ShutdownCluster *cluster)
{
    shutdown_view_free(cluster->view);
    g_clear_pointer(&cluster->cfs, cfs_client_free);
    g_free(cluster);
}

bool
shutdown_is_plain(const ShutdownCluster *cluster, const char *node)
{
    g_autofree char *text = cfs_status_get(cluster->cfs, node, SHUTDOWN_SERVICE_KEY, NULL);

    return !g_str_equal(node, cluster->view->node) && (text == NULL || *text == '\0');
}

bool
shutdown_record_commit(const ShutdownCluster *cluster, const ShutdownRecord *record,
                       const char *ha_commands, GError **error)
{
    g_autofree char *text = shutdown_record_format(record);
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
