#pragma once
#include <openssl/ssl.h>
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
SSL *witness_tls_accept(const WitnessTls *tls, int fd);

/** witness_tls_is_member: the peer of @session has the key of a certificate that the CA signed */
bool witness_tls_is_member(const WitnessTls *tls, const SSL *session);

/** witness_tls_identity_new: for the time until a cluster gives it one: signed by itself, known by
 *  its fingerprint. @cert, @key: (out) (transfer full): PEM */
bool witness_tls_identity_new(int64_t now_s, char **cert, char **key, GError **error);

/** witness_tls_fingerprint: (transfer full): SHA-256 of the certificate @pem, "AB:CD:…" */
char *witness_tls_fingerprint(const char *pem, GError **error);

const char *witness_tls_version(void); /* of the library: "OpenSSL 3.0.19 27 Jan 2026" */
