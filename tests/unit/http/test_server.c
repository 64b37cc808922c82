#include <gio/gunixsocketaddress.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "http/call_priv.h"
#include "http/events.h"
#include "http/reply.h"
#include "http/server_priv.h"
#include "http/splice.h"
#include "http/upstream.h"

/* The server with its own client, over a Unix socket: plain answers, answers that go on, and bytes
 * passed from one connection to another. */

typedef struct {
    HttpServer *server;
    HttpUpstream *upstream;
    char *folder, *path;
    ApiStream *stream; /* of the last event request */
    GMainLoop *loop;
    int status;
    char *body;
    GIOStream *open;
    GByteArray *said;
    GIOStream *taken;
} World;

static void
on_request(HttpRequest *request, gpointer data)
{
    World *world = data;
    const char *path = http_request_path(request);

    if (strcmp(path, "/events") == 0) {
        world->stream = api_stream_new("ada@pve", http_request_header(request, "Last-Event-ID"));
        g_assert_cmpstr(api_stream_last_id(world->stream), ==, "41");
        api_stream_send(world->stream, "first", "42", "{}");
        http_events_start(request, api_stream_ref(world->stream), NULL);
    } else if (strcmp(path, "/long") == 0) {
        g_autofree char *text = g_strnfill(3 * 1024 * 1024, 'x');
        http_request_answer(request, 200, "OK", "text/plain", text, strlen(text));
    } else if (strcmp(path, "/take") == 0) {
        g_autoptr(GByteArray) unread = NULL;
        world->taken = http_request_take(request, &unread);
    } else {
        http_request_answer(request, 404, "no such thing", "text/plain", path, strlen(path));
    }
}

static void
world_open(World *world, gconstpointer unused)
{
    g_autoptr(GError) error = NULL;

    world->folder = g_dir_make_tmp("http-XXXXXX", NULL);
    world->path = g_build_filename(world->folder, "s", NULL);
    world->server = http_server_new(on_request, world);
    world->upstream = http_upstream_new(world->path);
    world->loop = g_main_loop_new(NULL, FALSE);
    g_assert_true(http_server_listen_unix(world->server, world->path, &error));
}

static void
world_close(World *world, gconstpointer unused)
{
    http_server_stop(world->server);
    http_upstream_free(world->upstream);
    unlink(world->path);
    rmdir(world->folder);
    api_stream_unref(world->stream);
    g_clear_object(&world->open);
    g_clear_pointer(&world->said, g_byte_array_unref);
    g_main_loop_unref(world->loop);
    g_free(world->path);
    g_free(world->folder);
    g_free(world->body);
}

static void
on_answer(HttpUpstreamAnswer *answer, gpointer data)
{
    World *world = data;

    world->status = answer->response != NULL ? answer->response->status : 0;
    g_clear_pointer(&world->body, g_free);
    if (answer->response != NULL && answer->response->body != NULL) {
        gsize length;
        const char *bytes = g_bytes_get_data(answer->response->body, &length);
        world->body = g_strndup(bytes != NULL ? bytes : "", length);
    } else if (answer->response != NULL && answer->response->status != 0) {
        world->open = answer->stream;
        world->said = answer->said;
    }
    g_main_loop_quit(world->loop);
}

static void
ask(World *world, const char *path)
{
    GString *request = g_string_new(NULL);

    g_string_printf(request, "GET %s HTTP/1.1\r\nLast-Event-ID: 41\r\n\r\n", path);
    http_upstream_send(world->upstream, request, on_answer, world);
    g_main_loop_run(world->loop);
}

static void
test_answers(World *world, gconstpointer unused)
{
    for (int i = 0; i < 3; i++) {
        ask(world, "/x//y");
        g_assert_cmpint(world->status, ==, 404);
        g_assert_cmpstr(world->body, ==, "/x/y");
        ask(world, "/long"); /* more than a socket takes at once */
        g_assert_cmpint(world->status, ==, 200);
        g_assert_cmpuint(strlen(world->body), ==, 3 * 1024 * 1024);
    }
}

/* ------------------------------------------------------------------ events */

static gpointer
send_from_elsewhere(gpointer stream)
{
    for (int i = 0; i < 1000; i++) {
        g_autofree char *data = g_strdup_printf("{\"n\":%d}", i);
        g_assert_true(api_stream_send(stream, NULL, NULL, data));
    }
    return NULL;
}

static void
read_until(GIOStream *stream, GByteArray *said, const char *mark)
{
    GPollableInputStream *in = G_POLLABLE_INPUT_STREAM(g_io_stream_get_input_stream(stream));
    gint64 end_us = g_get_monotonic_time() + 20 * G_USEC_PER_SEC;
    char buffer[4096];

    while (said->len == 0 || memmem(said->data, said->len, mark, strlen(mark)) == NULL) {
        g_assert_cmpint(g_get_monotonic_time(), <, end_us);
        gssize got =
            g_pollable_input_stream_read_nonblocking(in, buffer, sizeof buffer, NULL, NULL);
        if (got > 0) {
            g_byte_array_append(said, (guint8 *)buffer, (guint)got);
        } else {
            g_main_context_iteration(NULL, FALSE);
        }
    }
}

static void
test_events(World *world, gconstpointer unused)
{
    ask(world, "/events");
    g_assert_cmpint(world->status, ==, 200);
    read_until(world->open, world->said, "event: first\nid: 42\ndata: {}\n\n");
    GThread *thread = g_thread_new(NULL, send_from_elsewhere, world->stream);
    read_until(world->open, world->said, "data: {\"n\":999}\n\n");
    g_thread_join(thread);

    /* A client that went away is noticed by what is sent next. */
    g_io_stream_close(world->open, NULL, NULL);
    gint64 end_us = g_get_monotonic_time() + 20 * G_USEC_PER_SEC;
    while (api_stream_send(world->stream, NULL, NULL, "{}")) {
        g_assert_cmpint(g_get_monotonic_time(), <, end_us);
        g_main_context_iteration(NULL, FALSE);
    }
}

static void
test_too_slow(void)
{
    ApiStream *stream = api_stream_new("ada@pve", NULL);
    g_autofree char *data = g_strnfill(1000, 'x');
    int sent = 0;

    while (api_stream_send(stream, NULL, NULL, data)) {
        g_assert_cmpint(++sent, <, 2000); /* nobody takes anything: it must end */
    }
    g_assert_false(api_stream_is_open(stream));
    api_stream_unref(stream);
}

/* ------------------------------------------------------------------ bytes from one to another */

static GIOStream *
pair(GIOStream **other)
{
    int ends[2];

    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), ==, 0);
    g_autoptr(GSocket) a = g_socket_new_from_fd(ends[0], NULL);
    g_autoptr(GSocket) b = g_socket_new_from_fd(ends[1], NULL);
    *other = G_IO_STREAM(g_socket_connection_factory_create_connection(b));
    return G_IO_STREAM(g_socket_connection_factory_create_connection(a));
}

static void
on_spliced(gpointer ended)
{
    *(bool *)ended = true;
}

static void
test_splice(void)
{
    GIOStream *inner_a, *inner_b;
    g_autoptr(GIOStream) a = pair(&inner_a), b = pair(&inner_b);
    g_autoptr(GByteArray) at_a = g_byte_array_new(), at_b = g_byte_array_new();
    GByteArray *first = g_byte_array_append(g_byte_array_new(), (const guint8 *)"head ", 5);
    bool ended = false;

    HttpSplice options = {
        .to_b = first, .from_a_max = 4, .silence_s = 60, .done = on_spliced, .data = &ended
    };
    http_splice(inner_a, inner_b, &options);
    g_output_stream_write_all(g_io_stream_get_output_stream(a), "bodyFORGED", 10, NULL, NULL, NULL);
    read_until(b, at_b, "head body");
    g_output_stream_write_all(g_io_stream_get_output_stream(b), "answer", 6, NULL, NULL, NULL);
    read_until(a, at_a, "answer");
    g_assert_cmpuint(at_b->len, ==, 9); /* what is beyond the limit never arrives */
    g_io_stream_close(b, NULL, NULL);
    while (!ended) {
        g_main_context_iteration(NULL, TRUE);
    }
}

/* b ends: what it had said arrives, then a good-bye, which a may answer. What a says on the way is
 * for nobody, and breaks nothing. */
static bool
say_bye(gpointer heard, HttpSpliceWay way, const guint8 *bytes, size_t length, GByteArray *on,
        GByteArray *back)
{
    if (way == HTTP_SPLICE_END) {
        g_byte_array_append(on, (const guint8 *)" bye", 4);
    } else {
        g_byte_array_append(on, bytes, (guint)length);
    }
    if (way == HTTP_SPLICE_TO_B) {
        g_byte_array_append(heard, bytes, (guint)length);
        return memmem(((GByteArray *)heard)->data, ((GByteArray *)heard)->len, "BYE", 3) == NULL;
    }
    return true;
}

static void
test_splice_good_bye(void)
{
    GIOStream *inner_a, *inner_b;
    g_autoptr(GIOStream) a = pair(&inner_a), b = pair(&inner_b);
    g_autoptr(GByteArray) at_a = g_byte_array_new(), heard = g_byte_array_new();
    GOutputStream *to_a = g_io_stream_get_output_stream(a);
    bool ended = false;

    HttpSplice options = {
        .silence_s = 60, .filter = say_bye, .state = heard, .done = on_spliced, .data = &ended
    };
    g_output_stream_write_all(to_a, "typed on", 8, NULL, NULL, NULL);
    g_output_stream_write_all(g_io_stream_get_output_stream(b), "last words", 10, NULL, NULL, NULL);
    g_io_stream_close(b, NULL, NULL);
    http_splice(inner_a, inner_b, &options);
    read_until(a, at_a, "last words bye");
    g_assert_false(ended);
    gint64 start_us = g_get_monotonic_time();
    g_output_stream_write_all(to_a, "BYE", 3, NULL, NULL, NULL);
    while (!ended) {
        g_main_context_iteration(NULL, TRUE);
    }
    g_assert_cmpint(g_get_monotonic_time() - start_us, <, 2 * G_USEC_PER_SEC);
}

/* A client that asks and asks, and takes no answer, fills no memory but its own. */
static bool
talk_back(gpointer state, HttpSpliceWay way, const guint8 *bytes, size_t length, GByteArray *on,
          GByteArray *back)
{
    g_byte_array_append(back, bytes, (guint)length);
    return true;
}

static void
test_splice_flood(void)
{
    enum { FLOOD_BYTES = 64 * 1024 * 1024 };
    GIOStream *inner_a, *inner_b;
    g_autoptr(GIOStream) a = pair(&inner_a), b = pair(&inner_b);
    GPollableOutputStream *out = G_POLLABLE_OUTPUT_STREAM(g_io_stream_get_output_stream(a));
    g_autofree char *asked = g_strnfill(16 * 1024, '?');
    bool ended = false;

    HttpSplice options = {
        .silence_s = 60, .filter = talk_back, .done = on_spliced, .data = &ended
    };
    http_splice(inner_a, inner_b, &options);
    for (gint64 sent = 0; !ended; g_main_context_iteration(NULL, FALSE)) {
        sent += MAX(
            0, g_pollable_output_stream_write_nonblocking(out, asked, strlen(asked), NULL, NULL));
        g_assert_cmpint(sent, <, FLOOD_BYTES);
    }
}

static gpointer
drop(gpointer stream)
{
    g_object_unref(stream);
    return NULL;
}

/* Uploads are served by threads; the server's books are the main loop's. */
static void
test_dropped_elsewhere(World *world, gconstpointer unused)
{
    g_autoptr(GIOStream) client = http_upstream_connect(world->upstream);

    g_output_stream_write_all(g_io_stream_get_output_stream(client), "GET /take HTTP/1.1\r\n\r\n",
                              22, NULL, NULL, NULL);
    while (world->taken == NULL) {
        g_main_context_iteration(NULL, TRUE);
    }
    g_thread_join(g_thread_new(NULL, drop, world->taken));
    g_assert_cmpuint(world->server->connections, ==, 1);
    while (world->server->connections > 0) {
        g_main_context_iteration(NULL, TRUE);
    }
}

static void
test_dates(void)
{
    int64_t time_s = 0;
    g_autofree char *text = http_date(1795515721);

    g_assert_cmpstr(text, ==, "Tue, 24 Nov 2026 10:22:01 GMT");
    g_assert_true(http_date_parse(text, &time_s));
    g_assert_cmpint(time_s, ==, 1795515721);
    g_assert_false(http_date_parse("yesterday", &time_s));
    g_assert_false(http_date_parse("Tue, 24 Foo 2026 10:22:01 GMT", &time_s));
    g_assert_false(http_date_parse("Tue, 99 Nov 2026 10:22:01 GMT", &time_s));
}

/* Refused before anything of the file is read, and before another node is asked. */
static void
test_upload_of_nobody(void)
{
    static const char *const paths[] = { "/nodes/node1/storage/local/upload",
                                         "/nodes/node2/storage/local/upload" };

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        int ends[2];
        char text[1024] = "";
        Apid apid = { .node = (char *)"node1" };
        Call *call = g_new0(Call, 1);

        g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), ==, 0);
        g_autoptr(GSocket) socket = g_socket_new_from_fd(ends[0], NULL);
        shutdown(ends[1], SHUT_WR);
        call->apid = &apid;
        call->verb = API_POST;
        call->path = g_strdup(paths[i]);
        call->query = g_strdup("");
        call->body = g_bytes_new(NULL, 0);
        call->content_type = g_strdup("multipart/form-data; boundary=x");
        call->upload_length = 1000;
        call->unread = g_byte_array_new();
        call->upload = G_IO_STREAM(g_socket_connection_factory_create_connection(socket));
        http_call_upload(call);
        g_assert_cmpint(read(ends[1], text, sizeof text - 1), >, 0);
        g_assert_true(g_str_has_prefix(text, "HTTP/1.1 401 No ticket"));
        g_assert_null(call->onward);
        g_assert_true(g_source_remove_by_user_data(call)); /* http_call_done() */
        http_call_free(call);
        close(ends[1]);
    }
}

static bool
is_readable(GSocketConnection *client)
{
    return g_socket_condition_check(g_socket_connection_get_socket(client), G_IO_IN) != 0;
}

/* Many who begin long bodies and never end them: the first one does not wait for its time-out. */
static void
test_long_bodies(World *world, gconstpointer unused)
{
    enum { CLIENTS = 130, PATIENCE_S = 10 };
    static const char head[] = "POST / HTTP/1.1\r\nContent-Length: 100000\r\n\r\n";
    GSocketListener *listener = G_SOCKET_LISTENER(world->server->service);
    guint16 port = g_socket_listener_add_any_inet_port(listener, NULL, NULL);
    g_autoptr(GSocketClient) maker = g_socket_client_new();
    g_autoptr(GPtrArray) clients = g_ptr_array_new_with_free_func(g_object_unref);
    g_autofree char *half = g_strnfill(50000, 'x');
    g_autofree char *text = g_strconcat(head, half, NULL);
    gint64 end_us = g_get_monotonic_time() + PATIENCE_S * G_USEC_PER_SEC;

    g_socket_client_set_enable_proxy(maker, FALSE);
    for (int i = 0; i < CLIENTS; i++) {
        GSocketConnection *client =
            g_socket_client_connect_to_host(maker, "127.0.0.1", port, NULL, NULL);
        g_assert_true(g_output_stream_write_all(g_io_stream_get_output_stream(G_IO_STREAM(client)),
                                                text, strlen(text), NULL, NULL, NULL));
        g_ptr_array_add(clients, client);
    }
    while (!is_readable(clients->pdata[0]) && g_get_monotonic_time() < end_us) {
        g_main_context_iteration(NULL, FALSE);
    }
    g_assert_true(is_readable(clients->pdata[0]));
    g_assert_false(is_readable(clients->pdata[CLIENTS - 1]));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/server/answers", World, NULL, world_open, test_answers, world_close);
    g_test_add("/server/events", World, NULL, world_open, test_events, world_close);
    g_test_add_func("/stream/too-slow", test_too_slow);
    g_test_add("/server/dropped-elsewhere", World, NULL, world_open, test_dropped_elsewhere,
               world_close);
    g_test_add("/server/long-bodies", World, NULL, world_open, test_long_bodies, world_close);
    g_test_add_func("/splice", test_splice);
    g_test_add_func("/splice/good-bye", test_splice_good_bye);
    g_test_add_func("/splice/flood", test_splice_flood);
    g_test_add_func("/dates", test_dates);
    g_test_add_func("/server/upload-of-nobody", test_upload_of_nobody);
    return g_test_run();
}
