#include <string.h>
#include "cfs/daemon/daemon.h"
#include "cfs/daemon/propagate.h"

static void
on_outcome(const CfsOutcome *outcome, gpointer data)
{
    *(int *)data = cfs_outcome_errno(outcome);
}

/* Returns before the daemon has heard that the copy to the host is finished. */
static void
write_corosync_conf(CfsDaemon *daemon, const char *text)
{
    g_autoptr(GBytes) bytes = g_bytes_new(text, strlen(text));
    Update *update = update_new();
    int errnum = -1;

    update_write(update, "corosync.conf", bytes);
    cfs_host_update(daemon->host, update, on_outcome, &errnum, NULL);
    while (errnum == -1) {
        g_main_context_iteration(NULL, TRUE);
    }
    g_assert_cmpint(errnum, ==, 0);
    cfs_propagate_look(daemon->propagate);
}

static gboolean
assert_socket_exists(gpointer path)
{
    g_assert_true(g_file_test(path, G_FILE_TEST_EXISTS));
    return G_SOURCE_CONTINUE;
}

/* Waiting for the copy runs the main loop, whose callbacks need every part of the daemon. */
static void
test_stop_during_copy(void)
{
    static const char text[] =
        "totem {\n  cluster_name: test\n  config_version: 1\n  version: 2\n}\n";
    g_autofree char *folder = g_dir_make_tmp("quorate-daemon-XXXXXX", NULL);
    g_autofree char *socket = g_build_filename(folder, "run", "cfs.sock", NULL);
    g_autofree char *conf_path = g_build_filename(folder, "corosync.conf", NULL);
    g_autofree char *copy = NULL;
    g_autoptr(GError) error = NULL;
    CfsDaemonSetup setup = { .host = { .folder = folder },
                             .socket = socket,
                             .conf_path = conf_path };
    CfsDaemon *daemon = cfs_daemon_new(&setup, &error);

    g_assert_no_error(error);
    write_corosync_conf(daemon, text);
    guint check = g_timeout_add(0, assert_socket_exists, socket);
    cfs_daemon_free(daemon);
    g_source_remove(check);

    g_assert_true(g_file_get_contents(conf_path, &copy, NULL, NULL));
    g_assert_cmpstr(copy, ==, text);
    const char *argv[] = { "rm", "-r", folder, NULL };
    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                               NULL, NULL, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/daemon/stop-during-copy", test_stop_during_copy);
    return g_test_run();
}
