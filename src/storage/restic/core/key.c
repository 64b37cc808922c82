#include "storage/restic/core/key.h"
#include <string.h>
#include "base/property_string.h"
#include "storage/restic/core/blob.h"
#include "storage/restic/core/name.h"

enum { FORMAT = 2, MAC_PART_BYTES = 16 };

/* @object: (nullable) */
static GBytes *
get_base64(JsonObject *object, const char *name)
{
    size_t length = 0;
    guchar *bytes = g_base64_decode(object != NULL ? q_json_string(object, name, "") : "", &length);

    return g_bytes_new_take(bytes, length);
}

static bool
get_exactly(JsonObject *object, const char *name, uint8_t *into, size_t length)
{
    g_autoptr(GBytes) bytes = get_base64(object, name);

    if (g_bytes_get_size(bytes) != length) {
        return false;
    }
    memcpy(into, g_bytes_get_data(bytes, NULL), length);
    return true;
}

static void
set_base64(JsonObject *object, const char *name, const uint8_t *bytes, size_t length)
{
    g_autofree char *text = g_base64_encode(bytes, length);

    json_object_set_string_member(object, name, text);
}

GBytes *
restic_key_file_parse(GBytes *file, ResticKdf *kdf, GError **error)
{
    g_autoptr(JsonObject) object = restic_json_parse(file, error);

    if (object == NULL) {
        return NULL;
    }
    g_autoptr(GBytes) salt = get_base64(object, "salt");
    ResticKdf parsed = { .cost = { q_json_int(object, "N", 0), q_json_int(object, "r", 0),
                                   q_json_int(object, "p", 0) },
                         .salt_bytes = g_bytes_get_size(salt) };
    if (strcmp(q_json_string(object, "kdf", ""), "scrypt") != 0
        || !scrypt_cost_is_valid(parsed.cost) || parsed.salt_bytes == 0
        || parsed.salt_bytes > sizeof parsed.salt) {
        q_set_error(error, Q_ERROR_INVALID, "the key file has invalid parameters");
        return NULL;
    }
    memcpy(parsed.salt, g_bytes_get_data(salt, NULL), parsed.salt_bytes);
    *kdf = parsed;
    return get_base64(object, "data");
}

ResticKey
restic_key_derive(const ResticKdf *kdf, const char *password)
{
    ResticKey key;

    scrypt_derive(password, kdf->salt, kdf->salt_bytes, kdf->cost, (uint8_t *)&key, sizeof key);
    return key;
}

bool
restic_key_unseal(const ResticKey *user, GBytes *sealed, ResticKey *master, GError **error)
{
    g_autoptr(GBytes) plain = restic_unseal(user, sealed, NULL);
    ResticKey key;

    if (plain == NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "wrong password");
    }
    g_autoptr(JsonObject) object = restic_json_parse(plain, NULL);
    JsonObject *mac = object != NULL ? q_json_object(object, "mac") : NULL;
    if (!get_exactly(object, "encrypt", key.encrypt, sizeof key.encrypt)
        || !get_exactly(mac, "k", key.mac, MAC_PART_BYTES)
        || !get_exactly(mac, "r", key.mac + MAC_PART_BYTES, MAC_PART_BYTES)) {
        return q_set_error(error, Q_ERROR_INVALID, "the key file holds no master key");
    }
    *master = key;
    return true;
}

static GBytes *
seal_master(const ResticKey *user, const ResticKey *master, ResticNonce nonce)
{
    g_autoptr(JsonObject) object = json_object_new();
    JsonObject *mac = json_object_new();

    set_base64(mac, "k", master->mac, MAC_PART_BYTES);
    set_base64(mac, "r", master->mac + MAC_PART_BYTES, MAC_PART_BYTES);
    json_object_set_object_member(object, "mac", mac);
    set_base64(object, "encrypt", master->encrypt, sizeof master->encrypt);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    return restic_seal_bytes(user, nonce, text, strlen(text));
}

GBytes *
restic_key_file_new(const ResticKdf *kdf, const ResticKey *user, const ResticKey *master,
                    ResticNonce nonce, int64_t now_s)
{
    g_autoptr(JsonObject) object = q_json_with_string("kdf", "scrypt");
    g_autoptr(GBytes) sealed = seal_master(user, master, nonce);
    g_autofree char *created = restic_time_text(now_s);

    json_object_set_string_member(object, "created", created);
    json_object_set_string_member(object, "username", "root");
    json_object_set_string_member(object, "hostname", "quorate");
    json_object_set_int_member(object, "N", kdf->cost.n);
    json_object_set_int_member(object, "r", kdf->cost.r);
    json_object_set_int_member(object, "p", kdf->cost.p);
    set_base64(object, "salt", kdf->salt, kdf->salt_bytes);
    set_base64(object, "data", g_bytes_get_data(sealed, NULL), g_bytes_get_size(sealed));
    char *text = q_json_object_text(object, Q_JSON_COMPACT);
    return g_bytes_new_take(text, strlen(text));
}

bool
restic_config_parse(const ResticKey *master, GBytes *file, ResticConfig *config, GError **error)
{
    g_autoptr(JsonObject) object = restic_file_parse(master, file, error);

    if (object == NULL) {
        return false;
    }
    const char *polynomial = q_json_string(object, "chunker_polynomial", "");
    if (q_json_int(object, "version", 0) != FORMAT) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "only repository format %d is supported",
                           FORMAT);
    }
    if (!q_matches("[0-9a-f]{1,16}", polynomial)
        || !restic_id_parse(q_json_string(object, "id", ""), &config->id)) {
        return q_set_error(error, Q_ERROR_INVALID, "the file has no ID or no polynomial");
    }
    g_strlcpy(config->polynomial, polynomial, sizeof config->polynomial);
    return true;
}

GBytes *
restic_config_new(const ResticKey *master, ResticNonce nonce, const ResticConfig *config)
{
    g_autoptr(JsonObject) object = q_json_with_int("version", FORMAT);

    json_object_set_string_member(object, "id", restic_id_text(&config->id).text);
    json_object_set_string_member(object, "chunker_polynomial", config->polynomial);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    return restic_seal_bytes(master, nonce, text, strlen(text)); /* never compressed */
}
