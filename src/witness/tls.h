#pragma once
#include <gnutls/gnutls.h>
#include "base/error.h"

/* The witness's side of TLS: the certificate that it shows, and whose it believes. */
typedef struct WitnessTls WitnessTls;

/**
 * witness_tls_new:
 * @cert, @key: paths of its own, PEM
 * @ca: (nullable): path of the CA of the members; without one nobody is a member
 *
 * Errors: Q_ERROR_INVALID: which file
 */
WitnessTls *witness_tls_new(const char *cert, const char *key, const char *ca, GError **error);
void witness_tls_free(WitnessTls *tls); /* NULL is fine; its sessions outlive it */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(WitnessTls, witness_tls_free)

/** witness_tls_accept: (transfer full) (nullable): a session on @fd, which stays the caller's. It
 *  asks for a certificate and takes any or none: whose it is decides only what may be asked. */
gnutls_session_t witness_tls_accept(WitnessTls *tls, int fd);
void witness_tls_end(gnutls_session_t session); /* frees it */

/** witness_tls_is_member: the peer of @session has the key of a certificate that the CA signed.
 * Only after the handshake. */
bool witness_tls_is_member(const WitnessTls *tls, gnutls_session_t session);
