#include "cfs/client/client_link.h"
#include <errno.h>
#include <glib-unix.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/error_json.h"
#include "base/json_write.h"
#include "cfs/client/author.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/loop.h"
#include "sys/paths.h"

/* The connection of a client to quorate-cfsd: what goes out, what comes in, and what breaks. */

enum { PROTOCOL_VERSION = 1, RECEIVE_SLICE_MS = 20 };

/* ------------------------------------------------------------------ sources */

GSource *
cfs_link_add_source(CfsClient *client, GSource *source, GSourceFunc func)
{
    g_source_set_callback(source, func, client, NULL);
    g_source_attach(source, client->context);
    return source;
}

/* ------------------------------------------------------------------ closing */

void
cfs_link_close(CfsClient *client)
{
    q_source_clear(&client->source);
    if (client->fd >= 0) {
        close(client->fd);
    }
    client->fd = -1;
    client->link = LINK_DOWN;
    g_queue_clear_full(&client->outgoing, (GDestroyNotify)cfs_frame_free);
}

void
cfs_link_answer_all(CfsClient *client, const char *why)
{
    g_autoptr(GHashTable) pending = client->pending;
    g_autoptr(GError) error =
        g_error_new(Q_ERROR, Q_ERROR_UNKNOWN, "%s: the request may have taken effect", why);
    GHashTableIter iter;
    Pending *one;

    client->pending = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    g_hash_table_iter_init(&iter, pending);
    while (g_hash_table_iter_next(&iter, NULL, (gpointer *)&one)) {
        one->reply(client, NULL, error, one->data);
    }
}

/* ------------------------------------------------------------------ sending */

/* Sends what waits, as far as the socket takes it. */
bool
cfs_link_flush(CfsClient *client)
{
    while (client->link != LINK_DOWN && !g_queue_is_empty(&client->outgoing)) {
        switch (cfs_frame_send(client->fd, g_queue_peek_head(&client->outgoing))) {
        case CFS_FRAME_DONE:
            cfs_frame_free(g_queue_pop_head(&client->outgoing));
            break;
        case CFS_FRAME_AGAIN:
            return true;
        default:
            return false;
        }
    }
    return true;
}

static bool
send_message(CfsClient *client, JsonObject *message, GError **error)
{
    CfsFrame *frame = cfs_frame_new(message, error);

    if (frame == NULL) {
        return false;
    }
    g_queue_push_tail(&client->outgoing, frame);
    /* A broken connection shows when it is read. */
    cfs_link_flush(client);
    return true;
}

uint64_t
cfs_link_request(CfsClient *client, const char *op, JsonObject *arguments, CfsReplyFunc reply,
                 gpointer data, int timeout_ms, GError **error)
{
    JsonObject *message = arguments != NULL ? arguments : json_object_new();
    uint64_t id = ++client->last_id;

    json_object_set_int_member(message, "id", id);
    json_object_set_string_member(message, "op", op);
    if (strcmp(op, "update") == 0) {
        cfs_author_add(message);
    }
    q_json_set_flag(message, "relay", client->relay);
    if (!send_message(client, message, error)) {
        return 0;
    }
    Pending *pending = g_new0(Pending, 1);
    pending->reply = reply;
    pending->data = data;
    pending->deadline_ms = q_clock_boot_ms() + timeout_ms;
    g_hash_table_insert(client->pending, g_memdup2(&id, sizeof id), pending);
    return id;
}

void
cfs_link_watch(CfsClient *client, Watch *watch)
{
    JsonObject *message = json_object_new();

    watch->id = ++client->last_id;
    json_object_set_int_member(message, "id", watch->id);
    json_object_set_string_member(message, "op", "watch");
    json_object_set_array_member(message, "prefixes", q_json_strv(watch->prefixes));
    for (char **what = watch->what; *what != NULL; what++) {
        json_object_set_boolean_member(message, *what, TRUE);
    }
    send_message(client, message, NULL);
}

/* ------------------------------------------------------------------ connecting */

static bool
fail_to_connect(const CfsClient *client, int number, GError **error)
{
    g_autofree char *refusal = q_file_read_or_empty(Q_CFS_REFUSAL_FILE);

    if (*refusal != '\0') {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "quorate-cfsd has stopped: %s", refusal);
    }
    return q_set_error(
        error, Q_ERROR_UNREACHABLE,
        "quorate-cfsd does not respond on %s: %s; start it with 'systemctl start quorate-cfsd'",
        client->path, g_strerror(number));
}

bool
cfs_link_open(CfsClient *client, GError **error)
{
    int fd = q_unix_connect(client->path, SOCK_SEQPACKET | SOCK_NONBLOCK);

    if (fd < 0) {
        return fail_to_connect(client, errno, error);
    }
    client->fd = fd;
    client->link = LINK_HELLO;

    JsonObject *hello = json_object_new();
    json_object_set_string_member(hello, "op", "hello");
    json_object_set_string_member(hello, "program", client->program);
    json_object_set_int_member(hello, "version", PROTOCOL_VERSION);
    return send_message(client, hello, error);
}

static void
take_word(const char **field, JsonObject *ok, const char *name)
{
    *field = g_intern_string(q_json_string(ok, name, ""));
}

void
cfs_link_take_greeting(CfsClient *client, JsonObject *ok)
{
    take_word(&client->node, ok, "node");
    take_word(&client->boot, ok, "boot");
    take_word(&client->cluster, ok, "cluster");
}

static void
handle_hello(CfsClient *client, JsonObject *message)
{
    JsonObject *ok = q_json_object(message, "ok");
    bool again = client->was_connected;

    if (ok == NULL) {
        cfs_link_lost(client);
        return;
    }
    cfs_link_take_greeting(client, ok);
    client->link = LINK_UP;
    client->was_connected = true;
    for (guint i = 0; i < client->watches->len; i++) {
        cfs_link_watch(client, client->watches->pdata[i]);
    }
    if (client->connected != NULL) {
        client->connected(client, client->data);
    }
    for (guint i = 0; again && !client->ended && i < client->watches->len; i++) {
        Watch *watch = client->watches->pdata[i];
        watch->notify(client, NULL, watch->data);
    }
}

/* ------------------------------------------------------------------ receiving */

static void
handle_watch(CfsClient *client, JsonObject *message)
{
    uint64_t id = q_json_int(message, "watch", 0);

    for (guint i = 0; i < client->watches->len; i++) {
        Watch *watch = client->watches->pdata[i];
        if (watch->id == id) {
            watch->notify(client, message, watch->data);
            return;
        }
    }
}

static void
handle_reply(CfsClient *client, JsonObject *message)
{
    uint64_t id = q_json_int(message, "id", 0);
    JsonObject *ok = q_json_object(message, "ok");
    JsonObject *refusal = q_json_object(message, "error");
    g_autofree char *key = NULL;
    g_autofree Pending *pending = NULL;
    g_autoptr(GError) error = NULL;

    if (!g_hash_table_steal_extended(client->pending, &id, (gpointer *)&key,
                                     (gpointer *)&pending)) {
        return; /* given up on, or the answer to a watch */
    }
    if (ok == NULL) {
        if (refusal != NULL) {
            q_error_from_json(&error, refusal, "no reason given");
        } else {
            q_set_error(&error, Q_ERROR_INTERNAL, "a response without \"ok\"");
        }
        client->refusal = refusal;
        pending->reply(client, NULL, error, pending->data);
        client->refusal = NULL;
        return;
    }
    pending->reply(client, ok, NULL, pending->data);
}

void
cfs_link_handle(CfsClient *client, JsonObject *message)
{
    if (json_object_has_member(message, "watch")) {
        handle_watch(client, message);
    } else if (json_object_has_member(message, "id")) {
        handle_reply(client, message);
    } else {
        handle_hello(client, message);
    }
}

/* Reads one message. Returns: false when there is none (now, or any more). */
bool
cfs_link_receive(CfsClient *client, JsonObject **message)
{
    g_autoptr(CfsFrame) frame = NULL;
    g_autoptr(GError) error = NULL;

    if (client->fd < 0) {
        return false;
    }
    CfsFrameResult result = cfs_frame_receive(client->fd, &frame, &error);
    if (result == CFS_FRAME_AGAIN) {
        return false;
    }
    if (result != CFS_FRAME_DONE || !cfs_frame_inline(frame, &error)) {
        cfs_link_lost(client);
        return false;
    }
    *message = json_object_ref(cfs_frame_object(frame));
    return true;
}

static gboolean
on_deferred(gpointer data)
{
    CfsClient *client = data;

    g_atomic_ref_count_inc(&client->refs);
    q_source_clear(&client->deferred_source);
    while (!client->ended && !g_queue_is_empty(&client->deferred)) {
        g_autoptr(JsonObject) message = g_queue_pop_head(&client->deferred);
        cfs_link_handle(client, message);
    }
    cfs_client_unref(client);
    return G_SOURCE_REMOVE;
}

void
cfs_link_defer(CfsClient *client, JsonObject *message)
{
    g_queue_push_tail(&client->deferred, json_object_ref(message));
    if (client->deferred_source == NULL) {
        client->deferred_source = cfs_link_add_source(client, g_idle_source_new(), on_deferred);
        g_source_set_priority(client->deferred_source, G_PRIORITY_DEFAULT);
    }
}

static gboolean
on_socket(gint fd, GIOCondition condition, gpointer data)
{
    CfsClient *client = data;
    JsonObject *message = NULL;

    g_atomic_ref_count_inc(&client->refs);
    /* What came earlier, while a waiting call ran, is handled earlier. */
    if (client->deferred_source != NULL) {
        on_deferred(client);
    }
    /* Callbacks send new requests, so the socket may never be empty. The other sources of this
     * loop have to run meanwhile: one of them may renew a lease. */
    int64_t until_ms = q_clock_mono_ms() + RECEIVE_SLICE_MS;
    while (!client->ended && cfs_link_receive(client, &message)) {
        g_autoptr(JsonObject) owned = g_steal_pointer(&message);
        cfs_link_handle(client, owned);
        if (q_clock_mono_ms() >= until_ms) {
            break;
        }
    }
    if (!client->ended && !cfs_link_flush(client)) {
        cfs_link_lost(client);
    }
    cfs_link_wake(client);
    cfs_client_unref(client);
    return G_SOURCE_REMOVE; /* cfs_link_wake() made the next source */
}

/* The main loop is to look at the socket (and for room in it, if something waits). */
void
cfs_link_wake(CfsClient *client)
{
    GIOCondition condition = G_IO_IN;

    q_source_clear(&client->source);
    if (client->ended || client->link == LINK_DOWN) {
        return;
    }
    if (!g_queue_is_empty(&client->outgoing)) {
        condition |= G_IO_OUT;
    }
    client->source = g_unix_fd_source_new(client->fd, condition);
    cfs_link_add_source(client, client->source, G_SOURCE_FUNC(on_socket));
}

/* ------------------------------------------------------------------ time */

static void
expire_old(CfsClient *client)
{
    int64_t now_ms = q_clock_boot_ms();
    g_autoptr(GArray) old = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, client->pending);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (((Pending *)value)->deadline_ms <= now_ms) {
            g_array_append_vals(old, key, 1);
        }
    }
    for (guint i = 0; i < old->len && !client->ended; i++) {
        g_autofree char *id = NULL;
        g_autofree Pending *pending = NULL;
        g_autoptr(GError) error = g_error_new_literal(
            Q_ERROR, Q_ERROR_UNKNOWN,
            "quorate-cfsd did not respond in time: the request may still take effect");
        if (g_hash_table_steal_extended(client->pending, &g_array_index(old, uint64_t, i),
                                        (gpointer *)&id, (gpointer *)&pending)) {
            pending->reply(client, NULL, error, pending->data);
        }
    }
}

static gboolean
on_timer(gpointer data)
{
    CfsClient *client = data;
    bool go_on;

    g_atomic_ref_count_inc(&client->refs);
    if (client->link == LINK_DOWN && client->async && cfs_link_open(client, NULL)) {
        cfs_link_wake(client);
    }
    expire_old(client);
    go_on =
        !client->ended
        && (g_hash_table_size(client->pending) > 0 || (client->async && client->link == LINK_DOWN));
    if (!go_on && !client->ended) {
        q_source_clear(&client->timer);
    }
    cfs_client_unref(client);
    return G_SOURCE_CONTINUE; /* has no effect on a source that was dropped */
}

void
cfs_link_start_timer(CfsClient *client, int interval_ms)
{
    q_source_clear(&client->timer);
    client->timer = cfs_link_add_source(client, g_timeout_source_new(interval_ms), on_timer);
}

void
cfs_link_lost(CfsClient *client)
{
    bool was_up = client->link == LINK_UP;

    cfs_link_close(client);
    if (client->async && !client->ended) {
        cfs_link_start_timer(client, CFS_RETRY_MS);
    }
    cfs_link_answer_all(client, "the connection to quorate-cfsd was lost");
    if (was_up && client->lost != NULL && !client->ended) {
        client->lost(client, client->data);
    }
}
