#include "api/cluster/config_priv.h"
#include <string.h>
#include "api/cluster/keys.h"
#include "api/preflight/preflight.h"
#include "cluster/join_token.h"

#define HOSTNAME_MAX 255

/* The new node's side of a join. */

static bool
check_hostname(const char *name, const char *value, GError **error)
{
    bool ok = value[0] != '\0' && strlen(value) <= HOSTNAME_MAX;

    for (const char *p = value; *p != '\0'; p++)
        ok &= g_ascii_isalnum(*p) || strchr("-.:", *p) != NULL;
    return ok || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a host name or address", value);
}

#define FINGERPRINT_PATTERN "([A-Fa-f0-9]{2}:){31}[A-Fa-f0-9]{2}"
/* clang-format off */
#define JOIN_PARAMS                                                                                 \
    CLUSTER_LINK_PARAM(ClusterJoin),                                                                   \
    API_PARAM(ClusterJoin, nodeid, API_INTEGER, .optional = true, API_MIN(1),                          \
              .doc = "Corosync's id of this node; the lowest free one unless given."),             \
    API_PARAM(ClusterJoin, votes, API_INTEGER, .optional = true, API_MIN(0), .def = "1",               \
              .doc = "Votes of this node."),                                                       \
    CLUSTER_REPLACE_PARAM(ClusterJoin), CLUSTER_DRY_RUN_PARAM(ClusterJoin),                         \
    API_ROTATE_KEYS_PARAM(ClusterJoin),                                                             \
    API_PARAM(ClusterJoin, force, API_BOOLEAN, .optional = true, .def = "0",                           \
              .doc = "Continue even if the checks of this node fail, unless a running VM or member would be harmed.")
/* clang-format on */

static const ApiParam join_params[] = {
    API_PARAM(ClusterJoin, hostname, API_STRING, .doc = "A member of the cluster: name or address.",
              .check = check_hostname),
    API_PARAM(ClusterJoin, fingerprint, API_STRING, .pattern = FINGERPRINT_PATTERN,
              .doc = "SHA-256 of the member's certificate."),
    API_PARAM(ClusterJoin, password, API_STRING, .secret = true, .max_length = 128,
              .doc = "Root password of the member."),
    JOIN_PARAMS,
    { 0 },
};

static bool
join_prepare(ApiCall *call, const void *data, GError **error)
{
    api_preflight(call, &(PreflightRequest){ PREFLIGHT_JOIN });
    return true;
}

static JsonNode *
join_run(ApiCall *call, const void *data, GError **error)
{
    const ClusterJoin *args = data;

    api_preflight(call, &(PreflightRequest){ PREFLIGHT_JOIN });
    api_give_deferred_cautions(call);
    if (!cluster_join(api_ops(call), args, error))
        return NULL;
    if (!args->dry_run && (args->replace || args->force))
        api_rotate_due_keys(call);
    return q_json_node_null();
}

const ApiMethod api_cluster_config_join = {
    .verb = API_POST,
    .path = "/cluster/config/join",
    .doc = "Join this node to an existing cluster.",
    .params = join_params,
    .returns = API_UPID,
    .task = "clusterjoin",
    .access = "root",
    .as_root = true,
    .prepare = join_prepare,
    .run = join_run,
};

static const ApiParam add_params[] = {
    API_PARAM(ClusterJoin, hostname, API_STRING, .optional = true,
              .doc = "A member of the cluster: name or address. Not needed with a token.",
              .check = check_hostname),
    API_PARAM(ClusterJoin, fingerprint, API_STRING, .optional = true,
              .pattern = FINGERPRINT_PATTERN,
              .doc = "SHA-256 of the member's certificate; prompted for by default."),
    API_PARAM(ClusterJoin, token, API_STRING, .optional = true, .secret = true,
              .doc = "What 'pvecm token' printed on a member, in place of root's password."),
    API_PARAM(ClusterJoin, abort, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Undo an interrupted join, on both sides."),
    JOIN_PARAMS,
    { 0 },
};

static JsonNode *
add_run(ApiCall *call, const void *data, GError **error)
{
    ClusterJoin args = *(const ClusterJoin *)data;
    g_auto(JoinToken) token = { 0 };

    if (args.abort)
        return cluster_join_abort(api_ops(call), &args, error) ? q_json_node_null() : NULL;
    if (args.token != NULL) {
        if (!join_token_parse(args.token, &token, error))
            return NULL;
        args.token = token.secret;
        args.fingerprint = token.fingerprint;
        if (args.hostname == NULL)
            args.hostname = token.host;
    }
    if (args.hostname == NULL) {
        api_blame(error, "hostname", "property is missing and it is not optional");
        return NULL;
    }
    return join_run(call, &args, error);
}

const ApiMethod api_pvecm_add = {
    .name = "pvecm_add",
    .doc =
        "Join this node to an existing cluster, with a member's root password or a one-time token.",
    .params = add_params,
    .access = "root",
    .talks = true,
    .run = add_run,
};
