#include "api/version.h"
#include "api/index.h"
#include "sys/version.h"

static const ApiColumn version_columns[] = {
    { "release", API_STRING, .doc = "Release of the implemented API." },
    { "repoid", API_STRING, .doc = "ID of this build." },
    { "version", API_STRING, .doc = "Version of the implemented API." },
    { "quorate", API_STRING, .optional = true, .doc = "Version of Quorate." },
    { "commit", API_STRING, .optional = true, .doc = "Git commit that Quorate was built from." },
    { 0 },
};

char *
api_version_repoid(void)
{
    if (g_ascii_isxdigit(*q_commit())) {
        return g_strdup(q_commit());
    }
    /* Clients expect hex digits, even if the commit is unknown. */
    g_autofree char *sum = g_compute_checksum_for_string(G_CHECKSUM_SHA256, q_version(), -1);
    return g_strndup(sum, 16);
}

static JsonNode *
version_run(ApiCall *call, const void *args, GError **error)
{
    JsonObject *version = json_object_new();
    g_autofree char *repoid = api_version_repoid();

    json_object_set_string_member(version, "version", API_LEVEL);
    json_object_set_string_member(version, "release", API_RELEASE);
    json_object_set_string_member(version, "repoid", repoid);
    json_object_set_string_member(version, "quorate", q_version());
    json_object_set_string_member(version, "commit", q_commit());
    return q_json_node_object(version);
}

const ApiMethod api_version_root = {
    API_INDEX("/", api_index_subdirs),
    .doc = "Directory index of the API.",
    .access = "all",
};

const ApiMethod api_version_version = {
    .verb = API_GET,
    .path = "/version",
    .doc = "Versions of the API and of the program.",
    .returns = API_OBJECT,
    .columns = version_columns,
    .access = "all",
    .run = version_run,
};

typedef struct {
    char *node;
} NodeArgs;

static const ApiParam node_params[] = {
    API_PARAM(NodeArgs, node, API_NODE, .doc = "Name of the node."),
    { 0 },
};

const ApiMethod api_version_of_node = {
    .verb = API_GET,
    .path = "/nodes/{node}/version",
    .doc = "Versions that a node runs.",
    .params = node_params,
    .returns = API_OBJECT,
    .columns = version_columns,
    .access = "all",
    .on_node = "node",
    .run = version_run,
};

const ApiMethod *const api_version_methods[] = { &api_version_root, &api_version_version,
                                                 &api_version_of_node, NULL };
