#include "api/stream_network.h"
#include "sys/local_address.h"

typedef struct {
    char *node;
    char *network;
} AddressArgs;

static const ApiParam address_params[] = {
    API_PARAM(AddressArgs, node, API_NODE, .doc = "Node name."),
    API_PARAM(AddressArgs, network, API_STRING, .format = "CIDR",
              .doc = "Network in CIDR notation."),
    { 0 },
};

static JsonNode *
address_run(ApiCall *call, const void *data, GError **error)
{
    const AddressArgs *args = data;
    g_autofree char *address = q_local_address(args->network, error);

    return address != NULL ? q_json_node_string(address) : NULL;
}

static const ApiMethod api_stream_address = {
    .verb = API_GET,
    .path = "/nodes/{node}/stream-address",
    .doc = "The node's address in a network (internal).",
    .params = address_params,
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = address_run,
};

const ApiMethod *const api_stream_network_methods[] = { &api_stream_address, NULL };
