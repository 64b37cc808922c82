#include <string.h>
#include "api/index.h"
#include "api/nodes/methods.h"
#include "cluster/pki.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/service.h"

typedef struct {
    char *node, *command;
} SystemArgs;

#define PARAM_NODE API_PARAM(SystemArgs, node, API_NODE, .doc = "Node that is asked.")

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };

/* ------------------------------------------------------------------ reboot, shutdown */

static const ApiParam command_params[] = {
    PARAM_NODE,
    API_PARAM(SystemArgs, command, API_ENUM, API_VALUES("reboot", "shutdown"),
              .doc = "What the node is to do."),
    { 0 },
};

static JsonNode *
command_run(ApiCall *call, const void *data, GError **error)
{
    const SystemArgs *args = data;

    return q_machine_end(strcmp(args->command, "reboot") == 0, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_command = {
    .verb = API_POST,
    .path = "/nodes/{node}/status",
    .doc = "Shut a node down, or start it anew; its guests go first, as 'ha: shutdown_policy' of "
           "the cluster says.",
    .params = command_params,
    .access = "perm(/nodes/{node}, Sys.PowerMgmt)",
    .on_node = "node",
    .as_root = true,
    .run = command_run,
};

/* ------------------------------------------------------------------ containers */

static const ApiColumn lxc_columns[] = {
    { "vmid", API_INTEGER, .doc = "Guest id." },
    { "status", API_STRING, .doc = "running or stopped." },
    { 0 },
};

static JsonNode *
lxc_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_array(json_array_new());
}

const ApiMethod api_nodes_lxc = {
    .verb = API_GET,
    .path = "/nodes/{node}/lxc",
    .doc = "Containers of a node: none, Quorate runs virtual machines. Clients ask for them.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = lxc_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = lxc_run,
};

/* ------------------------------------------------------------------ certificates */

static const ApiColumn index_columns[] = {
    { "name", API_STRING, .doc = "What can be asked." },
    { 0 },
};

const ApiMethod api_nodes_certificates = {
    .verb = API_GET,
    .path = "/nodes/{node}/certificates",
    .doc = "What can be asked of a node's certificates.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = index_columns,
    .access = "all",
    .run = api_index_run,
};

static JsonObject *
describe(const char *name, const char *pem)
{
    g_autoptr(PkiInfo) info = pki_info(pem, NULL);
    g_autofree char *fingerprint = pki_fingerprint(pem, NULL);

    if (info == NULL || fingerprint == NULL) {
        return NULL;
    }
    JsonObject *row = json_object_new();
    JsonArray *names = json_array_new();
    for (char **san = info->names; *san != NULL; san++) {
        json_array_add_string_element(names, *san);
    }
    json_object_set_string_member(row, "filename", name);
    json_object_set_string_member(row, "fingerprint", fingerprint);
    json_object_set_string_member(row, "subject", info->subject);
    json_object_set_string_member(row, "issuer", info->issuer);
    json_object_set_int_member(row, "notbefore", info->from_s);
    json_object_set_int_member(row, "notafter", info->until_s);
    json_object_set_string_member(row, "public-key-type", info->key_type);
    json_object_set_int_member(row, "public-key-bits", info->key_bits);
    json_object_set_array_member(row, "san", names);
    json_object_set_string_member(row, "pem", pem);
    return row;
}

static JsonNode *
certificates_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *own = g_strdup_printf(Q_PVE_DIR "/nodes/%s", call->node);
    const struct {
        const char *folder, *name;
    } files[] = { { Q_PVE_DIR, "pve-root-ca.pem" },
                  { own, "pve-ssl.pem" },
                  { own, "pveproxy-ssl.pem" } };
    JsonArray *rows = json_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_autofree char *path = g_build_filename(files[i].folder, files[i].name, NULL);
        g_autofree char *pem = q_file_read(path, 1024 * 1024, NULL, NULL);
        JsonObject *row = pem != NULL ? describe(files[i].name, pem) : NULL;
        if (row != NULL) {
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

/* clang-format off */
static const ApiColumn certificates_columns[] = {
    { "filename",        API_STRING,  .optional = true, .doc = "Its file." },
    { "fingerprint",     API_STRING,  .optional = true, .doc = "SHA-256." },
    { "subject",         API_STRING,  .optional = true, .doc = "Whose it is." },
    { "issuer",          API_STRING,  .optional = true, .doc = "Who signed it." },
    { "notbefore",       API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Good from." },
    { "notafter",        API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Good until." },
    { "public-key-type", API_STRING,  .optional = true, .doc = "Type of its key." },
    { "public-key-bits", API_INTEGER, .optional = true, .doc = "Length of its key." },
    { "san",             API_STRINGS, .optional = true, .doc = "Names and addresses." },
    { "pem",             API_STRING,  .optional = true, .doc = "The certificate itself." },
    { 0 },
};
/* clang-format on */

const ApiMethod api_nodes_certificates_info = {
    .verb = API_GET,
    .path = "/nodes/{node}/certificates/info",
    .doc = "Certificates of a node, and of the cluster's CA.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = certificates_columns,
    .access = "all",
    .on_node = "node",
    .run = certificates_run,
};
