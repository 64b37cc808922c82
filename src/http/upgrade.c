#include "http/upgrade.h"
#include <fcntl.h>
#include <string.h>
#include "cluster/tunnel_bypass.h"
#include "sys/log.h"

bool
http_wants_tunnel(const HttpRequest *request)
{
    const char *protocol = http_request_header(request, "Upgrade");

    return protocol != NULL && strcmp(protocol, HTTP_TUNNEL_PROTOCOL) == 0;
}

static void
on_ended(GObject *source, GAsyncResult *result, gpointer data)
{
    g_autoptr(GError) error = NULL;

    g_subprocess_wait_finish(G_SUBPROCESS(source), result, &error);
}

void
http_tunnel_serve(HttpRequest *request, const char *path, const char *member)
{
    static const char welcome[] = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"
                                  "Upgrade: " HTTP_TUNNEL_PROTOCOL "\r\n" TUNNEL_BYPASS_LINE "\r\n";
    g_autoptr(GSubprocessLauncher) launcher = g_subprocess_launcher_new(G_SUBPROCESS_FLAGS_NONE);
    g_autoptr(GByteArray) unread = NULL; /* nothing: the other side waits for our word */
    g_autoptr(GIOStream) stream = http_request_take(request, &unread);
    int fd = g_socket_get_fd(g_socket_connection_get_socket(G_SOCKET_CONNECTION(stream)));
    g_autoptr(GError) cause = NULL;

    g_output_stream_write_all(g_io_stream_get_output_stream(stream), welcome, strlen(welcome), NULL,
                              NULL, NULL);
    /* The child waits for its bytes; GLib had made the socket non-blocking. */
    fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_NONBLOCK);
    g_subprocess_launcher_take_stdin_fd(launcher, fcntl(fd, F_DUPFD_CLOEXEC, 3));
    g_subprocess_launcher_take_stdout_fd(launcher, fcntl(fd, F_DUPFD_CLOEXEC, 3));
    g_autoptr(GSubprocess) child = g_subprocess_launcher_spawn(
        launcher, &cause, "quorate", "stream", path, member, TUNNEL_BYPASS_ARGUMENT, NULL);
    if (child == NULL) {
        q_warn("cannot serve a tunnel from node '%s': %s", member, cause->message);
        return;
    }
    g_subprocess_wait_async(child, NULL, on_ended, NULL);
}
