#include "ops/network/isolation.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/ha/times.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum {
    ROLLBACK_S = 50, /* for hooks, a NIC's carrier, a spanning tree's 30 s, and Corosync */
    RAISE_MS = 15000,
    IN_FORCE_MS = 2000, /* S61: from the commit until the holder uses the new times */
    POLL_MS = 200,
};

static bool
has_ha_vms(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) runs = cfs != NULL ? cfs_runs(cfs, 0, NULL) : NULL;

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (strcmp(run->node, node) == 0 && !run->dead && run->guard.epoch != 0) {
            g_autoptr(HaStatus) status = ha_status_read(cfs);

            return g_strcmp0(status->disarm_state, "disarmed") != 0;
        }
    }
    return false;
}

/* By default the node rolls back early, because its VMs may be unreachable meanwhile. */
int
network_isolation_limit_ms(Ops *ops, int timeout_s)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(HaTimes) times = has_ha_vms(cfs, ops->node) ? ha_times_read(cfs, NULL) : NULL;

    if (times == NULL) {
        return 0;
    }
    return timeout_s > 0 ? (timeout_s + (ROLLBACK_S / 2)) * 1000
                         : MIN(times->configured.local_end_ms / 2, NETWORK_TIMEOUT_S * 1000);
}

/* The rollback may take as long as the change. */
static int
outage_s(Ops *ops, int timeout_s)
{
    int limit_ms = timeout_s == 0 ? network_isolation_limit_ms(ops, 0) : timeout_s * 1000;

    return (2 * (limit_ms > 0 ? limit_ms / 1000 : NETWORK_TIMEOUT_S)) + ROLLBACK_S;
}

PlannedOutage *
network_announce_outage(Ops *ops, int timeout_s)
{
    return planned_outage_announce(outage_s(ops, timeout_s));
}

static GPtrArray *
nodes_at_risk(Ops *ops, CfsClient *cfs)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) names = q_sorted_keys(online);
    g_autoptr(GHashTable) outages = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *nodes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < names->len; i++) {
        g_hash_table_insert(outages, names->pdata[i],
                            GINT_TO_POINTER(strcmp(names->pdata[i], ops->node) == 0));
    }
    for (guint i = 0; i < names->len; i++) {
        if (planned_outage_extra_s(conf, outages, names->pdata[i]) > 0
            && has_ha_vms(cfs, names->pdata[i])) {
            g_ptr_array_add(nodes, g_strdup(names->pdata[i]));
        }
    }
    return nodes;
}

/* Returns: (nullable): one of @nodes whose lease lacks the extra time */
static const char *
find_unraised(CfsClient *cfs, const GPtrArray *nodes, int extra_s)
{
    g_autoptr(HaTimes) times = ha_times_read(cfs, NULL);

    for (guint i = 0; i < nodes->len; i++) {
        const HaNodeTimes *node = times != NULL ? ha_times_node(times, nodes->pdata[i]) : NULL;

        if (node == NULL
            || node->in_force.local_end_ms < times->configured.local_end_ms + (extra_s * 1000)) {
            return nodes->pdata[i];
        }
    }
    return NULL;
}

bool
network_await_tolerance(Ops *ops, int timeout_s, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    /* Without quorum nothing can be raised, and the change may be the repair. */
    g_autoptr(GPtrArray) nodes =
        cfs != NULL && cfs_quorate(cfs, NULL) ? nodes_at_risk(ops, cfs) : NULL;

    if (nodes == NULL || nodes->len == 0) {
        return true;
    }
    int extra_s = outage_s(ops, timeout_s);
    for (guint i = 0; i < nodes->len; i++) {
        ops_log(ops, "raising the HA tolerance of %s by %d s for the change",
                (const char *)nodes->pdata[i], extra_s);
    }
    QWait wait = q_wait_begin(RAISE_MS, POLL_MS);
    int64_t raised_ms = q_clock_mono_ms();
    const char *late = nodes->pdata[0];
    while (q_wait_pause(&wait, NULL)) {
        const char *unraised = find_unraised(cfs, nodes, extra_s);

        if (unraised != NULL) {
            late = unraised;
            raised_ms = q_clock_mono_ms();
        } else if (q_clock_mono_ms() - raised_ms >= IN_FORCE_MS) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_TIMEOUT,
                       "%s runs HA VMs, and its quorate-lrmd has not raised the HA tolerance",
                       late);
}
