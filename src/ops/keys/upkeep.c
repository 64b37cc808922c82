#include "ops/keys/upkeep.h"
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_key.h"
#include "cluster/join_client.h"
#include "ops/keys/core/step.h"
#include "ops/keys/holders.h"
#include "ops/keys/node.h"
#include "ops/keys/rotate.h"
#include "ops/keys/tokens.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/service.h"

enum {
    SWITCH_POLL_MS = 1000,
    RETRY_MS = 10000,
    /* A reload would split a ring that is about to regain quorum with the old key. */
    NO_QUORUM_MS = 10000,
    PEER_POLL_MS = 30000,
    START_MS = 2000, /* the command that has removed the host starts the rotation first */
    BACKOFF_MIN_MS = 30000,
    BACKOFF_MAX_MS = 3600000,
    CONF_MAX_BYTES = 1024 * 1024,
};

JsonObject *
rotation_key_status(CfsClient *cfs)
{
    g_autoptr(RotationState) state = cfs != NULL ? rotation_state_read(cfs, NULL, NULL) : NULL;
    g_autofree char *id = corosync_key_file_id(COROSYNC_KEY_FILE);
    JsonObject *status = q_json_with_string("key-id", id);

    json_object_set_int_member(status, "serial", state != NULL ? state->serial : 0);
    if (state != NULL) {
        json_object_set_int_member(status, "switching", state->phase == ROTATION_SWITCH);
        json_object_set_int_member(status, "rotating", rotation_is_imminent(cfs));
    }
    return status;
}

JsonObject *
rotation_key_status_at(const char *address)
{
    g_autoptr(JoinClient) client = join_client_new(address, NULL);
    g_autofree char *fingerprint = join_client_look(client, NULL);

    if (fingerprint == NULL) {
        return NULL;
    }
    join_client_trust(client, fingerprint);
    g_autoptr(JsonNode) status =
        join_client_call(client, "GET", "/cluster/config/key-id", NULL, NULL);
    return status != NULL && JSON_NODE_HOLDS_OBJECT(status) ? json_node_dup_object(status) : NULL;
}

/* ------------------------------------------------------------------ with quorum */

static bool
clean_up(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = corosync_key_lock(error);
    uint64_t version = 0;
    g_autoptr(RotationState) state =
        lock != NULL ? rotation_state_read(ops->cfs, &version, error) : NULL;

    if (state == NULL) {
        return false;
    }
    if (state->phase != ROTATION_STAGE && state->phase != ROTATION_SWITCH) {
        unlink(COROSYNC_STAGED_KEY_FILE);
    }
    /* Link probes with the old key are accepted a little longer. */
    if (state->phase > ROTATION_TRUST) {
        unlink(COROSYNC_PREVIOUS_KEY_FILE);
    }
    if (state->phase != ROTATION_DONE || !rotation_has_missed(state, ops->node)) {
        return true;
    }
    rotation_set_missed(state, ops->node, false);
    g_autofree char *text = rotation_state_format(state);
    return cfs_write(ops->cfs, ROTATION_STATE_PATH, text, version, error);
}

/* A rotation needs the API of every online node, so the first of them can be the one to start it.
 */
static bool
may_start(Ops *ops)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);

    if ((nodes->len > 0 && !g_str_equal(nodes->pdata[0], ops->node))
        || !rotation_is_imminent(ops->cfs)) {
        return false;
    }
    for (guint i = 0; i < nodes->len; i++) {
        RotationRequest request = { .node = nodes->pdata[i] };
        g_autoptr(JsonObject) status = rotation_node_call(ops, &request, NULL);

        if (status == NULL || q_json_bool(status, "running", false)) {
            return false;
        }
    }
    return true;
}

static int
start_if_due(RotationUpkeep *upkeep, Ops *ops, const RotationState *state)
{
    int64_t now_ms = q_clock_mono_ms();

    if (!rotation_is_due(state)) {
        upkeep->start_ms = 0;
        return 0;
    }
    if (upkeep->start_ms == 0) {
        upkeep->start_ms = now_ms + START_MS;
        upkeep->backoff_ms = BACKOFF_MIN_MS;
    }
    if (now_ms < upkeep->start_ms || !may_start(ops)) {
        return (int)MAX(upkeep->start_ms - now_ms, START_MS);
    }
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) parameters = json_object_new();
    q_notice("the former host of '%s' has valid keys: starting a key rotation", state->departed);
    g_autoptr(JsonNode) task =
        ops->host->call_node(ops->data, ops->node, "POST", ROTATION_API_PATH, parameters, &error);
    if (task == NULL) {
        q_warn("cannot start the key rotation: %s; retrying", error->message);
    }
    int pause_ms = upkeep->backoff_ms;
    upkeep->start_ms = now_ms + pause_ms;
    upkeep->backoff_ms = MIN(2 * pause_ms, BACKOFF_MAX_MS);
    return pause_ms;
}

static int
keep_with_quorum(RotationUpkeep *upkeep, Ops *ops, const RotationState *state)
{
    g_autoptr(GError) error = NULL;

    unlink(ROTATION_MISSED_FILE);
    if (rotation_tokens_commit(ops->cfs, &error) && rotation_holders_commit(ops->cfs, &error)
        && (state->phase == ROTATION_SWITCH ? rotation_complete_switch(ops, &error)
                                            : clean_up(ops, &error))) {
        return start_if_due(upkeep, ops, state);
    }
    if (g_error_matches(error, Q_ERROR, Q_ERROR_BUSY)
        || g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)) {
        return SWITCH_POLL_MS;
    }
    q_warn("key rotation: %s; retrying", error->message);
    return RETRY_MS;
}

/* ------------------------------------------------------------------ without quorum */

/* The response needs no trust: the id of a staged key is secret until a node installs that key. */
static JsonObject *
request_status(const CorosyncNode *peer, const char **address)
{
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        JsonObject *status =
            peer->addr[link] != NULL ? rotation_key_status_at(peer->addr[link]) : NULL;

        if (status != NULL) {
            *address = peer->addr[link];
            return status;
        }
    }
    return NULL;
}

static bool
load_staged_key(Ops *ops, const char *staged_id, GError **error)
{
    g_autoptr(QFileLock) lock = corosync_key_lock(error);
    g_autofree char *id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);

    if (lock == NULL || !g_str_equal(id, staged_id) || cfs_quorate(ops->cfs, NULL)) {
        return lock != NULL;
    }
    q_notice("the cluster has changed to a new Corosync key: loading it");
    return corosync_key_install(error)
           && (!q_service_running(COROSYNC_SERVICE) || corosync_key_reload(error));
}

static void
restore_previous_key(Ops *ops, const char *id)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(QFileLock) lock = corosync_key_lock(&error);

    if (cfs_quorate(ops->cfs, NULL)) {
        return;
    }
    q_notice("the cluster has returned to its previous Corosync key: loading it");
    if (lock == NULL || !corosync_key_discard(id, &error)
        || (q_service_running(COROSYNC_SERVICE) && !corosync_key_reload(&error))) {
        q_warn("key rotation: %s; retrying", error->message);
    }
}

static void
report_missed(const char *address)
{
    g_autoptr(GError) error = NULL;

    if (access(ROTATION_MISSED_FILE, F_OK) != 0) {
        q_warn("the cluster's keys were replaced while this node was offline: run 'pvecm "
               "fetch-keys %s'",
               address);
    }
    if (!q_file_write_atomic(ROTATION_MISSED_FILE, address, strlen(address), 0644, &error)) {
        q_warn("'pvecm doctor' will not report the missed key rotation: %s", error->message);
    }
}

static void
regain_quorum(Ops *ops, const RotationState *state, const CorosyncConf *conf)
{
    g_autoptr(GArray) peers = corosync_conf_nodes(conf);
    g_autofree char *own_id = corosync_key_file_id(COROSYNC_KEY_FILE);
    g_autofree char *staged_id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);
    g_autofree char *previous_id = corosync_key_file_id(COROSYNC_PREVIOUS_KEY_FILE);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autoptr(GError) error = NULL;
    const char *ahead = NULL;

    g_strv_builder_add(builder, own_id);
    for (guint i = 0; i < peers->len && !cfs_quorate(ops->cfs, NULL); i++) {
        const CorosyncNode *peer = &g_array_index(peers, CorosyncNode, i);
        const char *address = NULL;
        g_autoptr(JsonObject) status =
            g_str_equal(peer->name, ops->node) ? NULL : request_status(peer, &address);
        const char *id = status != NULL ? q_json_string(status, "key-id", "") : "";

        if (*id == '\0') {
            continue;
        }
        int64_t serial = q_json_int(status, "serial", 0);
        if (!q_json_bool(status, "switching", true) && !g_str_equal(id, own_id)
            && rotation_must_restore(state, previous_id, id, serial)) {
            restore_previous_key(ops, own_id);
            return;
        }
        g_strv_builder_add(builder, id);
        /* Corosync exits if corosync.conf has changed too, and old certificates cannot fetch it. */
        bool is_excluded = (!g_str_equal(id, own_id) && !g_str_equal(id, staged_id))
                           || !q_service_running(COROSYNC_SERVICE);
        if (is_excluded && ahead == NULL && serial > state->serial) {
            ahead = address;
        }
    }
    g_auto(GStrv) installed = g_strv_builder_end(builder);
    if (*staged_id != '\0' && rotation_must_load(state, staged_id, (const char *const *)installed)
        && !load_staged_key(ops, staged_id, &error)) {
        q_warn("key rotation: %s; retrying", error->message);
    }
    if (ahead != NULL) {
        report_missed(ahead);
    }
}

static int
keep_without_quorum(RotationUpkeep *upkeep, Ops *ops, const RotationState *state)
{
    int64_t now_ms = q_clock_mono_ms();

    if (upkeep->due_ms == 0) {
        upkeep->due_ms = now_ms + NO_QUORUM_MS;
    }
    if (now_ms < upkeep->due_ms) {
        return (int)(upkeep->due_ms - now_ms);
    }
    g_autofree char *text = q_file_read(COROSYNC_CONF_FILE, CONF_MAX_BYTES, NULL, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    if (conf != NULL && corosync_conf_node(conf, ops->node, NULL)) {
        regain_quorum(ops, state, conf);
    }
    int pause_ms = access(COROSYNC_STAGED_KEY_FILE, F_OK) == 0 ? RETRY_MS : PEER_POLL_MS;
    upkeep->due_ms = q_clock_mono_ms() + pause_ms;
    return pause_ms;
}

int
rotation_upkeep(RotationUpkeep *upkeep, Ops *ops)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(RotationState) state = cfs != NULL ? rotation_state_read(cfs, NULL, NULL) : NULL;

    if (state == NULL) {
        return RETRY_MS;
    }
    if (!cfs_quorate(cfs, NULL)) {
        return keep_without_quorum(upkeep, ops, state);
    }
    upkeep->due_ms = 0;
    return keep_with_quorum(upkeep, ops, state);
}
