#include "api/nodes/methods.h"
#include "base/round_trip.h"
#include "base/text_lines.h"
#include "cfs/queries.h"
#include "guest/core/balloon.h"

/* Options of one node, in the file nodes/NODE/config. Lines of other keys stay as they are. */

typedef struct {
    char *node, *delete, *digest;
    int64_t target;
} ConfigArgs;

static const ApiParam read_params[] = {
    API_PARAM(ConfigArgs, node, API_NODE, .doc = "Name of the node."),
    { 0 },
};

static const ApiColumn read_columns[] = {
    { GUEST_BALLOON_TARGET, API_INTEGER, .optional = true,
      .doc = "Memory usage of the node that automatic ballooning aims for, in percent." },
    { "digest", API_STRING, .optional = true, .doc = "Digest of the file." },
    { 0 },
};

static void
warn_about_lines(ApiCall *call, const char *path, const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);

    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *excerpt = q_text_excerpt(g_strchug(lines[i]));
        bool is_valid = guest_balloon_target(lines[i], -1) >= 0;

        if (*excerpt == '\0' || *excerpt == '#' || is_valid) {
            continue;
        }
        const char *problem = q_text_option_split(lines[i]) == NULL ? "expected 'KEY: VALUE'"
                              : q_text_key_equal(lines[i], GUEST_BALLOON_TARGET)
                                  ? "expected a number from 0 to 100"
                                  : "the option is not supported";
        api_warn(call, "%s: line %d: '%s' is ignored: %s", path, i + 1, excerpt, problem);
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
    int target = guest_balloon_target(text, -1);
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "digest", digest);
    if (target >= 0) {
        json_object_set_int_member(answer, GUEST_BALLOON_TARGET, target);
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
    API_PARAM(ConfigArgs, delete, API_STRING, .optional = true, .pattern = GUEST_BALLOON_TARGET,
              .doc = "Option to reset to its default."),
    API_PARAM(ConfigArgs, digest, API_STRING, .optional = true, .max_length = 40,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};

static char *
change(const char *text, gpointer data, GError **error)
{
    const ConfigArgs *args = data;
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);

    if (!api_check_digest(args->digest, digest, error)) {
        return NULL;
    }
    int target = args->delete != NULL ? -1 : (int)args->target;
    g_autofree char *changed = guest_balloon_with_target(text, target);
    return guest_balloon_target(changed, -1) == target
                   || q_round_trip_refuse(error, GUEST_BALLOON_TARGET, NULL)
               ? g_steal_pointer(&changed)
               : NULL;
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    ConfigArgs args = *(const ConfigArgs *)data;
    g_autofree char *path = g_strdup_printf("nodes/%s/config", call->node);

    if (api_given(call, GUEST_BALLOON_TARGET) == (args.delete != NULL)) {
        api_blame(error, GUEST_BALLOON_TARGET, "cannot be set and deleted at the same time");
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, error);
    return cfs != NULL && cfs_modify(cfs, path, change, &args, error) ? q_json_node_null() : NULL;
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
