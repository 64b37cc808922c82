#include "cluster/pinned_tls.h"
#include "cluster/pki.h"
#include "sys/tcp.h"

typedef struct {
    const PinnedPeer *peer;
    char *shown; /* fingerprint */
} Look;

static gboolean
on_certificate(GTlsConnection *tls, GTlsCertificate *certificate, GTlsCertificateFlags flags,
               gpointer data)
{
    Look *look = data;
    g_autofree char *pem = NULL;

    g_object_get(certificate, "certificate-pem", &pem, NULL);
    g_free(look->shown);
    look->shown = pem != NULL ? pki_fingerprint(pem, NULL) : NULL;
    return look->shown != NULL
           && (look->peer->fingerprint == NULL
               || pki_fingerprint_same(look->shown, look->peer->fingerprint));
}

static bool
show_own(const PinnedPeer *peer, GIOStream *tls, GError **error)
{
    g_autoptr(GError) why = NULL;

    if (peer->identity == NULL)
        return true;
    g_autoptr(GTlsCertificate) own = g_tls_certificate_new_from_pem(peer->identity, -1, &why);
    if (own == NULL)
        return q_wrap_error(error, why, Q_ERROR_INVALID, "cannot load the client certificate: %s",
                            why->message);
    g_tls_connection_set_certificate(G_TLS_CONNECTION(tls), own);
    return true;
}

GIOStream *
pinned_tls_connect(const PinnedPeer *peer, char **shown, GError **error)
{
    g_autoptr(GSocketClient) sockets = g_socket_client_new();
    g_autoptr(GError) why = NULL;
    g_autoptr(GSocketConnectable) target = g_network_address_parse(peer->address, peer->port, &why);
    Look look = { .peer = peer };

    if (target == NULL) {
        q_wrap_error(error, why, Q_ERROR_INVALID, "address '%s': %s", peer->address, why->message);
        return NULL;
    }
    g_socket_client_set_enable_proxy(sockets, FALSE);
    g_socket_client_set_timeout(sockets, (guint)peer->connect_timeout_s);
    g_autoptr(GSocketConnection) connection = g_socket_client_connect(sockets, target, NULL, &why);
    if (connection == NULL) {
        q_wrap_error(error, why, Q_ERROR_UNREACHABLE, "cannot reach %s on port %u: %s", peer->name,
                     g_network_address_get_port(G_NETWORK_ADDRESS(target)), why->message);
        return NULL;
    }
    q_tcp_prepare(g_socket_connection_get_socket(connection));
    /* The fingerprint decides, not a CA: the handler below sees every certificate. A database of
     * CAs that is taken away later would have been read already. */
    GType type = g_tls_backend_get_client_connection_type(g_tls_backend_get_default());
    g_autoptr(GIOStream) tls =
        g_initable_new(type, NULL, &why, "base-io-stream", connection, "database", NULL, NULL);
    if (tls != NULL && !show_own(peer, tls, error))
        return NULL;
    if (tls != NULL) {
        g_tls_connection_set_require_close_notify(G_TLS_CONNECTION(tls), FALSE);
        g_signal_connect(tls, "accept-certificate", G_CALLBACK(on_certificate), &look);
    }
    bool good = tls != NULL && g_tls_connection_handshake(G_TLS_CONNECTION(tls), NULL, &why);
    if (tls != NULL)
        g_signal_handlers_disconnect_by_data(tls, &look);
    g_autofree char *seen = look.shown;
    if (good && seen != NULL) {
        g_socket_set_timeout(g_socket_connection_get_socket(connection), (guint)peer->io_timeout_s);
        if (shown != NULL)
            *shown = g_steal_pointer(&seen);
        return g_steal_pointer(&tls);
    }
    if (seen != NULL && peer->fingerprint != NULL && !pki_fingerprint_same(seen, peer->fingerprint))
        q_set_error(error, Q_ERROR_DENIED,
                    "%s has an unexpected certificate: fingerprint %s, "
                    "not %s",
                    peer->name, seen, peer->fingerprint);
    else
        q_wrap_error(error, why, Q_ERROR_UNREACHABLE, "TLS with %s failed: %s", peer->name,
                     why != NULL ? why->message : "the peer sent no certificate");
    return NULL;
}
