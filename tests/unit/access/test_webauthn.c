#include <gnutls/abstract.h>
#include <string.h>
#include "access/core/openid.h"
#include "access/core/tfa.h"
#include "access/core/ticket.h"
#include "access/passkeys.h"

/* A device of software: makes a key and uses it as the standard says. */
typedef struct {
    gnutls_privkey_t key;
    guint32 counter;
    const char *domain, *origin;
    bool synced; /* as passkeys that live on several devices: it does not count */
} Device;

static const PasskeyRules rules = {
    .site = { .domain = "example.com" }, .name = "lab", .secret = "secret", .now_s = 1800000000
};

static void
device_open(Device *device, gconstpointer unused)
{
    gnutls_privkey_init(&device->key);
    g_assert_cmpint(gnutls_privkey_generate(device->key, GNUTLS_PK_ECDSA,
                                            GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0),
                    ==, 0);
    device->domain = "example.com";
    device->origin = "https://pve1.example.com:8006";
}

static void
device_close(Device *device, gconstpointer unused)
{
    gnutls_privkey_deinit(device->key);
}

static void
put_head(GByteArray *out, Device *device, guint8 flags)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    guint8 hash[32];
    gsize length = sizeof hash;
    device->counter += !device->synced;
    guint32 counter = device->synced ? 0 : GUINT32_TO_BE(device->counter);

    g_checksum_update(sum, (const guchar *)device->domain, -1);
    g_checksum_get_digest(sum, hash, &length);
    g_byte_array_append(out, hash, 32);
    g_byte_array_append(out, &flags, 1);
    g_byte_array_append(out, (guint8 *)&counter, 4);
}

static void
put_coordinate(GByteArray *out, const gnutls_datum_t *number)
{
    static const guint8 zeros[32] = { 0 };
    unsigned skip = number->size > 32 ? number->size - 32 : 0, size = number->size - skip;

    g_byte_array_append(out, (const guint8 *)"\x58\x20", 2);
    g_byte_array_append(out, zeros, 32 - size);
    g_byte_array_append(out, number->data + skip, size);
}

/* {"fmt":"none","attStmt":{},"authData":…} with an id of four bytes */
static char *
attestation(Device *device)
{
    static const guint8 id[] = { [16] = 0, 4, 'k', 'e', 'y', '1' }; /* behind the maker's id */
    g_autoptr(GByteArray) data = g_byte_array_new(), all = g_byte_array_new();
    gnutls_datum_t x, y;
    gnutls_ecc_curve_t curve;

    g_assert_cmpint(gnutls_privkey_export_ecc_raw(device->key, &curve, &x, &y, NULL), ==, 0);
    put_head(data, device, 0x41);
    g_byte_array_append(data, id, sizeof id);
    g_byte_array_append(data, (const guint8 *)"\xa5\x01\x02\x03\x26\x20\x01\x21", 8);
    put_coordinate(data, &x);
    g_byte_array_append(data, (const guint8 *)"\x22", 1);
    put_coordinate(data, &y);
    gnutls_free(x.data);
    gnutls_free(y.data);
    guint8 length = (guint8)data->len;
    g_byte_array_append(all,
                        (const guint8 *)"\xa3\x63"
                                        "fmt\x64none\x67"
                                        "attStmt\xa0\x68"
                                        "authData\x58",
                        29);
    g_byte_array_append(all, &length, 1);
    g_byte_array_append(all, data->data, data->len);
    return openid_base64(all->data, all->len);
}

static char *
client_data(const Device *device, const char *type, const char *challenge)
{
    return g_strdup_printf("{\"type\":\"%s\",\"challenge\":\"%s\",\"origin\":\"%s\"}", type,
                           challenge, device->origin);
}

static const char *
challenge_of(JsonObject *options)
{
    return q_json_string(q_json_object(options, "publicKey"), "challenge", "");
}

static char *
made(Device *device, const char *challenge)
{
    g_autofree char *client = client_data(device, "webauthn.create", challenge);
    g_autofree char *encoded = openid_base64((const guint8 *)client, strlen(client));
    g_autofree char *object = attestation(device);

    return g_strdup_printf("{\"id\":\"a2V5MQ\",\"type\":\"public-key\",\"response\":{"
                           "\"clientDataJSON\":\"%s\",\"attestationObject\":\"%s\"}}",
                           encoded, object);
}

static char *
used(Device *device, const char *challenge)
{
    g_autofree char *client = client_data(device, "webauthn.get", challenge);
    g_autofree char *encoded = openid_base64((const guint8 *)client, strlen(client));
    g_autoptr(GByteArray) data = g_byte_array_new();
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    guint8 hash[32];
    gsize length = sizeof hash;
    gnutls_datum_t signature;

    put_head(data, device, 0x01);
    g_autofree char *said = openid_base64(data->data, data->len);
    g_checksum_update(sum, (const guchar *)client, -1);
    g_checksum_get_digest(sum, hash, &length);
    g_byte_array_append(data, hash, sizeof hash);
    gnutls_datum_t text = { data->data, data->len };
    g_assert_cmpint(
        gnutls_privkey_sign_data2(device->key, GNUTLS_SIGN_ECDSA_SHA256, 0, &text, &signature), ==,
        0);
    g_autofree char *mark = openid_base64(signature.data, signature.size);
    gnutls_free(signature.data);
    return g_strdup_printf("{\"id\":\"a2V5MQ\",\"response\":{\"clientDataJSON\":\"%s\","
                           "\"authenticatorData\":\"%s\",\"signature\":\"%s\"}}",
                           encoded, said, mark);
}

static JsonObject *
user_with_key(JsonObject *cfg, Device *device)
{
    JsonObject *user = tfa_user(cfg, "ada@pve", true);
    g_autoptr(JsonObject) options = passkeys_creation(user, "ada@pve", "n1", &rules);
    g_autofree char *response = made(device, challenge_of(options));
    g_autoptr(GError) error = NULL;

    passkeys_add(user, "ada@pve", "1a2b", "key ring", response, &rules, &error);
    g_assert_no_error(error);
    return user;
}

static void
test_use(Device *device, gconstpointer unused)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = user_with_key(cfg, device);
    g_autoptr(GError) error = NULL;

    for (int i = 0; i < 3; i++) {
        g_autofree char *nonce = g_strdup_printf("n%d", i);
        g_autoptr(JsonObject) options = passkeys_request(user, "ada@pve", nonce, &rules);
        g_autofree char *response = used(device, challenge_of(options));
        passkeys_answer(user, "ada@pve", response, &rules, &error);
        g_assert_no_error(error);
        g_assert_false(passkeys_answer(user, "ada@pve", response, &rules, NULL)); /* once */
    }
    g_autoptr(JsonArray) shown = tfa_rows(user);
    g_assert_cmpuint(json_array_get_length(shown), ==, 1);
}

/* Without a counter, the challenges alone tell that an answer is old. */
static void
test_replay(Device *device, gconstpointer unused)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    PasskeyRules later = rules;

    device->synced = true;
    JsonObject *user = user_with_key(cfg, device);
    g_autoptr(JsonObject) one = passkeys_request(user, "ada@pve", "n1", &rules);
    g_autoptr(JsonObject) two = passkeys_request(user, "ada@pve", "n2", &rules);
    g_autofree char *first = used(device, challenge_of(one));
    g_autofree char *second = used(device, challenge_of(two));
    g_assert_true(passkeys_answer(user, "ada@pve", first, &rules, NULL));
    g_assert_true(passkeys_answer(user, "ada@pve", second, &rules, NULL));
    g_assert_false(passkeys_answer(user, "ada@pve", first, &rules, NULL));
    g_assert_false(passkeys_answer(user, "ada@pve", second, &rules, NULL));

    /* What has run out need not be remembered. */
    later.now_s += WEBAUTHN_CHALLENGE_S + 1;
    g_autoptr(JsonObject) three = passkeys_request(user, "ada@pve", "n3", &later);
    g_autofree char *third = used(device, challenge_of(three));
    g_assert_true(passkeys_answer(user, "ada@pve", third, &later, NULL));
    g_autofree char *text = q_json_object_text(cfg, Q_JSON_COMPACT);
    g_assert_null(strstr(text, challenge_of(one)));
    g_assert_nonnull(strstr(text, challenge_of(three)));
}

/* Whatever is not as it should be, one thing at a time. */
static void
test_refused(Device *device, gconstpointer unused)
{
    static const struct {
        const char *what, *domain, *origin, *userid;
        int64_t late_s;
        bool other_key, copy;
        const char *why;
    } cases[] = {
        { "another domain", "evil.com", NULL, "ada@pve", 0, false, false, "another domain" },
        { "a page elsewhere", NULL, "https://example.com.evil.com", "ada@pve", 0, false, false,
          "not within" },
        { "no TLS", NULL, "http://pve1.example.com", "ada@pve", 0, false, false, "not within" },
        { "asked of another user", NULL, NULL, "bob@pve", 0, false, false,
          "expired or is unknown" },
        { "too late", NULL, NULL, "ada@pve", 200, false, false, "expired or is unknown" },
        { "another key", NULL, NULL, "ada@pve", 0, true, false, "signature is wrong" },
        { "a copy of the key", NULL, NULL, "ada@pve", 0, false, true, "cloned" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].what);
        g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
        JsonObject *user = user_with_key(cfg, device);
        g_autoptr(JsonObject) options = passkeys_request(user, cases[i].userid, "n", &rules);
        PasskeyRules later = rules;
        Device thief = *device, other;
        g_autoptr(GError) error = NULL;

        later.now_s += cases[i].late_s;
        device_open(&other, NULL);
        thief.key = cases[i].other_key ? other.key : device->key;
        thief.domain = cases[i].domain != NULL ? cases[i].domain : device->domain;
        thief.origin = cases[i].origin != NULL ? cases[i].origin : device->origin;
        thief.counter = cases[i].copy ? 0 : device->counter;
        g_autofree char *response = used(&thief, challenge_of(options));
        g_assert_false(passkeys_answer(user, "ada@pve", response, &later, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_nonnull(strstr(error->message, cases[i].why));
        device_close(&other, NULL);
    }
}

/* Anybody may send anything: each cut and each changed byte is refused, or harmless. */
static void
test_damaged(Device *device, gconstpointer unused)
{
    g_autofree char *text = attestation(device);
    g_autoptr(GBytes) whole = openid_base64_decode(text);
    gsize length;
    const guint8 *bytes = g_bytes_get_data(whole, &length);

    for (gsize i = 0; i < length; i++) {
        g_autoptr(GBytes) cut = g_bytes_new(bytes, i);
        g_auto(WebauthnKey) none = { 0 }, some = { 0 };
        g_assert_false(webauthn_attested(cut, &rules.site, &none, NULL));
        for (int bit = 0; bit < 8; bit++) {
            g_autofree guint8 *changed = g_memdup2(bytes, length);
            changed[i] ^= (guint8)(1 << bit);
            g_autoptr(GBytes) damaged = g_bytes_new(changed, length);
            webauthn_key_clear(&some);
            webauthn_attested(damaged, &rules.site, &some, NULL);
        }
    }
}

/* Half an answer, or none: refused like a wrong one. */
static void
test_incomplete(Device *device, gconstpointer unused)
{
    static const char *const answers[] = { "{}", "{\"response\":{}}", "[]", "" };
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = user_with_key(cfg, device);

    for (size_t i = 0; i < G_N_ELEMENTS(answers); i++) {
        g_autoptr(GError) error = NULL, other = NULL;
        g_test_message("'%s'", answers[i]);
        g_assert_false(passkeys_answer(user, "ada@pve", answers[i], &rules, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_false(passkeys_add(user, "ada@pve", "x", "", answers[i], &rules, &other));
        g_assert_error(other, Q_ERROR, Q_ERROR_INVALID);
    }
}

/* ------------------------------------------------------------------ with the other factors */

static void
test_locks(void)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = tfa_user(cfg, "ada@pve", true);

    for (int i = 0; i < TFA_TRIES; i++) {
        g_assert_false(tfa_check_other(user, false, 1000, NULL));
    }
    g_assert_false(tfa_check_other(user, true, 1000, NULL)); /* locked, whoever it is */
    g_assert_true(tfa_check_other(user, true, 1000 + TFA_LOCKED_S, NULL));
}

/* However long the names of the keys are, half a ticket with some of them is still one. */
static void
test_long_ids(void)
{
    enum { SIGNATURE = 2 + 684 /* by a key of 4096 bits */ };
    g_autofree char *id = g_strnfill(1364, 'A');
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = tfa_user(cfg, "ada@pve", true);

    for (int i = 0; i < TFA_ENTRIES; i++) {
        JsonObject *key = json_object_new();
        json_object_set_string_member(key, "credential", i % 2 == 0 ? id : "short");
        g_assert_true(tfa_add_entry(user, "webauthn", "1a2b", "", key, 1000, NULL));
    }
    g_assert_false(tfa_add_entry(user, "webauthn", "1a2b", "", json_object_new(), 1000, NULL));

    g_autoptr(JsonObject) request = passkeys_request(user, "ada@pve", "0123456789abcdef", &rules);
    g_autofree char *text = q_json_object_text(request, Q_JSON_COMPACT);
    g_autofree char *ticket = ticket_plain("PVE", text, 0, rules.now_s);
    g_assert_nonnull(strstr(text, id));
    g_assert_nonnull(strstr(text, "short"));
    g_assert_cmpuint(strlen(ticket) + SIGNATURE, <, TICKET_MAX_LENGTH - 100);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/webauthn/use", Device, NULL, device_open, test_use, device_close);
    g_test_add("/webauthn/replay", Device, NULL, device_open, test_replay, device_close);
    g_test_add("/webauthn/refused", Device, NULL, device_open, test_refused, device_close);
    g_test_add("/webauthn/damaged", Device, NULL, device_open, test_damaged, device_close);
    g_test_add("/webauthn/incomplete", Device, NULL, device_open, test_incomplete, device_close);
    g_test_add_func("/webauthn/locks", test_locks);
    g_test_add_func("/webauthn/long-ids", test_long_ids);
    return g_test_run();
}
