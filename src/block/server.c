#include "block/server.h"
#include <unistd.h>
#include "block/libnbd_loader.h"

/* setpriv sets the signal too late if this process has already died. */
#define CHECK_PARENT "[ \"$PPID\" = \"$0\" ] && exec \"$@\""

typedef enum { SERVER_STARTING, SERVER_RUNNING, SERVER_CLOSED } ServerState;

struct BlockServer {
    struct nbd_handle *nbd;
    GStrv argv;
    GThread *parent;

    GMutex mutex;
    GCond changed;
    ServerState state;
    char *failure; /* (nullable) */
};

static void
set_state(BlockServer *server, ServerState state)
{
    g_mutex_lock(&server->mutex);
    server->state = state;
    g_cond_broadcast(&server->changed);
    g_mutex_unlock(&server->mutex);
}

static void
wait_for_state(BlockServer *server, ServerState state)
{
    g_mutex_lock(&server->mutex);
    while (server->state != state) {
        g_cond_wait(&server->changed, &server->mutex);
    }
    g_mutex_unlock(&server->mutex);
}

/* The kernel signals a child when the thread that started it ends, and an image can outlive the
 * thread that opened it. So each server has a parent thread of its own. */
static gpointer
run_parent(gpointer data)
{
    BlockServer *server = data;

    if (libnbd.connect_systemd_socket_activation(server->nbd, server->argv) != 0) {
        server->failure = g_strdup(libnbd.get_error());
    }
    set_state(server, SERVER_RUNNING);
    wait_for_state(server, SERVER_CLOSED);
    return NULL;
}

BlockServer *
block_server_connect(struct nbd_handle *nbd, const char *const *argv, const char *what,
                     GError **error)
{
    BlockServer *server = g_new0(BlockServer, 1);
    g_autoptr(GStrvBuilder) command = g_strv_builder_new();
    g_autofree char *pid = g_strdup_printf("%d", getpid());

    g_strv_builder_add_many(command, "setpriv", "--pdeathsig", "TERM", "/bin/sh", "-c",
                            CHECK_PARENT, pid, NULL);
    g_strv_builder_addv(command, (const char **)argv);
    server->nbd = nbd;
    server->argv = g_strv_builder_end(command);
    g_mutex_init(&server->mutex);
    g_cond_init(&server->changed);
    server->parent = g_thread_new("qemu-nbd", run_parent, server);
    wait_for_state(server, SERVER_RUNNING);
    if (server->failure != NULL) {
        q_set_error(error, Q_ERROR_IO, "%s: %s", what, server->failure);
        g_clear_pointer(&server, block_server_free);
    }
    return server;
}

void
block_server_free(BlockServer *server)
{
    if (server == NULL) {
        return;
    }
    set_state(server, SERVER_CLOSED);
    g_thread_join(server->parent);
    g_mutex_clear(&server->mutex);
    g_cond_clear(&server->changed);
    g_strfreev(server->argv);
    g_free(server->failure);
    g_free(server);
}
