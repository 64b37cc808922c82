#include "ops/ha/times.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "ha/world/mirror.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/ha/watchdog.h"

enum { RECOVERY_MS = 900 }; /* S38: from the expiry of a lease to the start */

double
ha_failover_s(int lapse_ms)
{
    return (lapse_ms + RECOVERY_MS) / 1000.0;
}

static void
node_times_free(gpointer data)
{
    HaNodeTimes *times = data;

    g_free(times->node);
    g_clear_pointer(&times->watchdog, json_object_unref);
    g_free(times);
}

void
ha_times_free(HaTimes *times)
{
    if (times != NULL) {
        g_ptr_array_unref(times->nodes);
        g_free(times->manager.node);
        g_free(times);
    }
}

const HaNodeTimes *
ha_times_node(const HaTimes *times, const char *node)
{
    for (guint i = 0; i < times->nodes->len; i++) {
        const HaNodeTimes *one = times->nodes->pdata[i];
        if (strcmp(one->node, node) == 0) {
            return one;
        }
    }
    return NULL;
}

/* Sets in_force. Returns: (transfer full) (nullable): the holder of the lease */
static char *
read_lease(CfsClient *cfs, const char *name, const HaTiming *configured, HaNodeTimes *times)
{

    g_autoptr(JsonObject) lease =
        cfs_client_call(cfs, "lease.get", q_json_with_string("name", name), CFS_TIMEOUT_MS, NULL);
    times->in_force = times->wanted;
    if (lease == NULL || strcmp(q_json_string(lease, "state", ""), "held") != 0) {
        return NULL;
    }
    HaLeaseTimes record = ha_mirror_lease_times(lease);
    if (record.hold_ms != times->wanted.local_end_ms || record.lapse_ms != times->wanted.lapse_ms) {
        times->in_force = *configured;
        ha_timing_follow_record(&times->in_force, &record);
    }
    return g_strdup(q_json_string(lease, "node", ""));
}

static void
add_node(CfsClient *cfs, HaTimes *times, const char *name)
{
    HaNodeTimes *node = g_new0(HaNodeTimes, 1);
    g_autofree char *lease = ha_agent_lease(name);

    node->node = g_strdup(name);
    node->is_master = g_strcmp0(times->manager.node, name) == 0;
    node->watchdog = ha_watchdog_report(cfs, name);
    node->wanted = times->configured;
    if (node->watchdog != NULL) {
        ha_timing_fit_device(&node->wanted, (int)q_json_int(node->watchdog, "shortest_ms", 0),
                             (int)q_json_int(node->watchdog, "late_ms", 0));
    }
    g_free(read_lease(cfs, lease, &times->configured, node));
    g_ptr_array_add(times->nodes, node);
}

static bool
compute(CfsClient *cfs, HaTimes *times, GError **error)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);
    HaDatacenter *options = datacenter_read_ha(cfs);
    bool ok = datacenter_ha_timing(options, conf, &times->configured, error);

    options->tolerance_s = 1;
    ok = ok && datacenter_ha_timing(options, conf, &times->shortest, error);
    if (conf != NULL) {
        times->single_link = corosync_conf_link_count(conf) == 1;
        corosync_conf_set(conf, "totem", "token", "1");
        corosync_conf_set(conf, "totem", "token_coefficient", "0");
        corosync_conf_set(conf, "totem", "consensus", NULL);
    }
    ok = ok && datacenter_ha_timing(options, conf, &times->default_token, error);
    ha_datacenter_free(options);
    return ok;
}

HaTimes *
ha_times_read(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) names = ha_cluster_nodes(cfs, NULL, error);
    g_autoptr(HaTimes) times = g_new0(HaTimes, 1);

    times->nodes = g_ptr_array_new_with_free_func(node_times_free);
    if (names == NULL || !compute(cfs, times, error)) {
        return NULL;
    }
    times->manager.wanted = times->configured;
    times->manager.node = read_lease(cfs, HA_MANAGER_LEASE, &times->configured, &times->manager);
    for (guint i = 0; i < names->len; i++) {
        add_node(cfs, times, names->pdata[i]);
    }
    return g_steal_pointer(&times);
}
