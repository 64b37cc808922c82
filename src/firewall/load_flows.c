#include "firewall/load_flows.h"
#include <gio/gio.h>
#include <netinet/in.h>
#include <string.h>
#include "base/text_encoding.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "firewall/facts.h"
#include "firewall/nodes.h"
#include "sys/file.h"
#include "witness/client.h"

#define ISCSI_DIR "/sys/class/iscsi_connection"

/* ------------------------------------------------------------------ the cluster */

/* This node's quorate-netd may not have published its latest addresses yet. */
static GArray *
own_prefixes(void)
{
    g_autoptr(GArray) own = fw_own_addresses(NULL);
    GArray *prefixes = fw_prefixes_new();

    for (guint i = 0; own != NULL && i < own->len; i++) {
        g_array_append_val(prefixes, g_array_index(own, FwOwnAddress, i).cidr);
    }
    return prefixes;
}

static void
add_nodes(FlowSources *sources, CfsClient *cfs, JsonObject *nodes)
{
    g_autoptr(GList) names = json_object_get_members(nodes);

    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *member = q_json_object(nodes, name->data);
        FlowNode *node =
            flow_sources_add_node(sources, name->data, q_json_string(member, "ip", NULL));

        node->online = q_json_bool(member, "online", false);
        node->addresses = strcmp(node->name, sources->local_node) == 0
                              ? own_prefixes()
                              : fw_node_addresses(cfs, node->name);
    }
}

static QCidr
stream_network(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_network(cfs, key);
    QCidr network;

    return text != NULL && q_cidr_parse(text, &network) ? network : (QCidr){ 0 };
}

static void
set_witness(FlowSources *sources, const char *text)
{
    g_auto(WitnessConf) conf = { 0 };
    g_autoptr(GSocketConnectable) witness =
        witness_conf_parse(text, &conf) ? g_network_address_parse(conf.address, WITNESS_PORT, NULL)
                                        : NULL;

    if (witness != NULL) {
        sources->witness = g_strdup(g_network_address_get_hostname(G_NETWORK_ADDRESS(witness)));
        sources->witness_port = g_network_address_get_port(G_NETWORK_ADDRESS(witness));
    }
}

bool
fw_flow_sources_read_cluster(FlowSources *sources, CfsClient *cfs, GError **error)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);
    g_autofree char *corosync =
        members != NULL ? cfs_read_or_empty(cfs, "corosync.conf", NULL, error) : NULL;
    g_autofree char *witness =
        corosync != NULL ? cfs_read_or_empty(cfs, WITNESS_FILE, NULL, error) : NULL;

    if (witness == NULL) {
        return q_prefix_error(error, "cannot read the addresses of the cluster: ");
    }
    if (q_json_object(members, "nodelist") != NULL) {
        add_nodes(sources, cfs, q_json_object(members, "nodelist"));
        sources->migration = stream_network(cfs, "migration");
        sources->replication = stream_network(cfs, "replication");
    }
    sources->corosync = corosync_conf_parse(corosync, NULL);
    set_witness(sources, witness);
    return true;
}

/* HA and running VMs go on beside a file in another encoding, so its flows must stay allowed. */
static char *
read_in_any_encoding(CfsClient *cfs, const char *path, GError **error)
{
    g_autoptr(GError) cause = NULL;
    size_t size = 0;
    g_autofree char *bytes = cfs_read(cfs, path, NULL, &size, &cause);

    if (bytes == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return q_text_convert(bytes, size);
}

bool
fw_flow_sources_read_probes(FlowSources *sources, CfsClient *cfs, GError **error)
{
    g_autofree char *text = read_in_any_encoding(cfs, FW_RESOURCES_PATH, error);

    flow_sources_set_resources(sources, text);
    return text != NULL;
}

static bool
read_servers(FlowSources *sources, CfsClient *cfs, GError **error)
{
    g_autofree char *storages = read_in_any_encoding(cfs, "storage.cfg", error);
    g_autofree char *fence =
        storages != NULL ? read_in_any_encoding(cfs, "ha/fence.cfg", error) : NULL;
    g_autofree char *sdn =
        fence != NULL ? cfs_read_or_empty(cfs, SDN_RUNNING_PATH, NULL, error) : NULL;

    if (sdn == NULL) {
        return false;
    }
    sources->storages = storage_config_parse(storages);
    sources->ceph_conf = cfs_read(cfs, "ceph.conf", NULL, NULL, NULL);
    sources->fence = ha_fence_parse(fence);
    sources->sdn = sdn_config_parse_running(sdn, NULL);
    return true;
}

/* ------------------------------------------------------------------ this host */

/* A volume group may be on a server that storage.cfg does not name. */
static void
add_iscsi_sessions(FlowSources *sources)
{
    g_autoptr(GPtrArray) sessions = q_dir_names(ISCSI_DIR, "connection*");

    for (guint i = 0; i < sessions->len; i++) {
        g_autofree char *address_path =
            g_build_filename(ISCSI_DIR, sessions->pdata[i], "persistent_address", NULL);
        g_autofree char *port_path =
            g_build_filename(ISCSI_DIR, sessions->pdata[i], "persistent_port", NULL);
        g_autofree char *address = q_file_read_or_empty(address_path);
        g_autofree char *port = q_file_read_or_empty(port_path);
        Flow flow = { FLOW_STORAGE, "the iSCSI portal", .host = g_strchomp(address),
                      .protocol = IPPROTO_TCP, .port = (uint16_t)g_ascii_strtoull(port, NULL, 10) };

        if (flow.host[0] != '\0' && flow.port != 0) {
            flows_add(sources->local_flows, &flow);
        }
    }
}

CorosyncConf *
fw_host_corosync_conf(void)
{
    g_autofree char *text = q_file_read_or_empty(COROSYNC_CONF_FILE);

    return corosync_conf_parse(text, NULL);
}

void
fw_flow_sources_read_resolver(FlowSources *sources)
{
    sources->resolv_conf = q_file_read_or_empty("/etc/resolv.conf");
    sources->hosts = q_file_read_or_empty("/etc/hosts");
}

FlowSources *
fw_flow_sources_read(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(FlowSources) sources = flow_sources_new(node);

    if (cfs == NULL) {
        sources->corosync = fw_host_corosync_conf();
    } else if (!fw_flow_sources_read_cluster(sources, cfs, error)
               || !fw_flow_sources_read_probes(sources, cfs, error)
               || !read_servers(sources, cfs, error)) {
        return NULL;
    }
    sources->mounts = q_file_read_or_empty("/proc/self/mounts");
    add_iscsi_sessions(sources);
    fw_flow_sources_read_resolver(sources);
    return g_steal_pointer(&sources);
}

/* ------------------------------------------------------------------ host names */

enum { LOOKUP_THREADS_MAX = 16 };

/* A lookup cannot be cancelled, so the threads share this with a caller who may have left. */
typedef struct {
    GMutex lock;
    GCond finished;
    GPtrArray *waiting;    /* names that no thread has taken yet */
    GHashTable *addresses; /* name -> GArray of QCidr */
} Lookups;

static void
lookups_clear(gpointer data)
{
    Lookups *lookups = data;

    g_mutex_clear(&lookups->lock);
    g_cond_clear(&lookups->finished);
    g_ptr_array_unref(lookups->waiting);
    g_hash_table_unref(lookups->addresses);
}

static gpointer
look_up(gpointer data)
{
    Lookups *lookups = data;

    g_mutex_lock(&lookups->lock);
    while (lookups->waiting->len > 0) {
        char *name = g_ptr_array_steal_index(lookups->waiting, lookups->waiting->len - 1);
        GArray *addresses = fw_prefixes_new();

        g_mutex_unlock(&lookups->lock);
        fw_resolve_host(name, addresses);
        g_mutex_lock(&lookups->lock);
        g_hash_table_insert(lookups->addresses, name, addresses);
        g_cond_signal(&lookups->finished);
    }
    g_mutex_unlock(&lookups->lock);
    g_atomic_rc_box_release_full(lookups, lookups_clear);
    return NULL;
}

static Lookups *
lookups_new(const GPtrArray *flows)
{
    Lookups *lookups = g_atomic_rc_box_new0(Lookups);
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);

    g_mutex_init(&lookups->lock);
    g_cond_init(&lookups->finished);
    lookups->waiting = g_ptr_array_new_with_free_func(g_free);
    lookups->addresses =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_array_unref);
    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        if (flow_has_name(flow) && g_hash_table_add(names, (char *)flow->host)) {
            g_ptr_array_add(lookups->waiting, g_strdup(flow->host));
        }
    }
    return lookups;
}

void
fw_flows_resolve(const GPtrArray *flows, int timeout_ms)
{
    Lookups *lookups = lookups_new(flows);
    guint count = lookups->waiting->len;
    int64_t deadline_us = g_get_monotonic_time() + timeout_ms * G_TIME_SPAN_MILLISECOND;

    for (guint i = 0; i < MIN(count, LOOKUP_THREADS_MAX); i++) {
        g_thread_unref(g_thread_new("lookup", look_up, g_atomic_rc_box_acquire(lookups)));
    }
    g_mutex_lock(&lookups->lock);
    while (g_hash_table_size(lookups->addresses) < count
           && g_cond_wait_until(&lookups->finished, &lookups->lock, deadline_us)) {
    }
    g_ptr_array_set_size(lookups->waiting, 0);
    for (guint i = 0; i < flows->len; i++) {
        Flow *flow = flows->pdata[i];
        const GArray *found =
            flow->host != NULL ? g_hash_table_lookup(lookups->addresses, flow->host) : NULL;

        if (found != NULL) {
            g_array_append_vals(flow->addresses, found->data, found->len);
        }
    }
    g_mutex_unlock(&lookups->lock);
    g_atomic_rc_box_release_full(lookups, lookups_clear);
}
