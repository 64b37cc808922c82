#include "api/ha/fence_devices.h"
#include <string.h>
#include "api/section_file.h"
#include "base/property_string.h"
#include "base/sorted.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/fencing/fence_edit.h"
#include "ops/ha/fence.h"
#include "ops/ha/files.h"

#define DEVICES "/cluster/ha/fence-devices"

typedef struct {
    char *name, *agent, *digest, *node, *target;
    char **options, **delete, **nodes;
} DeviceArgs;

/* ------------------------------------------------------------------ reading */

static void
put_options(JsonObject *row, const HaFenceEntry *entry)
{
    JsonObject *options = json_object_new();
    JsonArray *secrets = json_array_new();

    for (guint i = 0; i < entry->options->len; i++) {
        const char *option = entry->options->pdata[i];
        g_autofree char *key = g_strndup(option, strcspn(option, "="));

        if (ha_fence_option_is_secret(key)) {
            json_array_add_string_element(secrets, key);
        } else {
            json_object_set_string_member(options, key, ha_fence_option_get(entry->options, key));
        }
    }
    json_object_set_object_member(row, "options", options);
    json_object_set_array_member(row, "secrets", secrets);
}

static JsonObject *
connection_json(const HaFenceEntry *entry, const GPtrArray *connection, const HaFenceConfig *config,
                const HaFenceTrust *trust)
{
    const char *node = ha_fence_option_get(connection, "node"), *device;
    g_autofree char *group = g_strndup(entry->name, strcspn(entry->name, ":"));
    const HaFenceTest *test = ha_fence_test(trust, node, group);
    JsonObject *row = q_json_with_string("node", node);
    const char *state = "faulty";

    for (guint try = 0; (device = ha_fence_device(config, node, try)) != NULL; try++) {
        if (strcmp(device, group) == 0) {
            state = ha_fence_trusted(config, trust, node, try) ? "tested"
                    : test == NULL                             ? "untested"
                    : test->trusted                            ? "changed"
                                                               : "failed";
        }
    }
    q_json_set_optional(row, "plug", ha_fence_option_get(connection, "plug"));
    json_object_set_string_member(row, "state", state);
    q_json_set_optional(row, "reason", test != NULL && !test->trusted ? test->why : NULL);
    return row;
}

static bool
list_devices(const ApiSection *s, JsonArray *rows, GError **error)
{
    g_autoptr(GPtrArray) entries = ha_fence_entries(s->text);
    g_autofree char *status = cfs_read(s->cfs, FENCE_STATUS, NULL, NULL, NULL);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(s->text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status);

    for (guint i = 0; i < entries->len; i++) {
        const HaFenceEntry *entry = entries->pdata[i];
        JsonObject *row = q_json_with_string("name", entry->name);
        JsonArray *nodes = json_array_new();

        for (guint k = 0; k < entry->connections->len; k++) {
            json_array_add_object_element(
                nodes, connection_json(entry, entry->connections->pdata[k], config, trust));
        }
        /* In a faulty line, the agent's place may hold an option with its value. */
        json_object_set_string_member(row, "agent",
                                      strchr(entry->agent, '=') == NULL ? entry->agent : "");
        json_object_set_array_member(row, "nodes", nodes);
        /* The digest would let an auditor test guesses of a password. */
        if (api_is_root(s->call)) {
            put_options(row, entry);
            json_object_set_string_member(row, "digest", s->digest);
        }
        json_array_add_object_element(rows, row);
    }
    return true;
}

/* ------------------------------------------------------------------ changing */

static bool
check_nodes(CfsClient *cfs, char **plugs, GError **error)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (char **plug = plugs; plug != NULL && *plug != NULL; plug++) {
        g_autofree char *node = g_strndup(*plug, strcspn(*plug, "="));

        if (!q_matches("[^=]+(=[^[:cntrl:]]+)?", *plug)) {
            return api_blame(error, "nodes", "expected NODE or NODE=PLUG");
        }
        if (!ha_check_node(cfs, "nodes", node, false, error)) {
            return false;
        }
        if (!g_hash_table_add(seen, g_strdup(node))) {
            return api_blame(error, "nodes", "node '%s' is given twice", node);
        }
    }
    return true;
}

static bool
change_entry(const ApiSection *s, HaFenceEntry *entry, GError **error)
{
    const DeviceArgs *args = s->args;

    if (!check_nodes(s->cfs, args->nodes, error)) {
        return false;
    }
    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        ha_fence_option_set(entry->options, *key, NULL);
    }
    for (char **option = args->options; option != NULL && *option != NULL; option++) {
        /* A line break would begin another option on the agent's standard input. */
        if (!q_matches("[A-Za-z][A-Za-z0-9_-]*=[^[:cntrl:]]+", *option)) {
            return api_blame(error, "options", "expected KEY=VALUE, on one line");
        }
        g_auto(GStrv) parts = g_strsplit(*option, "=", 2);
        ha_fence_option_set(entry->options, parts[0], parts[1]);
    }
    if (args->nodes != NULL) {
        ha_fence_entry_connect(entry, (const char *const *)args->nodes);
    }
    return true;
}

/* @entry: (nullable): NULL removes the device */
static bool
write_entry(ApiSection *s, const HaFenceEntry *entry, GError **error)
{
    g_autofree char *text = ha_fence_replace(s->text, s->id, entry);

    return api_section_commit_text(s, text, error);
}

static bool
add_device(ApiSection *s, GError **error)
{
    const DeviceArgs *args = s->args;
    g_autoptr(GPtrArray) entries = ha_fence_entries(s->text);
    g_autoptr(HaFenceEntry) entry = ha_fence_entry_new(s->id, args->agent);
    g_autofree char *program = g_find_program_in_path(args->agent);

    if (ha_fence_entry_find(entries, s->id) != NULL) {
        return api_blame(error, "name", "fence device '%s' already exists", s->id);
    }
    if (program == NULL) {
        return api_blame(error, "agent",
                         "'%s' is not installed on %s: install the package fence-agents",
                         args->agent, s->call->node);
    }
    return change_entry(s, entry, error) && write_entry(s, entry, error);
}

static bool
change_or_erase_device(ApiSection *s, GError **error)
{
    g_autoptr(GPtrArray) entries = ha_fence_entries(s->text);
    HaFenceEntry *entry = ha_fence_entry_find(entries, s->id);

    if (entry == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "fence device '%s' does not exist", s->id);
    }
    return s->call->method->verb == API_DELETE
               ? write_entry(s, NULL, error)
               : change_entry(s, entry, error) && write_entry(s, entry, error);
}

/* ------------------------------------------------------------------ on a node */

static JsonNode *
agents_run(ApiCall *call, const void *data, GError **error)
{
    g_auto(GStrv) path = g_strsplit(g_getenv("PATH") != NULL ? g_getenv("PATH") : "", ":", -1);
    g_autoptr(GHashTable) found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (char **directory = path; *directory != NULL; directory++) {
        g_autoptr(GDir) dir = g_dir_open(*directory, 0, NULL);
        const char *name;

        while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
            if (g_str_has_prefix(name, "fence_")) {
                g_hash_table_add(found, g_strdup(name));
            }
        }
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(found);
    return q_json_node_array(q_json_strings(names));
}

static JsonNode *
test_run(ApiCall *call, const void *data, GError **error)
{
    const DeviceArgs *args = data;
    const HaFenceTestOptions options = { .node = args->target, .device = args->name };

    return ha_fence_run_test(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

/* ------------------------------------------------------------------ the rows */

/* clang-format off */
#define PARAM_NAME API_PARAM(DeviceArgs, name, API_STRING, .max_length = 64, .pattern = "[A-Za-z][A-Za-z0-9_.-]*(:[0-9]+)?", \
    .doc = "Name of the device. NAME:1 and NAME:2 are switched together, for two power supplies.")
#define PARAM_OPTIONS API_PARAM(DeviceArgs, options, API_ARRAY, .optional = true, .secret = true, .max_length = 4096, \
    .doc = "Options of the agent to set, each as KEY=VALUE.")
#define PARAM_NODES(OPTIONAL) API_PARAM(DeviceArgs, nodes, API_ARRAY, .optional = (OPTIONAL), .max_length = 512, \
    .doc = "All nodes that the device powers, each as NODE or NODE=PLUG.")
#define PARAM_DIGEST API_PARAM(DeviceArgs, digest, API_DIGEST, .optional = true, .doc = "Refuse if the file has another digest.")

static const ApiParam create_params[] = {
    PARAM_NAME,
    API_PARAM(DeviceArgs, agent, API_STRING, .max_length = 64, .pattern = "fence_[a-z0-9_]+", .doc = "Fence agent, such as fence_ipmilan."),
    PARAM_OPTIONS, PARAM_NODES(false), { 0 },
};
static const ApiParam update_params[] = {
    PARAM_NAME, PARAM_OPTIONS, PARAM_NODES(true), PARAM_DIGEST,
    API_PARAM(DeviceArgs, delete, API_LIST, .optional = true, .doc = "Options of the agent to remove."),
    { 0 },
};
static const ApiParam delete_params[] = { PARAM_NAME, PARAM_DIGEST, { 0 } };
static const ApiParam agents_params[] = { API_PARAM(DeviceArgs, node, API_NODE, .doc = "Node name."), { 0 } };
static const ApiParam test_params[] = {
    API_PARAM(DeviceArgs, node, API_NODE, .doc = "Node that runs the test."),
    API_PARAM(DeviceArgs, target, API_NODE, .doc = "Another node, whose power is cut and restored."),
    API_PARAM(DeviceArgs, name, API_STRING, API_NAME("device"), .optional = true, .max_length = 64, .doc = "Test only this device."),
    { 0 },
};

static const ApiColumn columns[] = {
    { "name",    API_STRING,  .doc = "Name of the device." },
    { "agent",   API_STRING,  .doc = "Fence agent." },
    { "nodes",   API_ROWS,    .doc = "node, plug, and state: tested, untested, changed (since its test), failed (with reason), or faulty (a line of the file)." },
    { "options", API_OBJECT,  .optional = true, .doc = "For root@pam: the agent's options, except secrets." },
    { "secrets", API_STRINGS, .optional = true, .doc = "For root@pam: the names of the other options." },
    { "digest",  API_STRING,  .optional = true, .doc = "For root@pam: SHA-1 of the file." },
    { 0 },
};

/* Only root: options such as password_script make an agent run commands as root. */
static const ApiSectionFile devices = {
    API_SECTION_LIST(DEVICES, .doc = "List the fence devices, and whether each is tested for its nodes.",
        .columns = columns, .access = "perm(/, Sys.Audit)", .as_root = true),
    API_SECTION_CREATE(DEVICES, .doc = "Add a fence device. It is used only after its test.",
        .params = create_params, .access = "root"),
    API_SECTION_UPDATE(DEVICES "/{name}", .doc = "Change a fence device. A changed device needs a new test.",
        .params = update_params, .access = "root"),
    API_SECTION_DELETE(DEVICES "/{name}", .doc = "Remove a fence device.", .params = delete_params, .access = "root"),
    .path = FENCE_FILE,
    .id = "name",
    .has_own_syntax = true,
    .finish_list = list_devices,
    .add = add_device,
    .change = change_or_erase_device,
    .erase = change_or_erase_device,
};

const ApiMethod *const api_ha_fence_device_methods[] = {
    &devices.list, &devices.create, &devices.update, &devices.remove,
    &(const ApiMethod){ .verb = API_GET, .path = "/nodes/{node}/ha/fence-agents", .doc = "List the fence agents that are installed on a node.",
        .params = agents_params, .returns = API_STRINGS, .access = "perm(/, Sys.Audit)", .on_node = "node", .as_root = true, .run = agents_run },
    &(const ApiMethod){ .verb = API_POST, .path = "/nodes/{node}/ha/fence-test",
        .doc = "Test the fence devices of another node by powering it off and on. No VM may run there.",
        .params = test_params, .returns = API_UPID, .task = "fencetest", .task_id = "target", .access = "root",
        .on_node = "node", .as_root = true, .needs_quorum = true, .run = test_run },
    NULL,
};
/* clang-format on */
