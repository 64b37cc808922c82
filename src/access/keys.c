#include "access/keys.h"
#include <gnutls/abstract.h>
#include <string.h>
#include <sys/stat.h>
#include "cluster/pki.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

#define KEY_FILE "priv/authkey.key"
#define PUBLIC_FILE "authkey.pub"
#define OLD_FILE "authkey.pub.old"
#define WWW_KEY_FILE Q_PVE_DIR "/pve-www.key"

enum { KEY_MAX_BYTES = 64 * 1024, KEY_BITS = 2048, KEY_AGE_S = 24 * 3600, AHEAD_S = 300 };

static gnutls_datum_t
datum(const char *text)
{
    return (gnutls_datum_t){ .data = (unsigned char *)text, .size = (unsigned)strlen(text) };
}

char *
keys_sign(const char *private_pem, const char *text, GError **error)
{
    gnutls_datum_t pem = datum(private_pem), data = datum(text), signature = { 0 };
    gnutls_privkey_t key;
    char *encoded = NULL;

    gnutls_privkey_init(&key);
    int code = gnutls_privkey_import_x509_raw(key, &pem, GNUTLS_X509_FMT_PEM, NULL, 0);
    if (code == 0) {
        code = gnutls_privkey_sign_data2(key, GNUTLS_SIGN_RSA_SHA256, 0, &data, &signature);
    }
    if (code == 0) {
        encoded = g_base64_encode(signature.data, signature.size);
        gnutls_free(signature.data);
    } else {
        q_set_error(error, Q_ERROR_INTERNAL, "cannot sign a ticket: %s", gnutls_strerror(code));
    }
    gnutls_privkey_deinit(key);
    return encoded;
}

bool
keys_verify(const char *public_pem, const char *text, const char *encoded)
{
    gnutls_datum_t pem = datum(public_pem), data = datum(text);
    gsize length;
    g_autofree guchar *raw = g_base64_decode(encoded, &length);
    gnutls_datum_t signature = { .data = raw, .size = (unsigned)length };
    gnutls_pubkey_t key;

    gnutls_pubkey_init(&key);
    bool good =
        length > 0 && gnutls_pubkey_import(key, &pem, GNUTLS_X509_FMT_PEM) == 0
        && gnutls_pubkey_verify_data2(key, GNUTLS_SIGN_RSA_SHA256, 0, &data, &signature) >= 0;
    gnutls_pubkey_deinit(key);
    return good;
}

/* @plain (transfer full) */
static char *
make_ticket(char *plain, const char *separator, const char *aad, GError **error)
{
    g_autofree char *signed_plain = plain;
    g_autofree char *pem = q_file_read(Q_PVE_DIR "/" KEY_FILE, KEY_MAX_BYTES, NULL, error);

    if (pem == NULL) {
        q_prefix_error(error,
                       "no key to sign tickets with (has the cluster filesystem been set up?): ");
        if (error != NULL) {
            q_error_set_http_status(*error, 500);
        }
        return NULL;
    }
    g_autofree char *text = ticket_signed_text(plain, aad);
    g_autofree char *signature = keys_sign(pem, text, error);
    return signature != NULL ? g_strconcat(signed_plain, separator, signature, NULL) : NULL;
}

char *
keys_ticket(const char *kind, const char *data, const char *aad, GError **error)
{
    return keys_ticket_at(kind, data, aad, q_clock_wall_s(), error);
}

char *
keys_ticket_at(const char *kind, const char *data, const char *aad, int64_t time_s, GError **error)
{
    return make_ticket(ticket_plain(kind, data, 0, time_s), "::", aad, error);
}

char *
keys_login_ticket(const char *user, int64_t since_s, const char *session, GError **error)
{
    g_autofree char *plain = ticket_plain("PVE", user, since_s, q_clock_wall_s());

    return session != NULL ? make_ticket(g_strconcat(plain, "::", session, NULL), ".", NULL, error)
                           : make_ticket(g_steal_pointer(&plain), "::", NULL, error);
}

/* (transfer full) */
static char *
read_public_key(GError **error)
{
    g_autoptr(GError) cause = NULL;
    char *key = q_file_read(Q_PVE_DIR "/" PUBLIC_FILE, KEY_MAX_BYTES, NULL, &cause);

    if (key == NULL) {
        q_wrap_error(error, cause, Q_ERROR_INTERNAL,
                     "the credentials cannot be checked (is quorate-cfsd running?): %s",
                     cause->message);
    }
    return key;
}

bool
keys_are_readable(GError **error)
{
    g_autofree char *key = read_public_key(error);

    return key != NULL;
}

/* By the present key; by the one before only what was made before the present one was.
 * @unreadable: set only if the present key cannot be read */
static bool
signature_is_good(const Ticket *ticket, const char *text, bool old_key_too, GError **unreadable)
{
    g_autofree char *now = read_public_key(unreadable);
    struct stat info;

    if (now != NULL && keys_verify(now, text, ticket->signature)) {
        return true;
    }
    if (!old_key_too || stat(Q_PVE_DIR "/" PUBLIC_FILE, &info) != 0
        || ticket->made_at_s > info.st_mtime + AHEAD_S) {
        return false;
    }
    g_autofree char *old = q_file_read(Q_PVE_DIR "/" OLD_FILE, KEY_MAX_BYTES, NULL, NULL);
    return old != NULL && keys_verify(old, text, ticket->signature);
}

bool
keys_ticket_check(const char *text, const char *kind, const char *aad, char **data, GError **error)
{
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);
    g_autofree char *signed_text = ticket != NULL ? ticket_signed_text(ticket->plain, aad) : NULL;
    g_autoptr(GError) unreadable = NULL;

    if (ticket == NULL || strcmp(ticket->kind, kind) != 0
        || !ticket_age_is_good(kind, ticket->made_at_s, q_clock_wall_s())
        || !signature_is_good(ticket, signed_text, strcmp(kind, "PVEVNC") != 0, &unreadable)) {
        if (unreadable != NULL) {
            return q_propagate_error(error, &unreadable);
        }
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "permission denied - invalid %s ticket",
                           kind);
    }
    *data = g_strdup(ticket->data);
    return true;
}

bool
keys_have_signed(const Ticket *ticket)
{
    return signature_is_good(ticket, ticket->plain, true, NULL);
}

bool
keys_have_signed_for(const Ticket *ticket, const char *aad, int64_t age_s)
{
    g_autofree char *text = ticket_signed_text(ticket->plain, aad);
    Ticket dated = { .signature = ticket->signature, .made_at_s = q_clock_wall_s() - age_s };

    return signature_is_good(&dated, text, true, NULL);
}

/* ------------------------------------------------------------------ rotation */

static bool
is_due(void)
{
    struct stat info;

    if (stat(Q_PVE_DIR "/" PUBLIC_FILE, &info) != 0) {
        return false; /* the first one is made with the cluster's other keys */
    }
    int64_t age_s = q_clock_wall_s() - info.st_mtime;
    return age_s >= KEY_AGE_S || age_s < -AHEAD_S;
}

bool
keys_replace(CfsTxn *txn, GError **error)
{
    g_autofree char *key = pki_key_new(KEY_BITS, error);
    g_autofree char *public_key = key != NULL ? pki_public_key(key, error) : NULL;

    if (public_key == NULL) {
        return false;
    }
    cfs_txn_write(txn, OLD_FILE, "");
    cfs_txn_write(txn, KEY_FILE, key);
    cfs_txn_write(txn, PUBLIC_FILE, public_key);
    return true;
}

char *
keys_accept_new(CfsClient *cfs, CfsTxn *txn, GError **error)
{
    uint64_t version;
    g_autofree char *present = cfs_read(cfs, PUBLIC_FILE, &version, NULL, error);
    g_autofree char *key = present != NULL ? pki_key_new(KEY_BITS, error) : NULL;
    g_autofree char *public_key = key != NULL ? pki_public_key(key, error) : NULL;

    if (public_key == NULL) {
        return NULL;
    }
    cfs_txn_if_version(txn, PUBLIC_FILE, version);
    cfs_txn_write(txn, OLD_FILE, public_key);
    cfs_txn_write(txn, PUBLIC_FILE, present); /* its time limits the use of OLD_FILE */
    return g_steal_pointer(&key);
}

bool
keys_change(CfsClient *cfs, CfsTxn *txn, const char *key, GError **error)
{
    uint64_t version;
    g_autofree char *present = cfs_read(cfs, PUBLIC_FILE, &version, NULL, error);
    g_autofree char *public_key = present != NULL ? pki_public_key(key, error) : NULL;

    if (public_key == NULL) {
        return false;
    }
    cfs_txn_if_version(txn, PUBLIC_FILE, version);
    cfs_txn_write(txn, OLD_FILE, present);
    cfs_txn_write(txn, KEY_FILE, key);
    cfs_txn_write(txn, PUBLIC_FILE, public_key);
    return true;
}

void
keys_revoke_previous(CfsTxn *txn)
{
    cfs_txn_write(txn, OLD_FILE, "");
}

bool
keys_rotate(CfsClient *cfs, GError **error)
{
    uint64_t version;

    if (!is_due() || !cfs_quorate(cfs, NULL)) {
        return false;
    }
    g_autofree char *old = cfs_read(cfs, PUBLIC_FILE, &version, NULL, error);
    g_autofree char *key = old != NULL ? pki_key_new(KEY_BITS, error) : NULL;
    g_autofree char *public_key = key != NULL ? pki_public_key(key, error) : NULL;
    if (public_key == NULL) {
        return false;
    }
    /* All nodes try at the same hour; the condition lets one of them win. */
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, PUBLIC_FILE, version);
    cfs_txn_write(txn, OLD_FILE, old);
    cfs_txn_write(txn, KEY_FILE, key);
    cfs_txn_write(txn, PUBLIC_FILE, public_key);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

char *
keys_csrf_secret(GError **error)
{
    g_autofree char *text = q_file_read(WWW_KEY_FILE, KEY_MAX_BYTES, NULL, error);

    return text != NULL ? csrf_secret(text) : NULL;
}
