#include "access/core/webauthn.h"
#include <string.h>
#include "access/core/openid.h"
#include "access/core/ticket.h"

enum {
    HASH_BYTES = 32,
    HEAD_BYTES = HASH_BYTES + 1 + 4, /* hash of the domain, flags, counter */
    AAGUID_BYTES = 16,
    ID_MAX_BYTES = 1023, /* by the standard */
    PRESENT = 0x01,      /* flag: somebody touched it */
    HAS_KEY = 0x40,      /* flag: a key follows */
    NESTING_MAX = 8,     /* of CBOR */
};

static bool
refuse(GError **error, const char *why)
{
    return q_set_error(error, Q_ERROR_INVALID, "%s", why);
}

/* ------------------------------------------------------------------ challenges */

/* The token of a user that cannot be: never good as that of one that is. */
static char *
marked(const char *user, const char *nonce)
{
    return g_strdup_printf("%s!webauthn!%s", user, nonce);
}

char *
webauthn_challenge(const char *secret, const char *user, const char *nonce, int64_t now_s)
{
    g_autofree char *name = marked(user, nonce);
    g_autofree char *token = csrf_token(secret, name, now_s);
    g_autofree char *text = g_strdup_printf("%s:%s", nonce, token);

    return openid_base64((const guint8 *)text, strlen(text));
}

bool
webauthn_challenge_is_good(const char *challenge, const char *secret, const char *user,
                           int64_t now_s)
{
    g_autoptr(GBytes) bytes = openid_base64_decode(challenge);
    gsize length = 0;
    const char *raw = bytes != NULL ? g_bytes_get_data(bytes, &length) : NULL;
    g_autofree char *text = g_strndup(raw != NULL ? raw : "", length);
    g_auto(GStrv) parts = g_strsplit(text, ":", 2); /* nonce, time and signature */

    if (parts[0] == NULL || parts[1] == NULL) {
        return false;
    }
    g_autofree char *name = marked(user, parts[0]);
    int64_t age_s = now_s - (int64_t)g_ascii_strtoull(parts[1], NULL, 16);
    return ABS(age_s) <= WEBAUTHN_CHALLENGE_S && csrf_token_is_good(parts[1], secret, name, now_s);
}

/* ------------------------------------------------------------------ what the browser says */

/* "https://pve.example.com:8006" is of the domain "example.com". */
static bool
is_of_site(const char *origin, const WebauthnSite *site)
{
    if (site->origin != NULL) {
        return strcmp(origin, site->origin) == 0;
    }
    if (!g_str_has_prefix(origin, "https://")) {
        return false;
    }
    const char *host = origin + strlen("https://");
    g_autofree char *name = g_strndup(host, strcspn(host, ":/"));
    g_autofree char *below = g_strconcat(".", site->domain, NULL);
    return strcmp(name, site->domain) == 0 || g_str_has_suffix(name, below);
}

char *
webauthn_client(GBytes *json, const char *type, const WebauthnSite *site, GError **error)
{
    gsize length;
    const char *text = g_bytes_get_data(json, &length);
    g_autoptr(JsonObject) client = q_json_parse_object(text, (gssize)length, error);

    if (client == NULL) {
        return NULL;
    }
    const char *origin = q_json_string(client, "origin", "");
    if (strcmp(q_json_string(client, "type", ""), type) != 0) {
        refuse(error, "the response belongs to another WebAuthn operation");
        return NULL;
    }
    if (!is_of_site(origin, site)) {
        q_set_error(error, Q_ERROR_INVALID, "origin '%s' is not within domain '%s'", origin,
                    site->origin != NULL ? site->origin : site->domain);
        return NULL;
    }
    return g_strdup(q_json_string(client, "challenge", ""));
}

/* ------------------------------------------------------------------ CBOR, as far as it is needed
 */

typedef struct {
    const guint8 *at;
    size_t left;
} Cbor;

typedef enum { UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE } CborKind;

static bool
take(Cbor *cbor, size_t length, const guint8 **bytes)
{
    if (length > cbor->left) {
        return false;
    }
    *bytes = cbor->at;
    cbor->at += length;
    cbor->left -= length;
    return true;
}

/* Kind and number of the next item; lengths that are not told before are not used here. */
static bool
next(Cbor *cbor, CborKind *kind, uint64_t *number)
{
    const guint8 *bytes;

    if (!take(cbor, 1, &bytes)) {
        return false;
    }
    unsigned low = *bytes & 0x1f;
    *kind = (CborKind)(*bytes >> 5);
    *number = low;
    if (low < 24) {
        return true;
    }
    if (low > 27 || !take(cbor, (size_t)1 << (low - 24), &bytes)) {
        return false;
    }
    *number = 0;
    for (size_t i = 0; i < (size_t)1 << (low - 24); i++) {
        *number = *number << 8 | bytes[i];
    }
    return true;
}

static bool
skip(Cbor *cbor, int depth)
{
    const guint8 *bytes;
    CborKind kind;
    uint64_t number;

    if (depth > NESTING_MAX || !next(cbor, &kind, &number)) {
        return false;
    }
    if (kind == BYTES || kind == TEXT) {
        return number <= cbor->left && take(cbor, (size_t)number, &bytes);
    }
    uint64_t items = kind == ARRAY ? number : kind == MAP ? 2 * number : kind == TAG ? 1 : 0;
    for (uint64_t i = 0; i < items; i++) {
        if (!skip(cbor, depth + 1)) {
            return false;
        }
    }
    return true;
}

/* In a map, behind the key @text, or, if that is NULL, @number. */
static bool
find(Cbor map, const char *text, int64_t number, Cbor *value)
{
    CborKind kind;
    uint64_t count, got;

    if (!next(&map, &kind, &count) || kind != MAP) {
        return false;
    }
    for (uint64_t i = 0; i < count; i++) {
        const guint8 *bytes = NULL;
        if (!next(&map, &kind, &got)
            || (kind == TEXT && (got > map.left || !take(&map, (size_t)got, &bytes)))) {
            return false;
        }
        int64_t key = kind == NEGATIVE ? -1 - (int64_t)got : (int64_t)got;
        bool hit = text != NULL
                       ? kind == TEXT && got == strlen(text) && memcmp(bytes, text, got) == 0
                       : (kind == UNSIGNED || kind == NEGATIVE) && key == number;
        if (hit) {
            *value = map;
            return true;
        }
        if (!skip(&map, 0)) {
            return false;
        }
    }
    return false;
}

static bool
find_bytes(Cbor map, const char *text, int64_t number, Cbor *bytes)
{
    CborKind kind;
    uint64_t length;

    if (!find(map, text, number, bytes) || !next(bytes, &kind, &length) || kind != BYTES
        || length > bytes->left) {
        return false;
    }
    bytes->left = (size_t)length;
    return true;
}

static bool
has_number(Cbor map, int64_t number, int64_t wanted)
{
    CborKind kind;
    uint64_t got;
    Cbor value;

    return find(map, NULL, number, &value) && next(&value, &kind, &got)
           && (kind == NEGATIVE ? -1 - (int64_t)got : (int64_t)got) == wanted;
}

/* ------------------------------------------------------------------ what the key says */

void
webauthn_key_clear(WebauthnKey *key)
{
    g_clear_pointer(&key->id, g_free);
    g_clear_pointer(&key->x, g_bytes_unref);
    g_clear_pointer(&key->y, g_bytes_unref);
}

/* Domain, touch, counter; @data goes on behind them. */
static bool
take_head(Cbor *data, const WebauthnSite *site, guint8 *flags, int64_t *counter, GError **error)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    guint8 domain[HASH_BYTES];
    gsize length = sizeof domain;
    const guint8 *head;

    g_checksum_update(sum, (const guchar *)site->domain, -1);
    g_checksum_get_digest(sum, domain, &length);
    if (!take(data, HEAD_BYTES, &head)) {
        return refuse(error, "the authenticator's response is too short");
    }
    if (memcmp(head, domain, sizeof domain) != 0) {
        return refuse(error, "the key is for another domain");
    }
    *flags = head[HASH_BYTES];
    *counter = 0;
    for (int i = 0; i < 4; i++) {
        *counter = *counter << 8 | head[HASH_BYTES + 1 + i];
    }
    return (*flags & PRESENT) != 0
           || refuse(error, "the authenticator did not confirm user presence");
}

bool
webauthn_asserted(GBytes *bytes, const WebauthnSite *site, int64_t *counter, GError **error)
{
    Cbor data;
    guint8 flags;

    data.at = g_bytes_get_data(bytes, &data.left);
    return take_head(&data, site, &flags, counter, error);
}

bool
webauthn_attested(GBytes *object, const WebauthnSite *site, WebauthnKey *key, GError **error)
{
    const guint8 *bytes;
    Cbor all, data, x, y;
    guint8 flags;

    all.at = g_bytes_get_data(object, &all.left);
    if (!find_bytes(all, "authData", 0, &data)) {
        return refuse(error, "the authenticator's response is malformed");
    }
    if (!take_head(&data, site, &flags, &key->counter, error)) {
        return false;
    }
    if ((flags & HAS_KEY) == 0 || !take(&data, AAGUID_BYTES + 2, &bytes)) {
        return refuse(error, "the response contains no public key");
    }
    size_t id_length = (size_t)bytes[AAGUID_BYTES] << 8 | bytes[AAGUID_BYTES + 1];
    if (id_length == 0 || id_length > ID_MAX_BYTES || !take(&data, id_length, &bytes)) {
        return refuse(error, "the key has no id, or one that is too long");
    }
    /* Of an elliptic curve (1: 2), ES256 (3: -7), P-256 (-1: 1). */
    if (!has_number(data, 1, 2) || !has_number(data, 3, -7) || !has_number(data, -1, 1)
        || !find_bytes(data, NULL, -2, &x) || !find_bytes(data, NULL, -3, &y)
        || x.left != WEBAUTHN_COORDINATE || y.left != WEBAUTHN_COORDINATE) {
        return refuse(error, "the key's algorithm is not ES256");
    }
    key->id = openid_base64(bytes, id_length);
    key->x = g_bytes_new(x.at, x.left);
    key->y = g_bytes_new(y.at, y.left);
    return true;
}
