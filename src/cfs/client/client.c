#include "cfs/client/client_link.h"
#include "sys/loop.h"
#include "sys/paths.h"

/* A client's life, and what never waits: requests with a function for the answer, and watches. */

enum { IN_FLIGHT_MAX = 64 }; /* the server refuses more */

/* ------------------------------------------------------------------ life */

static void
watch_free(gpointer data)
{
    Watch *watch = data;
    g_strfreev(watch->prefixes);
    g_strfreev(watch->what);
    g_free(watch);
}

CfsClient *
cfs_client_new(const char *path, const char *program)
{
    CfsClient *client = g_new0(CfsClient, 1);

    g_atomic_ref_count_init(&client->refs);
    client->path = g_strdup(path);
    client->program = g_strdup(program);
    client->context = g_main_context_ref_thread_default();
    client->fd = -1;
    client->node = client->boot = client->cluster = "";
    client->pending = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    client->watches = g_ptr_array_new_with_free_func(watch_free);
    g_queue_init(&client->outgoing);
    g_queue_init(&client->deferred);
    g_queue_init(&client->refusals);
    return client;
}

void
cfs_client_unref(CfsClient *client)
{
    if (!g_atomic_ref_count_dec(&client->refs)) {
        return;
    }
    g_hash_table_unref(client->pending);
    g_ptr_array_unref(client->watches);
    g_main_context_unref(client->context);
    cfs_changes_free(client->changes);
    g_free(client->path);
    g_free(client->program);
    g_free(client);
}

/* Those that are there now: whoever is told may ask again, or free the client. */
static void
tell_refusals(CfsClient *client)
{
    for (guint left = client->refusals.length; left > 0 && client->refusals.length > 0; left--) {
        Refusal *refusal = g_queue_pop_head(&client->refusals);
        refusal->reply(client, NULL, refusal->error, refusal->data);
        g_error_free(refusal->error);
        g_free(refusal);
    }
}

void
cfs_client_free(CfsClient *client)
{
    if (client == NULL || client->ended) {
        return;
    }
    client->ended = true;
    cfs_link_close(client);
    q_source_clear(&client->timer);
    q_source_clear(&client->deferred_source);
    q_source_clear(&client->refusal_source);
    cfs_link_answer_all(client, "the client is shutting down");
    tell_refusals(client);
    g_queue_clear_full(&client->deferred, (GDestroyNotify)json_object_unref);
    cfs_client_unref(client);
}

const char *
cfs_client_node(const CfsClient *client)
{
    return client->node;
}

const char *
cfs_client_boot(const CfsClient *client)
{
    return client->boot;
}

const char *
cfs_client_cluster(const CfsClient *client)
{
    return client->cluster;
}

int64_t
cfs_client_left_ms(const CfsClient *client)
{
    return client->last_left_ms;
}

uint64_t
cfs_client_stamp(CfsClient *client, CfsCounter counter)
{
    if (client->changes == NULL) {
        client->changes = cfs_changes_open(client->path, NULL);
    }
    return cfs_changes_stamp(client->changes, counter);
}

/* ------------------------------------------------------------------ nothing waits */

static gboolean
on_refusal(gpointer data)
{
    CfsClient *client = data;

    g_atomic_ref_count_inc(&client->refs);
    q_source_clear(&client->refusal_source);
    tell_refusals(client);
    cfs_client_unref(client);
    return G_SOURCE_REMOVE;
}

/* Calls @reply with @error (transfer full) from the main loop, or when the client ends. */
static void
refuse_later(CfsClient *client, CfsReplyFunc reply, gpointer data, GError *error)
{
    Refusal *refusal;

    if (client->ended) { /* whoever asks within a last answer gets none */
        g_error_free(error);
        return;
    }
    refusal = g_new(Refusal, 1);
    *refusal = (Refusal){ reply, data, error };
    g_queue_push_tail(&client->refusals, refusal);
    if (client->refusal_source == NULL) {
        GSource *source = g_idle_source_new();
        g_source_set_priority(source, G_PRIORITY_DEFAULT);
        client->refusal_source = cfs_link_add_source(client, source, on_refusal);
    }
}

void
cfs_client_send(CfsClient *client, const char *op, JsonObject *arguments, CfsReplyFunc reply,
                gpointer data)
{
    GError *error = NULL;

    cfs_link_connect_deferred(client);
    if (client->link != LINK_UP) {
        if (arguments != NULL) {
            json_object_unref(arguments);
        }
        error = g_error_new_literal(Q_ERROR, Q_ERROR_UNREACHABLE,
                                    "quorate-cfsd is not connected: nothing was sent");
    } else if (g_hash_table_size(client->pending) >= IN_FLIGHT_MAX) {
        if (arguments != NULL) {
            json_object_unref(arguments);
        }
        error = g_error_new(Q_ERROR, Q_ERROR_BUSY, "%d requests are already in progress",
                            IN_FLIGHT_MAX);
    } else {
        cfs_link_request(client, op, arguments, reply, data, CFS_TIMEOUT_MS, &error);
    }
    if (error != NULL) {
        refuse_later(client, reply, data, error);
        return;
    }
    cfs_link_wake(client);
    if (client->timer == NULL) {
        cfs_link_start_timer(client, CFS_EXPIRY_MS);
    }
}

void
cfs_client_watch(CfsClient *client, const char *const *prefixes, const char *const *what,
                 CfsWatchFunc notify, gpointer data)
{
    static const char *const none[] = { NULL };
    Watch *watch = g_new0(Watch, 1);

    cfs_link_connect_deferred(client);
    watch->prefixes = g_strdupv((char **)(prefixes != NULL ? prefixes : none));
    watch->what = g_strdupv((char **)(what != NULL ? what : none));
    watch->notify = notify;
    watch->data = data;
    g_ptr_array_add(client->watches, watch);
    if (client->link == LINK_UP) {
        cfs_link_watch(client, watch);
        cfs_link_wake(client);
    }
}

CfsClient *
cfs_client_new_async_path(const char *path, const char *program, CfsClientFunc connected,
                          CfsClientFunc lost, gpointer data)
{
    CfsClient *client = cfs_client_new(path, program);

    client->async = true;
    client->connected = connected;
    client->lost = lost;
    client->data = data;
    cfs_link_start_timer(client, CFS_RETRY_MS);
    /* The first try comes with the first turn of the main loop. */
    g_source_set_ready_time(client->timer, 0);
    return client;
}

CfsClient *
cfs_client_new_async(const char *program, CfsClientFunc connected, CfsClientFunc lost,
                     gpointer data)
{
    return cfs_client_new_async_path(Q_CFS_SOCKET, program, connected, lost, data);
}
