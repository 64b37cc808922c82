#include "witness/server.h"
#include <errno.h>
#include <glib-unix.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "witness/desk.h"

enum {
    CALLS_MAX = 128,
    CALL_S = 10, /* from the connection to the end of the answer */
    QUESTION_MAX_BYTES = 64 * 1024,
    RECORD_MAX_BYTES = 16 * 1024,
};

struct WitnessServer {
    WitnessDesk *desk;
    int fd;
    guint listening;
    GPtrArray *calls; /* Call *, the oldest first */
};

/* One connection: handshake, question, answer. */
typedef struct {
    WitnessServer *server;
    struct in6_addr peer; /* of IPv4: mapped */
    int fd;
    gnutls_session_t session;
    bool established; /* the handshake is complete */
    GString *question;
    char *answer; /* NULL: the question is not all here */
    size_t sent;
    guint watch, deadline;
} Call;

typedef union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} Address;

/* ------------------------------------------------------------------ a call */

static void
call_free(gpointer data)
{
    Call *call = data;

    g_clear_handle_id(&call->watch, g_source_remove);
    g_clear_handle_id(&call->deadline, g_source_remove);
    witness_tls_end(call->session);
    close(call->fd);
    g_string_free(call->question, TRUE);
    g_free(call->answer);
    g_free(call);
}

/* After a GnuTLS call that failed with @rc: what it waits for; 0: the call is over. */
static GIOCondition
awaited(const Call *call, ssize_t rc)
{
    if (rc != GNUTLS_E_AGAIN && rc != GNUTLS_E_INTERRUPTED)
        return 0;
    return gnutls_record_get_direction(call->session) == 0 ? G_IO_IN : G_IO_OUT;
}

/* One record a turn; the first reads do the handshake. Returns: what it waits for; 0: it is over */
static GIOCondition
read_question(Call *call)
{
    char record[RECORD_MAX_BYTES];
    int rc = call->established ? 0 : gnutls_handshake(call->session);

    if (rc < 0)
        return awaited(call, rc);
    call->established = true;
    ssize_t got = gnutls_record_recv(call->session, record, sizeof record);
    if (got <= 0)
        return awaited(call, got);
    const char *end = memchr(record, '\n', (size_t)got);
    g_string_append_len(call->question, record, end != NULL ? end - record : got);
    if (call->question->len > QUESTION_MAX_BYTES)
        return 0;
    if (end == NULL)
        return G_IO_IN;
    call->answer = witness_desk_answer(call->server->desk, call->session, call->question->str,
                                       call->question->len);
    return G_IO_OUT;
}

static GIOCondition
write_answer(Call *call)
{
    ssize_t sent = gnutls_record_send(call->session, call->answer + call->sent,
                                      strlen(call->answer + call->sent));

    if (sent <= 0)
        return awaited(call, sent);
    call->sent += (size_t)sent;
    if (call->answer[call->sent] != '\0')
        return G_IO_OUT;
    gnutls_bye(call->session, GNUTLS_SHUT_WR);
    return 0;
}

static gboolean
on_ready(gint fd, GIOCondition condition, gpointer data)
{
    Call *call = data;

    GIOCondition next = call->answer == NULL ? read_question(call) : write_answer(call);
    call->watch = next != 0 ? g_unix_fd_add(fd, next, on_ready, call) : 0;
    if (next == 0)
        g_ptr_array_remove(call->server->calls, call);
    return G_SOURCE_REMOVE;
}

static gboolean
on_deadline(gpointer data)
{
    Call *call = data;

    call->deadline = 0;
    g_ptr_array_remove(call->server->calls, call);
    return G_SOURCE_REMOVE;
}

/* ------------------------------------------------------------------ who gets in */

static guint
calls_from(const WitnessServer *server, const struct in6_addr *peer)
{
    guint count = 0;

    for (guint i = 0; i < server->calls->len; i++)
        count += IN6_ARE_ADDR_EQUAL(&((Call *)server->calls->pdata[i])->peer, peer);
    return count;
}

/* The oldest call of the host that has the most goes: who floods pushes out only his own. */
static void
make_room(WitnessServer *server)
{
    guint most = 0, oldest = 0;

    for (guint i = 0; i < server->calls->len && most < server->calls->len - i; i++) {
        guint count = calls_from(server, &((Call *)server->calls->pdata[i])->peer);
        if (count > most) {
            most = count;
            oldest = i;
        }
    }
    g_ptr_array_remove_index(server->calls, oldest);
}

static struct in6_addr
host_of(const Address *address)
{
    if (address->any.sa_family == AF_INET6)
        return address->v6.sin6_addr;
    return (struct in6_addr){ .s6_addr32 = { 0, 0, htonl(0xffff), address->v4.sin_addr.s_addr } };
}

static gboolean
on_connection(gint listener, GIOCondition condition, gpointer data)
{
    WitnessServer *server = data;
    Address from = { 0 };
    socklen_t size = sizeof from;
    int fd = accept4(listener, &from.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (server->calls->len >= CALLS_MAX || (fd < 0 && errno == EMFILE && server->calls->len > 0))
        make_room(server);
    if (fd < 0)
        return G_SOURCE_CONTINUE;
    gnutls_session_t session = witness_desk_accept(server->desk, fd);
    if (session == NULL) {
        close(fd);
        return G_SOURCE_CONTINUE;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    Call *call = g_new0(Call, 1);
    *call = (Call){ .server = server,
                    .peer = host_of(&from),
                    .fd = fd,
                    .session = session,
                    .question = g_string_new(NULL),
                    .watch = g_unix_fd_add(fd, G_IO_IN, on_ready, call),
                    .deadline = g_timeout_add_seconds(CALL_S, on_deadline, call) };
    g_ptr_array_add(server->calls, call);
    return G_SOURCE_CONTINUE;
}

/* ------------------------------------------------------------------ life */

/* One socket for both families, where the host has IPv6. */
static bool
listen_on(WitnessServer *server, uint16_t port, GError **error)
{
    const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    Address address = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) } };

    server->fd = socket(AF_INET6, type, 0);
    if (server->fd >= 0) {
        setsockopt(server->fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
    } else {
        address = (Address){ .v4 = { .sin_family = AF_INET, .sin_port = htons(port) } };
        server->fd = socket(AF_INET, type, 0);
    }
    if (server->fd < 0
        || setsockopt(server->fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) != 0
        || bind(server->fd, &address.any, sizeof address) != 0
        || listen(server->fd, SOMAXCONN) != 0)
        return q_set_error_errno(error, errno, "cannot listen on port %u", port);
    server->listening = g_unix_fd_add(server->fd, G_IO_IN, on_connection, server);
    return true;
}

WitnessServer *
witness_server_new(const char *folder, uint16_t port, GError **error)
{
    g_autoptr(WitnessServer) server = g_new0(WitnessServer, 1);

    server->fd = -1;
    server->calls = g_ptr_array_new_with_free_func(call_free);
    server->desk = witness_desk_open(folder, error);
    if (server->desk == NULL || !listen_on(server, port, error))
        return NULL;
    return g_steal_pointer(&server);
}

void
witness_server_free(WitnessServer *server)
{
    if (server == NULL)
        return;
    g_clear_handle_id(&server->listening, g_source_remove);
    if (server->fd >= 0)
        close(server->fd);
    g_ptr_array_unref(server->calls);
    witness_desk_free(server->desk);
    g_free(server);
}
