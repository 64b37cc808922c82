/* The commands of pve-firewall that concern only the node on which they run. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "cluster/corosync_conf.h"
#include "firewall/core/nft.h"
#include "firewall/facts.h"
#include "netd/client.h"
#include "netd/firewall_client.h"

enum { RELOAD_WAIT_MS = 60000 };

/* Returns: (transfer full) (nullable): the facts, and enough files to know cluster.fw in force */
static FwInputs *
load_cluster_file(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(FwInputs) inputs = cfs != NULL ? fw_load_base(cfs, error) : NULL;

    return inputs != NULL && firewall_load_one(inputs, cfs, FW_CLUSTER_PATH, error)
               ? g_steal_pointer(&inputs)
               : NULL;
}

/* Without quorum, the daemon may have newer files than /etc/pve shows. */
static bool
is_enabled(ApiCall *call, FwInputs *inputs, JsonArray *nodes)
{
    bool enabled = fw_inputs_enabled(inputs);

    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *row = json_array_get_object_element(nodes, i);

        if (strcmp(q_json_string(row, "node", ""), call->node) == 0
            && !cfs_quorate(api_cfs(call, NULL), NULL)) {
            return q_json_bool(row, "enabled", enabled);
        }
    }
    return enabled;
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FwInputs) inputs = load_cluster_file(call, error);
    JsonArray *nodes = inputs != NULL ? firewall_status_rows(call, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    JsonObject *response = json_object_new();
    json_object_set_string_member(response, "node", call->node);
    json_object_set_int_member(response, "enabled", is_enabled(call, inputs, nodes));
    json_object_set_array_member(response, "nodes", nodes);
    return q_json_node_object(response);
}

const ApiMethod api_firewall_local_status = {
    .name = "firewall_status",
    .doc = "Show whether the firewall is on, what each node enforces, and the errors in its files.",
    .returns = API_OBJECT,
    .access = "root",
    .run = status_run,
};

typedef struct {
    char *dir;
} CompileArgs;

static const ApiParam compile_params[] = {
    API_PARAM(CompileArgs, dir, API_STRING, .optional = true, .doc = DIRECTORY_HELP),
    { 0 },
};

static JsonNode *
compile_run(ApiCall *call, const void *data, GError **error)
{
    const CompileArgs *args = data;
    CfsClient *cfs = api_cfs(call, args->dir != NULL ? NULL : error);
    g_autoptr(FwInputs) inputs = args->dir != NULL ? fw_load_directory(cfs, args->dir, error)
                                 : cfs != NULL     ? fw_load(cfs, error)
                                                   : NULL;
    if (inputs == NULL) {
        return NULL;
    }
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    g_autofree char *text = fw_nft_text(ruleset);
    JsonObject *response = json_object_new();

    json_object_set_string_member(response, "ruleset", text);
    json_object_set_array_member(response, "errors", firewall_problems(ruleset->errors));
    json_object_set_array_member(response, "warnings", firewall_problems(ruleset->warnings));
    return q_json_node_object(response);
}

const ApiMethod api_firewall_compile = {
    .name = "firewall_compile",
    .doc = "Print this node's ruleset in nftables syntax, and check the files. Changes nothing.",
    .params = compile_params,
    .returns = API_OBJECT,
    .access = "root",
    .run = compile_run,
};

/* The links of the other nodes. */
static JsonArray *
corosync_peers(const char *text, const char *own)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(GArray) nodes = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    JsonArray *peers = json_array_new();

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);

        for (int link = 0; strcmp(node->name, own) != 0 && link < COROSYNC_LINKS; link++) {
            g_autoptr(GArray) addresses = fw_prefixes_new();
            char address[Q_IP_TEXT_MAX];

            fw_resolve_host(node->addr[link], addresses);
            if (addresses->len == 0) {
                continue;
            }
            JsonObject *peer = json_object_new();
            json_object_set_string_member(peer, "node", node->name);
            json_object_set_string_member(
                peer, "address", q_cidr_text(&g_array_index(addresses, QCidr, 0), address));
            json_object_set_int_member(peer, "link", link);
            json_array_add_object_element(peers, peer);
        }
    }
    return peers;
}

static JsonNode *
localnet_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FwInputs) inputs = load_cluster_file(call, error);
    g_autofree char *corosync =
        inputs != NULL ? cfs_read_or_empty(api_cfs(call, NULL), "corosync.conf", NULL, error)
                       : NULL;

    if (corosync == NULL) {
        return NULL;
    }
    g_autoptr(FwSelection) selection = fw_select(inputs);
    const FwItem *defined =
        selection->cluster != NULL
            ? g_hash_table_lookup(selection->cluster->alias_names, FW_LOCAL_NETWORK)
            : NULL;
    QCidr detected = fw_inputs_connected_network(inputs);
    JsonObject *response = json_object_new();
    char text[Q_IP_TEXT_MAX];

    json_object_set_string_member(response, "hostname", call->node);
    json_object_set_string_member(response, "address", q_ip_text(&inputs->address, text));
    json_object_set_string_member(response, "detected", q_cidr_text(&detected, text));
    if (defined != NULL) {
        json_object_set_string_member(response, "defined", defined->value);
    }
    json_object_set_array_member(response, "corosync", corosync_peers(corosync, call->node));
    return q_json_node_object(response);
}

const ApiMethod api_firewall_localnet = {
    .name = "firewall_localnet",
    .doc =
        "Show this node's address, the alias local_network, and the other nodes' Corosync links.",
    .returns = API_OBJECT,
    .access = "root",
    .run = localnet_run,
};

/* The method "firewall_stop" sends the request "firewall.stop". It needs neither quorum nor cfsd.
 */
static JsonNode *
control_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *request = g_strdelimit(g_strdup(call->method->name), "_", '.');
    g_autoptr(JsonObject) row = netd_call(request, NULL, RELOAD_WAIT_MS, error);

    if (row != NULL && call->method == &api_firewall_stop) {
        api_log(call, "After 'pve-firewall start', " NETD_FIREWALL_UNTRACKED ".");
    }
    return row != NULL ? q_json_node_null() : NULL;
}

const ApiMethod api_firewall_stop = {
    .name = "firewall_stop",
    .doc = "Remove the rules of this node and its VMs until 'start' or a reboot. Needs no quorum.",
    .access = "root",
    .run = control_run,
};

const ApiMethod api_firewall_start = {
    .name = "firewall_start",
    .doc = "Enforce the rules on this node again after 'stop'.",
    .access = "root",
    .run = control_run,
};

const ApiMethod api_firewall_restart = {
    .name = "firewall_restart",
    .doc = "Reload this node's rules in one transaction.",
    .access = "root",
    .run = control_run,
};

const ApiMethod *const api_firewall_command_methods[] = {
    &api_firewall_local_status,
    &api_firewall_compile,
    &api_firewall_localnet,
    &api_firewall_stop,
    &api_firewall_start,
    &api_firewall_restart,
    NULL,
};
