#include <string.h>
#include "access/core/openid.h"
#include "access/core/webauthn.h"
#include "fuzz.h"

/* What a login brings from outside: WebAuthn responses with their CBOR, and OpenID tokens (JWT). */

#define DOMAIN "example.com"
#define ADD(array, bytes) g_byte_array_append(array, (const guint8 *)(bytes), sizeof(bytes) - 1)

static const WebauthnSite site = { .domain = DOMAIN };

/* Without the NUL behind the input, so that the sanitizer sees a read past its end. */
static GBytes *
exact_copy(const char *text, size_t length)
{
    return g_bytes_new(text, length);
}

/* ------------------------------------------------------------------ WebAuthn */

/* Authenticator data up to its key: hash of the domain, flags, counter, device, credential id. */
static GByteArray *
data_before_key(void)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    GByteArray *data = g_byte_array_new();
    guint8 hash[32];
    gsize length = sizeof hash;

    g_checksum_update(sum, (const guchar *)DOMAIN, -1);
    g_checksum_get_digest(sum, hash, &length);
    g_byte_array_append(data, hash, sizeof hash);
    ADD(data, "\x41\0\0\0\x07"
              "0123456789abcdef"
              "\0\x04"
              "id-1");
    return data;
}

/* An attestation object with @key as the CBOR of its public key. */
static GBytes *
attestation(const void *key, size_t length)
{
    g_autoptr(GByteArray) data = data_before_key();
    GByteArray *object = g_byte_array_new();

    g_byte_array_append(data, key, length);
    guint32 size = GUINT32_TO_BE(data->len);
    ADD(object, "\xa3\x63"
                "fmt\x64none\x67"
                "attStmt\xa2\x63"
                "alg\x26\x63x5c\x82\x41\x01\xc1\x1a\0\0\0\x01\x68"
                "authData\x5a");
    g_byte_array_append(object, (const guint8 *)&size, sizeof size);
    g_byte_array_append(object, data->data, data->len);
    return g_byte_array_free_to_bytes(object);
}

static const char es256_key[] = "\xa5\x01\x02\x03\x26\x20\x01"
                                "\x21\x58\x20xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
                                "\x22\x58\x20yyyyyyyyyyyyyyyyyyyyyyyyyyyyyyyy";

static bool
check_attestation(GBytes *object)
{
    g_autoptr(GError) error = NULL;
    g_auto(WebauthnKey) key = { 0 };
    bool good = webauthn_attested(object, &site, &key, &error);

    g_assert(good == (error == NULL));
    g_assert(good == (key.id != NULL));
    g_assert(!good || g_bytes_get_size(key.x) == WEBAUTHN_COORDINATE);
    g_assert(!good || g_bytes_get_size(key.y) == WEBAUTHN_COORDINATE);
    g_assert(key.counter >= 0);
    return good;
}

static void
run_attestation(const char *text, size_t length)
{
    g_autoptr(GBytes) object = exact_copy(text, length);

    check_attestation(object);
}

static void
grow_attestation(GPtrArray *seeds)
{
    GBytes *object = attestation(es256_key, sizeof es256_key - 1);

    g_assert_true(check_attestation(object));
    g_ptr_array_add(seeds, object);
}

/* The input is the key alone, so that no mutation is lost on the hash and the lengths before it. */
static void
run_cbor(const char *text, size_t length)
{
    g_autoptr(GBytes) object = attestation(text, length);

    check_attestation(object);
}

static void
grow_cbor(GPtrArray *seeds)
{
    static const char nested[] = "\xa3\x09\x81\x81\x81\x81\x81\x81\x81\x81\x81\x81\x00\x01\x02";
    static const char huge[] =
        "\xbb\xff\xff\xff\xff\xff\xff\xff\xff\x3b\x7f\xff\xff\xff\xff\xff"
        "\xff\xff\xbb\x80\0\0\0\0\0\0\0\x01\x5b\xff\xff\xff\xff\xff\xff\xff\xff";

    g_ptr_array_add(seeds, g_bytes_new_static(es256_key, sizeof es256_key - 1));
    g_ptr_array_add(seeds, g_bytes_new_static(nested, sizeof nested - 1));
    g_ptr_array_add(seeds, g_bytes_new_static(huge, sizeof huge - 1));
}

static void
run_assertion(const char *text, size_t length)
{
    g_autoptr(GBytes) data = exact_copy(text, length);
    g_autoptr(GError) error = NULL;
    int64_t counter = 0;
    bool good = webauthn_asserted(data, &site, &counter, &error);

    g_assert(good == (error == NULL));
    g_assert(counter >= 0 && counter <= G_MAXUINT32);
    g_assert(
        !webauthn_asserted(data, &(WebauthnSite){ .domain = "other." DOMAIN }, &counter, NULL));
}

static void
grow_assertion(GPtrArray *seeds)
{
    g_ptr_array_add(seeds, g_byte_array_free_to_bytes(data_before_key()));
}

static void
run_client_data(const char *text, size_t length)
{
    g_autoptr(GBytes) json = exact_copy(text, length);
    g_autoptr(GError) error = NULL;
    g_autofree char *challenge = webauthn_client(json, "webauthn.get", &site, &error);

    g_assert((challenge == NULL) == (error != NULL));
    /* No seed was signed with this secret. */
    g_assert(challenge == NULL || !webauthn_challenge_is_good(challenge, "secret", "a@pve", 0));
}

static const char *const client_data_seeds[] = {
    "{\"type\":\"webauthn.get\",\"challenge\":\"bm9uY2U6MDAwMDAwMDE6YWJj\","
    "\"origin\":\"https://pve.example.com:8006\",\"crossOrigin\":false}",
    NULL,
};

/* ------------------------------------------------------------------ OpenID */

#define HEADER "{\"alg\":\"RS256\",\"kid\":\"k1\"}"
#define CLAIMS                                                                                     \
    "{\"iss\":\"https://id.example.com\",\"aud\":[\"other\",7,\"quorate\"],\"azp\":\"quorate\","   \
    "\"nonce\":\"n\",\"exp\":2000,\"iat\":1e3,\"sub\":\"ada\",\"email\":\"ada@example.com\"}"

static char *
token_of(const char *header, size_t header_length, const char *claims, size_t claims_length)
{
    g_autofree char *first = openid_base64((const guint8 *)header, header_length);
    g_autofree char *second = openid_base64((const guint8 *)claims, claims_length);

    return g_strdup_printf("%s.%s.c2lnbmF0dXJl", first, second);
}

static bool
check_token(const char *text)
{
    static const OpenidExpected expected = { "https://id.example.com", "quorate", "n", 1500 };
    g_autoptr(GError) error = NULL;
    g_autoptr(OpenidToken) token = openid_token_parse(text, &error);

    g_assert((token == NULL) == (error != NULL));
    if (token == NULL) {
        return false;
    }
    g_assert(g_str_has_prefix(text, token->signed_text));
    g_autofree char *user = openid_user(token->claims, NULL, "corp", NULL);
    g_assert(user == NULL || (g_str_has_suffix(user, "@corp") && strpbrk(user, ":\n") == NULL));
    bool good = openid_claims_check(token->claims, &expected, &error);
    g_assert(good == (error == NULL));
    g_assert(!good || strcmp(q_json_string(token->claims, "iss", ""), expected.issuer) == 0);
    return good;
}

static void
run_jwt(const char *text, size_t length)
{
    g_autoptr(GBytes) bytes = openid_base64_decode(text);

    check_token(text);
}

static void
grow_jwt(GPtrArray *seeds)
{
    char *token = token_of(HEADER, strlen(HEADER), CLAIMS, strlen(CLAIMS));

    g_assert_true(check_token(token));
    g_ptr_array_add(seeds, g_bytes_new_take(token, strlen(token)));
}

/* The input is JSON, encoded here: mutations of base64 rarely leave JSON. */
static void
run_jwt_parts(const char *text, size_t length)
{
    g_autofree char *as_claims = token_of(HEADER, strlen(HEADER), text, length);
    g_autofree char *as_header = token_of(text, length, CLAIMS, strlen(CLAIMS));

    check_token(as_claims);
    check_token(as_header);
}

static const char *const jwt_part_seeds[] = { CLAIMS, HEADER, NULL };

static const FuzzTarget targets[] = {
    { "webauthn-attestation", run_attestation, NULL, grow_attestation },
    { "cbor", run_cbor, NULL, grow_cbor },
    { "webauthn-assertion", run_assertion, NULL, grow_assertion },
    { "webauthn-client-data", run_client_data, client_data_seeds, NULL },
    { "jwt", run_jwt, NULL, grow_jwt },
    { "jwt-parts", run_jwt_parts, jwt_part_seeds, NULL },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
