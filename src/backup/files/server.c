#include "backup/files/server.h"
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "backup/files/channel.h"
#include "backup/files/tree.h"
#include "sys/clock.h"

constexpr int CLIENTS_MAX = 64;
constexpr int CLIENT_TIMEOUT_S = 600;
constexpr int64_t STALL_MS = 900000; /* of the start, and of one call of the appliance */
constexpr int64_t REPLACEABLE_AFTER_MS = 10000;
constexpr int CHECK_MS = 1000;

typedef struct {
    int control;
    const char *disks;

    GMutex lock; /* for the next members */
    GCond started;
    Appliance *appliance;
    GError *failure; /* of the start */
    GError *read_failure;
    int listener, clients;
    int64_t used_ms;
    bool is_closed;

    GMutex list_lock; /* for the last list, which a client gets when it retries after a timeout */
    char *listed_path;
    GBytes *list;
} Server;

typedef struct {
    Server *server;
    int fd;
} Client;

/* With the lock held. Clients that have connected already are still served. */
static void
close_server(Server *server)
{
    server->is_closed = true;
    shutdown(server->listener, SHUT_RD);
}

/* The appliance reports only EIO for a backup that cannot be read, and remembers that. */
static void
explain(Server *server, GError **error)
{
    bool has_crashed = server->appliance != nullptr && !appliance_responds(server->appliance);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->lock);
    g_autoptr(GError) cause = g_steal_pointer(error);

    if (server->read_failure == nullptr
        && poll(&(struct pollfd){ server->control, POLLIN, 0 }, 1, 0) > 0) {
        g_autoptr(JsonNode) none = channel_receive_json(server->control, &server->read_failure);
    }
    if (has_crashed) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "the appliance of libguestfs has crashed");
    } else if (server->read_failure != nullptr) {
        q_wrap_error(error, cause, Q_ERROR_IO, "%s; %s", cause->message,
                     server->read_failure->message);
    } else {
        q_propagate_error(error, &cause);
    }
    if (has_crashed || server->read_failure != nullptr) {
        close_server(server);
    }
}

static Appliance *
start_appliance(Server *server, GError **error)
{
    g_autoptr(JsonNode) message = channel_receive_json(server->control, error);

    if (message == nullptr) {
        return nullptr;
    }
    g_auto(GStrv) exports =
        g_strsplit(q_json_string(json_node_get_object(message), "exports", ""), " ", -1);
    Appliance *appliance = appliance_start(server->disks, exports, error);
    if (appliance == nullptr) {
        explain(server, error);
    }
    return appliance;
}

static gpointer
start(gpointer data)
{
    Server *server = data;
    GError *failure = nullptr;
    Appliance *appliance = start_appliance(server, &failure);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->lock);

    server->appliance = appliance;
    server->failure = failure;
    server->used_ms = q_clock_mono_ms();
    g_cond_broadcast(&server->started);
    return nullptr;
}

static bool
has_left(int fd)
{
    return poll(&(struct pollfd){ fd, POLLRDHUP, 0 }, 1, 0) > 0;
}

/* A failed start is kept until a client has received it. */
static bool
await_start(Server *server, int fd, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->lock);

    while (server->appliance == nullptr && server->failure == nullptr && !has_left(fd)) {
        g_cond_wait_until(&server->started, &server->lock,
                          g_get_monotonic_time() + CHECK_MS * G_TIME_SPAN_MILLISECOND);
    }
    if (has_left(fd)) {
        return q_set_error(error, Q_ERROR_TIMEOUT, "the client has left");
    }
    if (server->failure != nullptr) {
        g_propagate_error(error, g_error_copy(server->failure));
        close_server(server);
    }
    return server->failure == nullptr;
}

static GBytes *
list(Server *server, const char *path, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->list_lock);

    if (server->list == nullptr || strcmp(path, server->listed_path) != 0) {
        g_clear_pointer(&server->list, g_bytes_unref);
        g_free(server->listed_path);
        server->listed_path = g_strdup(path);
        server->list = file_tree_list(server->appliance, path, error);
    }
    return server->list != nullptr ? g_bytes_ref(server->list) : nullptr;
}

static bool
respond(Server *server, int fd, JsonObject *request, GError **error)
{
    size_t length;
    g_autofree guchar *bytes = g_base64_decode(q_json_string(request, "path", ""), &length);
    g_autofree char *path = g_strndup((const char *)bytes, length);

    if (strcmp(q_json_string(request, "operation", ""), "download") == 0) {
        return file_tree_download(server->appliance, path, q_json_bool(request, "tar", false), fd,
                                  error);
    }
    g_autoptr(GBytes) rows = list(server, path, error);
    return rows != nullptr
           && channel_send(fd, CHANNEL_JSON, g_bytes_get_data(rows, nullptr),
                           g_bytes_get_size(rows), error);
}

static void
quit_if_unused(Server *server, int fd)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->lock);

    if (server->clients == 1 && (server->appliance != nullptr || server->failure != nullptr)
        && q_clock_mono_ms() - server->used_ms >= REPLACEABLE_AFTER_MS) {
        close_server(server);
        channel_send(fd, CHANNEL_END, nullptr, 0, nullptr);
    }
}

static gpointer
serve(gpointer data)
{
    g_autofree Client *client = data;
    Server *server = client->server;
    g_autoptr(GError) error = nullptr;
    g_autoptr(JsonNode) node = channel_receive_json(client->fd, nullptr);
    JsonObject *request = node != nullptr ? json_node_get_object(node) : nullptr;
    bool is_use =
        request != nullptr && strcmp(q_json_string(request, "operation", ""), "quit") != 0;

    if (request != nullptr && !is_use) {
        quit_if_unused(server, client->fd);
    } else if (is_use && await_start(server, client->fd, &error)
               && !respond(server, client->fd, request, &error)) {
        explain(server, &error);
    }
    if (error != nullptr) {
        channel_send_error(client->fd, error);
    }
    close(client->fd);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server->lock);
    server->clients--;
    server->used_ms = is_use ? q_clock_mono_ms() : server->used_ms;
    return nullptr;
}

/* With the lock held. Returns: whether a client was waiting */
static bool
accept_client(Server *server)
{
    Client client = { server, server->clients < CLIENTS_MAX
                                  ? accept4(server->listener, nullptr, nullptr, SOCK_CLOEXEC)
                                  : -1 };

    if (client.fd >= 0) {
        server->clients++;
        channel_set_timeout(client.fd, CLIENT_TIMEOUT_S);
        g_thread_unref(g_thread_new("client", serve, g_memdup2(&client, sizeof client)));
    }
    return client.fd >= 0;
}

void
file_server_run(int listener, int control, const char *disks)
{
    static Server server; /* threads use it until the process exits */
    int64_t begun_ms = q_clock_mono_ms();

    server = (Server){ control, disks, .listener = listener };
    g_thread_unref(g_thread_new("start", start, &server));
    for (bool may_accept = true;;) {
        poll(&(struct pollfd){ listener, POLLIN, 0 }, may_accept, may_accept ? CHECK_MS : 100);
        g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server.lock);
        bool is_starting = server.appliance == nullptr && server.failure == nullptr;
        int64_t busy_ms = is_starting                 ? q_clock_mono_ms() - begun_ms
                          : server.failure == nullptr ? appliance_busy_ms(server.appliance)
                                                      : 0;

        while (accept_client(&server)) {
        }
        if (busy_ms > STALL_MS || (server.is_closed && server.clients == 0)) {
            return;
        }
        if (!is_starting && server.clients == 0
            && q_clock_mono_ms() - server.used_ms > FILE_SERVER_IDLE_S * 1000) {
            close_server(&server);
        }
        may_accept = !server.is_closed && server.clients < CLIENTS_MAX;
    }
}
