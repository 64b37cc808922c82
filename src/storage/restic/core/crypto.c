#include "storage/restic/core/crypto.h"
#include <gnutls/crypto.h>
#include <nettle/aes.h>
#include <nettle/ctr.h>
#include <nettle/memops.h>
#include <nettle/nettle-meta.h>
#include <nettle/poly1305.h>
#include <string.h>

/* Without SHA instructions in the CPU, GnuTLS hashes about 1.6 times as fast as nettle. */
ResticId
restic_id_of(const void *data, size_t length)
{
    ResticId id;
    int status = gnutls_hash_fast(GNUTLS_DIG_SHA256, data, length, id.bytes);

    g_assert(status == 0);
    return id;
}

ResticId
restic_id_of_bytes(GBytes *bytes)
{
    return restic_id_of(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes));
}

ResticIdText
restic_id_text(const ResticId *id)
{
    static const char digits[] = "0123456789abcdef";
    ResticIdText result = { { 0 } };

    for (size_t i = 0; i < RESTIC_ID_BYTES; i++) {
        result.text[2 * i] = digits[id->bytes[i] >> 4];
        result.text[2 * i + 1] = digits[id->bytes[i] & 15];
    }
    return result;
}

/* An index has millions of IDs, and branches on their random digits would be mispredicted.
 * Returns: -1 if @digit is not hexadecimal */
static int
digit_value(char digit)
{
    /* clang-format off */
    static const uint8_t one_more[256] = {
        ['0'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
        ['A'] = 11, 12, 13, 14, 15, 16,
        ['a'] = 11, 12, 13, 14, 15, 16,
    };
    /* clang-format on */

    return one_more[(uint8_t)digit] - 1;
}

bool
restic_id_parse(const char *text, ResticId *id)
{
    ResticId parsed;

    for (size_t i = 0; i < RESTIC_ID_BYTES; i++) {
        int high = digit_value(text[2 * i]);
        int low = high >= 0 ? digit_value(text[2 * i + 1]) : -1;

        if (low < 0) {
            return false;
        }
        parsed.bytes[i] = (uint8_t)(high << 4 | low);
    }
    *id = parsed;
    return true;
}

guint
restic_id_hash(gconstpointer id)
{
    guint hash;

    memcpy(&hash, id, sizeof hash);
    return hash;
}

gboolean
restic_id_equal(gconstpointer a, gconstpointer b)
{
    return memcmp(a, b, RESTIC_ID_BYTES) == 0;
}

static void
apply_cipher(const ResticKey *key, const uint8_t *nonce, const uint8_t *from, size_t length,
             uint8_t *to)
{
    struct aes256_ctx cipher;
    uint8_t counter[RESTIC_NONCE_BYTES];

    memcpy(counter, nonce, sizeof counter);
    aes256_set_encrypt_key(&cipher, key->encrypt);
    ctr_crypt(&cipher, nettle_aes256.encrypt, AES_BLOCK_SIZE, counter, length, to, from);
}

/* @sealed: the nonce, and @length bytes of encrypted text */
static void
compute_mac(const ResticKey *key, const uint8_t *sealed, size_t length, uint8_t *mac)
{
    struct poly1305_aes_ctx state;

    poly1305_aes_set_key(&state, key->mac);
    poly1305_aes_set_nonce(&state, sealed);
    poly1305_aes_update(&state, length, sealed + RESTIC_NONCE_BYTES);
    poly1305_aes_digest(&state, POLY1305_AES_DIGEST_SIZE, mac);
}

void
restic_seal(const ResticKey *key, ResticNonce nonce, const void *plain, size_t length,
            uint8_t *sealed)
{
    memcpy(sealed, nonce.bytes, RESTIC_NONCE_BYTES);
    apply_cipher(key, nonce.bytes, plain, length, sealed + RESTIC_NONCE_BYTES);
    compute_mac(key, sealed, length, sealed + RESTIC_NONCE_BYTES + length);
}

GBytes *
restic_seal_bytes(const ResticKey *key, ResticNonce nonce, const void *plain, size_t length)
{
    uint8_t *sealed = g_malloc(length + RESTIC_SEAL_BYTES);

    restic_seal(key, nonce, plain, length, sealed);
    return g_bytes_new_take(sealed, length + RESTIC_SEAL_BYTES);
}

GBytes *
restic_unseal(const ResticKey *key, GBytes *sealed, GError **error)
{
    size_t size = 0;
    const uint8_t *bytes = g_bytes_get_data(sealed, &size);
    uint8_t mac[POLY1305_AES_DIGEST_SIZE];

    if (size < RESTIC_SEAL_BYTES) {
        q_set_error(error, Q_ERROR_INVALID, "the file is truncated");
        return NULL;
    }
    size_t length = size - RESTIC_SEAL_BYTES;
    compute_mac(key, bytes, length, mac);
    if (!memeql_sec(mac, bytes + RESTIC_NONCE_BYTES + length, sizeof mac)) {
        q_set_error(error, Q_ERROR_INVALID, "the file is damaged");
        return NULL;
    }
    uint8_t *plain = g_malloc(length + 1);
    apply_cipher(key, bytes, bytes + RESTIC_NONCE_BYTES, length, plain);
    return g_bytes_new_take(plain, length);
}
