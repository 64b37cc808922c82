#include "http/key_upkeep.h"
#include "access/core/user_cfg.h"
#include "http/forward.h"
#include "http/upkeep.h"
#include "ops/cluster/tree.h"
#include "ops/keys/core/state.h"
#include "ops/keys/upkeep.h"

typedef struct {
    const char *node;
    RotationUpkeep upkeep; /* the thread's while it is running */
} KeyUpkeep;

static JsonNode *
call_node(gpointer data, const char *node, const char *verb_name, const char *path,
          JsonObject *parameters, GError **error)
{
    const KeyUpkeep *self = data;
    ApiSession session = { .user = ACCESS_ROOT, .node = self->node, .origin = API_FROM_COMMAND };
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return http_forward(&session, node, verb, path, parameters, NULL, error);
}

static int
run(gpointer data)
{
    static const OpsHost host = { .call_node = call_node };
    KeyUpkeep *self = data;
    g_auto(Ops) ops = { .node = self->node, .host = &host, .data = self };

    return rotation_upkeep(&self->upkeep, &ops);
}

void
http_key_upkeep_start(const char *node)
{
    KeyUpkeep *self = g_new0(KeyUpkeep, 1);

    self->node = node;
    http_upkeep_start_both(ROTATION_STATE_PATH, CLUSTER_CONF_PATH, run, self);
}
