#include "access/passkeys.h"
#include <gnutls/abstract.h>
#include <string.h>
#include "access/core/openid.h"
#include "access/core/tfa.h"
#include "access/keys.h"
#include "base/json_fields.h"
#include "cfs/client/datacenter.h"
#include "sys/clock.h"
#include "sys/file.h"

#define KIND "webauthn"

enum {

    SHOWN_MAX_BYTES = 2400, /* of keys: half a ticket (TICKET_MAX_LENGTH) holds them and the rest */
    ROW_BYTES = 40,         /* of that, around each id */
    USES_MAX = 16,          /* of a key within WEBAUTHN_CHALLENGE_S */
};

/* ------------------------------------------------------------------ where keys are good */

bool
passkeys_rules(PasskeyRules *rules, GError **error)
{
    g_autofree char *option = datacenter_get_mounted(KIND);
    QPropertyString *parsed =
        option != NULL
            ? q_property_string_parse(datacenter_properties(KIND), option, Q_PROPERTY_LENIENT, NULL)
            : NULL;
    const char *domain = parsed != NULL ? q_property_get(parsed, "id", NULL) : NULL;

    *rules = (PasskeyRules){ .now_s = q_clock_wall_s(), .parsed = parsed };
    if (domain == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "passkeys need the domain of the nodes: set the datacenter option "
                           "'webauthn' to id=example.com");
    }
    bool exact = !q_property_bool(parsed, "allow-subdomains", true);
    rules->site = (WebauthnSite){ domain, exact ? q_property_get(parsed, "origin", NULL) : NULL };
    rules->name = q_property_get(parsed, "rp", domain);
    rules->secret = rules->own_secret = keys_csrf_secret(error);
    return rules->secret != NULL;
}

void
passkeys_rules_clear(PasskeyRules *rules)
{
    g_clear_pointer(&rules->parsed, q_property_string_free);
    g_clear_pointer(&rules->own_secret, g_free);
}

/* ------------------------------------------------------------------ for the browser */

static JsonObject *
entry_at(JsonObject *user, guint n)
{
    return user != NULL ? q_json_object_at(q_json_array(user, KIND), n) : NULL;
}

/* (transfer none) (nullable): the key of an entry that may be used, and is one of ours */
static JsonObject *
key_of(JsonObject *entry)
{
    JsonObject *key = q_json_object(entry, "entry");

    return key != NULL && q_json_bool(entry, "enable", true)
                   && q_json_string(key, "credential", NULL) != NULL
               ? key
               : NULL;
}

static JsonArray *
credentials(JsonObject *user)
{
    JsonArray *list = json_array_new();
    size_t left = SHOWN_MAX_BYTES;
    JsonObject *entry;

    for (guint i = 0; (entry = entry_at(user, i)) != NULL; i++) {
        JsonObject *key = key_of(entry);
        const char *id = key != NULL ? q_json_string(key, "credential", "") : NULL;
        if (id != NULL && strlen(id) + ROW_BYTES <= left) {
            JsonObject *row = json_object_new();
            json_object_set_string_member(row, "type", "public-key");
            json_object_set_string_member(row, "id", id);
            json_array_add_object_element(list, row);
            left -= strlen(id) + ROW_BYTES;
        }
    }
    return list;
}

static JsonObject *
options(const char *userid, const char *nonce, const PasskeyRules *rules, JsonObject **inside)
{
    g_autofree char *challenge = webauthn_challenge(rules->secret, userid, nonce, rules->now_s);
    JsonObject *all = json_object_new();

    *inside = json_object_new();
    json_object_set_string_member(*inside, "challenge", challenge);
    json_object_set_int_member(*inside, "timeout", WEBAUTHN_CHALLENGE_S * 1000);
    json_object_set_object_member(all, "publicKey", *inside);
    return all;
}

JsonObject *
passkeys_creation(JsonObject *user, const char *userid, const char *nonce,
                  const PasskeyRules *rules)
{
    JsonObject *inside, *all = options(userid, nonce, rules, &inside);
    JsonObject *site = json_object_new(), *owner = json_object_new(), *kind = json_object_new(),
               *wishes = json_object_new();
    JsonArray *kinds = json_array_new();
    g_autofree char *id = openid_base64((const guint8 *)userid, strlen(userid));

    json_object_set_string_member(site, "id", rules->site.domain);
    json_object_set_string_member(site, "name", rules->name);
    json_object_set_string_member(owner, "id", id);
    json_object_set_string_member(owner, "name", userid);
    json_object_set_string_member(owner, "displayName", userid);
    json_object_set_string_member(kind, "type", "public-key");
    json_object_set_int_member(kind, "alg", -7); /* ES256 */
    json_array_add_object_element(kinds, kind);
    json_object_set_string_member(wishes, "userVerification", "discouraged");
    json_object_set_object_member(inside, "rp", site);
    json_object_set_object_member(inside, "user", owner);
    json_object_set_array_member(inside, "pubKeyCredParams", kinds);
    json_object_set_array_member(inside, "excludeCredentials", credentials(user));
    json_object_set_object_member(inside, "authenticatorSelection", wishes);
    json_object_set_string_member(inside, "attestation", "none");
    return all;
}

JsonObject *
passkeys_request(JsonObject *user, const char *userid, const char *nonce, const PasskeyRules *rules)
{
    g_autoptr(JsonArray) known = credentials(user);
    JsonObject *inside;

    if (json_array_get_length(known) == 0) {
        return NULL;
    }
    JsonObject *all = options(userid, nonce, rules, &inside);
    json_object_set_string_member(inside, "rpId", rules->site.domain);
    json_object_set_string_member(inside, "userVerification", "discouraged");
    json_object_set_array_member(inside, "allowCredentials", json_array_ref(known));
    return all;
}

/* ------------------------------------------------------------------ what comes back */

/* (transfer full): a member of "response", decoded; empty if it is not there */
static GBytes *
part(JsonObject *answer, const char *name)
{
    JsonObject *response = q_json_object(answer, "response");
    GBytes *bytes =
        response != NULL ? openid_base64_decode(q_json_string(response, name, "")) : NULL;

    return bytes != NULL ? bytes : g_bytes_new(NULL, 0);
}

/* Returns: (transfer full): the challenge, if it is ours, for this user, and fresh */
static char *
check_client(JsonObject *answer, const char *type, const char *userid, const PasskeyRules *rules,
             GError **error)
{
    g_autoptr(GBytes) client = part(answer, "clientDataJSON");
    g_autofree char *challenge = webauthn_client(client, type, &rules->site, error);

    if (challenge == NULL) {
        return NULL;
    }
    if (!webauthn_challenge_is_good(challenge, rules->secret, userid, rules->now_s)) {
        q_set_error(error, Q_ERROR_INVALID, "the challenge has expired or is unknown");
        return NULL;
    }
    return g_steal_pointer(&challenge);
}

bool
passkeys_add(JsonObject *user, const char *userid, const char *id, const char *description,
             const char *response, const PasskeyRules *rules, GError **error)
{
    g_autoptr(JsonObject) answer = q_json_parse_object(response, -1, error);
    g_autofree char *challenge =
        answer != NULL ? check_client(answer, "webauthn.create", userid, rules, error) : NULL;
    g_autoptr(GBytes) object = answer != NULL ? part(answer, "attestationObject") : NULL;
    g_auto(WebauthnKey) made = { 0 };

    if (challenge == NULL || !webauthn_attested(object, &rules->site, &made, error)) {
        return false;
    }
    JsonObject *key = json_object_new();
    g_autofree char *x = openid_base64(g_bytes_get_data(made.x, NULL), WEBAUTHN_COORDINATE);
    g_autofree char *y = openid_base64(g_bytes_get_data(made.y, NULL), WEBAUTHN_COORDINATE);
    json_object_set_string_member(key, "credential", made.id);
    json_object_set_string_member(key, "x", x);
    json_object_set_string_member(key, "y", y);
    json_object_set_int_member(key, "counter", made.counter);
    return tfa_add_entry(user, KIND, id, description, key, rules->now_s, error);
}

/* The key signs its own words and the hash of the browser's. */
static bool
signature_is_good(JsonObject *key, JsonObject *answer)
{
    g_autoptr(GBytes) x = openid_base64_decode(q_json_string(key, "x", ""));
    g_autoptr(GBytes) y = openid_base64_decode(q_json_string(key, "y", ""));
    g_autoptr(GBytes) said = part(answer, "authenticatorData");
    g_autoptr(GBytes) client = part(answer, "clientDataJSON");
    g_autoptr(GBytes) signature = part(answer, "signature");
    g_autoptr(GByteArray) all = g_byte_array_new();
    guint8 hash[32];
    gsize length = sizeof hash;

    if (x == NULL || y == NULL) {
        return false;
    }
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(sum, g_bytes_get_data(client, NULL), (gssize)g_bytes_get_size(client));
    g_checksum_get_digest(sum, hash, &length);
    g_byte_array_append(all, g_bytes_get_data(said, NULL), (guint)g_bytes_get_size(said));
    g_byte_array_append(all, hash, sizeof hash);

    gnutls_datum_t x_datum = { (void *)g_bytes_get_data(x, NULL), (unsigned)g_bytes_get_size(x) },
                   y_datum = { (void *)g_bytes_get_data(y, NULL), (unsigned)g_bytes_get_size(y) },
                   text = { all->data, all->len },
                   mark = { (void *)g_bytes_get_data(signature, NULL),
                            (unsigned)g_bytes_get_size(signature) };
    gnutls_pubkey_t public_key;
    gnutls_pubkey_init(&public_key);
    bool good =
        mark.size > 0
        && gnutls_pubkey_import_ecc_raw(public_key, GNUTLS_ECC_CURVE_SECP256R1, &x_datum, &y_datum)
               == 0
        && gnutls_pubkey_verify_data2(public_key, GNUTLS_SIGN_ECDSA_SHA256, 0, &text, &mark) >= 0;
    gnutls_pubkey_deinit(public_key);
    return good;
}

static JsonObject *
find_key(JsonObject *user, const char *credential)
{
    JsonObject *entry;

    for (guint i = 0; (entry = entry_at(user, i)) != NULL; i++) {
        JsonObject *key = key_of(entry);
        if (key != NULL && strcmp(q_json_string(key, "credential", ""), credential) == 0) {
            return key;
        }
    }
    return NULL;
}

/* The challenges that @key has answered and that are still good, as names. */
static JsonObject *
live_uses(JsonObject *key, const char *userid, const PasskeyRules *rules)
{
    if (q_json_object(key, "used") == NULL) {
        json_object_set_object_member(key, "used", json_object_new());
    }
    JsonObject *uses = q_json_object(key, "used");
    g_autoptr(GList) names = json_object_get_members(uses);
    for (GList *name = names; name != NULL; name = name->next) {
        if (!webauthn_challenge_is_good(name->data, rules->secret, userid, rules->now_s)) {
            json_object_remove_member(uses, name->data);
        }
    }
    return uses;
}

bool
passkeys_answer(JsonObject *user, const char *userid, const char *response,
                const PasskeyRules *rules, GError **error)
{
    g_autoptr(JsonObject) answer = q_json_parse_object(response, -1, error);
    g_autofree char *challenge =
        answer != NULL ? check_client(answer, "webauthn.get", userid, rules, error) : NULL;
    g_autoptr(GBytes) said = answer != NULL ? part(answer, "authenticatorData") : NULL;
    int64_t counter;

    if (challenge == NULL || !webauthn_asserted(said, &rules->site, &counter, error)) {
        return false;
    }
    JsonObject *key = find_key(user, q_json_string(answer, "id", ""));
    if (key == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the user has no such key");
    }
    int64_t before = q_json_int(key, "counter", 0);
    JsonObject *uses = live_uses(key, userid, rules);
    if (json_object_get_size(uses) >= USES_MAX) {
        return q_set_error(error, Q_ERROR_INVALID, "the key was used too often: wait two minutes");
    }
    if (json_object_has_member(uses, challenge)
        || (counter <= before && (counter > 0 || before > 0))) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the response was replayed, or the key was cloned");
    }
    if (!signature_is_good(key, answer)) {
        return q_set_error(error, Q_ERROR_INVALID, "the key's signature is wrong");
    }
    json_object_set_int_member(key, "counter", counter);
    json_object_set_boolean_member(uses, challenge, TRUE);
    return true;
}
