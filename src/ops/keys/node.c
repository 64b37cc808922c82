#include "ops/keys/node.h"
#include "cfs/client/queries.h"
#include "cluster/corosync_key.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/wait.h"

#define TASK_LOCK_FILE "/var/lock/pvecm-rotation.lock"

enum {
    CATCH_UP_MS = 15000,
    SWITCH_MS = 15000,
    POLL_MS = 100,
};

RotationState *
rotation_state_read(CfsClient *cfs, uint64_t *version, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, ROTATION_STATE_PATH, version, error);
    RotationState *state = text != NULL ? rotation_state_parse(text) : NULL;

    if (text != NULL && state == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    Q_PVE_DIR "/" ROTATION_STATE_PATH " is damaged: remove it");
    }
    return state;
}

QFileLock *
rotation_lock_task(int wait_ms, GError **error)
{
    return q_file_lock(TASK_LOCK_FILE, wait_ms, error);
}

static bool
await_serial(CfsClient *cfs, int64_t serial, GError **error)
{
    QWait wait = q_wait_begin(CATCH_UP_MS, POLL_MS);

    while (true) {
        g_autoptr(RotationState) state = rotation_state_read(cfs, NULL, error);

        if (state == NULL || state->serial >= serial) {
            return state != NULL;
        }
        if (!q_wait_pause(&wait, error)) {
            return q_prefix_error(error, "its " Q_PVE_DIR " is behind the cluster's: ");
        }
    }
}

static bool
stage_key(const RotationState *state, const char *base64, GError **error)
{
    g_autoptr(GBytes) key = corosync_key_decode(base64, error);

    if (key == NULL) {
        return false;
    }
    g_autofree char *id = corosync_key_id(key);
    if ((state->phase != ROTATION_STAGE && state->phase != ROTATION_SWITCH)
        || !g_str_equal(id, state->key_id)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "no key rotation has announced this key");
    }
    g_autofree char *staged_id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);
    return g_str_equal(id, staged_id) || corosync_key_write(COROSYNC_STAGED_KEY_FILE, key, error);
}

JsonObject *
rotation_node_serve(Ops *ops, const RotationRequest *request, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    if (cfs == NULL || !await_serial(cfs, request->serial, error)) {
        return NULL;
    }
    g_autoptr(QFileLock) lock = corosync_key_lock(error);
    g_autoptr(RotationState) state = lock != NULL ? rotation_state_read(cfs, NULL, error) : NULL;
    if (state == NULL || (request->key != NULL && !stage_key(state, request->key, error))) {
        return NULL;
    }
    g_autofree char *staged_id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);
    bool has_key = *staged_id != '\0' && g_str_equal(staged_id, state->key_id);
    if (request->install && (state->phase != ROTATION_SWITCH || !has_key)) {
        q_set_error(error, Q_ERROR_CONFLICT, "no staged key is due to be installed");
        return NULL;
    }
    if (request->install && !corosync_key_install(error)) {
        return NULL;
    }
    g_autoptr(QFileLock) idle = rotation_lock_task(0, NULL);
    JsonObject *response = q_json_with_int("time", q_clock_wall_s());
    json_object_set_int_member(response, "running", idle == NULL);
    json_object_set_int_member(response, "has-key", has_key);
    return response;
}

static JsonObject *
call_other_node(Ops *ops, const RotationRequest *request, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/key-rotation", request->node);
    g_autoptr(JsonObject) parameters = q_json_with_int("serial", request->serial);

    q_json_set_optional(parameters, "key", request->key);
    json_object_set_int_member(parameters, "install", request->install);
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, request->node, "POST", path, parameters, error);
    if (response != NULL && !JSON_NODE_HOLDS_OBJECT(response)) {
        q_set_error(error, Q_ERROR_IO, "unexpected response");
        return NULL;
    }
    return response != NULL ? json_node_dup_object(response) : NULL;
}

JsonObject *
rotation_node_call(Ops *ops, const RotationRequest *request, GError **error)
{
    JsonObject *response = g_str_equal(request->node, ops->node)
                               ? rotation_node_serve(ops, request, error)
                               : call_other_node(ops, request, error);

    if (response == NULL) {
        q_prefix_error(error, "node '%s': ", request->node);
    }
    return response;
}

bool
rotation_await_switch(CfsClient *cfs, CfsTxn *txn, GError **error)
{
    QWait wait = q_wait_begin(SWITCH_MS, POLL_MS);

    while (true) {
        uint64_t version = 0;
        g_autoptr(RotationState) state = rotation_state_read(cfs, &version, error);

        if (state == NULL) {
            return false;
        }
        if (state->phase != ROTATION_SWITCH) {
            cfs_txn_if_version(txn, ROTATION_STATE_PATH, version);
            return true;
        }
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "Corosync is changing to a new key: complete that first with "
                               "'pvecm rotate-keys'");
        }
    }
}
