#include "sys/clock.h"
#include "socket_world.h"

/* A client that does not wait for answers, and hears of changes. */

typedef struct {
    GMainContext *context;
    CfsClient *client;
    bool connected;
    guint messages;
    guint paths;
    guint lost;
    bool reread;
    bool again;
    bool replied;
    int error; /* -1: none */
    char *last_path;
} Events;

static void
on_connected(CfsClient *client, gpointer data)
{
    ((Events *)data)->connected = true;
}

static void
on_lost(CfsClient *client, gpointer data)
{
    ((Events *)data)->lost++;
}

static void
on_event(CfsClient *client, JsonObject *message, gpointer data)
{
    Events *events = data;

    if (message == NULL) {
        events->again = true;
        return;
    }
    events->messages++;
    events->reread |= q_json_bool(message, "reread", false);
    JsonArray *paths = q_json_array(message, "paths");
    for (guint i = 0; paths != NULL && i < json_array_get_length(paths); i++) {
        JsonArray *pair = json_array_get_array_element(paths, i);
        g_free(events->last_path);
        events->last_path = g_strdup(json_array_get_string_element(pair, 0));
        events->paths++;
    }
}

static void
on_reply(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Events *events = data;

    g_assert_true((ok == NULL) != (error == NULL));
    events->replied = true;
    events->error = error != NULL ? error->code : -1;
}

static void
wait_for(Events *events, const bool *flag)
{
    int64_t end_ms = q_clock_boot_ms() + 10000;

    while (!*flag && q_clock_boot_ms() < end_ms) {
        if (!g_main_context_iteration(events->context, FALSE)) {
            g_usleep(1000);
        }
    }
    g_assert_true(*flag);
}

static void
settle(Events *events, int ms)
{
    int64_t end_ms = q_clock_boot_ms() + ms;

    while (q_clock_boot_ms() < end_ms) {
        g_main_context_iteration(events->context, FALSE);
        g_usleep(1000);
    }
}

static void
events_begin(Events *events, const char *socket)
{
    static const char *const prefixes[] = { "ha/", NULL };

    events->context = g_main_context_new();
    g_main_context_push_thread_default(events->context);
    events->client = cfs_client_new_async_path(socket, "test-async", on_connected, on_lost, events);
    cfs_client_watch(events->client, prefixes, NULL, on_event, events);
    wait_for(events, &events->connected);
}

static void
events_end(Events *events)
{
    cfs_client_free(events->client);
    g_main_context_pop_thread_default(events->context);
    g_main_context_unref(events->context);
    g_free(events->last_path);
}

static void
test_watch(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    Events events = { 0 };
    CfsTxn *txn = cfs_txn_new();

    events_begin(&events, socket);
    cfs_txn_mkdir(txn, "ha");
    cfs_txn_mkdir(txn, "other");
    cfs_txn_write(txn, "other/x", "x");
    cfs_txn_write(txn, "ha/resources.cfg", "x");
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    settle(&events, 100);
    g_assert_cmpuint(events.messages, ==, 1);
    g_assert_cmpuint(events.paths, ==, 1);
    g_assert_cmpstr(events.last_path, ==, "ha/resources.cfg");

    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "path", "ha/resources.cfg");
    cfs_client_send(events.client, "get", arguments, on_reply, &events);
    g_assert_false(events.replied);
    wait_for(&events, &events.replied);
    g_assert_cmpint(events.error, ==, -1);
    events_end(&events);
}

/* A watcher that does not read is told to read anew, and holds up nobody. */
static void
test_slow_watcher(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    Events events = { 0 };

    events_begin(&events, socket);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_mkdir(txn, "ha");
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    for (int i = 0; i < 3000; i++) {
        g_autofree char *name = g_strnfill(200, 'a' + i % 26);
        g_autofree char *path = g_strdup_printf("ha/%s-%d", name, i);
        g_assert_true(cfs_write(client, path, "x", CFS_ANY, &error));
        g_assert_no_error(error);
    }
    settle(&events, 500);
    g_assert_true(events.reread || events.paths == 3000);
    g_test_message("%u messages, %u paths, reread %d", events.messages, events.paths,
                   events.reread);
    events_end(&events);
}

/* Whoever ends its client gets all its answers first. */
static void
test_end_with_requests(const char *socket)
{
    Events events = { 0 };

    events_begin(&events, socket);
    cfs_client_send(events.client, "quorum", NULL, on_reply, &events);
    cfs_client_free(g_steal_pointer(&events.client));
    g_assert_true(events.replied);
    g_assert_cmpint(events.error, ==, Q_ERROR_UNKNOWN);
    events_end(&events);
}

static void
test_restart(const char *socket)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsClient) client = socket_connect(socket);
    Events events = { 0 };

    g_assert_true(cfs_write(client, "kept", "k", CFS_ANY, &error));
    events_begin(&events, socket);
    socket_restart_daemon();
    wait_for(&events, &events.again); /* watches are made again, and it is said */
    g_assert_cmpuint(events.lost, ==, 1);
    /* The waiting client finds its way too, and what was acknowledged is there. */
    g_autofree char *text = cfs_read(client, "kept", NULL, NULL, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(text, ==, "k");
    events_end(&events);
}

enum { CHAIN_LENGTH = 10 };

/* The next response arrives before this callback returns. */
static void
on_chained_reply(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Events *events = data;

    events->replied = true;
    if (ok != NULL && ++events->messages < CHAIN_LENGTH) {
        cfs_client_send(client, "quorum", NULL, on_chained_reply, events);
        g_usleep(100000);
    }
}

static void
test_busy_client_yields(const char *socket)
{
    Events events = { 0 };

    events_begin(&events, socket);
    cfs_client_send(events.client, "quorum", NULL, on_chained_reply, &events);
    for (guint i = 1; i <= CHAIN_LENGTH; i++) {
        events.replied = false;
        wait_for(&events, &events.replied);
        g_assert_cmpuint(events.messages, ==, i);
    }
    events_end(&events);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    socket_test("watch/watch", test_watch);
    socket_test("watch/slow-watcher", test_slow_watcher);
    socket_test("watch/end-with-requests", test_end_with_requests);
    socket_test("watch/busy-client-yields", test_busy_client_yields);
    socket_test("watch/restart", test_restart);
    return g_test_run();
}
