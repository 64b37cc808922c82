#include "api/stream_network.h"
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>
#include "api/cluster/options.h"
#include "base/json.h"

/* ------------------------------------------------------------------ what datacenter.cfg says */

char *
stream_network(CfsClient *cfs, const char *keys)
{
    g_autoptr(JsonObject) options = api_cluster_options(cfs, NULL);
    g_auto(GStrv) names = g_strsplit(keys, " ", -1);

    for (int i = 0; options != NULL && names[i] != NULL; i++) {
        JsonObject *option = q_json_object(options, names[i]);
        const char *network = option != NULL ? q_json_string(option, "network", NULL) : NULL;
        if (network != NULL) {
            return g_strdup(network);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ addresses */

static char *
address_text(const struct sockaddr *address)
{
    char text[NI_MAXHOST];
    socklen_t length =
        address->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

    return getnameinfo(address, length, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0
               ? g_strdup(text)
               : NULL;
}

char *
stream_address_here(const char *network, GError **error)
{
    g_autoptr(GInetAddressMask) mask = g_inet_address_mask_new_from_string(network, NULL);
    struct ifaddrs *all = NULL;
    char *found = NULL;

    if (mask == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is no network", network);
        return NULL;
    }
    getifaddrs(&all);
    for (struct ifaddrs *one = all; one != NULL && found == NULL; one = one->ifa_next) {
        bool inet =
            one->ifa_addr != NULL
            && (one->ifa_addr->sa_family == AF_INET || one->ifa_addr->sa_family == AF_INET6);
        g_autofree char *text = inet ? address_text(one->ifa_addr) : NULL;
        g_autoptr(GInetAddress) address =
            text != NULL ? g_inet_address_new_from_string(text) : NULL;
        if (address != NULL && g_inet_address_mask_matches(mask, address)) {
            found = g_steal_pointer(&text);
        }
    }
    freeifaddrs(all);
    if (found == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "this node has no address in network %s", network);
    }
    return found;
}

typedef struct {
    char *node;
    char *network;
} AddressArgs;

static const ApiParam address_params[] = {
    API_PARAM(AddressArgs, node, API_NODE, .doc = "Which."),
    API_PARAM(AddressArgs, network, API_STRING, .format = "CIDR", .doc = "In which network."),
    { 0 },
};

static JsonNode *
address_run(ApiCall *call, const void *data, GError **error)
{
    const AddressArgs *args = data;
    g_autofree char *address = stream_address_here(args->network, error);

    return address != NULL ? q_json_node_string(address) : NULL;
}

static const ApiMethod api_stream_address = {
    .verb = API_GET,
    .path = "/nodes/{node}/stream-address",
    .doc = "The node's address in a network (for the nodes themselves).",
    .params = address_params,
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = address_run,
};

const ApiMethod *const api_stream_network_methods[] = { &api_stream_address, NULL };

/* ------------------------------------------------------------------ streams */

char *
stream_address_there(ApiCall *call, const char *node, const char *network, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/stream-address", node);
    g_autoptr(JsonObject) parameters = json_object_new();

    json_object_set_string_member(parameters, "network", network);
    g_autoptr(JsonNode) answer = api_as_node(call, node, API_GET, path, parameters, error);
    return answer != NULL && JSON_NODE_HOLDS_VALUE(answer) ? json_node_dup_string(answer) : NULL;
}

GIOStream *
stream_open(const char *node, const char *network, const char *path, gpointer call, GError **error)
{
    g_autofree char *address =
        network != NULL ? stream_address_there(call, node, network, error) : NULL;

    return network == NULL || address != NULL ? api_tunnel(call, node, address, path, error) : NULL;
}
