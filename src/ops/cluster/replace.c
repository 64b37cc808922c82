#include "ops/cluster/replace.h"
#include <string.h>
#include "base/plural.h"
#include "cluster/host_address.h"
#include "cluster/join_client.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/delete.h"
#include "ops/cluster/tree.h"
#include "ops/keys/node.h"
#include "sys/log.h"

/* Returns: (transfer full): the configuration that @node borrows from */
static CorosyncConf *
read_previous(const char *text, const char *name, CorosyncNode *node, GError **error)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, error);

    if (conf != NULL && (!corosync_conf_node(conf, name, node) || strcmp(node->name, name) != 0)) {
        q_set_error(
            error, Q_ERROR_NOT_FOUND,
            "the cluster has no node '%s' to replace: the new host needs the name of the old one",
            name);
        return NULL;
    }
    return g_steal_pointer(&conf);
}

static bool
has_same_addresses(const CorosyncNode *a, const CorosyncNode *b)
{
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        if (g_strcmp0(a->addr[link], b->addr[link]) != 0) {
            return false;
        }
    }
    return true;
}

/* Each node's Corosync keeps the address that a name had when it first read the entry. */
static bool
has_host_name(const CorosyncNode *node)
{
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        if (node->addr[link] != NULL && !host_address_is_numeric(node->addr[link])) {
            return true;
        }
    }
    return false;
}

/* A member whose Corosync is merely stopped still presents its certificate. */
static bool
check_unreachable(CfsClient *cfs, const CorosyncNode *old, const CorosyncNode *joiner,
                  GError **error)
{
    g_autofree char *expected = cluster_certs_fingerprint(cfs, old->name, NULL);
    g_autoptr(RotationState) rotation = rotation_state_read(cfs, NULL, NULL);
    /* Its certificate is then an old one, which the cluster no longer has. */
    bool is_outdated = rotation != NULL && rotation_has_missed(rotation, old->name);

    for (int link = 0; expected != NULL && link < COROSYNC_LINKS; link++) {
        if (old->addr[link] == NULL || g_strcmp0(old->addr[link], joiner->addr[link]) == 0) {
            continue;
        }
        g_autoptr(JoinClient) client = join_client_new(old->addr[link], NULL);
        g_autofree char *shown = join_client_look(client, NULL);

        if (shown != NULL && (is_outdated || g_str_equal(shown, expected))) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "node '%s' still responds at %s; power it off permanently first",
                               old->name, old->addr[link]);
        }
    }
    return true;
}

static bool
inherit(const CorosyncNode *old, const ClusterAdmit *args, CorosyncNode *node, GError **error)
{
    bool votes_fit =
        args->votes == old->votes || (args->replace && (args->votes == 1 || old->votes == 0));

    if (!votes_fit || (args->nodeid != 0 && args->nodeid != old->id)) {
        return q_set_error(error, Q_ERROR_EXISTS,
                           "cannot replace node '%s': its entry has nodeid %u and %u %s", old->name,
                           old->id, old->votes, q_plural(old->votes, "vote", "votes"));
    }
    node->id = old->id;
    node->votes = old->votes > 0 ? old->votes : (uint32_t)args->votes;
    return true;
}

bool
cluster_replace_entry(CfsClient *cfs, CorosyncConf *conf, const char *previous,
                      const ClusterAdmit *args, CorosyncNode *node, bool *again, GError **error)
{
    CorosyncNode old = { 0 }, listed = { 0 }, joiner = { 0 };
    g_autoptr(CorosyncConf) before = read_previous(previous, node->name, &old, error);
    g_autoptr(CorosyncConf) trial = corosync_conf_copy(conf);

    corosync_conf_remove_node(trial, node->name);
    /* The new host's boot will count as proof that all VMs of that name are dead (S34). */
    if (before == NULL || !cluster_check_offline(&old, error)
        || !cluster_check_idle(cfs, &old, error) || !inherit(&old, args, node, error)
        || !corosync_conf_add_node(trial, node, args->new_node_ip, error)) {
        return false;
    }
    corosync_conf_node(trial, node->name, &joiner);
    if (!corosync_conf_node(conf, node->name, &listed)) {
        joiner.votes = 0;
        return cluster_wait_reload(conf, error)
               && corosync_conf_add_node(conf, &joiner, NULL, error);
    }
    if (has_same_addresses(&listed, &joiner) && !has_host_name(&joiner)) {
        return true;
    }
    /* The probes take seconds, in which the member may have returned. */
    if (!check_unreachable(cfs, &listed, &joiner, error) || !cluster_check_offline(&old, error)
        || (!args->dry_run && !cluster_void_runs(cfs, &old, error))) {
        return false;
    }
    *again = corosync_conf_remove_node(conf, node->name);
    return true;
}

bool
cluster_restore_entry(CfsClient *cfs, CorosyncConf *conf, const char *previous, const char *name,
                      bool *again, GError **error)
{
    CorosyncNode old = { 0 }, listed = { 0 };
    g_autoptr(CorosyncConf) before = read_previous(previous, name, &old, error);
    g_autoptr(GError) why = NULL;

    if (before == NULL) {
        return false;
    }
    if (!corosync_conf_node(conf, name, &listed)) {
        /* Without the reload the entry is restored all the same: it may be the one in use. */
        cluster_wait_reload(conf, NULL);
        if (!corosync_conf_add_node(conf, &old, NULL, &why)) {
            q_warn("node '%s' stays removed: %s", name, why->message);
            return true;
        }
    } else if (!has_same_addresses(&listed, &old)) {
        *again = cluster_check_idle(cfs, &old, error) && corosync_conf_remove_node(conf, name);
        return *again;
    } else if (listed.votes == old.votes) {
        return true;
    }
    corosync_conf_set_votes(conf, name, old.votes);
    if (!cluster_has_online_majority(cfs, conf, NULL)) {
        q_warn("node '%s' is restored without its votes, which would cost the quorum", name);
        corosync_conf_set_votes(conf, name, 0);
    }
    return true;
}
