#include "api/nodes/update_package.h"
#include "ops/update/distribute.h"
#include "ops/update/package_store.h"

typedef struct {
    char *node, *id, *version, *sha256, *source;
    int64_t offset;
} PackageArgs;

static bool
check_id(const char *name, const char *value, GError **error)
{
    return g_uuid_string_is_valid(value) || q_set_error(error, Q_ERROR_INVALID, "expected a UUID");
}

#define PATH "/nodes/{node}/update-package"
#define NODE API_PARAM(PackageArgs, node, API_NODE, .doc = "The node.")
#define ID API_PARAM(PackageArgs, id, API_STRING, .check = check_id, .doc = "ID of the copy.")
#define AS_ROOT .access = "root", .on_node = "node", .as_root = true

static const ApiParam copy_params[] = { NODE, ID, { 0 } };

static const ApiParam receive_params[] = {
    NODE,
    ID,
    API_PARAM(PackageArgs, source, API_NODE, .doc = "Node that has the package."),
    API_PARAM(PackageArgs, version, API_STRING, .pattern = "[0-9][A-Za-z0-9.+~:-]*",
              .doc = "Version of the package."),
    API_PARAM(PackageArgs, sha256, API_STRING, .pattern = "[0-9a-f]{64}",
              .doc = "Checksum of the package."),
    { 0 },
};

static JsonNode *
receive_run(ApiCall *call, const void *data, GError **error)
{
    const PackageArgs *args = data;
    UpdatePackage package = { .id = args->id, .version = args->version, .sha256 = args->sha256 };

    return update_package_receive(api_ops(call), &package, args->source, error) ? q_json_node_null()
                                                                                : NULL;
}

static const ApiMethod receive = {
    AS_ROOT,
    .verb = API_POST,
    .path = PATH,
    .doc = "Get the package of 'pvecm rolling-update --package' from another node, and run its "
           "checks. Nothing is installed.",
    .params = receive_params,
    .returns = API_UPID,
    .task = "packagecheck",
    .run = receive_run,
};

static JsonNode *
result_run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *result = update_package_result(((const PackageArgs *)data)->id, error);

    return result != NULL ? q_json_node_object(result) : NULL;
}

static const ApiColumn result_columns[] = {
    { "installed", API_STRING, .doc = "Version that the node had." },
    { "current", API_BOOLEAN, .doc = "The package was already installed." },
    { "notes", API_STRINGS, .doc = "What the upgrade changes." },
    { 0 },
};

static const ApiMethod read_result = {
    AS_ROOT,
    .verb = API_GET,
    .path = PATH,
    .doc = "Result of the checks of a package.",
    .params = copy_params,
    .returns = API_OBJECT,
    .columns = result_columns,
    .run = result_run,
};

static JsonNode *
discard_run(ApiCall *call, const void *data, GError **error)
{
    const PackageArgs *args = data;

    return update_package_discard(api_ops(call), args->id, error) ? q_json_node_null() : NULL;
}

static const ApiMethod discard = {
    AS_ROOT,
    .verb = API_DELETE,
    .path = PATH,
    .doc = "Remove the node's copy of a package, unless a rolling update needs it.",
    .params = copy_params,
    .run = discard_run,
};

static const ApiParam data_params[] = {
    NODE,
    ID,
    API_PARAM(PackageArgs, offset, API_INTEGER, API_MIN(0), .doc = "Position of the first byte."),
    { 0 },
};

static JsonNode *
data_run(ApiCall *call, const void *data, GError **error)
{
    const PackageArgs *args = data;
    g_autofree char *part = package_store_read(args->id, args->offset, error);

    return part != NULL ? q_json_node_string(part) : NULL;
}

static const ApiMethod read_data = {
    AS_ROOT,
    .verb = API_GET,
    .path = PATH "-data",
    .doc = "A part of the node's copy of a package, in base64. It is empty after the end.",
    .params = data_params,
    .returns = API_STRING,
    .run = data_run,
};

const ApiMethod *const api_update_package_methods[] = { &receive, &read_result, &discard,
                                                        &read_data, NULL };
