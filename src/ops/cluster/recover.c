#include "ops/cluster/membership.h"
#include <gio/gio.h>
#include <signal.h>
#include "cfs/client/queries.h"
#include "ops/cluster/tree.h"
#include "ops/ha/fence.h"
#include "cluster/cluster_paths.h"
#include "cluster/quorum_status.h"
#include "guest/config/sync.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "witness/client.h"

/* Forced recovery (safety.md S5): a majority is gone for good, and an administrator says so. */

enum { API_PORT = 8006, KNOCK_S = 2, QUORUM_MS = 30000 };

/* ------------------------------------------------------------------ signs of life */

static bool
answers(const char *address)
{
    g_autoptr(GSocketClient) client = g_socket_client_new();

    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, KNOCK_S);
    g_autoptr(GSocketConnection) connection =
        g_socket_client_connect_to_host(client, address, API_PORT, NULL, NULL);
    return connection != NULL;
}

/* cfsd looks at its own view; Corosync and the nodes' API may see more. */
static bool
check_silent(const CorosyncConf *conf, const QuorumStatus *status, const char *name, GError **error)
{
    CorosyncNode node;

    if (!corosync_conf_node(conf, name, &node))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "Node/IP: %s is not a known host of the cluster.", name);
    for (guint i = 0; i < status->members->len; i++)
        if (g_array_index(status->members, QuorumMember, i).id == node.id)
            return q_set_error(error, Q_ERROR_BUSY,
                               "node '%s' is not lost: it is a member of the running cluster",
                               name);
    for (int link = 0; link < COROSYNC_LINKS; link++)
        if (node.addr[link] != NULL && answers(node.addr[link]))
            return q_set_error(error, Q_ERROR_BUSY, "node '%s' is not lost: its API responds at %s",
                               name, node.addr[link]);
    return true;
}

static bool
check_unpowered(CfsClient *cfs, const char *name, GError **error)
{
    g_autofree char *device = ha_fence_device_on(cfs, name);

    return device == NULL
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' may only be cut off: its device '%s' reports that it has "
                          "power; power it off first",
                          name, device);
}

/* ------------------------------------------------------------------ afterwards */

/* Whether the lost nodes, with the witness, may have committed changes that no survivor has. */
static bool
had_majority(CfsClient *cfs, const CorosyncConf *conf, const GArray *nodes, char **lost)
{
    g_autofree char *witness = cfs_read_or_empty(cfs, WITNESS_FILE, NULL, NULL);
    bool has_witness =
        g_strcmp0(witness, "") != 0 || corosync_conf_has_block(conf, "quorum.device");
    uint64_t lost_votes = 0, other_votes = 0;

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        bool is_lost = g_strv_contains((const char *const *)lost, node->name);

        *(is_lost ? &lost_votes : &other_votes) += node->votes;
    }
    return has_witness || lost_votes > other_votes;
}

/* Y1: such a majority may have let a VM go on without its replica. */
static bool
end_sync_records(CfsClient *cfs, CfsTxn *txn, char **lost, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, SYNC_RECORD_DIR, &cause);

    if (entries == NULL)
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    for (guint i = 0; i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        uint32_t vmid = (uint32_t)g_ascii_strtoull(entry->name, NULL, 10);
        g_autoptr(SyncRecord) record = guest_sync_read(cfs, vmid, NULL, error);

        if (record == NULL)
            return false;
        if (!record->in_sync || record->source == NULL
            || !g_strv_contains((const char *const *)lost, record->source))
            continue;
        sync_record_end(record, "the lost nodes may have continued without this replica",
                        q_clock_wall_s());
        g_autofree char *path = sync_record_path(vmid), *text = sync_record_text(record);
        cfs_txn_write(txn, path, text);
    }
    return true;
}

static bool
remove_lost(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    char **lost = data;
    g_autoptr(GArray) before = corosync_conf_nodes(conf);

    if (had_majority(cfs, conf, before, lost) && !end_sync_records(cfs, txn, lost, error))
        return false;
    for (int i = 0; lost[i] != NULL; i++)
        corosync_conf_remove_node(conf, lost[i]);
    corosync_conf_fit_token(conf, before->len);
    return true;
}

static void
tell_guests(Ops *ops, CfsClient *cfs, char **lost)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, NULL);

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        if (!run->dead && g_strv_contains((const char *const *)lost, run->node))
            ops_log(ops,
                    "VM %u ran on '%s' and stays there until you confirm that it has stopped: qm "
                    "recover %u --node-is-off %s",
                    run->vmid, run->node, run->vmid, run->node);
    }
}

static bool
begin_lineage(CfsClient *cfs, char **lost, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_array_member(arguments, "lost", q_json_strv(lost));
    g_autoptr(JsonObject) ok = cfs_client_call(cfs, "recover", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

/* With quorum, HA must not find the sync records that remove_lost() ends. */
static void
ignore_interruptions(void)
{
    static const int numbers[] = { SIGHUP, SIGINT, SIGPIPE, SIGTERM };

    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++)
        signal(numbers[i], SIG_IGN);
}

bool
cluster_recover(Ops *ops, char **lost, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(QuorumStatus) status = conf != NULL ? quorum_status_read(error) : NULL;
    g_autoptr(GError) why = NULL;

    if (status == NULL)
        return false;
    for (int i = 0; lost[i] != NULL; i++)
        if (!check_silent(conf, status, lost[i], error) || !check_unpowered(cfs, lost[i], error))
            return false;
    ignore_interruptions();
    if (!begin_lineage(cfs, lost, error))
        return false;
    ops_log(ops, "a new lineage begins on this node");
    /* Corosync's own count would forbid it until it has read the shorter list. */
    if (status->total_votes > 0 && !quorum_expect(status->total_votes, &why))
        ops_warn(ops, "corosync: %s", why->message);
    if (!cluster_wait_quorum(QUORUM_MS, error)
        || !cluster_tree_change(cfs, remove_lost, lost, NULL, error))
        return false;
    for (int i = 0; lost[i] != NULL; i++) {
        CorosyncNode node;
        if (corosync_conf_node(conf, lost[i], &node))
            quorum_forget_node(node.id, NULL);
    }
    g_autofree char *names = g_strjoinv(", ", lost);
    ops_log(ops, "the cluster continues without: %s", names);
    tell_guests(ops, cfs, lost);
    return true;
}
