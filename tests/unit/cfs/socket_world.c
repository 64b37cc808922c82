#include "socket_world.h"
#include <glib/gstdio.h>
#include <unistd.h>
#include "cfs/daemon/daemon.h"

typedef struct {
    char *folder;
    char *socket;
    CfsDaemon *daemon;
    GMainLoop *loop;
    GThread *thread;
    void (*body)(const char *socket);
} World;

static World *running; /* one test at a time */

static CfsDaemon *
start_daemon(World *world)
{
    g_autoptr(GError) error = NULL;
    CfsDaemonSetup setup = { .host = { .folder = world->folder }, .socket = world->socket };
    CfsDaemon *daemon = cfs_daemon_new(&setup, &error);

    g_assert_no_error(error);
    return daemon;
}

static gboolean
on_quit(gpointer data)
{
    g_main_loop_quit(data);
    return G_SOURCE_REMOVE;
}

static gpointer
body_thread(gpointer data)
{
    World *world = data;

    world->body(world->socket);
    g_idle_add(on_quit, world->loop);
    return NULL;
}

static void
remove_tree(const char *folder)
{
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(folder, name, NULL);
        if (g_file_test(path, G_FILE_TEST_IS_DIR)) {
            remove_tree(path);
        }
        unlink(path);
    }
    rmdir(folder);
}

static void
run(gconstpointer body)
{
    World world = { .body = (void (*)(const char *))body };

    world.folder = g_dir_make_tmp("quorate-socket-XXXXXX", NULL);
    world.socket = g_build_filename(world.folder, "run", "cfs.sock", NULL);
    g_chmod(world.folder, 0755);
    world.daemon = start_daemon(&world);
    world.loop = g_main_loop_new(NULL, FALSE);
    running = &world;
    world.thread = g_thread_new("client", body_thread, &world);
    g_main_loop_run(world.loop);
    g_thread_join(world.thread);
    cfs_daemon_free(world.daemon);
    g_main_loop_unref(world.loop);
    remove_tree(world.folder);
    g_free(world.folder);
    g_free(world.socket);
}

void
socket_test(const char *name, void (*body)(const char *socket))
{
    g_autofree char *path = g_strconcat("/cfs/", name, NULL);

    g_test_add_data_func(path, body, run);
}

CfsClient *
socket_connect(const char *socket)
{
    g_autoptr(GError) error = NULL;
    CfsClient *client = cfs_client_connect_path(socket, "test", &error);

    g_assert_no_error(error);
    return client;
}

static gboolean
do_restart(gpointer data)
{
    cfs_daemon_free(running->daemon);
    running->daemon = start_daemon(running);
    return G_SOURCE_REMOVE;
}

void
socket_restart_daemon(void)
{
    g_idle_add(do_restart, NULL);
}
