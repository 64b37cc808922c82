#include "cluster/corosync_key.h"
#include <sys/random.h>
#include "sys/file.h"

enum { KEY_MIN_BYTES = 128, KEY_MAX_BYTES = 4096 }; /* corosync-keygen(8) */

#define ID_PURPOSE "quorate key id"

/* No byte is zero: a join sends the key as a JSON string, one character for each byte. */
GBytes *
corosync_key_new(void)
{
    unsigned char key[COROSYNC_KEY_BYTES];

    for (size_t i = 0; i < sizeof key;) {
        if (getrandom(&key[i], 1, 0) == 1 && key[i] != 0) {
            i++;
        }
    }
    return g_bytes_new(key, sizeof key);
}

GBytes *
corosync_key_read(const char *path, GError **error)
{
    size_t length = 0;
    char *key = q_file_read(path, KEY_MAX_BYTES, &length, error);

    return key != NULL ? g_bytes_new_take(key, length) : NULL;
}

bool
corosync_key_write(const char *path, GBytes *key, GError **error)
{
    return q_file_write_atomic(path, g_bytes_get_data(key, NULL), g_bytes_get_size(key), 0400,
                               error);
}

char *
corosync_key_id(GBytes *key)
{
    return g_compute_hmac_for_string(G_CHECKSUM_SHA256, g_bytes_get_data(key, NULL),
                                     g_bytes_get_size(key), ID_PURPOSE, -1);
}

char *
corosync_key_file_id(const char *path)
{
    g_autoptr(GBytes) key = corosync_key_read(path, NULL);

    return key != NULL ? corosync_key_id(key) : g_strdup("");
}

char *
corosync_key_encode(GBytes *key)
{
    return g_base64_encode(g_bytes_get_data(key, NULL), g_bytes_get_size(key));
}

GBytes *
corosync_key_decode(const char *base64, GError **error)
{
    gsize length = 0;
    g_autofree guchar *key = g_base64_decode(base64, &length);

    if (length < KEY_MIN_BYTES || length > KEY_MAX_BYTES) {
        q_set_error(error, Q_ERROR_INVALID, "Corosync's key must have %d to %d bytes, not %zu",
                    KEY_MIN_BYTES, KEY_MAX_BYTES, length);
        return NULL;
    }
    return g_bytes_new(key, length);
}
