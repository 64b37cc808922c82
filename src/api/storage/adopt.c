#include "api/storage/adopt.h"
#include <syslog.h>
#include "api/storage/storage_priv.h"
#include "storage/config/state.h"
#include "storage/config/state_medium.h"
#include "storage/medium.h"
#include "sys/wait.h"

constexpr int ACTIVE_WAIT_MS = 5000;
constexpr int ACTIVE_POLL_MS = 100;

typedef struct {
    char *node;
    char *storage;
    bool force;
} AdoptArgs;

static const ApiParam adopt_params[] = {
    API_PARAM(AdoptArgs, node, API_NODE, .doc = "Node that has the medium."),
    API_PARAM(AdoptArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(AdoptArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Adopt a plain directory, although a mounted file system is expected there."),
    {},
};

/* Lists, HA and the next command go by the monitor's state. */
static void
wait_for_monitor(CfsClient *cfs, const char *id)
{
    QWait wait = q_wait_begin(ACTIVE_WAIT_MS, ACTIVE_POLL_MS);

    do {
        g_autoptr(JsonObject) states = storage_states_read(cfs, cfs_client_node(cfs));

        if (storage_state_medium(states, id) <= MEDIUM_NEW) {
            return;
        }
    } while (q_wait_pause(&wait, nullptr));
}

static JsonNode *
adopt_run(ApiCall *call, const void *data, GError **error)
{
    const AdoptArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != nullptr ? storage_set_read(cfs, error) : nullptr;
    Storage *storage = set != nullptr ? storage_get(set, args->storage, error) : nullptr;

    if (storage == nullptr || !storage_adopt(storage, cfs, args->force, error)) {
        return nullptr;
    }
    g_autofree char *message = g_strdup_printf("storage '%s' has adopted the medium on node '%s'",
                                               args->storage, call->node);
    cfs_log(cfs, LOG_NOTICE, "storage", call->user, message);
    wait_for_monitor(cfs, args->storage);
    return q_json_node_null();
}

const ApiMethod api_storage_adopt = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/adopt",
    .doc = "Use the medium that is now at a storage's path, instead of the recorded one.",
    .params = adopt_params,
    .returns = API_NULL,
    .access = "perm(/storage, Datastore.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = adopt_run,
};
