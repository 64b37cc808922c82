#include "http/key_upkeep.h"
#include "access/core/user_cfg.h"
#include "http/forward.h"
#include "ops/cluster/tree.h"
#include "ops/keys/core/state.h"
#include "ops/keys/upkeep.h"
#include "sys/process.h"

static JsonNode *
call_node(gpointer self, const char *node, const char *verb_name, const char *path,
          JsonObject *parameters, GError **error)
{
    ApiSession session = { .user = ACCESS_ROOT, .node = self, .origin = API_FROM_COMMAND };
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return http_forward(&session, node, verb, path, parameters, NULL, error);
}

static bool
keep_keys(JobRun *run, GError **error)
{
    static const OpsHost host = { .call_node = call_node };
    g_autofree char *node = q_node_name();
    g_auto(Ops) ops = { .node = node, .host = &host, .data = node };

    run->again_ms = rotation_upkeep(run->data, &ops);
    return true;
}

const JobRow http_key_job = {
    .name = "key-rotation",
    .run = keep_keys,
    .deadline_ms = 30 * 60 * 1000,
    .paths = { ROTATION_STATE_PATH, CLUSTER_CONF_PATH },
    .data_bytes = sizeof(RotationUpkeep),
};
