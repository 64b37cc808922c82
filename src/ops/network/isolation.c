#include "ops/network/isolation.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/ha/times.h"
#include "ops/ha/watchdog.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum {
    ROLLBACK_S = 50, /* for hooks, a NIC's carrier, a spanning tree's 30 s, and Corosync */
    RAISE_MS = 15000,
    IN_FORCE_MS = 2000, /* S61: from the commit until the holder uses the new times */
    REJOIN_MS = 3000,   /* for the quorum of a quorate-cfsd that has just started */
    POLL_MS = 200,
};

/* @node: NULL for any */
static bool
has_ha_vms(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) runs = cfs != NULL ? cfs_runs(cfs, 0, NULL) : NULL;

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if ((node == NULL || strcmp(run->node, node) == 0) && !run->dead && run->guard.epoch != 0) {
            g_autoptr(HaStatus) status = ha_status_read(cfs);

            return g_strcmp0(status->disarm_state, "disarmed") != 0;
        }
    }
    return false;
}

bool
network_await_cfs(Ops *ops, GError **error)
{
    QWait wait = q_wait_begin(RAISE_MS, POLL_MS);
    int64_t silent_ms = q_clock_mono_ms();

    while (ha_watchdog_is_armed()) {
        CfsClient *cfs = ops_cfs(ops, NULL);
        g_autoptr(JsonObject) quorum =
            cfs != NULL ? cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL) : NULL;

        silent_ms = quorum == NULL ? q_clock_mono_ms() : silent_ms;
        if (quorum != NULL
            && (q_json_bool(quorum, "quorate", false)
                || q_clock_mono_ms() - silent_ms >= REJOIN_MS)) {
            break;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "%s runs HA VMs, and its quorate-cfsd does not respond", ops->node);
        }
    }
    return true;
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

/* The lease of each online node with HA VMs includes @extra_s. */
static bool
check_raised(Ops *ops, CfsClient *cfs, int extra_s, GError **error)
{
    g_autoptr(HaTimes) times = ha_times_read(cfs, error);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    if (times == NULL) {
        g_prefix_error(error, "cannot read the HA tolerance: ");
        return false;
    }
    if (!g_hash_table_contains(online, ops->node)) {
        return q_set_error(error, Q_ERROR_TIMEOUT,
                           "%s lost its quorum before the HA tolerance was raised", ops->node);
    }
    for (guint i = 0; i < times->nodes->len; i++) {
        const HaNodeTimes *node = times->nodes->pdata[i];

        if (g_hash_table_contains(online, node->node)
            && node->in_force.local_end_ms - times->configured.local_end_ms < extra_s * 1000L
            && has_ha_vms(cfs, node->node)) {
            return q_set_error(
                error, Q_ERROR_TIMEOUT,
                "%s runs HA VMs, and its quorate-lrmd has not raised the HA tolerance", node->node);
        }
    }
    return true;
}

bool
network_await_tolerance(Ops *ops, int timeout_s, GError **error)
{
    if (!network_await_cfs(ops, error)) {
        return false;
    }
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, NULL) : NULL;

    /* Without quorum nothing can be raised, and the change may be the repair. */
    if (conf == NULL || !cfs_quorate(cfs, NULL) || !has_ha_vms(cfs, NULL)) {
        return true;
    }
    int extra_s = outage_s(ops, timeout_s);
    ops_log(ops, "raising the HA tolerance by %d s for the change", extra_s);
    QWait wait = q_wait_begin(RAISE_MS, POLL_MS);
    int64_t raised_ms = q_clock_mono_ms();
    g_autoptr(GError) obstacle = NULL;
    while (q_wait_pause(&wait, NULL)) {
        GError *why = NULL;

        if (!check_raised(ops, cfs, extra_s, &why)) {
            g_clear_error(&obstacle);
            obstacle = why;
            raised_ms = q_clock_mono_ms();
        } else if (q_clock_mono_ms() - raised_ms >= IN_FORCE_MS) {
            return true;
        }
    }
    return q_wrap_error(error, obstacle, Q_ERROR_TIMEOUT, "%s",
                        obstacle != NULL ? obstacle->message
                                         : "the HA tolerance was not raised in time");
}
