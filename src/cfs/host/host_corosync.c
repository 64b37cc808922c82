#include "cfs/host/host_priv.h"
#include <string.h>
#include "cluster/corosync_conf.h"
#include "cluster/link_guard.h"
#include "cluster/host_id.h"
#include "sys/log.h"

/* Corosync's side of the host: two groups and the quorum flag. */

#define MAIN_GROUP "quorate-cfs-1"
#define BULK_GROUP "quorate-cfs-bulk-1"

/* ------------------------------------------------------------------ events */

static void
on_view(const ClusterMember *members, size_t count, const ClusterMember *left, size_t left_count,
        const ClusterMember *joined, size_t joined_count, gpointer data)
{
    g_autofree uint32_t *nodes = g_new0(uint32_t, count + 1);

    partial_partition_changed(((CfsHost *)data)->partial_partition);
    for (size_t i = 0; i < count; i++) {
        nodes[i] = members[i].node;
    }
    cfs_host_feed(data, &(ReplicaInput){ .kind = REPLICA_VIEW,
                                         .view = { .members = nodes, .n_members = count } });
}

static void
on_message(ClusterMember sender, const void *bytes, size_t length, gpointer data)
{
    partial_partition_delivered(((CfsHost *)data)->partial_partition);
    cfs_host_feed(
        data,
        &(ReplicaInput){ .kind = REPLICA_MESSAGE,
                         .message = { .node_id = sender.node, .data = bytes, .length = length } });
}

static void
on_main_lost(gpointer data)
{
    partial_partition_changed(((CfsHost *)data)->partial_partition);
    cfs_host_feed(data, &(ReplicaInput){ .kind = REPLICA_VIEW });
}

static void
on_bulk_view(const ClusterMember *members, size_t count, const ClusterMember *left,
             size_t left_count, const ClusterMember *joined, size_t joined_count, gpointer data)
{
    /* Who is there is told by the main group; what is lost here is asked for again. */
}

static void
on_bulk_message(ClusterMember sender, const void *bytes, size_t length, gpointer data)
{
    cfs_host_feed(
        data,
        &(ReplicaInput){ .kind = REPLICA_BULK,
                         .message = { .node_id = sender.node, .data = bytes, .length = length } });
}

static void
on_bulk_lost(gpointer data)
{
}

static void
on_flag(bool quorate, gpointer data)
{
    partial_partition_quorum(((CfsHost *)data)->partial_partition, quorate);
    cfs_host_feed(data, &(ReplicaInput){ .kind = REPLICA_FLAG, .flag = quorate });
}

/* quorate-apid then stops Corosync. Until it has, no client may act as the node. */
void
cfs_host_follow_hosts(CfsHost *host)
{
    g_autofree char *path = g_strdup_printf(HOSTS_PATH, host->node);
    const TreeEntry *entry = tree_lookup(replica_tree(host->replica), path);

    if (host->votequorum == NULL || entry == NULL || entry->data == NULL
        || (host->judged_hosts != NULL && g_bytes_equal(entry->data, host->judged_hosts))) {
        return;
    }
    gsize length;
    const char *data = g_bytes_get_data(entry->data, &length);
    g_autofree char *hosts = g_strndup(length > 0 ? data : "", length);
    bool is_replaced = host_id_is_replaced(hosts);

    if (is_replaced && host_id_is_joining()) {
        return;
    }
    g_clear_pointer(&host->judged_hosts, g_bytes_unref);
    host->judged_hosts = g_bytes_ref(entry->data);
    if (is_replaced != host->is_replaced) {
        host->is_replaced = is_replaced;
        cfs_host_feed(host, &(ReplicaInput){ .kind = REPLICA_REPLACED, .flag = is_replaced });
    }
}

static void
on_drained(gpointer data)
{
    cfs_host_idle(data);
}

static const ClusterCpgEvents main_events = {
    .view = on_view,
    .message = on_message,
    .lost = on_main_lost,
    .drained = on_drained,
    .guards_corosync = true,
};
static const ClusterCpgEvents bulk_events = { .view = on_bulk_view,
                                              .message = on_bulk_message,
                                              .lost = on_bulk_lost };

/* ------------------------------------------------------------------ who we are */

static uint32_t
id_in(const char *text, const char *node)
{
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    CorosyncNode found;

    return conf != NULL && corosync_conf_node(conf, node, &found) ? found.id : 0;
}

static char *
text_of(const TreeEntry *entry)
{
    gsize length;
    const char *data = g_bytes_get_data(entry->data, &length);

    return g_strndup(length > 0 ? data : "", length);
}

/* (transfer full) (nullable): the tree's corosync.conf, as it is on disk. */
static char *
conf_among(GPtrArray *entries)
{
    for (guint i = 0; i < entries->len; i++) {
        const TreeEntry *entry = entries->pdata[i];
        if (entry->parent == TREE_ROOT && entry->type == TREE_FILE
            && strcmp(entry->name, CFS_TREE_COROSYNC_CONF) == 0) {
            return text_of(entry);
        }
    }
    return NULL;
}

uint32_t
cfs_host_find_id(GPtrArray *entries, const char *own_conf, const char *node)
{
    g_autofree char *text = conf_among(entries);
    uint32_t id = id_in(text, node);

    if (id == 0) {
        id = id_in(own_conf, node);
    }
    return id != 0 ? id : 1;
}

bool
cfs_host_keep_name(CfsHost *host, GPtrArray *entries)
{
    g_autofree char *text = conf_among(entries);
    const char *listed = replica_listed_as(host->replica);

    if (listed == NULL || id_in(text, host->node) != 0 || id_in(text, listed) == 0) {
        return false;
    }
    q_warn("the host name is now '%s'; the node keeps the name '%s' in its cluster", host->node,
           listed);
    g_free(host->node);
    host->node = g_strdup(listed);
    return true;
}

bool
cfs_host_is_member(const char *conf, const char *node)
{
    g_autoptr(CorosyncConf) parsed = corosync_conf_parse(conf, NULL);
    CorosyncNode found;

    return parsed != NULL && corosync_conf_node(parsed, node, &found) && found.addr[0] != NULL
           && !g_str_has_prefix(found.addr[0], "127.") && strcmp(found.addr[0], "::1") != 0
           && strcmp(found.addr[0], "localhost") != 0;
}

/* ------------------------------------------------------------------ coming and going */

/* A core that began alone stays so: now there is a cluster. And it keeps its number, while Corosync
 * may know this node by another one ('pvecm create --nodeid'). */
static bool
must_begin_anew(const CfsHost *host)
{
    const TreeEntry *conf = tree_lookup(replica_tree(host->replica), CFS_TREE_COROSYNC_CONF);

    if (conf == NULL || conf->type != TREE_FILE || host->main_group != NULL) {
        return false;
    }
    g_autofree char *text = text_of(conf);
    uint32_t id = id_in(text, host->node);
    return replica_alone(host->replica) || (id != 0 && id != host->node_id);
}

static void
on_link_conditions(const char *text, gpointer data)
{
    const CfsHost *host = data;

    if (host->events.link_conditions != NULL) {
        host->events.link_conditions(text, host->events.data);
    }
}

unsigned
cfs_host_unusable_links(const CfsHost *host, uint32_t node_id)
{
    return host->link_guard != NULL
               ? link_health_unusable(link_guard_health(host->link_guard), node_id)
               : 0;
}

static gboolean
follow_config(gpointer data)
{
    CfsHost *host = data;

    host->follow_source = 0;
    if (must_begin_anew(host)) {
        q_notice("this node has created a cluster");
        cfs_host_begin_anew(host);
    } else if (!replica_alone(host->replica) && host->main_group == NULL) {
        host->link_guard = link_guard_new(on_link_conditions, host);
        host->partial_partition = partial_partition_new(host->link_guard);
        host->votequorum = cluster_votequorum_new(on_flag, host);
        host->bulk_group = cluster_cpg_new(BULK_GROUP, &bulk_events, host);
        host->main_group = cluster_cpg_new(MAIN_GROUP, &main_events, host);
    }
    return G_SOURCE_REMOVE;
}

void
cfs_host_follow_config(CfsHost *host)
{
    bool join = !replica_alone(host->replica) && host->main_group == NULL;

    /* Later: answers of the present step go out first. */
    if (host->corosync && !host->ending && host->follow_source == 0
        && (join || must_begin_anew(host))) {
        host->follow_source = g_idle_add_full(G_PRIORITY_DEFAULT, follow_config, host, NULL);
    }
}

void
cfs_host_leave_corosync(CfsHost *host)
{
    g_clear_handle_id(&host->follow_source, g_source_remove);
    g_clear_pointer(&host->main_group, cluster_cpg_free);
    g_clear_pointer(&host->bulk_group, cluster_cpg_free);
    g_clear_pointer(&host->votequorum, cluster_votequorum_free);
    g_clear_pointer(&host->partial_partition, partial_partition_free);
    g_clear_pointer(&host->link_guard, link_guard_free);
}
