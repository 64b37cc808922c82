#include "witness/tls.h"
#include <gnutls/x509.h>

enum { HANDSHAKE_MAX_BYTES = 32 * 1024 };

#define PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

/* Reference counted: GnuTLS does not copy the credentials into a session. */
struct WitnessTls {
    gnutls_certificate_credentials_t own;
    gnutls_x509_trust_list_t members; /* empty: nobody is one */
};

static void
tls_clear(gpointer data)
{
    WitnessTls *tls = data;

    gnutls_certificate_free_credentials(tls->own);
    gnutls_x509_trust_list_deinit(tls->members, 1);
}

void
witness_tls_free(WitnessTls *tls)
{
    if (tls != NULL)
        g_rc_box_release_full(tls, tls_clear);
}

WitnessTls *
witness_tls_new(const char *cert, const char *key, const char *ca, GError **error)
{
    g_autoptr(WitnessTls) tls = g_rc_box_new0(WitnessTls);

    gnutls_certificate_allocate_credentials(&tls->own);
    gnutls_x509_trust_list_init(&tls->members, 0);
    int rc = gnutls_certificate_set_x509_key_file(tls->own, cert, key, GNUTLS_X509_FMT_PEM);
    if (rc < 0) {
        q_set_error(error, Q_ERROR_INVALID, "%s and %s: %s", cert, key, gnutls_strerror(rc));
        return NULL;
    }
    rc = ca != NULL ? gnutls_x509_trust_list_add_trust_file(tls->members, ca, NULL,
                                                            GNUTLS_X509_FMT_PEM, 0, 0)
                    : 1;
    if (rc <= 0) {
        q_set_error(error, Q_ERROR_INVALID, "%s: %s", ca,
                    rc < 0 ? gnutls_strerror(rc) : "no certificate");
        return NULL;
    }
    return g_steal_pointer(&tls);
}

gnutls_session_t
witness_tls_accept(WitnessTls *tls, int fd)
{
    gnutls_session_t session = NULL;

    if (gnutls_init(&session,
                    GNUTLS_SERVER | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS)
        < 0)
        return NULL;
    gnutls_session_set_ptr(session, g_rc_box_acquire(tls));
    if (gnutls_priority_set_direct(session, PRIORITIES, NULL) < 0
        || gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, tls->own) < 0) {
        witness_tls_end(session);
        return NULL;
    }
    gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    gnutls_handshake_set_max_packet_length(session, HANDSHAKE_MAX_BYTES);
    gnutls_transport_set_int(session, fd);
    return session;
}

void
witness_tls_end(gnutls_session_t session)
{
    WitnessTls *tls = gnutls_session_get_ptr(session);

    gnutls_deinit(session);
    witness_tls_free(tls);
}

/* Dates do not count: after a power cut this host may begin with a clock that is years behind, just
 * when it is asked which half goes on (S24). The handshake has proven that the peer has the key. */
bool
witness_tls_is_member(const WitnessTls *tls, gnutls_session_t session)
{
    const unsigned int flags =
        GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DISABLE_TRUSTED_TIME_CHECKS;
    unsigned int count = 0, problems = GNUTLS_CERT_INVALID;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &count);
    gnutls_x509_crt_t peer = NULL;

    if (chain == NULL || count == 0 || gnutls_x509_crt_init(&peer) < 0)
        return false;
    bool checked =
        gnutls_x509_crt_import(peer, &chain[0], GNUTLS_X509_FMT_DER) == 0
        && gnutls_x509_trust_list_verify_crt(tls->members, &peer, 1, flags, &problems, NULL) == 0;
    gnutls_x509_crt_deinit(peer);
    return checked && problems == 0;
}
