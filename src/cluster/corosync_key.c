#include "cluster/corosync_key.h"
#include <sys/random.h>
#include <unistd.h>
#include "sys/process.h"

enum { KEY_MIN_BYTES = 128, KEY_MAX_BYTES = 4096 }; /* corosync-keygen(8) */

enum { LOCK_MS = 10000, RELOAD_MS = 30000 };

#define LOCK_FILE "/var/lock/pvecm-key.lock"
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

QFileLock *
corosync_key_lock(GError **error)
{
    return q_file_lock(LOCK_FILE, LOCK_MS, error);
}

bool
corosync_key_install(GError **error)
{
    g_autoptr(GBytes) staged = corosync_key_read(COROSYNC_STAGED_KEY_FILE, error);
    g_autoptr(GBytes) present = corosync_key_read(COROSYNC_KEY_FILE, NULL);

    if (staged == NULL) {
        return false;
    }
    if (present != NULL && g_bytes_equal(present, staged)) {
        return true;
    }
    return (present == NULL || corosync_key_write(COROSYNC_PREVIOUS_KEY_FILE, present, error))
           && corosync_key_write(COROSYNC_KEY_FILE, staged, error);
}

bool
corosync_key_discard(const char *id, GError **error)
{
    g_autofree char *staged_id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);
    g_autofree char *installed_id = corosync_key_file_id(COROSYNC_KEY_FILE);

    if (g_str_equal(staged_id, id)) {
        unlink(COROSYNC_STAGED_KEY_FILE);
    }
    if (!g_str_equal(installed_id, id)) {
        return true;
    }
    g_autoptr(GBytes) previous = corosync_key_read(COROSYNC_PREVIOUS_KEY_FILE, error);
    return previous != NULL && corosync_key_write(COROSYNC_KEY_FILE, previous, error);
}

bool
corosync_key_reload(GError **error)
{
    const char *argv[] = { "corosync-cfgtool", "-R", NULL };

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = RELOAD_MS }, NULL, error)
           || q_prefix_error(error, "Corosync did not load its new key: ");
}
