#include "ha/crm_socket.h"
#include <sys/stat.h>
#include "cfs/client/client.h"
#include "cfs/client/client_priv.h"
#include "ha/core/insight/admission.h"
#include "ha/core/model/snapshot.h"
#include "ha/readiness.h"
#include "rpc/server.h"
#include "sys/paths.h"

enum { ASK_TIMEOUT_MS = 10000 };

struct CrmSocket {
    CfsServer *server;
    HaHost *host;
    Crm *crm;
    GQueue asking; /* CfsRequest: for the world, which catches up */
};

static JsonObject *
world_answer(const CrmSocket *socket, const char *snapshot)
{
    const HaEnv *env = ha_host_env(socket->host);
    JsonObject *ok = json_object_new();

    json_object_set_string_member(ok, "node", env->node);
    json_object_set_string_member(ok, "state", crm_state(socket->crm));
    json_object_set_boolean_member(ok, "master", crm_is_master(socket->crm));
    json_object_set_string_member(ok, "profile", env->timing->profile);
    json_object_set_int_member(ok, "nodes", env->timing->nodes);
    json_object_set_int_member(ok, "lapse_ms", env->timing->lapse_ms);
    json_object_set_int_member(ok, "membership_ms", env->timing->membership_ms);
    json_object_set_int_member(ok, "token_ms", env->timing->token_ms);
    json_object_set_int_member(ok, "local_end_ms", env->timing->local_end_ms);
    json_object_set_string_member(ok, "snapshot", snapshot);
    return ok;
}

static char *
snapshot_text(const HaWorld *world, bool is_for_admission)
{
    g_autoptr(HaWorld) reduced = is_for_admission ? ha_world_without_resting(world) : NULL;

    return ha_snapshot_text(reduced != NULL ? reduced : world);
}

static void
answer_all(gpointer data)
{
    CrmSocket *socket = data;
    HaEnv *env = ha_host_env(socket->host);
    const HaWorld *world = env->read(env);
    g_autofree char *whole = NULL, *reduced = NULL;
    CfsRequest *request;

    while ((request = g_queue_pop_head(&socket->asking)) != NULL) {
        bool is_for_admission = q_json_bool(cfs_request_arguments(request), "admission", false);
        char **text = is_for_admission ? &reduced : &whole;

        if (*text == NULL) {
            *text = snapshot_text(world, is_for_admission);
        }
        cfs_request_ok(request, world_answer(socket, *text));
    }
}

/* Who has just changed something asks what comes of it: the manager's last look is too old. */
static void
op_world(CfsRequest *request, gpointer data)
{
    CrmSocket *socket = data;

    g_queue_push_tail(&socket->asking, request);
    ha_host_catch_up(socket->host, answer_all, socket);
}

static const CfsOp ops[] = {
    { "world", CFS_OP_ROOT, op_world },
    { 0 },
};

static JsonObject *
hello(gpointer data)
{
    CrmSocket *socket = data;

    return q_json_with_string("node", ha_host_env(socket->host)->node);
}

static void
peer_gone(CfsPeer *peer, gpointer data)
{
}

CrmSocket *
crm_socket_new(const char *path, HaHost *host, Crm *crm, GError **error)
{
    CrmSocket *socket = g_new0(CrmSocket, 1);
    CfsServerSetup setup = { .ops = ops, .hello = hello, .peer_gone = peer_gone, .host = socket };

    socket->host = host;
    socket->crm = crm;
    socket->server = cfs_server_new(path, (gid_t)-1, &setup, error);
    if (socket->server == NULL) {
        crm_socket_free(socket);
        return NULL;
    }
    chmod(path, 0600); /* the machinery makes it for a group, too */
    return socket;
}

void
crm_socket_free(CrmSocket *socket)
{
    if (socket != NULL) {
        if (!g_queue_is_empty(&socket->asking)) {
            answer_all(socket);
        }
        ha_host_catch_up(socket->host, NULL, NULL);
        cfs_server_free(socket->server);
        g_free(socket);
    }
}

/* ------------------------------------------------------------------ asking */

static HaWorld *
request_world(bool is_for_admission, HaTiming *timing, GError **error)
{
    g_autoptr(JsonObject) arguments = json_object_new();

    json_object_set_boolean_member(arguments, "admission", is_for_admission);
    g_autoptr(CfsClient) client = cfs_client_connect_path(Q_CRM_SOCKET, "ha-insight", NULL);
    g_autoptr(JsonObject) answer =
        client != NULL
            ? cfs_client_call(client, "world", g_steal_pointer(&arguments), ASK_TIMEOUT_MS, error)
            : NULL;

    if (answer == NULL) {
        if (error != NULL && *error == NULL) {
            q_set_error(
                error, Q_ERROR_UNREACHABLE,
                "quorate-crmd does not respond on this node: systemctl status quorate-crmd");
        }
        return NULL;
    }
    HaTimingFacts facts = { .nodes = (int)q_json_int(answer, "nodes", 0),
                            .granularity_ms = -1,
                            .standstill_ms = -1 };
    if (!ha_timing(q_json_string(answer, "profile", "fast"), &facts, timing, error)) {
        return NULL;
    }
    timing->lapse_ms = (int)q_json_int(answer, "lapse_ms", timing->lapse_ms);
    timing->membership_ms = (int)q_json_int(answer, "membership_ms", timing->membership_ms);
    timing->token_ms = (int)q_json_int(answer, "token_ms", timing->token_ms);
    timing->local_end_ms = (int)q_json_int(answer, "local_end_ms", timing->local_end_ms);
    g_autoptr(JsonObject) rows =
        q_json_parse_object(q_json_string(answer, "snapshot", ""), -1, error);
    HaWorld *world = rows != NULL ? ha_snapshot_world(rows, error) : NULL;
    if (world != NULL) {
        ha_readiness_read(world);
    }
    return world;
}

HaWorld *
crm_world_ask(HaTiming *timing, GError **error)
{
    return request_world(false, timing, error);
}

HaWorld *
crm_world_for_admission(HaTiming *timing, GError **error)
{
    return request_world(true, timing, error);
}
