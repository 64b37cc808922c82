#include <errno.h>
#include <gnutls/gnutls.h>
#include <string.h>
#include <sys/socket.h>
#include "cluster/peer_stream_priv.h"
#include "sys/tcp.h"

/*
 * GnuTLS works on memory buffers here, so that one system call carries many records, and no thread
 * waits for the socket while it holds the session. GIO's TLS makes several calls for each record.
 */

#define PRIORITY                                                                                   \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:-KX-ALL:+ECDHE-PSK:-CIPHER-ALL:+AES-128-GCM:+CHACHA20-POLY1305"
/* The name of the key, which the handshake authenticates, states what follows. */
#define ENCRYPTED "encrypted"
#define UNENCRYPTED "unencrypted"

enum { BATCH_BYTES = 256 * 1024, WELCOME = 'W' };

G_DECLARE_FINAL_TYPE(PeerStream, peer_stream, PEER, STREAM, GIOStream)
G_DECLARE_FINAL_TYPE(PeerInput, peer_input, PEER, INPUT, GInputStream)
G_DECLARE_FINAL_TYPE(PeerOutput, peer_output, PEER, OUTPUT, GOutputStream)

/* Counted by reference: the stream and its two directions share it. */
typedef struct {
    GSocket *socket;
    char *key;
    gnutls_psk_client_credentials_t client;
    gnutls_psk_server_credentials_t server;
    bool wants_unencrypted, unencrypted;
    GMutex mutex; /* of @tls and @sealed */
    gnutls_session_t tls;
    GByteArray *sealed;  /* records that are not sent yet */
    GByteArray *sending; /* the writer's */
    guint8 *received;    /* the reader's */
    size_t received_from, received_to;
} Link;

struct _PeerStream { // NOLINT(bugprone-reserved-identifier,cert-*): GObject's name
    GIOStream parent;
    Link *link;
    PeerInput *input;
    PeerOutput *output;
};

struct _PeerInput { // NOLINT(bugprone-reserved-identifier,cert-*)
    GInputStream parent;
    Link *link;
};

struct _PeerOutput { // NOLINT(bugprone-reserved-identifier,cert-*)
    GOutputStream parent;
    Link *link;
};

G_DEFINE_FINAL_TYPE(PeerStream, peer_stream, G_TYPE_IO_STREAM)     // NOLINT
G_DEFINE_FINAL_TYPE(PeerInput, peer_input, G_TYPE_INPUT_STREAM)    // NOLINT
G_DEFINE_FINAL_TYPE(PeerOutput, peer_output, G_TYPE_OUTPUT_STREAM) // NOLINT

/* ------------------------------------------------------------------ records */

static size_t
take_received(Link *link, void *buffer, size_t length)
{
    length = MIN(length, link->received_to - link->received_from);
    memcpy(buffer, link->received + link->received_from, length);
    link->received_from += length;
    return length;
}

static bool
has_received(const Link *link)
{
    return link->received_from < link->received_to;
}

static ssize_t
pull(gnutls_transport_ptr_t data, void *buffer, size_t length)
{
    Link *link = data;

    if (!has_received(link)) {
        gnutls_transport_set_errno(link->tls, EAGAIN);
        return -1;
    }
    return (ssize_t)take_received(link, buffer, length);
}

static int
can_pull(gnutls_transport_ptr_t link, unsigned timeout_ms)
{
    return has_received(link);
}

static ssize_t
push(gnutls_transport_ptr_t data, const void *buffer, size_t length)
{
    g_byte_array_append(((Link *)data)->sealed, buffer, (guint)length);
    return (ssize_t)length;
}

/* Returns: as g_socket_receive() */
static gssize
receive_records(Link *link, bool blocking, GCancellable *cancel, GError **error)
{
    gssize got = g_socket_receive_with_blocking(link->socket, (char *)link->received, BATCH_BYTES,
                                                blocking, cancel, error);

    link->received_from = 0;
    link->received_to = (size_t)MAX(got, 0);
    return got;
}

static bool
send_records(Link *link, GCancellable *cancel, GError **error)
{
    g_mutex_lock(&link->mutex);
    GByteArray *records = link->sealed;
    link->sealed = g_byte_array_set_size(link->sending, 0);
    link->sending = records;
    g_mutex_unlock(&link->mutex);

    for (size_t done = 0; done < records->len;) {
        gssize sent = g_socket_send(link->socket, (char *)records->data + done, records->len - done,
                                    cancel, error);
        if (sent < 0) {
            return false;
        }
        done += (size_t)sent;
    }
    return true;
}

static gssize
tls_error(ssize_t code, GError **error)
{
    g_set_error(error, G_TLS_ERROR, G_TLS_ERROR_MISC, "TLS: %s", gnutls_strerror((int)code));
    return -1;
}

/* Decrypts what has been received. Returns: bytes; 0: more must be received first; or a GnuTLS
 * error */
static ssize_t
unseal(Link *link, guint8 *buffer, size_t length)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&link->mutex);
    size_t done = 0;

    while (done < length && (has_received(link) || gnutls_record_check_pending(link->tls) > 0)) {
        ssize_t got = gnutls_record_recv(link->tls, buffer + done, length - done);

        if (got <= 0 && got != GNUTLS_E_AGAIN) {
            return got == 0 ? GNUTLS_E_SESSION_EOF : got;
        }
        done += (size_t)MAX(got, 0);
    }
    return (ssize_t)done;
}

static gssize
link_read(Link *link, void *buffer, size_t length, GCancellable *cancel, GError **error)
{
    if (link->unencrypted) {
        return has_received(link) ? (gssize)take_received(link, buffer, length)
                                  : g_socket_receive(link->socket, buffer, length, cancel, error);
    }
    for (;;) {
        ssize_t got = unseal(link, buffer, length);

        if (got != 0) {
            return got > 0 ? got : tls_error(got, error);
        }
        got = receive_records(link, true, cancel, error);
        if (got <= 0) {
            return got;
        }
    }
}

/* Returns: 0, or a GnuTLS error */
static ssize_t
seal(Link *link, const guint8 *buffer, size_t length)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&link->mutex);

    for (size_t done = 0; done < length;) {
        ssize_t sent = gnutls_record_send(link->tls, buffer + done, length - done);

        if (sent < 0) {
            return sent;
        }
        done += (size_t)sent;
    }
    return 0;
}

static gssize
link_write(Link *link, const void *buffer, size_t length, GCancellable *cancel, GError **error)
{
    if (link->unencrypted) {
        return g_socket_send(link->socket, buffer, length, cancel, error);
    }
    length = MIN(length, BATCH_BYTES);
    ssize_t failed = seal(link, buffer, length);
    if (failed != 0) {
        return tls_error(failed, error);
    }
    return send_records(link, cancel, error) ? (gssize)length : -1;
}

static void
link_clear(gpointer data)
{
    Link *link = data;

    g_clear_pointer(&link->tls, gnutls_deinit);
    g_clear_pointer(&link->client, gnutls_psk_free_client_credentials);
    g_clear_pointer(&link->server, gnutls_psk_free_server_credentials);
    g_byte_array_unref(link->sealed);
    g_byte_array_unref(link->sending);
    g_mutex_clear(&link->mutex);
    g_object_unref(link->socket);
    g_free(link->received);
    g_free(link->key);
}

/* ------------------------------------------------------------------ GIO's classes */

static gssize
input_read(GInputStream *input, void *buffer, gsize length, GCancellable *cancel, GError **error)
{
    return link_read(PEER_INPUT(input)->link, buffer, length, cancel, error);
}

static void
input_finalize(GObject *object)
{
    g_atomic_rc_box_release_full(PEER_INPUT(object)->link, link_clear);
    G_OBJECT_CLASS(peer_input_parent_class)->finalize(object);
}

static void
peer_input_class_init(PeerInputClass *class)
{
    G_INPUT_STREAM_CLASS(class)->read_fn = input_read;
    G_OBJECT_CLASS(class)->finalize = input_finalize;
}

static void
peer_input_init(PeerInput *input)
{
}

static gssize
output_write(GOutputStream *output, const void *buffer, gsize length, GCancellable *cancel,
             GError **error)
{
    return link_write(PEER_OUTPUT(output)->link, buffer, length, cancel, error);
}

static void
output_finalize(GObject *object)
{
    g_atomic_rc_box_release_full(PEER_OUTPUT(object)->link, link_clear);
    G_OBJECT_CLASS(peer_output_parent_class)->finalize(object);
}

static void
peer_output_class_init(PeerOutputClass *class)
{
    G_OUTPUT_STREAM_CLASS(class)->write_fn = output_write;
    G_OBJECT_CLASS(class)->finalize = output_finalize;
}

static void
peer_output_init(PeerOutput *output)
{
}

static GInputStream *
stream_input(GIOStream *stream)
{
    return G_INPUT_STREAM(PEER_STREAM(stream)->input);
}

static GOutputStream *
stream_output(GIOStream *stream)
{
    return G_OUTPUT_STREAM(PEER_STREAM(stream)->output);
}

/* The descriptor stays open until the last reference is gone: a thread may still wait on it. */
static gboolean
stream_close(GIOStream *stream, GCancellable *cancel, GError **error)
{
    shutdown(g_socket_get_fd(PEER_STREAM(stream)->link->socket), SHUT_RDWR);
    return TRUE;
}

static void
stream_finalize(GObject *object)
{
    g_object_unref(PEER_STREAM(object)->input);
    g_object_unref(PEER_STREAM(object)->output);
    G_OBJECT_CLASS(peer_stream_parent_class)->finalize(object);
}

static void
peer_stream_class_init(PeerStreamClass *class)
{
    G_IO_STREAM_CLASS(class)->get_input_stream = stream_input;
    G_IO_STREAM_CLASS(class)->get_output_stream = stream_output;
    G_IO_STREAM_CLASS(class)->close_fn = stream_close;
    G_OBJECT_CLASS(class)->finalize = stream_finalize;
}

static void
peer_stream_init(PeerStream *stream)
{
    Link *link = g_atomic_rc_box_new0(Link);

    g_mutex_init(&link->mutex);
    link->sealed = g_byte_array_new();
    link->sending = g_byte_array_new();
    link->received = g_malloc(BATCH_BYTES);
    stream->input = g_object_new(peer_input_get_type(), NULL);
    stream->output = g_object_new(peer_output_get_type(), NULL);
    stream->link = stream->input->link = link;
    stream->output->link = g_atomic_rc_box_acquire(link);
}

/* ------------------------------------------------------------------ the handshake */

/* @role: GNUTLS_CLIENT or GNUTLS_SERVER */
static PeerStream *
stream_new(GSocket *socket, const char *key, unsigned role)
{
    g_autoptr(PeerStream) stream = g_object_new(peer_stream_get_type(), NULL);
    Link *link = stream->link;

    link->socket = g_object_ref(socket);
    link->key = g_strdup(key);
    q_tcp_prepare(socket);
    if (gnutls_init(&link->tls, role | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS) < 0
        || gnutls_priority_set_direct(link->tls, PRIORITY, NULL) < 0) {
        return NULL;
    }
    gnutls_session_set_ptr(link->tls, link);
    gnutls_transport_set_ptr(link->tls, link);
    gnutls_transport_set_push_function(link->tls, push);
    gnutls_transport_set_pull_function(link->tls, pull);
    gnutls_transport_set_pull_timeout_function(link->tls, can_pull);
    return g_steal_pointer(&stream);
}

/* Errors: G_IO_ERROR_WOULD_BLOCK, unless @blocking: call it again when more has arrived */
static bool
handshake(Link *link, bool blocking, GCancellable *cancel, GError **error)
{
    for (;;) {
        int code = gnutls_handshake(link->tls);

        if (code < 0 && code != GNUTLS_E_AGAIN) {
            tls_error(code, error);
            return false;
        }
        if (!send_records(link, cancel, error)) {
            return false;
        }
        if (code == 0) {
            return true;
        }
        gssize got = has_received(link) ? 1 : receive_records(link, blocking, cancel, error);
        if (got == 0) {
            tls_error(GNUTLS_E_PREMATURE_TERMINATION, error);
        }
        if (got <= 0) {
            return false;
        }
    }
}

static int
find_key(gnutls_session_t tls, const char *name, gnutls_datum_t *key)
{
    Link *link = gnutls_session_get_ptr(tls);

    link->wants_unencrypted = strcmp(name, UNENCRYPTED) == 0;
    key->size = PEER_KEY_LENGTH;
    key->data = gnutls_malloc(key->size);
    if (key->data == NULL) {
        return -1;
    }
    memcpy(key->data, link->key, key->size);
    return 0;
}

GIOStream *
peer_stream_new_server(GSocket *socket, const char *key)
{
    g_autoptr(PeerStream) stream = stream_new(socket, key, GNUTLS_SERVER);
    Link *link = stream != NULL ? stream->link : NULL;

    if (link == NULL || gnutls_psk_allocate_server_credentials(&link->server) < 0) {
        return NULL;
    }
    gnutls_psk_set_server_credentials_function(link->server, find_key);
    return gnutls_credentials_set(link->tls, GNUTLS_CRD_PSK, link->server) == 0
               ? G_IO_STREAM(g_steal_pointer(&stream))
               : NULL;
}

PeerAdmission
peer_stream_admit(GIOStream *stream)
{
    Link *link = PEER_STREAM(stream)->link;
    g_autoptr(GError) error = NULL;

    if (!handshake(link, false, NULL, &error)) {
        return g_error_matches(error, G_IO_ERROR, G_IO_ERROR_WOULD_BLOCK) ? PEER_WAITS
                                                                          : PEER_REFUSED;
    }
    if (link_write(link, &(char){ WELCOME }, 1, NULL, NULL) != 1) {
        return PEER_REFUSED;
    }
    link->unencrypted = link->wants_unencrypted;
    return PEER_ADMITTED;
}

static GSocket *
connect_socket(const PeerTarget *target, GCancellable *cancel, GError **error)
{
    g_autoptr(GSocketAddress) address =
        g_inet_socket_address_new_from_string(target->address, target->port);
    g_autoptr(GSocket) socket =
        address != NULL ? g_socket_new(g_socket_address_get_family(address), G_SOCKET_TYPE_STREAM,
                                       G_SOCKET_PROTOCOL_TCP, error)
                        : NULL;

    if (socket == NULL) {
        return NULL;
    }
    g_socket_set_timeout(socket, (guint)target->connect_timeout_s);
    if (!g_socket_connect(socket, address, cancel, error)) {
        return NULL;
    }
    g_socket_set_timeout(socket, (guint)target->io_timeout_s);
    return g_steal_pointer(&socket);
}

static bool
prove_key(Link *link, bool unencrypted, GCancellable *cancel, GError **error)
{
    gnutls_datum_t key = { (guint8 *)link->key, (unsigned)strlen(link->key) };
    char welcome = 0;

    if (gnutls_psk_allocate_client_credentials(&link->client) < 0
        || gnutls_psk_set_client_credentials(link->client, unencrypted ? UNENCRYPTED : ENCRYPTED,
                                             &key, GNUTLS_PSK_KEY_RAW)
               < 0
        || gnutls_credentials_set(link->tls, GNUTLS_CRD_PSK, link->client) < 0
        || !handshake(link, true, cancel, error)
        || gnutls_auth_get_type(link->tls) != GNUTLS_CRD_PSK
        || link_read(link, &welcome, 1, cancel, error) != 1) {
        return false;
    }
    link->unencrypted = unencrypted;
    return welcome == WELCOME;
}

GIOStream *
peer_stream_connect(const PeerTarget *target, GCancellable *cancel, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GSocket) socket = connect_socket(target, cancel, &cause);
    g_autoptr(PeerStream) stream =
        socket != NULL ? stream_new(socket, target->key, GNUTLS_CLIENT) : NULL;

    if (stream == NULL || !prove_key(stream->link, target->unencrypted, cancel, &cause)) {
        q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "cannot connect to %s, port %u: %s",
                     target->address, target->port,
                     cause != NULL ? cause->message : "the handshake has failed");
        return NULL;
    }
    return G_IO_STREAM(g_steal_pointer(&stream));
}

GSocket *
peer_stream_socket(GIOStream *stream)
{
    return PEER_IS_STREAM(stream) ? PEER_STREAM(stream)->link->socket : NULL;
}

bool
peer_stream_is_unencrypted(GIOStream *stream)
{
    return PEER_IS_STREAM(stream) && PEER_STREAM(stream)->link->unencrypted;
}

bool
peer_stream_has_input(GIOStream *stream)
{
    if (!PEER_IS_STREAM(stream)) {
        return false;
    }
    Link *link = PEER_STREAM(stream)->link;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&link->mutex);

    return has_received(link) || gnutls_record_check_pending(link->tls) > 0;
}
