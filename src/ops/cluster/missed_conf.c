#include "ops/cluster/missed_conf.h"
#include "access/core/ticket.h"
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/seal.h"
#include "ops/cluster/hosts.h"
#include "ops/cluster/tree.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"

char *
missed_conf_newest(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, CLUSTER_CONF_PATH, NULL, error);

    if (text == NULL || *text == '\0' || cfs_quorate(cfs, NULL)) {
        return g_steal_pointer(&text);
    }
    g_autofree char *local = q_file_read_or_empty(COROSYNC_CONF_FILE);
    return corosync_file_is_committed(local)
                   && corosync_text_version(local) > corosync_text_version(text)
               ? g_steal_pointer(&local)
               : g_steal_pointer(&text);
}

/* ------------------------------------------------------------------ installing */

/* cfsd installs the file in /etc/pve itself, or has a reason not to. */
static bool
is_missed(CfsClient *cfs, const char *text)
{
    g_autofree char *newest = missed_conf_newest(cfs, NULL);

    return newest != NULL && *newest != '\0'
           && corosync_text_version(text) > corosync_text_version(newest)
           && !cfs_quorate(cfs, NULL);
}

static bool
lacks_member_of(const char *text, const char *other)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(CorosyncConf) other_conf = corosync_conf_parse(other, NULL);
    g_autoptr(GArray) nodes =
        conf != NULL && other_conf != NULL ? corosync_conf_nodes(other_conf) : NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        if (!corosync_conf_node(conf, g_array_index(nodes, CorosyncNode, i).name, NULL)) {
            return true;
        }
    }
    return false;
}

bool
missed_conf_install(CfsClient *cfs, const char *node, const char *text, GError **error)
{
    g_autoptr(QFileLock) lock = is_missed(cfs, text) ? q_file_lock(PVECM_LOCK_FILE, 0, NULL) : NULL;
    g_autofree char *present = q_file_read_or_empty(COROSYNC_CONF_FILE);

    /* A join or leave is under way, or the file has arrived by another way. */
    if (lock == NULL || *present == '\0' || !is_missed(cfs, text)) {
        return true;
    }
    /* A local edit may be a repair, so it stays unless it disturbs the ring of the others. */
    bool is_edited = corosync_text_version(present) >= corosync_text_version(text);
    if (is_edited && !lacks_member_of(present, text)) {
        return true;
    }
    g_autofree char *committed = is_edited ? missed_conf_newest(cfs, NULL) : NULL;
    if (!corosync_conf_check_missed(committed != NULL ? committed : present, text, node, error)
        || !corosync_file_install(COROSYNC_CONF_FILE, text, error)) {
        return false;
    }
    q_notice(
        "corosync.conf changed while this node was offline: restarting Corosync with the new file");
    /* A Corosync that lacks a member keeps every ring from forming, and so cannot stop in order. */
    q_service_kill(COROSYNC_SERVICE);
    return q_service_start(COROSYNC_SERVICE, error);
}

/* ------------------------------------------------------------------ encryption */

static char *
read_key(CfsClient *cfs, const char *node)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    g_autofree char *key = cfs_read(cfs, path, NULL, NULL, NULL);

    return key != NULL && *key != '\0' ? g_steal_pointer(&key) : NULL;
}

/* Returns: (transfer full): a forced recovery begins a new one (S5); "" if it is unknown */
static char *
read_lineage(CfsClient *cfs)
{
    g_autoptr(JsonObject) quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL);

    return g_strdup(quorum != NULL ? q_json_string(quorum, "lineage", "") : "");
}

char *
missed_conf_proof(CfsClient *cfs, const char *node)
{
    g_autofree char *key = read_key(cfs, node);

    return key != NULL ? seal_proof(key) : NULL;
}

char *
missed_conf_seal(CfsClient *cfs, const char *node, const char *proof, GError **error)
{
    g_autofree char *text = missed_conf_newest(cfs, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    bool is_member = conf != NULL && corosync_conf_node(conf, node, NULL);
    g_autofree char *key = is_member ? read_key(cfs, node) : NULL;
    g_autofree char *expected = key != NULL ? seal_proof(key) : NULL;

    if (expected == NULL || (proof != NULL && !ticket_equal_secret(proof, expected))) {
        q_set_error(error, Q_ERROR_DENIED, "the caller is not the cluster's node '%s'", node);
        return NULL;
    }
    g_autofree char *lineage = read_lineage(cfs), *hosts = cluster_hosts_read(cfs, node);
    g_autoptr(JsonObject) message = q_json_with_string("conf", text);

    json_object_set_string_member(message, "lineage", lineage);
    json_object_set_string_member(message, "hosts", hosts);
    g_autofree char *plain = q_json_object_text(message, Q_JSON_COMPACT);
    return seal_text(key, plain, error);
}

bool
missed_conf_take(CfsClient *cfs, const char *node, const char *sealed, bool *is_older,
                 GError **error)
{
    g_autofree char *key = read_key(cfs, node);
    g_autofree char *plain = key != NULL ? seal_open(key, sealed) : NULL;
    g_autoptr(JsonObject) message = plain != NULL ? q_json_parse_object(plain, -1, NULL) : NULL;

    if (message == NULL) {
        return q_set_error(error, Q_ERROR_DENIED, "the file is not encrypted with this node's key");
    }
    g_autofree char *lineage = read_lineage(cfs);
    if (*lineage == '\0' || !g_str_equal(lineage, q_json_string(message, "lineage", ""))) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "a forced recovery has separated the two nodes");
    }
    const char *text = q_json_string(message, "conf", "");
    if (is_older != NULL) {
        g_autofree char *newest = missed_conf_newest(cfs, NULL);

        *is_older = newest != NULL && corosync_text_version(text) < corosync_text_version(newest);
    }
    return cluster_exclude_if_replaced(q_json_string(message, "hosts", ""))
           || missed_conf_install(cfs, node, text, error);
}
