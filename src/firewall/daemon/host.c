#include "firewall/daemon/host.h"
#include <string.h>
#include <unistd.h>
#include "cluster/corosync_conf.h"
#include "firewall/load_flows.h"
#include "netd/firewall_client.h"
#include "netdev/link.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define SAVED_FILE NETD_FIREWALL_SAVED
#define BRIDGE_SETTINGS "/proc/sys/net/bridge"

enum {
    MODPROBE_MS = 30000,
    SAVE_DELAY_MS = 200, /* keeps the fsync out of the time that a change takes */
    SAVED_BYTES_MAX = 256 << 20,
};

struct FwHost {
    GHashTable *reported; /* warnings that were logged */
    GHashTable *helpers;  /* name -> whether the kernel has it, as a pointer */
    FwNft *saved;         /* (nullable) */
    guint save_source;
};

/* ------------------------------------------------------------------ the kernel's settings */

bool
fw_host_isolate_bridges(GError **error)
{
    return access(BRIDGE_SETTINGS, F_OK) != 0
           || (netdev_sysctl_set("net/bridge/bridge-nf-call-iptables", 0, error)
               && netdev_sysctl_set("net/bridge/bridge-nf-call-ip6tables", 0, error)
               && netdev_sysctl_set("net/bridge/bridge-nf-call-arptables", 0, error));
}

bool
fw_host_prepare(GError **error)
{
    static const char *const modprobe[] = { "modprobe", "br_netfilter", NULL };

    if (access(BRIDGE_SETTINGS, F_OK) != 0
        && !q_run_ok(modprobe, &(QRunOptions){ .timeout_ms = MODPROBE_MS }, NULL, error)) {
        return q_prefix_error(error, "cannot load the kernel module br_netfilter: ");
    }
    return fw_host_isolate_bridges(error)
           && netdev_sysctl_set("net/bridge/bridge-nf-filter-vlan-tagged", 1, error);
}

static void
tune(FwHost *host, const char *name, int64_t value)
{
    g_autofree char *path = g_strconcat("net/netfilter/", name, NULL);
    g_autoptr(GError) error = NULL;

    if (!netdev_sysctl_set(path, value, &error)
        && g_hash_table_add(host->reported, g_strdup(error->message))) {
        q_warn("firewall option %s has no effect: %s", name, error->message);
    }
}

void
fw_host_tune(FwHost *host, const FwSettings *settings)
{
    tune(host, "nf_conntrack_max", settings->conntrack_max);
    tune(host, "nf_conntrack_tcp_timeout_established", settings->tcp_timeout_established_s);
    tune(host, "nf_conntrack_tcp_timeout_syn_recv", settings->tcp_timeout_syn_recv_s);
}

char **
fw_host_missing_helpers(FwHost *host, const FwSettings *settings)
{
    g_autoptr(GStrvBuilder) missing = g_strv_builder_new();

    for (guint i = 0; i < settings->helpers->len; i++) {
        const FwHelper *helper = &g_array_index(settings->helpers, FwHelper, i);

        if (!g_hash_table_contains(host->helpers, helper->name)) {
            g_autofree char *probe = fw_nft_probe_helper(helper);
            g_hash_table_insert(host->helpers, g_strdup(helper->name),
                                GINT_TO_POINTER(fw_kernel_accepts(probe)));
        }
        if (g_hash_table_lookup(host->helpers, helper->name) == NULL) {
            g_strv_builder_add(missing, helper->name);
        }
    }
    return g_strv_builder_end(missing);
}

/* ------------------------------------------------------------------ the rules at boot */

static gboolean
on_save(gpointer data)
{
    FwHost *host = data;
    g_autofree char *text = fw_nft_replace(host->saved, NULL, NULL);
    g_autoptr(GError) error = NULL;

    host->save_source = 0;
    q_file_forget_attempts(SAVED_FILE);
    if (!q_file_write_atomic(SAVED_FILE, text, strlen(text), 0600, &error)) {
        q_warn("cannot store the firewall rules for the next boot: %s", error->message);
        g_clear_pointer(&host->saved, fw_nft_free); /* the next change tries again */
    }
    return G_SOURCE_REMOVE;
}

void
fw_host_save(FwHost *host, const FwRuleset *ruleset, const FwNftOptions *options)
{
    FwNftOptions host_part = *options;

    if (!ruleset->enabled || ruleset->expires_at_s != 0) {
        g_clear_handle_id(&host->save_source, g_source_remove);
        g_clear_pointer(&host->saved, fw_nft_free);
        unlink(SAVED_FILE);
        return;
    }
    host_part.host_only = true;
    FwNft *nft = fw_nft_new(ruleset, &host_part);
    g_autofree char *change =
        host->saved != NULL ? fw_nft_difference(nft, host->saved, NULL) : NULL;
    fw_nft_free(host->saved);
    host->saved = nft;
    if (g_strcmp0(change, "") != 0 && host->save_source == 0) {
        host->save_source = g_timeout_add(SAVE_DELAY_MS, on_save, host);
    }
}

/* One transaction for each: an address that lies in a network of the set is refused. */
static void
accept_node(FwKernel *kernel, const char *text)
{
    QIp address;
    char normal[Q_IP_TEXT_MAX];

    if (text != NULL && q_ip_parse(text, &address)) {
        g_autofree char *command = g_strdup_printf(
            "add element inet " FW_NFT_TABLE " %s { %s }\n",
            address.family == 4 ? FW_SET_NODES_4 : FW_SET_NODES_6, q_ip_text(&address, normal));
        fw_kernel_run(kernel, command, NULL);
    }
}

bool
fw_host_load_saved(FwKernel *kernel, GError **error)
{
    if (access(SAVED_FILE, F_OK) != 0) {
        return true;
    }
    g_autofree char *rules = q_file_read(SAVED_FILE, SAVED_BYTES_MAX, NULL, error);
    if (rules == NULL || !fw_kernel_run(kernel, rules, error)) {
        return q_prefix_error(error, "cannot load " SAVED_FILE ": ");
    }
    g_autoptr(CorosyncConf) conf = fw_host_corosync_conf();
    g_autoptr(GArray) nodes = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        for (int link = 0; link < COROSYNC_LINKS; link++) {
            accept_node(kernel, g_array_index(nodes, CorosyncNode, i).addr[link]);
        }
    }
    return true;
}

FwHost *
fw_host_new(void)
{
    FwHost *host = g_new0(FwHost, 1);

    host->reported = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    host->helpers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return host;
}

void
fw_host_free(FwHost *host)
{
    if (host->save_source != 0) {
        g_source_remove(host->save_source);
        on_save(host);
    }
    g_hash_table_unref(host->reported);
    g_hash_table_unref(host->helpers);
    fw_nft_free(host->saved);
    g_free(host);
}
