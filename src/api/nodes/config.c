#include "api/nodes/methods.h"
#include <string.h>
#include "base/round_trip.h"
#include "base/text_lines.h"
#include "cfs/client/queries.h"
#include "guest/core/balloon.h"
#include "guest/core/node_config.h"

/* Options of one node, in the file nodes/NODE/config. Lines of other keys stay as they are. */

#define DELAY_DOC "Seconds that the node waits before it starts the first VM that has onboot set."
#define DOMAIN_DOC "Name of the room or rack whose nodes can fail together with this one."

enum { DESCRIPTION_MAX_LENGTH = 65536 };

typedef struct {
    char *node, *description, *domain, *digest;
    char *property;
    char **delete;
    int64_t target, delay_s;
} ConfigArgs;

/* Returns: (transfer full) (nullable): NULL if it is not set, or invalid */
static char *
read_option(const char *text, const NodeOption *option)
{
    if (strcmp(option->key, NODE_CONFIG_DOMAIN) == 0) {
        return node_config_domain(text);
    }
    if (option->max == 0) {
        return node_config_description(text);
    }
    int number = node_config_number(text, option->key, option->max);
    return number >= 0 ? g_strdup_printf("%d", number) : NULL;
}

/* Options of Proxmox VE that Quorate lacks are reported as not set. */
static bool
check_property(const char *name, const char *value, GError **error)
{
    return node_option_find(value) != NULL || q_matches("acme|acmedomain[0-5]|wakeonlan", value)
           || q_set_error(error, Q_ERROR_INVALID, "no such option '%s'", value);
}

static const ApiParam read_params[] = {
    API_PARAM(ConfigArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(ConfigArgs, property, API_STRING, .optional = true, .check = check_property,
              .doc = "Return only this option."),
    { 0 },
};

static const ApiColumn read_columns[] = {
    { GUEST_BALLOON_TARGET, API_INTEGER, .optional = true,
      .doc = "Memory usage of the node that automatic ballooning aims for, in percent." },
    { NODE_CONFIG_ONBOOT_DELAY, API_INTEGER, .optional = true, .doc = DELAY_DOC },
    { NODE_CONFIG_DOMAIN, API_STRING, .optional = true, .doc = DOMAIN_DOC },
    { "description", API_STRING, .optional = true, .doc = "Free-form description." },
    { "digest", API_STRING, .optional = true, .doc = "Digest of the file." },
    { 0 },
};

static void
warn_about_lines(ApiCall *call, const char *path, const char *text)
{
    g_autoptr(GPtrArray) problems = node_config_problems(text);

    for (guint i = 0; i < problems->len; i++) {
        api_warn(call, "%s: %s", path, (char *)problems->pdata[i]);
    }
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *path = g_strdup_printf("nodes/%s/config", call->node);
    g_autofree char *text = cfs != NULL ? cfs_read_or_empty(cfs, path, NULL, error) : NULL;

    if (text == NULL) {
        return NULL;
    }
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    warn_about_lines(call, path, text);
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "digest", digest);
    for (size_t i = 0; i < NODE_OPTIONS; i++) {
        g_autofree char *value = read_option(text, &node_options[i]);

        q_json_set_optional(answer, node_options[i].key, value); /* the columns set its type */
    }
    const char *only = ((const ConfigArgs *)data)->property;
    g_autoptr(GList) keys = only != NULL ? json_object_get_members(answer) : NULL;
    for (const GList *key = keys; key != NULL; key = key->next) {
        if (strcmp(key->data, only) != 0) {
            json_object_remove_member(answer, key->data);
        }
    }
    return q_json_node_object(answer);
}

const ApiMethod api_nodes_config = {
    .verb = API_GET,
    .path = "/nodes/{node}/config",
    .doc = "Options of a node.",
    .params = read_params,
    .returns = API_OBJECT,
    .columns = read_columns,
    .access = "perm(/, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = read_run,
};

static const ApiParam set_params[] = {
    API_PARAM(ConfigArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(ConfigArgs, target, API_INTEGER, API_NAME(GUEST_BALLOON_TARGET), .optional = true,
              .def = G_STRINGIFY(GUEST_BALLOON_TARGET_PERCENT), API_MIN(0), API_MAX(100),
              .doc = "Memory usage of the node that automatic ballooning aims for, in percent."),
    API_PARAM(ConfigArgs, delay_s, API_INTEGER, API_NAME(NODE_CONFIG_ONBOOT_DELAY),
              .optional = true, .def = "0", API_MIN(0), API_MAX(NODE_CONFIG_ONBOOT_DELAY_MAX_S),
              .doc = DELAY_DOC),
    API_PARAM(ConfigArgs, domain, API_STRING, API_NAME(NODE_CONFIG_DOMAIN), .optional = true,
              .format = "failure-domain", .doc = DOMAIN_DOC),
    API_PARAM(ConfigArgs, description, API_STRING, .optional = true,
              .max_length = DESCRIPTION_MAX_LENGTH, .doc = "Free-form description."),
    API_PARAM(ConfigArgs, delete, API_LIST, .optional = true,
              .doc = "Options to reset to their defaults."),
    API_PARAM(ConfigArgs, digest, API_STRING, .optional = true, .max_length = 40,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};

typedef struct {
    const char *digest;
    const char *values[NODE_OPTIONS]; /* NULL: unchanged; "": deleted */
} Update;

static char *
change(const char *text, gpointer data, GError **error)
{
    const Update *update = data;
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    g_autofree char *changed = g_strdup(text);

    if (!api_check_digest(update->digest, digest, error)) {
        return NULL;
    }
    for (size_t i = 0; i < NODE_OPTIONS; i++) {
        if (update->values[i] == NULL) {
            continue;
        }
        g_autofree char *before = changed;
        changed = node_config_with(before, node_options[i].key, update->values[i]);
        g_autofree char *read = read_option(changed, &node_options[i]);
        if (strcmp(read != NULL ? read : "", update->values[i]) != 0) {
            q_round_trip_refuse(error, node_options[i].key, NULL);
            return NULL;
        }
    }
    return g_steal_pointer(&changed);
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    g_autofree char *path = g_strdup_printf("nodes/%s/config", call->node);
    Update update = { .digest = args->digest };

    for (size_t i = 0; i < NODE_OPTIONS; i++) {
        update.values[i] = api_given_text(call, node_options[i].key);
    }
    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        const NodeOption *option = node_option_find(*key);

        if (option == NULL) {
            api_blame(error, "delete", "no such option '%s'", *key);
            return NULL;
        }
        if (api_given(call, option->key)) {
            api_blame(error, option->key, "cannot be set and deleted at the same time");
            return NULL;
        }
        update.values[option - node_options] = "";
    }
    CfsClient *cfs = api_cfs(call, error);
    return cfs != NULL && cfs_modify(cfs, path, change, &update, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_set_config = {
    .verb = API_PUT,
    .path = "/nodes/{node}/config",
    .doc = "Set options of a node.",
    .params = set_params,
    .access = "perm(/, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = set_run,
};
