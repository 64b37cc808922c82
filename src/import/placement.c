#include "import/placement.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/import_hold.h"
#include "ops/cluster/tree.h"
#include "replication/state/files.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/store.h"

typedef struct {
    Ops *ops;
    bool force;
    GPtrArray *jobs;    /* ReplicationJob */
    GHashTable *online; /* a set of node names */
    guint doubts;       /* copies that may be the newest, and cannot be compared */
} Search;

JsonObject *
import_copy_position(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *owner = guest_find_node(cfs, vmid, NULL);
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, owner, vmid, error) : NULL;

    if (own == NULL) {
        return NULL;
    }
    g_autofree char *position = data_position_text(own->disks.position);
    JsonObject *copy = q_json_with_string("position", position);
    json_object_set_int_member(copy, "present", !own->disks.lost);
    return copy;
}

static JsonObject *
read_copy(Ops *ops, const char *node, uint32_t vmid, GError **error)
{
    if (strcmp(node, ops->node) == 0) {
        return import_copy_position(ops->cfs, vmid, error);
    }
    g_autofree char *path = g_strdup_printf("/nodes/%s/copy-position", node);
    g_autoptr(JsonObject) parameters = q_json_with_int("vmid", vmid);
    g_autoptr(JsonNode) copy =
        ops->host->call_node(ops->data, node, "GET", path, parameters, error);

    if (copy != NULL && !JSON_NODE_HOLDS_OBJECT(copy)) {
        q_set_error(error, Q_ERROR_IO, "invalid response");
        return NULL;
    }
    return copy != NULL ? json_node_dup_object(copy) : NULL;
}

/* Returns: (transfer container): the set of nodes that had a copy when the archive was written */
static GHashTable *
known_nodes(const Search *search, uint32_t vmid, const char *owner)
{
    GHashTable *nodes = g_hash_table_new(g_str_hash, g_str_equal);

    g_hash_table_add(nodes, (gpointer)owner);
    for (guint i = 0; i < search->jobs->len; i++) {
        const ReplicationJob *job = search->jobs->pdata[i];

        if (job->vmid == vmid) {
            g_hash_table_add(nodes, job->target);
        }
    }
    return nodes;
}

static void
warn_of_offline_copies(Search *search, uint32_t vmid, GHashTable *known)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(known);

    for (guint i = 0; i < nodes->len; i++) {
        if (!g_hash_table_contains(search->online, nodes->pdata[i])) {
            ops_warn(search->ops, "node '%s' is not online, and may have the newest disks of VM %u",
                     (char *)nodes->pdata[i], vmid);
            search->doubts++;
        }
    }
}

static bool
move_vm(Ops *ops, uint32_t vmid, const char *owner, const char *node, GError **error)
{
    g_autofree char *from = guest_file_path(owner, vmid), *to = guest_file_path(node, vmid);
    g_autofree char *directory = g_path_get_dirname(to);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (!cluster_tree_make_dirs(ops->cfs, txn, directory, error)) {
        return false;
    }
    cfs_txn_if_run(txn, vmid, NULL);
    cfs_txn_rename(txn, from, to);
    if (!cfs_txn_commit(ops->cfs, g_steal_pointer(&txn), NULL, error)) {
        return q_prefix_error(error, "cannot move VM %u to its newest disks on node '%s': ", vmid,
                              node);
    }
    ops_log(ops, "Moved VM %u from node '%s' to node '%s', which has its newest disks.", vmid,
            owner, node);
    return true;
}

static bool
place_vm(Search *search, uint32_t vmid, const char *owner, GError **error)
{
    g_autoptr(GHashTable) known = known_nodes(search, vmid, owner);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(search->online);
    g_autoptr(DataHistory) no_history = data_history_parse(NULL);
    DataPosition own = { 0 }, best = { 0 };
    const char *best_node = owner;
    guint doubts_before = search->doubts;

    warn_of_offline_copies(search, vmid, known);
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonObject) copy = read_copy(search->ops, node, vmid, &cause);

        if (copy == NULL) {
            ops_warn(search->ops, "cannot read the disks of VM %u on node '%s': %s", vmid, node,
                     cause != NULL ? cause->message : "");
            search->doubts += g_hash_table_contains(known, node);
            continue;
        }
        DataPosition position = data_position_parse(q_json_string(copy, "position", NULL));
        if (strcmp(node, owner) == 0) {
            own = position;
        }
        if (position.branch == 0 && g_hash_table_contains(known, node)) {
            ops_warn(search->ops, "the disks of VM %u on node '%s' are %s", vmid, node,
                     q_json_bool(copy, "present", false) ? "of unknown age" : "missing");
            search->doubts++;
        }
        if (data_rank(no_history, position, best) > 0) {
            best = position;
            best_node = node;
        }
    }
    if (data_rank(no_history, best, own) <= 0) {
        return true;
    }
    if (own.branch != 0) {
        return (search->doubts > doubts_before && !search->force)
               || move_vm(search->ops, vmid, owner, best_node, error);
    }
    /* A pool that is not imported yet may have later writes than any copy that was found. */
    ops_warn(search->ops,
             "to use the copy of VM %u on node '%s': "
             "mv /etc/pve/nodes/%s/qemu-server/%u.conf /etc/pve/nodes/%s/qemu-server/",
             vmid, best_node, owner, vmid, best_node);
    return true;
}

bool
import_place_vms(Ops *ops, bool force, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(ops->cfs, error);
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    g_autoptr(GHashTable) seen = g_hash_table_new(NULL, NULL);
    Search search = { ops, force, jobs, online };

    g_hash_table_add(online, g_strdup(ops->node)); /* also without a cluster */
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        uint32_t vmid = ((const ReplicationJob *)jobs->pdata[i])->vmid;
        g_autofree char *owner = guest_find_node(ops->cfs, vmid, NULL);
        bool awaits = false;

        if (owner != NULL && g_hash_table_add(seen, GUINT_TO_POINTER(vmid))
            && (!guest_import_awaits_placement(ops->cfs, vmid, &awaits, error)
                || (awaits && !place_vm(&search, vmid, owner, error)))) {
            return false;
        }
    }
    if (search.doubts > 0 && !force) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "cannot confirm the import: the disks named above may be the newest. "
                           "Join their nodes and mount their storages, run 'pvesr accept-copy "
                           "VMID' on a VM's node to use the disks there, or add --force");
    }
    return jobs != NULL;
}
