#include "ops/cluster/delete.h"
#include <string.h>
#include "access/keys.h"
#include "ops/cluster/local_edit.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "base/section_config.h"
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "cluster/quorum_status.h"
#include "guest/config/record.h"
#include "guest/power/lifecycle.h"
#include "ha/core/model/status.h"
#include "replication/replica/removal_guard.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

/* Removing a node for good. What safety.md S4 asks holds also with --force. */

bool
cluster_check_offline(const CorosyncNode *node, GError **error)
{
    g_autoptr(QuorumStatus) status = quorum_status_read(error);

    if (status == NULL)
        return false;
    for (guint i = 0; i < status->members->len; i++)
        if (g_array_index(status->members, QuorumMember, i).id == node->id)
            return q_set_error(error, Q_ERROR_BUSY,
                               "node '%s' is still a member of the running cluster; power it off "
                               "permanently first, and wait a few seconds",
                               node->name);
    return true;
}

static bool
check_lease(CfsClient *cfs, const CorosyncNode *node, GError **error)
{
    g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", node->name);
    g_autoptr(GError) why = NULL;
    g_autoptr(CfsLease) lease = cfs_lease_get(cfs, name, &why);

    if (lease == NULL) {
        if (g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND))
            return true;
        return q_propagate_error(error, &why);
    }
    if (strcmp(lease->state, "held") == 0 && strcmp(node->name, cfs_client_node(cfs)) == 0)
        return q_set_error(error, Q_ERROR_BUSY,
                           "this node still holds its HA lease: run 'ha-manager crm-command "
                           "node-maintenance enable %s' first",
                           node->name);
    return strcmp(lease->state, "held") != 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' still holds its HA lease, for at least %.1f s more; wait "
                          "until it is fenced",
                          node->name, (double)lease->left_ms / 1000);
}

static bool
check_runs(CfsClient *cfs, const CorosyncNode *node, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, error);

    if (runs == NULL)
        return false;
    for (guint i = 0; i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        if (strcmp(run->node, node->name) == 0 && !run->dead)
            return q_set_error(error, Q_ERROR_BUSY,
                               "VM %u may still run on node '%s'; if that node is off: qm recover "
                               "%u --node-is-off %s",
                               run->vmid, node->name, run->vmid, node->name);
    }
    return true;
}

bool
cluster_check_idle(CfsClient *cfs, const CorosyncNode *node, GError **error)
{
    return check_lease(cfs, node, error) && check_runs(cfs, node, error);
}

bool
cluster_check_no_local_vms(GError **error)
{
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        if (guest_running(vmid))
            return q_set_error(error, Q_ERROR_BUSY,
                               "VM %u still runs on this node and would be killed: migrate it or "
                               "shut it down first",
                               vmid);
    }
    return true;
}

bool
cluster_has_online_majority(CfsClient *cfs, const CorosyncConf *conf, const char *without)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    int64_t lead = 0;

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        if (g_strcmp0(node->name, without) != 0)
            lead += (g_hash_table_contains(online, node->name) ? 1 : -1) * (int64_t)node->votes;
    }
    return lead > 0;
}

bool
cluster_void_runs(CfsClient *cfs, const CorosyncNode *node, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, error);

    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];
        if (strcmp(run->node, node->name) == 0 && !guest_record_void(cfs, run->vmid, error))
            return false;
    }
    return runs != NULL;
}

static bool
check_guests(CfsClient *cfs, const char *name, bool *any, GError **error)
{
    static const char *const folders[] = { "qemu-server", "lxc" };

    *any = false;
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_strdup_printf("nodes/%s/%s", name, folders[i]);
        g_autoptr(GError) why = NULL;
        g_autoptr(GPtrArray) entries = cfs_list(cfs, path, &why);
        if (entries == NULL && !g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            return q_propagate_error(error, &why);
        }
        for (guint k = 0; entries != NULL && k < entries->len; k++)
            *any |= g_str_has_suffix(((CfsEntry *)entries->pdata[k])->name, ".conf");
    }
    return true;
}

static bool
names_node(const QSection *section, const char *key, const char *node)
{
    g_auto(GStrv) nodes = q_split_list(q_section_get(section, key, ""));

    for (int i = 0; nodes[i] != NULL; i++) {
        nodes[i][strcspn(nodes[i], ":")] = '\0'; /* a priority */
        if (strcmp(nodes[i], node) == 0)
            return true;
    }
    return false;
}

typedef struct {
    const char *file, *key;
    const char *kind, *verb, *remedy; /* @remedy: %s is the ID */
    bool blocks; /* it would fail, or place VMs wrongly, once the node is gone */
} Reference;

/* clang-format off */
static const Reference references[] = {
    { "replication.cfg", "target", "replication job", "goes to", "pvesr delete %s --force 1", true },
    { HA_RULES_FILE,     "nodes",  "HA rule",         "names",   "ha-manager rules set node-affinity %s --nodes ...", true },
    { HA_GROUPS_FILE,    "nodes",  "HA group",        "names",   "ha-manager groupset %s --nodes ...", false },
    { "storage.cfg",     "nodes",  "storage",         "names",   "pvesm set %s --nodes ...", false },
};
/* clang-format on */

/* (transfer full) (nullable): the sections that name @node, and how to change them.
 * @blocks: (out): one of them is a reason to refuse */
static char *
find_references(CfsClient *cfs, const char *node, bool *blocks)
{
    GString *found = g_string_new(NULL);

    *blocks = false;
    for (size_t r = 0; r < G_N_ELEMENTS(references); r++) {
        const Reference *reference = &references[r];
        g_autofree char *text = cluster_tree_text(cfs, reference->file, NULL, NULL);
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);
        const GPtrArray *sections = q_section_config_sections(config);

        for (guint i = 0; i < sections->len; i++) {
            const char *id = q_section_id(sections->pdata[i]);

            if (!names_node(sections->pdata[i], reference->key, node))
                continue;
            g_autofree char *remedy = g_strdup_printf(reference->remedy, id);
            g_string_append_printf(found, "%s%s %s %s node '%s' (%s)", found->len > 0 ? "; " : "",
                                   reference->kind, id, reference->verb, node, remedy);
            *blocks = *blocks || reference->blocks;
        }
    }
    return g_string_free(found, found->len == 0);
}

/* Who takes the name later is another node, whose services need not leave. */
void
cluster_end_maintenance(CfsClient *cfs, const char *node)
{
    g_autofree char *line = g_strdup_printf("disable-node-maintenance %s", node);
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(GError) why = NULL;

    if (g_hash_table_contains(status->requests, node) && !ha_queue_command(cfs, line, &why))
        q_warn("a new node '%s' would be in maintenance: %s", node, why->message);
}

/* ------------------------------------------------------------------ the folder of the node */

/* Moves everything below @path to below @aside, or removes it if that is NULL. */
static bool
move_aside(CfsClient *cfs, CfsTxn *txn, const char *path, const char *aside, GError **error)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, path, error);

    if (entries == NULL)
        return false;
    if (aside != NULL)
        cfs_txn_mkdir(txn, aside);
    for (guint i = 0; i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *from = g_strdup_printf("%s/%s", path, entry->name);
        g_autofree char *to = aside != NULL ? g_strdup_printf("%s/%s", aside, entry->name) : NULL;
        if (!entry->is_dir && to == NULL)
            cfs_txn_remove(txn, from);
        else if (!entry->is_dir)
            cfs_txn_rename(txn, from, to);
        else if (!move_aside(cfs, txn, from, to, error))
            return false;
    }
    cfs_txn_remove(txn, path);
    return true;
}

bool
cluster_remove_directory(CfsClient *cfs, CfsTxn *txn, const char *name, bool keep, GError **error)
{
    g_autofree char *path = g_strdup_printf("nodes/%s", name);
    g_autofree char *aside =
        g_strdup_printf("priv/removed-nodes/%s-%" G_GINT64_FORMAT, name, q_clock_wall_s());
    bool there, guests;

    if (!cluster_tree_has(cfs, path, &there, error) || !check_guests(cfs, name, &guests, error))
        return false;
    if (!there || guests)
        return true;
    return (!keep || cluster_tree_make_dirs(cfs, txn, "priv/removed-nodes", error))
           && move_aside(cfs, txn, path, keep ? aside : NULL, error);
}

/* The node has a copy of the ticket key, with which it could log in as root. */
bool
cluster_retire_node(CfsClient *cfs, CfsTxn *txn, const char *name, GError **error)
{
    return keys_replace(txn, error) && cluster_remove_directory(cfs, txn, name, true, error);
}

static bool
delete_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    const char *name = data;
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    guint count = before->len;
    uint64_t version;
    JoinPending pending;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, NULL);

    if (!corosync_conf_remove_node(conf, name))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "Node/IP: %s is not a known host of the cluster.", name);
    corosync_conf_fit_token(conf, count);
    if (join_pending_get(text, name, &pending)) {
        g_autofree char *left = join_pending_remove(text, name);
        cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
        cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    }
    return cluster_retire_node(cfs, txn, name, error);
}

static bool
check_copies(Ops *ops, const char *node, bool force, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autofree char *action = g_strdup_printf("take node '%s' out of the cluster", node);
    g_autofree char *warning = NULL;

    if (cfs == NULL
        || !removal_check(cfs, &(Removal){ action, force, .node = node }, &warning, error))
        return false;
    if (warning != NULL)
        ops_warn(ops, "%s", warning);
    return true;
}

/* No other node keeps the configuration, which includes the VMs of deleted nodes. */
bool
cluster_check_last_member(CfsClient *cfs, bool force, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", error);

    if (nodes == NULL)
        return false;
    for (guint i = 0; i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        bool guests = false;

        if (node->is_dir && !check_guests(cfs, node->name, &guests, error))
            return false;
        if (guests)
            return q_set_error(
                error, Q_ERROR_BUSY,
                "this node is the cluster's only member, and the VMs of node '%s' "
                "would lose their configuration: back them up and destroy them first",
                node->name);
    }
    return force
           || q_set_error(error, Q_ERROR_BUSY,
                          "this node is the cluster's only member, so leaving discards its users, "
                          "storage definitions and jobs; confirm with 'pvecm leave --force 1'");
}

bool
cluster_check_removal(Ops *ops, const CorosyncConf *conf, const CorosyncNode *node,
                      const ClusterDelete *args, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    bool is_self = strcmp(node->name, ops->node) == 0;
    g_autoptr(GArray) members = corosync_conf_nodes(conf);
    bool is_last = members->len == 1;
    bool guests, blocks;

    if (cfs == NULL || (is_last && !cluster_check_last_member(cfs, args->force, error))
        || !(is_self ? cluster_check_no_local_vms(error) : cluster_check_offline(node, error))
        || !cluster_check_idle(cfs, node, error) || !check_guests(cfs, node->name, &guests, error))
        return false;
    g_autofree char *users = find_references(cfs, node->name, &blocks);
    if (guests && !args->force)
        return q_set_error(error, Q_ERROR_BUSY, "node '%s' still has guests: %s, or --force%s%s",
                           node->name, is_self ? "migrate them" : "move their configurations",
                           users != NULL ? ". Also, " : "", users != NULL ? users : "");
    if (!check_copies(ops, node->name, args->force, error))
        return false;
    if (blocks && !args->force)
        return q_set_error(error, Q_ERROR_BUSY,
                           "cannot delete node '%s': %s. Change that first, or use --force",
                           node->name, users);
    if (is_self && !is_last && !cluster_has_online_majority(cfs, conf, node->name))
        return q_set_error(error, Q_ERROR_BUSY,
                           "without node '%s' the cluster would have no quorum: start or delete "
                           "any offline nodes first",
                           node->name);
    if ((!is_last && !local_edit_check_removal(conf, ops->node, error)))
        return false;
    if (guests)
        ops_warn(ops, "the configurations of its VMs stay in " Q_PVE_DIR "/nodes/%s", node->name);
    if (users != NULL && !is_last)
        ops_warn(ops, "left to change: %s", users);
    if (args->dry_run)
        ops_log(ops, "dry run: node '%s' can be removed; all users would %s", node->name,
                is_last ? "be deleted" : "have to log in again");
    return true;
}

bool
cluster_delete_node(Ops *ops, const ClusterDelete *args, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_autoptr(GError) ignored = NULL;
    CorosyncNode node;

    if (conf == NULL)
        return false;
    if (!corosync_conf_node(conf, args->node, &node))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "Node/IP: %s is not a known host of the cluster.", args->node);
    if (strcmp(node.name, ops->node) == 0)
        return q_set_error(error, Q_ERROR_INVALID, "Cannot delete myself from cluster!");
    if (!cluster_check_removal(ops, conf, &node, args, error))
        return false;
    if (args->dry_run)
        return true;
    if (!cluster_void_runs(cfs, &node, error)
        || !cluster_tree_change(cfs, delete_change, (gpointer)node.name, NULL, error))
        return false;
    cluster_end_maintenance(cfs, node.name);
    if (ops->is_cli)
        ops_log(ops, "Killing node %u", node.id);
    /* It is not there, or it must not be: Corosync forgets it either way when it reloads. */
    if (!quorum_forget_node(node.id, &ignored))
        ops_log(ops, "%s", ignored->message);
    return true;
}
