#include "ha/lrm_socket.h"
#include <string.h>
#include <sys/stat.h>
#include "base/sorted.h"
#include "cfs/client/client_priv.h"
#include "ha/world/mirror.h"
#include "rpc/server.h"
#include "sys/paths.h"
#include "sys/wait.h"

enum { TOLERANCE_MAX_S = 3600, TOLERANCE_POLL_MS = 50, RESPONSE_MS = 5000 };

struct LrmSocket {
    CfsServer *server;
    HaHost *host;
    Lrm *lrm;
    GPtrArray *waiting; /* CfsRequest *: "shutdown" */
    CfsPeer *raiser;    /* (nullable): has raised the tolerance */
};

static JsonArray *
running_guests(const HaWorld *world)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->local->running);

    return q_json_strings(sids);
}

static void
op_state(CfsRequest *request, gpointer data)
{
    LrmSocket *socket = data;
    HaEnv *env = ha_host_env(socket->host);
    JsonObject *ok = json_object_new();

    json_object_set_string_member(ok, "state", lrm_state(socket->lrm));
    json_object_set_string_member(ok, "mode", ha_mode_name(lrm_mode(socket->lrm)));
    ha_generation_to_json(ok, "generation", lrm_generation(socket->lrm));
    json_object_set_int_member(ok, "deadline_ms", lrm_deadline(socket->lrm).boot_ms);
    json_object_set_array_member(ok, "guests", running_guests(env->read(env)));
    if (ha_host_refusal(socket->host) != NULL) {
        json_object_set_string_member(ok, "refusal", ha_host_refusal(socket->host));
    }
    cfs_request_ok(request, ok);
}

static void
op_shutdown(CfsRequest *request, gpointer data)
{
    LrmSocket *socket = data;
    const char *kind = q_json_string(cfs_request_arguments(request), "kind", "");
    bool reboot = strcmp(kind, "reboot") == 0;

    if (!reboot && strcmp(kind, "shutdown") != 0) {
        cfs_request_refuse(request, g_error_new(Q_ERROR, Q_ERROR_INVALID,
                                                "kind '%s': expected reboot or shutdown", kind));
        return;
    }
    g_ptr_array_add(socket->waiting, request);
    lrm_shutdown(socket->lrm, ha_host_env(socket->host),
                 reboot ? HA_SHUTDOWN_REBOOT : HA_SHUTDOWN_POWEROFF);
    ha_host_step_soon(socket->host);
}

static void
op_tolerance(CfsRequest *request, gpointer data)
{
    LrmSocket *socket = data;
    int64_t seconds = q_json_int(cfs_request_arguments(request), "seconds", 0);
    JsonObject *ok = json_object_new();

    socket->raiser = cfs_request_peer(request);
    json_object_set_boolean_member(
        ok, "in_force",
        ha_host_raise_tolerance(socket->host, (int)CLAMP(seconds, 0, TOLERANCE_MAX_S)));
    cfs_request_ok(request, ok);
}

static const CfsOp ops[] = {
    { "state", CFS_OP_ROOT, op_state },
    { "shutdown", CFS_OP_ROOT, op_shutdown },
    { "tolerance", CFS_OP_ROOT, op_tolerance },
    { 0 },
};

static JsonObject *
hello(gpointer data)
{
    LrmSocket *socket = data;

    return q_json_with_string("node", ha_host_env(socket->host)->node);
}

static void
peer_gone(CfsPeer *peer, gpointer data)
{
    LrmSocket *socket = data;

    /* A shutdown outlives its peer: the node goes down whether or not somebody waits for it. */
    if (peer == socket->raiser) {
        socket->raiser = NULL;
        ha_host_raise_tolerance(socket->host, 0);
    }
}

void
lrm_socket_left(LrmSocket *socket)
{
    for (guint i = 0; i < socket->waiting->len; i++) {
        cfs_request_ok(socket->waiting->pdata[i], json_object_new());
    }
    g_ptr_array_set_size(socket->waiting, 0);
}

LrmSocket *
lrm_socket_new(const char *path, HaHost *host, Lrm *lrm, GError **error)
{
    LrmSocket *socket = g_new0(LrmSocket, 1);
    CfsServerSetup setup = { .ops = ops, .hello = hello, .peer_gone = peer_gone, .host = socket };

    socket->host = host;
    socket->lrm = lrm;
    socket->waiting = g_ptr_array_new();
    socket->server = cfs_server_new(path, (gid_t)-1, &setup, error);
    if (socket->server == NULL) {
        lrm_socket_free(socket);
        return NULL;
    }
    chmod(path, 0600); /* the machinery makes it for a group, too */
    return socket;
}

void
lrm_socket_free(LrmSocket *socket)
{
    if (socket != NULL) {
        lrm_socket_left(socket);
        socket->raiser = NULL;
        cfs_server_free(socket->server);
        g_ptr_array_unref(socket->waiting);
        g_free(socket);
    }
}

bool
lrm_raise_tolerance(int seconds, int wait_ms, CfsClient **hold, GError **error)
{
    QWait wait = q_wait_begin(wait_ms, TOLERANCE_POLL_MS);

    *hold = cfs_client_connect_path(Q_LRM_SOCKET, "tolerance", NULL);
    do {
        g_autoptr(JsonObject) response =
            *hold != NULL ? cfs_client_call(*hold, "tolerance", q_json_with_int("seconds", seconds),
                                            RESPONSE_MS, NULL)
                          : NULL;
        if (response == NULL) {
            return q_set_error(error, Q_ERROR_UNREACHABLE, "quorate-lrmd does not respond");
        }
        if (q_json_bool(response, "in_force", false)) {
            return true;
        }
    } while (q_wait_pause(&wait, NULL));
    return q_set_error(error, Q_ERROR_TIMEOUT, "the other nodes have not confirmed it");
}
