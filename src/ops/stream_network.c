#include "ops/stream_network.h"
#include <arpa/inet.h>
#include <string.h>
#include "base/ip.h"
#include "cfs/client/conditions.h"
#include "cluster/tunnel_bypass.h"

enum { API_PORT = 8006, CONNECT_S = 1 };

char *
stream_address_there(Ops *ops, const char *node, const char *network, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/stream-address", node);
    g_autoptr(JsonObject) parameters = q_json_with_string("network", network);

    g_autoptr(JsonNode) answer =
        ops->host->call_node(ops->data, node, "GET", path, parameters, error);
    return answer != NULL && JSON_NODE_HOLDS_VALUE(answer) ? json_node_dup_string(answer) : NULL;
}

static GIOStream *
open_stream(Ops *ops, const char *node, const char *network, const char *path, bool insecure,
            GError **error)
{
    g_autofree char *address =
        network != NULL ? stream_address_there(ops, node, network, error) : NULL;
    GIOStream *tunnel = network == NULL || address != NULL
                            ? ops->host->tunnel(ops->data, node, address, path, error)
                            : NULL;

    return tunnel != NULL ? tunnel_bypass_take(tunnel, insecure, error) : NULL;
}

GIOStream *
stream_open(const char *node, const char *network, const char *path, gpointer data, GError **error)
{
    return open_stream(data, node, network, path, false, error);
}

GIOStream *
stream_open_insecure(const char *node, const char *network, const char *path, gpointer data,
                     GError **error)
{
    return open_stream(data, node, network, path, true, error);
}

static bool
has_lost_uplink(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(cfs, node);

    return node_conditions_find(conditions, NODE_UPLINK, NULL) != NULL;
}

static bool
accepts_connection(const char *text)
{
    g_autoptr(GSocketAddress) address = g_inet_socket_address_new_from_string(text, API_PORT);
    g_autoptr(GSocketClient) client = g_socket_client_new();

    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, CONNECT_S);
    g_autoptr(GSocketConnection) connection =
        address != NULL ? g_socket_client_connect(client, G_SOCKET_CONNECTABLE(address), NULL, NULL)
                        : NULL;
    return connection != NULL;
}

char *
stream_detour_network(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;
    JsonArray *addresses = member != NULL ? q_json_array(member, "addresses") : NULL;

    if (addresses == NULL || json_array_get_length(addresses) < 2) {
        return NULL;
    }
    const char *usual = q_json_string(member, "ip", "");
    if (strcmp(q_json_string_at(addresses, 0), usual) == 0 && !has_lost_uplink(cfs, NULL)
        && !has_lost_uplink(cfs, node)) {
        return NULL;
    }
    for (guint i = 0; i < json_array_get_length(addresses); i++) {
        const char *address = q_json_string_at(addresses, i);

        if (accepts_connection(address)) {
            return strcmp(address, usual) != 0
                       ? g_strdup_printf("%s/%d", address, strchr(address, ':') != NULL ? 128 : 32)
                       : NULL;
        }
    }
    return NULL;
}
