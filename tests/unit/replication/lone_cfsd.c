#include <glib-unix.h>
#include <unistd.h>
#include "cfs/daemon/daemon.h"
#include "sys/paths.h"

/* cfsd of one node, without mount and Corosync, for a test that has a place of its own (place.h).
 * It writes one byte when it serves, and ends with its standard input. */

static gboolean
quit(int fd, GIOCondition condition, gpointer loop)
{
    g_main_loop_quit(loop);
    return G_SOURCE_REMOVE;
}

int
main(void)
{
    CfsDaemonSetup setup = { .host = { .folder = Q_DB_DIR }, .socket = Q_CFS_SOCKET };
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsDaemon) daemon = cfs_daemon_new(&setup, &error);
    g_autoptr(GMainLoop) loop = g_main_loop_new(NULL, FALSE);

    g_assert_no_error(error);
    g_assert_nonnull(daemon);
    g_assert_cmpint(write(STDOUT_FILENO, "\n", 1), ==, 1);
    g_unix_fd_add(STDIN_FILENO, G_IO_HUP, quit, loop);
    g_main_loop_run(loop);
    return 0;
}
