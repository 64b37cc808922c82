#include <poll.h>
#include "cfs/client/client_link.h"
#include "cfs/client/read_cache.h"
#include "sys/clock.h"
#include "sys/paths.h"

/* Calls that wait for their answer, with or without a main loop. */

/* How long a waiting call tries: a killed cfsd is back by then. */
enum { CONNECT_MS = 1000 };

/* For the response to the greeting. A new client of cfsd may be one of hundreds that start at once;
 * a cfsd that hangs is killed by its service watchdog, which ends the wait earlier. */
enum { HANDSHAKE_MS = 2000, FIRST_HANDSHAKE_MS = CFS_TIMEOUT_MS };

typedef struct {
    bool done;
    JsonObject *ok;
    GError *error;
    int64_t left_ms; /* of a refusal */
} Wait;

static void
on_wait_reply(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Wait *wait = data;

    wait->done = true;
    wait->error = error != NULL ? g_error_copy(error) : NULL;
    wait->ok = ok != NULL ? json_object_ref(ok) : NULL;
    wait->left_ms = client->refusal != NULL ? q_json_int(client->refusal, "left_ms", 0) : 0;
}

static void
poll_socket(CfsClient *client, int64_t deadline_ms)
{
    struct pollfd entry = { .fd = client->fd, .events = POLLIN };
    int64_t left_ms = deadline_ms - q_clock_boot_ms();

    if (!g_queue_is_empty(&client->outgoing)) {
        entry.events |= POLLOUT;
    }
    if (left_ms > 0) {
        poll(&entry, 1, left_ms);
    }
}

static uint64_t
message_id(JsonObject *message)
{
    return q_json_int(message, "id", 0);
}

/* Handles messages until @wait is done, the link is lost, or time is up. Only the answer waited for
 * (or the greeting) is handled now; callbacks of others run later, from the main loop. */
static void
pump(CfsClient *client, uint64_t id, const bool *done, int64_t deadline_ms)
{
    JsonObject *message = NULL;

    while (!*done && client->link != LINK_DOWN && q_clock_boot_ms() < deadline_ms) {
        if (!cfs_link_receive(client, &message)) {
            if (client->link != LINK_DOWN && !cfs_link_flush(client)) {
                cfs_link_lost(client);
            }
            if (client->link != LINK_DOWN) {
                poll_socket(client, deadline_ms);
            }
            continue;
        }
        g_autoptr(JsonObject) owned = g_steal_pointer(&message);
        if (client->link == LINK_HELLO || (message_id(owned) == id && id != 0)) {
            cfs_link_handle(client, owned);
        } else {
            cfs_link_defer(client, owned);
        }
        if (id == 0 && client->link == LINK_UP) {
            return;
        }
    }
}

/* Connects within CONNECT_MS, and completes the handshake within @handshake_ms of the call. */
static bool
need_link(CfsClient *client, int handshake_ms, GError **error)
{
    int64_t start_ms = q_clock_boot_ms(), deadline_ms = start_ms + CONNECT_MS;
    static const bool never = false;

    while (client->link != LINK_UP) {
        g_autoptr(GError) why = NULL;
        if (client->link == LINK_DOWN && !cfs_link_open(client, &why)) {
            cfs_link_close(client);
            if (q_clock_boot_ms() >= deadline_ms) {
                return q_propagate_error(error, &why);
            }
            g_usleep(CFS_RETRY_MS * 1000);
            continue;
        }
        pump(client, 0, &never, start_ms + handshake_ms);
        if (client->link != LINK_UP && q_clock_boot_ms() >= deadline_ms) {
            cfs_link_close(client);
            return q_set_error(error, Q_ERROR_UNREACHABLE,
                               "quorate-cfsd did not complete the handshake on %s; check its log",
                               client->path);
        }
    }
    if (client->async) {
        cfs_link_wake(client);
    }
    return true;
}

static bool
only_reads(const char *op)
{
    static const char *const reads[] = { "get",       "list",       "quorum",  "members", "records",
                                         "lease.get", "status.get", "log.get", NULL };
    return g_strv_contains(reads, op);
}

static JsonObject *
call_once(CfsClient *client, const char *op, JsonObject *arguments, int timeout_ms, GError **error)
{
    Wait wait = { 0 };
    int64_t deadline_ms = q_clock_boot_ms() + timeout_ms;

    if (!need_link(client, HANDSHAKE_MS, error)) {
        if (arguments != NULL) {
            json_object_unref(arguments);
        }
        return NULL;
    }
    uint64_t id = cfs_link_request(client, op, arguments, on_wait_reply, &wait, timeout_ms, error);
    if (id == 0) {
        return NULL;
    }
    pump(client, id, &wait.done, deadline_ms);
    if (!wait.done) {
        g_hash_table_remove(client->pending, &id);
        q_set_error(error, Q_ERROR_UNKNOWN,
                    "quorate-cfsd did not respond within %d ms: the request may still take effect",
                    timeout_ms);
        return NULL;
    }
    client->last_left_ms = wait.left_ms;
    if (wait.error != NULL) {
        g_propagate_error(error, wait.error);
    }
    return wait.ok;
}

static JsonObject *
call_server(CfsClient *client, const char *op, JsonObject *arguments, int timeout_ms,
            GError **error)
{
    g_autoptr(JsonObject) again = NULL;
    g_autoptr(GError) why = NULL;

    /* What only reads is asked once more when cfsd was restarted meanwhile. */
    if (only_reads(op)) {
        again = arguments != NULL ? json_object_ref(arguments) : json_object_new();
    }
    JsonObject *ok = call_once(client, op, arguments, timeout_ms, &why);
    if (ok == NULL && again != NULL && client->link == LINK_DOWN
        && g_error_matches(why, Q_ERROR, Q_ERROR_UNKNOWN)) {
        g_clear_error(&why);
        ok = call_once(client, op, g_steal_pointer(&again), timeout_ms, &why);
    }
    if (client->source != NULL || client->async) {
        cfs_link_wake(client);
    }
    if (ok == NULL) {
        g_propagate_error(error, g_steal_pointer(&why));
    }
    return ok;
}

JsonObject *
cfs_client_call(CfsClient *client, const char *op, JsonObject *arguments, int timeout_ms,
                GError **error)
{
    g_auto(CfsCacheQuery) query = cfs_cache_query(client, op, arguments);
    g_autoptr(GError) why = NULL;
    JsonObject *ok = NULL;

    if (cfs_cache_find(&query, &ok, error)) {
        g_clear_pointer(&arguments, json_object_unref);
        return ok;
    }
    ok = call_server(client, op, arguments, timeout_ms, &why);
    cfs_cache_store(&query, ok, why);
    if (ok == NULL) {
        g_propagate_error(error, g_steal_pointer(&why));
    }
    return ok;
}

void
cfs_link_connect_deferred(CfsClient *client)
{
    if (client->connects_later && !client->was_connected) {
        need_link(client, HANDSHAKE_MS, NULL); /* if it fails, so does the request */
    }
}

static CfsClient *
connect_to(const char *path, const char *program, int handshake_ms, GError **error)
{
    CfsClient *client = cfs_client_new(path, program);
    g_auto(CfsCacheQuery) query = cfs_cache_query(client, "hello", NULL);
    g_autoptr(JsonObject) greeting = NULL;

    if (cfs_cache_find(&query, &greeting, NULL)) {
        cfs_link_take_greeting(client, greeting);
        client->connects_later = true;
        return client;
    }
    if (!need_link(client, handshake_ms, error)) {
        cfs_client_free(client);
        return NULL;
    }
    greeting = q_json_with_string("node", client->node);
    json_object_set_string_member(greeting, "boot", client->boot);
    json_object_set_string_member(greeting, "cluster", client->cluster);
    cfs_cache_store(&query, greeting, NULL);
    return client;
}

CfsClient *
cfs_client_connect_path(const char *path, const char *program, GError **error)
{
    return connect_to(path, program, HANDSHAKE_MS, error);
}

CfsClient *
cfs_client_connect(const char *program, GError **error)
{
    return connect_to(Q_CFS_SOCKET, program, FIRST_HANDSHAKE_MS, error);
}
