#include "cluster/seal.h"
#include <gnutls/crypto.h>
#include <string.h>

enum { SALT_BYTES = 32, KEY_BYTES = 32, TAG_BYTES = 16, NONCE_BYTES = 12 };

/* Each salt gives another key, so one nonce is enough. */
static const guchar nonce[NONCE_BYTES];

static int
cipher_init(gnutls_aead_cipher_hd_t *cipher, const char *secret, const guchar *salt)
{
    guchar key[KEY_BYTES];
    int code = gnutls_hmac_fast(GNUTLS_MAC_SHA256, secret, strlen(secret), salt, SALT_BYTES, key);

    return code != 0 ? code
                     : gnutls_aead_cipher_init(cipher, GNUTLS_CIPHER_AES_256_GCM,
                                               &(gnutls_datum_t){ key, sizeof key });
}

char *
seal_text(const char *secret, const char *text, GError **error)
{
    size_t length = strlen(text) + TAG_BYTES;
    g_autofree guchar *sealed = g_malloc(SALT_BYTES + length);
    gnutls_aead_cipher_hd_t cipher = NULL;
    int code = gnutls_rnd(GNUTLS_RND_RANDOM, sealed, SALT_BYTES);

    if (code == 0) {
        code = cipher_init(&cipher, secret, sealed);
    }
    if (code == 0) {
        code = gnutls_aead_cipher_encrypt(cipher, nonce, sizeof nonce, NULL, 0, TAG_BYTES, text,
                                          strlen(text), sealed + SALT_BYTES, &length);
        gnutls_aead_cipher_deinit(cipher);
    }
    if (code != 0) {
        q_set_error(error, Q_ERROR_INTERNAL, "cannot encrypt: %s", gnutls_strerror(code));
        return NULL;
    }
    return g_base64_encode(sealed, SALT_BYTES + length);
}

char *
seal_open(const char *secret, const char *sealed)
{
    gsize size = 0;
    g_autofree guchar *bytes = g_base64_decode(sealed, &size);
    gnutls_aead_cipher_hd_t cipher = NULL;

    if (size < SALT_BYTES + TAG_BYTES || cipher_init(&cipher, secret, bytes) != 0) {
        return NULL;
    }
    size_t length = size;
    g_autofree char *text = g_malloc(length);
    int code = gnutls_aead_cipher_decrypt(cipher, nonce, sizeof nonce, NULL, 0, TAG_BYTES,
                                          bytes + SALT_BYTES, size - SALT_BYTES, text, &length);

    gnutls_aead_cipher_deinit(cipher);
    return code == 0 ? g_strndup(text, length) : NULL;
}

char *
seal_proof(const char *secret)
{
    /* Shorter than a salt, so the result is no key. */
    return g_compute_hmac_for_string(G_CHECKSUM_SHA256, (const guchar *)secret, strlen(secret),
                                     "proof", -1);
}
