#include "ops/network/isolation.h"
#include <string.h>
#include "ha/lrm_socket.h"
#include "ops/ha/files.h"
#include "ops/ha/times.h"

enum {
    ROLLBACK_S = 50, /* for hooks, a NIC's carrier, a spanning tree's 30 s, and Corosync */
    RAISE_MS = 10000,
};

/* The configured tolerance of this node; 0: it runs no VMs under a lease. */
static int
ha_tolerance_ms(Ops *ops)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(GPtrArray) runs = cfs != NULL ? cfs_runs(cfs, 0, NULL) : NULL;
    bool guarded = false;

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        guarded |= strcmp(run->node, ops->node) == 0 && !run->dead && run->guard.epoch != 0;
    }
    if (!guarded) {
        return 0;
    }
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(HaTimes) times = ha_times_read(cfs, NULL);
    const HaNodeTimes *own = times != NULL ? ha_times_node(times, ops->node) : NULL;
    return own != NULL && g_strcmp0(status->disarm_state, "disarmed") != 0
               ? own->wanted.local_end_ms
               : 0;
}

/* The rollback may take as long as the change. */
static int
raised_tolerance_s(int timeout_s)
{
    return (2 * timeout_s) + ROLLBACK_S;
}

/* By default the limit stays short, because the other nodes may need this one for their quorum. */
int
network_isolation_limit_ms(Ops *ops, int timeout_s)
{
    int tolerance_ms = ha_tolerance_ms(ops);

    if (tolerance_ms > 0 && timeout_s > 0) {
        tolerance_ms = MAX(tolerance_ms, raised_tolerance_s(timeout_s) * 1000);
    }
    return tolerance_ms / 2;
}

bool
network_raise_tolerance(Ops *ops, int timeout_s, bool force, CfsClient **hold, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    int seconds = raised_tolerance_s(timeout_s);
    g_autoptr(GError) cause = NULL;
    /* Without quorum nothing can be confirmed, and the change may be the repair. */
    bool is_needed = cfs != NULL && cfs_quorate(cfs, NULL) && ha_tolerance_ms(ops) > 0;

    if (is_needed) {
        ops_log(ops, "raising this node's HA tolerance to at least %d s for the change", seconds);
    }
    if (lrm_raise_tolerance(seconds, is_needed ? RAISE_MS : 0, hold, &cause) || !is_needed) {
        return true;
    }
    if (force) {
        ops_warn(ops, "cannot raise the HA tolerance: %s", cause->message);
        return true;
    }
    return q_wrap_error(
        error, cause, Q_ERROR_BUSY,
        "cannot apply the network configuration: HA VMs run here, and the HA "
        "tolerance cannot be raised for the change: %s; try again, or use --force 1",
        cause->message);
}
