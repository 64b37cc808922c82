#include "api/index.h"
#include "api/await.h"
#include "api/sdn/sdn_priv.h"
#include "ops/sdn/apply.h"
#include "sdn/node.h"
#include "sys/clock.h"

/* The configuration as a whole: apply, rollback, the lock, and the dry run. */

#define MAY_ALLOCATE "perm(/sdn, SDN.Allocate)"

enum { RESULT_WAIT_S = 20, COMMIT_WAIT_MS = 80000 };

typedef struct {
    char *lock_token, *node;
    bool release_lock, allow_pending, force;
} Args;

static const ApiColumn index_columns[] = { { "id", API_STRING, .doc = "Name." }, { 0 } };

static const ApiMethod index_row = {
    .verb = API_GET,
    .path = "/cluster/sdn",
    .doc = "List the parts of SDN.",
    .returns = API_ROWS,
    .columns = index_columns,
    .access = "perm(/sdn, SDN.Audit)",
    .run = api_index_run,
};

static JsonNode *
commit(const SdnStore *store, CfsTxn *txn, GError **error)
{
    return cfs_txn_commit(store->cfs, txn, NULL, error) ? q_json_node_null() : NULL;
}

/* ------------------------------------------------------------------ apply and rollback */

static const ApiParam finish_params[] = {
    SDN_PARAM_TOKEN(Args),
    API_PARAM(Args, release_lock, API_BOOLEAN, API_NAME("release-lock"), .optional = true,
              .def = "1", .doc = "Release the lock on success."),
    { 0 },
};

static bool
apply_prepare(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);

    return store != NULL && sdn_lock_check(store, args->lock_token, error);
}

static JsonNode *
apply_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    SdnApplyOptions options = { call->user, args->lock_token, args->release_lock };

    return sdn_apply(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

static bool
holds_lock(ApiCall *call, const char *token)
{
    g_autoptr(SdnStore) store = sdn_api_store(call, NULL);

    return store == NULL || g_strcmp0(sdn_lock_token(store), token) == 0;
}

/* Clients that take the lock do not wait for the task. They take success for a released lock, and
 * roll back after an error. */
static JsonNode *
apply_started(ApiCall *call, const void *data, const char *upid, GError **error)
{
    const Args *args = data;
    int64_t end_ms = q_clock_mono_ms() + COMMIT_WAIT_MS;

    if (args->lock_token == NULL || call->is_cli) {
        return q_json_node_string(upid);
    }
    do {
        g_autoptr(JsonNode) result = api_await_task(upid, RESULT_WAIT_S, error);

        if (result == NULL) {
            return NULL;
        }
        if (JSON_NODE_HOLDS_NULL(result) || !args->release_lock
            || !holds_lock(call, args->lock_token)) {
            return q_json_node_string(upid);
        }
    } while (q_clock_mono_ms() < end_ms);
    q_set_error(error, Q_ERROR_UNKNOWN,
                "the SDN apply still runs and holds the lock: wait for task %s, or roll back",
                upid);
    return NULL;
}

static const ApiMethod apply_row = {
    .verb = API_PUT,
    .path = "/cluster/sdn",
    .doc = "Apply the pending configuration. Every online node checks it first; if one fails "
           "afterwards, the previous configuration is restored. With lock-token, the response "
           "waits for the result.",
    .params = finish_params,
    .returns = API_UPID,
    .access = MAY_ALLOCATE,
    .as_root = true,
    .needs_quorum = true,
    .task = "reloadnetworkall",
    .prepare = apply_prepare,
    .started = apply_started,
    .run = apply_run,
};

static JsonNode *
rollback_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);

    if (store == NULL || !sdn_lock_check(store, args->lock_token, error)) {
        return NULL;
    }
    if (store->running_error != NULL) {
        g_propagate_error(error, g_steal_pointer(&store->running_error));
        return NULL;
    }
    if (sdn_store_ipam(store, NULL) != NULL) {
        sdn_ipam_follow(store->ipam, store->running, store->running, NULL);
    }
    g_autoptr(CfsTxn) txn = sdn_store_begin(store, error);
    for (int kind = 0; txn != NULL && kind < SDN_KINDS; kind++) {
        /* Lines that do not parse are changes that were never applied. */
        if (q_section_config_warnings(store->sections[kind])->len > 0) {
            q_section_config_free(store->sections[kind]);
            store->sections[kind] = q_section_config_parse(NULL);
        }
        sdn_config_restore(store->running, kind, store->sections[kind]);
        if (!sdn_store_write(store, kind, txn, error)) {
            return NULL;
        }
    }
    if (txn == NULL) {
        return NULL;
    }
    sdn_remove_vnet_rules(store->cfs, txn, store->pending, store->running, store->running);
    if (args->release_lock) {
        sdn_lock_release(store, txn);
    }
    return commit(store, g_steal_pointer(&txn), error);
}

static const ApiMethod rollback_row = {
    .verb = API_POST,
    .path = "/cluster/sdn/rollback",
    .doc = "Discard the pending changes.",
    .params = finish_params,
    .access = MAY_ALLOCATE,
    SDN_CHANGES,
    .run = rollback_run,
};

/* ------------------------------------------------------------------ the lock */

static const ApiParam lock_params[] = {
    API_PARAM(Args, allow_pending, API_BOOLEAN, API_NAME("allow-pending"), .optional = true,
              .def = "0", .doc = "Take the lock although changes are pending."),
    { 0 },
};

static JsonNode *
lock_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    g_autofree char *token = g_uuid_string_random();

    if (store == NULL || !sdn_lock_check(store, NULL, error)) {
        return NULL;
    }
    if (!args->allow_pending && !sdn_config_equal(store->pending, store->running)) {
        q_set_error(error, Q_ERROR_BUSY,
                    "cannot lock the SDN configuration: it has pending changes; apply them, roll "
                    "them back, or set allow-pending");
        return NULL;
    }
    CfsTxn *txn = sdn_store_begin(store, error);
    if (txn == NULL) {
        return NULL;
    }
    sdn_lock_take(txn, token, call->user);
    return cfs_txn_commit(store->cfs, txn, NULL, error) ? q_json_node_string(token) : NULL;
}

static const ApiMethod lock_row = {
    .verb = API_POST,
    .path = "/cluster/sdn/lock",
    .doc = "Lock the SDN configuration, and return the token that changes then need. The lock does "
           "not expire.",
    .params = lock_params,
    .returns = API_STRING,
    .access = MAY_ALLOCATE,
    SDN_CHANGES,
    .run = lock_run,
};

static const ApiParam unlock_params[] = {
    SDN_PARAM_TOKEN(Args),
    API_PARAM(Args, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Release the lock without its token."),
    { 0 },
};

/* Clients release the lock also after an apply has done so. */
static JsonNode *
unlock_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autoptr(SdnStore) store = sdn_api_store(call, error);

    if (store != NULL && sdn_lock_token(store) == NULL) {
        return q_json_node_null();
    }
    CfsTxn *txn = store != NULL && (args->force || sdn_lock_check(store, args->lock_token, error))
                      ? sdn_store_begin(store, error)
                      : NULL;
    if (txn == NULL) {
        return NULL;
    }
    sdn_lock_release(store, txn);
    return commit(store, txn, error);
}

static const ApiMethod unlock_row = {
    .verb = API_DELETE,
    .path = "/cluster/sdn/lock",
    .doc = "Release the lock of the SDN configuration.",
    .params = unlock_params,
    .access = MAY_ALLOCATE,
    SDN_CHANGES,
    .run = unlock_run,
};

/* ------------------------------------------------------------------ the dry run */

static const ApiParam dry_run_params[] = {
    API_PARAM(Args, node, API_NODE, .doc = "Node whose changes are shown."),
    { 0 },
};

static const ApiColumn dry_run_columns[] = {
    { "interfaces-diff", API_STRING, .optional = true,
      .doc = "A line for each device, route, SNAT rule and error that goes (-) or comes (+)." },
    { "frr-diff", API_STRING, .optional = true, .doc = "Likewise for the lines of frr.conf." },
    { 0 },
};

static JsonNode *
dry_run_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(SdnStore) store = sdn_api_store(call, error);
    JsonObject *result =
        store != NULL ? sdn_node_dry_run(store->cfs, store->pending, store->running, error) : NULL;

    return result != NULL ? q_json_node_object(result) : NULL;
}

static const ApiMethod dry_run_row = {
    .verb = API_GET,
    .path = "/cluster/sdn/dry-run",
    .doc = "Show what an apply would change on a node.",
    .params = dry_run_params,
    .returns = API_OBJECT,
    .columns = dry_run_columns,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = dry_run_run,
};

const ApiMethod *const api_sdn_cluster_methods[] = {
    &index_row, &apply_row, &rollback_row, &lock_row, &unlock_row, &dry_run_row, NULL,
};
