#include <gio/gio.h>
#include <sys/socket.h>
#include "replication/wire/stream.h"

static GIOStream *
stream_on(int fd)
{
    g_autoptr(GSocket) socket = g_socket_new_from_fd(fd, NULL);

    return G_IO_STREAM(g_socket_connection_factory_create_connection(socket));
}

/* The other node need not wait until whoever was cancelled comes back to the stream. */
static void
test_cancelled(void)
{
    int fds[2];
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    g_autoptr(GError) error = NULL;
    g_auto(ReplicationMessage) message = { 0 };

    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), ==, 0);
    g_autoptr(ReplicationStream) here = replication_stream_of(stream_on(fds[0]));
    g_autoptr(ReplicationStream) there = replication_stream_of(stream_on(fds[1]));
    replication_stream_cancel_by(here, cancel);
    g_assert_true(replication_send(here, REPLICATION_ZERO, 0, 0, 4096, NULL, &error));
    g_assert_no_error(error);
    g_assert_true(replication_receive(there, &message, &error));
    g_assert_no_error(error);
    g_cancellable_cancel(cancel);
    g_assert_false(replication_receive(there, &message, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNREACHABLE);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/stream/cancelled", test_cancelled);
    return g_test_run();
}
