#include "block/server.h"
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#include "block/libnbd_loader.h"
#include "sys/fd.h"

/* qemu-nbd takes a listening socket by systemd's protocol. Source: sd_listen_fds(3). */
#define PID_DIGITS "0000000000"
enum { LISTEN_FD = 3 };

typedef enum { SERVER_STARTING, SERVER_RUNNING, SERVER_CLOSED } ServerState;

struct BlockServer {
    GThread *parent;
    GPid pid; /* 0: it has not started */

    /* Until it runs: */
    const char *const *argv;
    const QSandbox *sandbox; /* (nullable) */
    int listener;
    pid_t own_pid;
    char *pid_digits; /* in the child's environment */
    GError *failure;

    GMutex mutex;
    GCond changed;
    ServerState state;
};

/* The last servers that have been reaped. A process has a few for each disk of one VM. */
static struct {
    GMutex mutex;
    pid_t pids[256];
    size_t count;
} ended;

static void
note_ended(pid_t pid)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&ended.mutex);

    ended.pids[ended.count++ % G_N_ELEMENTS(ended.pids)] = pid;
}

bool
block_server_has_ended(pid_t pid)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&ended.mutex);

    for (size_t i = 0; i < MIN(ended.count, G_N_ELEMENTS(ended.pids)); i++) {
        if (ended.pids[i] == pid) {
            return true;
        }
    }
    return false;
}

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

/* Between fork and exec. The signal is set too late if the parent has already died. */
static void
set_up_child(gpointer data)
{
    BlockServer *server = data;
    pid_t rest = getpid();

    for (size_t i = strlen(PID_DIGITS); i-- > 0; rest /= 10) {
        server->pid_digits[i] = (char)('0' + rest % 10);
    }
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != server->own_pid) {
        _exit(1);
    }
}

static void
spawn(BlockServer *server)
{
    g_auto(GStrv) env = g_environ_setenv(g_environ_setenv(g_get_environ(), "LISTEN_FDS", "1", TRUE),
                                         "LISTEN_PID", PID_DIGITS, TRUE);
    const int target = LISTEN_FD;

    server->pid_digits = (char *)g_environ_getenv(env, "LISTEN_PID");
    g_spawn_async_with_pipes_and_fds(NULL, server->argv, (const char *const *)env,
                                     G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_SEARCH_PATH, set_up_child,
                                     server, -1, -1, -1, &server->listener, &target, 1,
                                     &server->pid, NULL, NULL, NULL, &server->failure);
}

/* The kernel signals a child when the thread that started it ends, and an image can outlive the
 * thread that opened it. So each server has a parent thread of its own. */
static gpointer
run_parent(gpointer data)
{
    BlockServer *server = data;

    if (server->sandbox == NULL
        || q_sandbox_enter(server->sandbox, server->argv[0], &server->failure)) {
        spawn(server);
    }
    set_state(server, SERVER_RUNNING);
    wait_for_state(server, SERVER_CLOSED);
    return NULL;
}

/* @listener: (out): has no name any more, and no other client. Returns: the client's end, or -1 */
static int
connect_privately(int *listener, GError **error)
{
    g_autofree char *directory = g_dir_make_tmp("quorate-nbd-XXXXXX", error);
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    if (directory == NULL) {
        return -1;
    }
    g_snprintf(address.sun_path, sizeof address.sun_path, "%s/nbd", directory);
    *listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int fd = *listener >= 0 && bind(*listener, (struct sockaddr *)&address, sizeof address) == 0
                     && listen(*listener, 1) == 0
                 ? q_unix_connect(address.sun_path, SOCK_STREAM)
                 : -1;
    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot create a socket for qemu-nbd");
    }
    unlink(address.sun_path);
    rmdir(directory);
    return fd;
}

BlockServer *
block_server_connect(struct nbd_handle *nbd, const char *const *argv, const QSandbox *sandbox,
                     const char *what, GError **error)
{
    BlockServer *server = g_new(BlockServer, 1);

    *server =
        (BlockServer){ .argv = argv, .sandbox = sandbox, .listener = -1, .own_pid = getpid() };
    g_mutex_init(&server->mutex);
    g_cond_init(&server->changed);
    int fd = connect_privately(&server->listener, &server->failure);
    if (fd >= 0) {
        server->parent = g_thread_new("qemu-nbd", run_parent, server);
        wait_for_state(server, SERVER_RUNNING);
    }
    if (server->listener >= 0) {
        close(server->listener);
    }
    if (server->failure == NULL && libnbd.connect_socket(nbd, fd) == 0) {
        return server;
    }
    if (server->failure == NULL) {
        q_set_error(error, Q_ERROR_IO, "%s: %s", what, libnbd.get_error());
    } else {
        q_wrap_error(error, server->failure, Q_ERROR_IO, "%s: %s", what, server->failure->message);
    }
    if (server->failure != NULL && fd >= 0) {
        close(fd); /* libnbd has not taken it */
    }
    block_server_free(server);
    return NULL;
}

void
block_server_free(BlockServer *server)
{
    if (server == NULL) {
        return;
    }
    if (server->pid > 0) {
        note_ended(server->pid);
        kill(server->pid, SIGTERM);
        while (waitpid(server->pid, NULL, 0) < 0 && errno == EINTR) {
        }
    }
    if (server->parent != NULL) {
        set_state(server, SERVER_CLOSED);
        g_thread_join(server->parent);
    }
    g_mutex_clear(&server->mutex);
    g_cond_clear(&server->changed);
    g_clear_error(&server->failure);
    g_free(server);
}
