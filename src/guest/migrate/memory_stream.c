#include "guest/migrate/memory_stream.h"
#include <gio/gunixsocketaddress.h>
#include <glib-unix.h>
#include <unistd.h>
#include "guest/migrate/migrate.h"

enum { ACCEPT_S = 10 }; /* QEMU connects as soon as it is told to */

static const char tunnel_path[] = "/guest-memory/";

struct MemoryStream {
    char *path;
    GSocket *socket;
    GIOStream *tunnel;
    GCancellable *cancel;
    GThread *thread;
};

char *
memory_stream_path(uint32_t vmid)
{
    return g_strdup_printf("%s%u", tunnel_path, vmid);
}

/* ------------------------------------------------------------------ both ends */

static void
on_joined(GObject *source, GAsyncResult *result, gpointer over)
{
    g_io_stream_splice_finish(result, NULL); /* one side has hung up: that is how it ends */
    *(bool *)over = true;
}

/* Each reads what the other has written, until one ends. */
static void
join(GIOStream *one, GIOStream *other, GCancellable *cancel)
{
    GMainContext *context = g_main_context_new();
    bool over = false;

    g_main_context_push_thread_default(context);
    g_io_stream_splice_async(one, other,
                             G_IO_STREAM_SPLICE_CLOSE_STREAM1 | G_IO_STREAM_SPLICE_CLOSE_STREAM2,
                             G_PRIORITY_DEFAULT, cancel, on_joined, &over);
    while (!over) {
        g_main_context_iteration(context, TRUE);
    }
    g_main_context_pop_thread_default(context);
    g_main_context_unref(context);
}

/* ------------------------------------------------------------------ where the memory is */

static gpointer
carry(gpointer data)
{
    MemoryStream *stream = data;
    g_autoptr(GSocket) qemu = g_socket_accept(stream->socket, stream->cancel, NULL);

    if (qemu != NULL) {
        g_autoptr(GSocketConnection) connection =
            g_socket_connection_factory_create_connection(qemu);
        g_socket_set_timeout(qemu, 0);
        join(G_IO_STREAM(connection), stream->tunnel, stream->cancel);
    }
    return NULL;
}

MemoryStream *
memory_stream_new(uint32_t vmid, GIOStream *tunnel, GError **error)
{
    MemoryStream *stream = g_new0(MemoryStream, 1);
    g_autoptr(GError) failed = NULL;

    stream->tunnel = tunnel;
    stream->cancel = g_cancellable_new();
    stream->path = qmp_socket_path(vmid, MEMORY_SOCKET);
    stream->socket = g_socket_new(G_SOCKET_FAMILY_UNIX, G_SOCKET_TYPE_STREAM,
                                  G_SOCKET_PROTOCOL_DEFAULT, &failed);
    g_autoptr(GSocketAddress) address = g_unix_socket_address_new(stream->path);
    unlink(stream->path); /* of an earlier one */
    if (stream->socket == NULL || !g_socket_bind(stream->socket, address, FALSE, &failed)
        || !g_socket_listen(stream->socket, &failed)) {
        q_wrap_error(error, failed, Q_ERROR_IO, "%s: %s", stream->path, failed->message);
        memory_stream_free(stream);
        return NULL;
    }
    g_socket_set_timeout(stream->socket, ACCEPT_S);
    stream->thread = g_thread_new("memory", carry, stream);
    return stream;
}

void
memory_stream_free(MemoryStream *stream)
{
    if (stream == NULL) {
        return;
    }
    g_cancellable_cancel(stream->cancel);
    if (stream->thread != NULL) {
        g_thread_join(stream->thread);
    }
    unlink(stream->path);
    g_clear_object(&stream->socket);
    g_object_unref(stream->tunnel);
    g_object_unref(stream->cancel);
    g_free(stream->path);
    g_free(stream);
}

/* ------------------------------------------------------------------ where the guest runs */

/* Only the node that the guest has come from has anything to bring. */
static bool
is_expected(uint32_t vmid, const char *source)
{
    g_autoptr(JsonObject) state = guest_incoming_state(vmid);

    return state != NULL && g_strcmp0(q_json_string(state, "state", NULL), "recovering") == 0
           && g_strcmp0(q_json_string(state, "source", NULL), source) == 0;
}

int
memory_stream_main(const char *vmid, const char *source, GIOStream *tunnel)
{
    uint32_t number = (uint32_t)g_ascii_strtoull(vmid, NULL, 10);
    g_autofree char *path = qmp_socket_path(number, MEMORY_SOCKET);
    g_autoptr(GSocketAddress) address = g_unix_socket_address_new(path);
    g_autoptr(GSocketClient) client = g_socket_client_new();

    if (!is_expected(number, source)) {
        g_printerr("VM %s is not waiting for memory from node '%s'\n", vmid, source);
        return 1;
    }
    g_autoptr(GSocketConnection) qemu =
        g_socket_client_connect(client, G_SOCKET_CONNECTABLE(address), NULL, NULL);
    if (qemu == NULL) {
        g_printerr("VM %s: its QEMU does not accept the memory stream\n", vmid);
        return 1;
    }
    g_unix_set_fd_nonblocking(STDIN_FILENO, TRUE, NULL); /* @tunnel, unless it is bypassed */
    g_unix_set_fd_nonblocking(STDOUT_FILENO, TRUE, NULL);
    join(tunnel, G_IO_STREAM(qemu), NULL);
    return 0;
}
