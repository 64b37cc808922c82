#include "witness/tls.h"
#include <openssl/err.h>

enum { IDENTITY_DAYS = 3650, CHAIN_MAX_BYTES = 16 * 1024 };

G_DEFINE_AUTOPTR_CLEANUP_FUNC(BIO, BIO_free)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(EVP_PKEY, EVP_PKEY_free)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(X509, X509_free)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(X509_STORE_CTX, X509_STORE_CTX_free)

struct WitnessTls {
    SSL_CTX *context;
    X509_STORE *members; /* NULL: nobody is one */
};

/* Before any other call. The host's openssl.cnf is written for another OpenSSL than ours. */
static void
begin(void)
{
    OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
    ERR_clear_error();
}

/* Returns: always false */
static bool
fail(GError **error, const char *what)
{
    unsigned long first = ERR_get_error();
    const char *why = ERR_SYSTEM_ERROR(first) ? g_strerror(ERR_GET_REASON(first))
                                              : ERR_reason_error_string(first);

    ERR_clear_error();
    return q_set_error(error, Q_ERROR_INVALID, "%s: %s", what, why != NULL ? why : "not usable");
}

/* ------------------------------------------------------------------ sessions */

/* That the peer has the key to it is checked all the same. */
static int
take_any_certificate(X509_STORE_CTX *chain, void *data)
{
    return 1;
}

static void
configure(SSL_CTX *context)
{
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(context, take_any_certificate, NULL);
    SSL_CTX_set_max_cert_list(context, CHAIN_MAX_BYTES);
    /* One handshake, in full, for one question. */
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    /* A read ends with each record, so that no peer holds it with records that are no data. */
    SSL_CTX_clear_mode(context, SSL_MODE_AUTO_RETRY);
}

static bool
load_own(WitnessTls *tls, const char *cert, const char *key, GError **error)
{
    tls->context = SSL_CTX_new(TLS_server_method());
    if (tls->context == NULL)
        return fail(error, "TLS");
    configure(tls->context);
    if (SSL_CTX_use_certificate_chain_file(tls->context, cert) != 1)
        return fail(error, cert);
    if (SSL_CTX_use_PrivateKey_file(tls->context, key, SSL_FILETYPE_PEM) != 1
        || SSL_CTX_check_private_key(tls->context) != 1)
        return fail(error, key);
    return true;
}

/* Dates do not count: after a power cut this host may begin with a clock that is years behind, just
 * when it is asked which half goes on (S24). */
static bool
load_members(WitnessTls *tls, const char *ca, GError **error)
{
    tls->members = X509_STORE_new();
    if (tls->members == NULL || X509_STORE_load_file(tls->members, ca) != 1)
        return fail(error, ca);
    X509_STORE_set_flags(tls->members, X509_V_FLAG_NO_CHECK_TIME);
    return true;
}

WitnessTls *
witness_tls_new(const char *cert, const char *key, const char *ca, GError **error)
{
    g_autoptr(WitnessTls) tls = g_new0(WitnessTls, 1);

    begin();
    if (!load_own(tls, cert, key, error) || (ca != NULL && !load_members(tls, ca, error)))
        return NULL;
    return g_steal_pointer(&tls);
}

void
witness_tls_free(WitnessTls *tls)
{
    if (tls == NULL)
        return;
    SSL_CTX_free(tls->context);
    X509_STORE_free(tls->members);
    g_free(tls);
}

SSL *
witness_tls_accept(const WitnessTls *tls, int fd)
{
    SSL *session = SSL_new(tls->context);

    if (session == NULL || SSL_set_fd(session, fd) != 1) {
        SSL_free(session);
        return NULL;
    }
    SSL_set_accept_state(session);
    return session;
}

bool
witness_tls_is_member(const WitnessTls *tls, const SSL *session)
{
    X509 *peer = SSL_get0_peer_certificate(session);
    g_autoptr(X509_STORE_CTX) check = X509_STORE_CTX_new();

    return tls->members != NULL && peer != NULL && check != NULL && SSL_is_init_finished(session)
           && X509_STORE_CTX_init(check, tls->members, peer, NULL) == 1
           && X509_verify_cert(check) == 1;
}

/* ------------------------------------------------------------------ its first certificate */

static bool
sign_itself(X509 *cert, EVP_PKEY *key, time_t now_s)
{
    X509_NAME *name = X509_get_subject_name(cert);

    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const guchar *)"witness", -1, -1,
                                      0)
           && X509_set_issuer_name(cert, name)
           && ASN1_INTEGER_set_int64(X509_get_serialNumber(cert), 1)
           && X509_time_adj_ex(X509_getm_notBefore(cert), 0, 0, &now_s)
           && X509_time_adj_ex(X509_getm_notAfter(cert), IDENTITY_DAYS, 0, &now_s)
           && X509_set_pubkey(cert, key) && X509_sign(cert, key, EVP_sha256()) > 0;
}

static char *
text_of(BIO *memory)
{
    char *data = NULL;
    long length = BIO_get_mem_data(memory, &data);

    return g_strndup(data, (gsize)length);
}

bool
witness_tls_identity_new(int64_t now_s, char **cert, char **key, GError **error)
{
    begin();
    g_autoptr(EVP_PKEY) pair = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    g_autoptr(X509) own = X509_new();
    g_autoptr(BIO) cert_pem = BIO_new(BIO_s_mem());
    g_autoptr(BIO) key_pem = BIO_new(BIO_s_mem());

    if (pair == NULL || own == NULL || !sign_itself(own, pair, (time_t)now_s)
        || !PEM_write_bio_X509(cert_pem, own)
        || !PEM_write_bio_PrivateKey(key_pem, pair, NULL, NULL, 0, NULL, NULL))
        return fail(error, "making a key");
    *cert = text_of(cert_pem);
    *key = text_of(key_pem);
    return true;
}

char *
witness_tls_fingerprint(const char *pem, GError **error)
{
    begin();
    g_autoptr(BIO) input = BIO_new_mem_buf(pem, -1);
    g_autoptr(X509) cert = PEM_read_bio_X509(input, NULL, NULL, NULL);
    guchar hash[EVP_MAX_MD_SIZE];
    guint size;

    if (cert == NULL || !X509_digest(cert, EVP_sha256(), hash, &size)) {
        fail(error, "its certificate");
        return NULL;
    }
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < size; i++)
        g_string_append_printf(text, "%s%02X", i > 0 ? ":" : "", hash[i]);
    return g_string_free(text, FALSE);
}

const char *
witness_tls_version(void)
{
    return OpenSSL_version(OPENSSL_VERSION);
}
