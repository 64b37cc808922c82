#include <errno.h>
#include <gio/gunixsocketaddress.h>
#include <grp.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "http/server_priv.h"
#include "sys/fd.h"
#include "sys/tcp.h"

enum {
    CONNECTIONS_MAX = 4000,
    PER_ADDRESS_MAX = 2000, /* many people may come by one proxy */
    BACKLOG = 500,
    TLS_HANDSHAKE_BYTE = 0x16,
};

/* ------------------------------------------------------------------ new connections */

static bool
may_enter(const HttpConnection *connection, GTlsCertificate *certificate)
{
    const HttpServer *server = connection->server;

    return server->gate == NULL || server->gate(connection->peer, certificate, server->gate_data);
}

static void
on_handshake(GObject *source, GAsyncResult *result, gpointer data)
{
    HttpConnection *connection = data;

    GTlsConnection *tls = G_TLS_CONNECTION(source);
    if (!g_tls_connection_handshake_finish(tls, result, NULL)
        || !may_enter(connection, g_tls_connection_get_peer_certificate(tls))) {
        http_connection_end(connection);
        return;
    }
    http_connection_next(connection);
}

static gboolean
on_client_certificate(GTlsConnection *tls, GTlsCertificate *certificate, GTlsCertificateFlags flags,
                      gpointer data)
{
    return TRUE; /* what it is worth is judged where something depends on it */
}

static void
start_tls(HttpConnection *connection)
{
    static const char *const protocols[] = { "http/1.1", NULL };
    GType type = g_tls_backend_get_server_connection_type(g_tls_backend_get_default());
    /* With a database of its own, for else each connection reads all authorities of this machine:
     * 15 ms and 2 MiB. */
    GIOStream *tls = g_initable_new(type, NULL, NULL, "base-io-stream", connection->raw,
                                    "certificate", connection->server->certificate, "database",
                                    connection->server->authorities, NULL);

    if (tls == NULL) {
        http_connection_end(connection);
        return;
    }
    g_object_set(tls, "authentication-mode", G_TLS_AUTHENTICATION_REQUESTED, NULL);
    g_tls_connection_set_advertised_protocols(G_TLS_CONNECTION(tls), protocols);
    g_tls_connection_set_require_close_notify(G_TLS_CONNECTION(tls), FALSE);
    g_signal_connect(tls, "accept-certificate", G_CALLBACK(on_client_certificate), NULL);
    g_object_unref(connection->stream);
    connection->stream = tls;
    g_tls_connection_handshake_async(G_TLS_CONNECTION(tls), G_PRIORITY_DEFAULT, NULL, on_handshake,
                                     connection);
}

/* The first byte tells TLS from plain text. */
static gboolean
on_first_byte(GSocket *socket, GIOCondition condition, gpointer data)
{
    HttpConnection *connection = data;
    unsigned char first;
    ssize_t got = recv(g_socket_get_fd(socket), &first, 1, MSG_PEEK | MSG_DONTWAIT);

    if (got != 1 || (first == TLS_HANDSHAKE_BYTE && connection->server->certificate == NULL)) {
        http_connection_end(connection);
    } else if (first == TLS_HANDSHAKE_BYTE) {
        start_tls(connection);
    } else if (!may_enter(connection, NULL)) {
        http_connection_end(connection);
    } else {
        connection->is_plain = true;
        http_connection_next(connection);
    }
    return G_SOURCE_REMOVE;
}

static char *
peer_text(GSocketConnection *raw)
{
    g_autoptr(GSocketAddress) address = g_socket_connection_get_remote_address(raw, NULL);

    if (address == NULL || !G_IS_INET_SOCKET_ADDRESS(address)) {
        return g_strdup("");
    }
    GInetAddress *ip = g_inet_socket_address_get_address(G_INET_SOCKET_ADDRESS(address));
    g_autofree char *text = g_inet_address_to_string(ip);
    return g_strdup(g_str_has_prefix(text, "::ffff:") ? text + strlen("::ffff:") : text);
}

/* When there are too many, whoever has been silent for longest makes room: so those who only hold
 * connections open hold up themselves. */
static bool
make_room(HttpServer *server, const char *peer)
{
    bool crowded_peer =
        GPOINTER_TO_UINT(g_hash_table_lookup(server->by_address, peer)) > PER_ADDRESS_MAX;

    if (server->connections <= CONNECTIONS_MAX && !crowded_peer) {
        return true;
    }
    for (GList *link = server->idle.head; link != NULL; link = link->next) {
        HttpConnection *idle = link->data;
        if (!crowded_peer || strcmp(idle->peer, peer) == 0) {
            http_connection_leave_idle(idle);
            g_socket_shutdown(g_socket_connection_get_socket(idle->raw), TRUE, TRUE, NULL);
            return true;
        }
    }
    return false;
}

static gboolean
on_incoming(GSocketService *service, GSocketConnection *raw, GObject *source, gpointer data)
{
    HttpServer *server = data;
    GSocket *socket = g_socket_connection_get_socket(raw);
    HttpConnection *connection = g_new0(HttpConnection, 1);

    connection->server = server;
    connection->raw = g_object_ref(raw);
    connection->stream = G_IO_STREAM(g_object_ref(raw));
    connection->peer = peer_text(raw);
    connection->input = g_byte_array_new();
    connection->is_unix = g_socket_get_family(socket) == G_SOCKET_FAMILY_UNIX;
    http_connection_count(server, connection->peer, 1);
    if (!connection->is_unix && !make_room(server, connection->peer)) {
        http_connection_end(connection);
        return TRUE;
    }
    if (connection->is_unix) {
        g_autoptr(GCredentials) who = g_socket_get_credentials(socket, NULL);
        connection->uid = who != NULL ? g_credentials_get_unix_user(who, NULL) : (uid_t)-1;
        connection->has_uid = connection->uid != (uid_t)-1;
        http_connection_next(connection);
        return TRUE;
    }
    q_tcp_prepare(socket);
    http_connection_enter_idle(connection);
    http_connection_turn(connection, HTTP_TURN_S);
    g_autoptr(GSource) waiting = g_socket_create_source(socket, G_IO_IN | G_IO_HUP, NULL);
    g_source_set_callback(waiting, G_SOURCE_FUNC(on_first_byte), connection, NULL);
    g_source_attach(waiting, NULL);
    return TRUE;
}

/* ------------------------------------------------------------------ the server */

HttpServer *
http_server_new(HttpHandler handler, gpointer data)
{
    q_raise_file_limit();
    HttpServer *server = g_new0(HttpServer, 1);

    server->handler = handler;
    server->data = data;
    server->by_address = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_queue_init(&server->idle);
    server->service = g_socket_service_new();
    g_socket_listener_set_backlog(G_SOCKET_LISTENER(server->service), BACKLOG);
    g_signal_connect(server->service, "incoming", G_CALLBACK(on_incoming), server);
    return server;
}

void
http_server_stop(HttpServer *server)
{
    g_socket_service_stop(server->service);
    g_socket_listener_close(G_SOCKET_LISTENER(server->service));
}

void
http_server_set_gate(HttpServer *server, HttpGate gate, gpointer data)
{
    server->gate = gate;
    server->gate_data = data;
}

static bool
listen_on_address(HttpServer *server, const char *text, guint16 port, GError **error)
{
    g_autoptr(GSocketAddress) address = g_inet_socket_address_new_from_string(text, port);
    g_autoptr(GError) cause = NULL;

    if (address == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "cannot listen on '%s': invalid address", text);
    }
    return g_socket_listener_add_address(G_SOCKET_LISTENER(server->service), address,
                                         G_SOCKET_TYPE_STREAM, G_SOCKET_PROTOCOL_TCP, NULL, NULL,
                                         &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot listen on %s, port %u: %s", text, port,
                           cause->message);
}

bool
http_server_listen_tls(HttpServer *server, const char *address, guint16 port, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (address != NULL) {
        return listen_on_address(server, address, port, error);
    }

    /* [::] takes IPv4 too; where there is no IPv6, this listens on IPv4 alone. */
    if (!g_socket_listener_add_inet_port(G_SOCKET_LISTENER(server->service), port, NULL, &cause)) {
        return q_wrap_error(error, cause, Q_ERROR_IO, "cannot listen on port %u: %s", port,
                            cause->message);
    }
    return true;
}

void
http_server_set_certificate(HttpServer *server, GTlsCertificate *certificate)
{
    g_set_object(&server->certificate, certificate);
    if (server->authorities == NULL) {
        server->authorities = g_tls_file_database_new("/dev/null", NULL);
    }
}

bool
http_server_listen_unix(HttpServer *server, const char *path, GError **error)
{
    g_autoptr(GSocketAddress) address = g_unix_socket_address_new(path);
    g_autoptr(GError) cause = NULL;
    struct group *group = getgrnam("www-data");

    unlink(path);
    mode_t before = umask(0117);
    bool ok = g_socket_listener_add_address(G_SOCKET_LISTENER(server->service), address,
                                            G_SOCKET_TYPE_STREAM, G_SOCKET_PROTOCOL_DEFAULT, NULL,
                                            NULL, &cause);
    umask(before);
    if (!ok) {
        return q_wrap_error(error, cause, Q_ERROR_IO, "cannot listen on %s: %s", path,
                            cause->message);
    }
    if (group != NULL && chown(path, (uid_t)-1, group->gr_gid) != 0) {
        return q_set_error_errno(error, errno, "cannot give %s to group www-data", path);
    }
    return true;
}
