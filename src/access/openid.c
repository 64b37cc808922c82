#include "access/openid.h"
#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <string.h>
#include "access/core/openid.h"
#include "access/keys.h"
#include "access/passwords.h"
#include "access/realms.h"
#include "cfs/client/datacenter.h"
#include "sys/clock.h"
#include "sys/process.h"

#define STATE_KIND "PVEOPENID"

enum { ASK_MS = 15000, NONCE_LENGTH = 32 };

/* ------------------------------------------------------------------ asking the provider */

/* One line of curl's configuration, which goes by standard input: it holds secrets. */
static void
put(GString *config, const char *key, const char *value)
{
    g_autofree char *plain = g_strdelimit(g_strdup(value), "\r\n", ' ');

    g_string_append_printf(config, "%s = \"", key);
    for (const char *c = plain; *c != '\0'; c++) {
        g_string_append_printf(config, *c == '"' || *c == '\\' ? "\\%c" : "%c", *c);
    }
    g_string_append(config, "\"\n");
}

/* A form field; @name is ours. */
static void
put_field(GString *config, const char *name, const char *value)
{
    g_autofree char *field = g_strdup_printf("%s=%s", name, value);

    put(config, "data-urlencode", field);
}

/* Plain HTTP stays on this machine. */
static bool
is_safe(const char *url)
{
    g_autoptr(GUri) uri = g_uri_parse(url, G_URI_FLAGS_NONE, NULL);
    const char *host = uri != NULL ? g_uri_get_host(uri) : NULL;

    return host != NULL
           && (strcmp(g_uri_get_scheme(uri), "https") == 0
               || (strcmp(g_uri_get_scheme(uri), "http") == 0
                   && (strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0
                       || strcmp(host, "localhost") == 0)));
}

/* Returns: (transfer full) (nullable). Plain HTTP has secrets, and must not leave this machine. */
static char *
proxy_for(const char *url)
{
    g_autofree char *proxy = g_strcmp0(g_uri_peek_scheme(url), "https") == 0
                                 ? datacenter_get_mounted("http_proxy")
                                 : NULL;

    return proxy != NULL && *proxy != '\0' ? g_uri_escape_string(proxy, ":/@%[]", FALSE) : NULL;
}

/* @config: more for curl, (transfer full) (nullable). Returns: (transfer full): the answer */
static JsonObject *
ask(const char *url, GString *more, GError **error)
{
    static const char *const argv[] = { "curl",           "-K",           "-",
                                        "--silent",       "--show-error", "--proto",
                                        "=http,https",    "--max-time",   "10",
                                        "--max-filesize", "1000000",      NULL };
    g_autoptr(GString) config = more != NULL ? more : g_string_new(NULL);
    g_autofree char *text = NULL;

    if (!is_safe(url)) {
        q_set_error(error, Q_ERROR_INVALID, "refusing to contact '%s': the URL must use https://",
                    url);
        return NULL;
    }
    put(config, "url", url);
    put(config, "header", "Accept: application/json");
    g_autofree char *proxy = proxy_for(url);
    g_autoptr(GError) cause = NULL;
    if (proxy != NULL) {
        put(config, "proxy", proxy);
    }
    if (!q_run_ok(argv, &(QRunOptions){ .input = config->str, .timeout_ms = ASK_MS }, &text,
                  &cause)) {
        /* The caller is not logged in, and the proxy's URL may have a password. */
        g_autoptr(GString) reason = g_string_new(cause->message);
        if (proxy != NULL) {
            g_string_replace(reason, proxy, "http_proxy", 0);
        }
        q_set_error(error, cause->code, "%s%s: %s", url,
                    proxy != NULL ? " (through the cluster's http_proxy)" : "", reason->str);
        return NULL;
    }
    JsonObject *answer = q_json_parse_object(text, -1, NULL);
    if (answer == NULL) {
        q_set_error(error, Q_ERROR_IO, "%s does not respond with JSON: check issuer-url", url);
        return NULL;
    }
    if (json_object_has_member(answer, "error")) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, "%s: %s %s", url,
                    q_json_string(answer, "error", "error"),
                    q_json_string(answer, "error_description", ""));
        g_clear_pointer(&answer, json_object_unref);
    }
    return answer;
}

static JsonObject *
discover(const QSection *realm, GError **error)
{
    g_autofree char *issuer = g_strdup(q_section_get(realm, "issuer-url", ""));
    const char *const needed[] = { "authorization_endpoint", "token_endpoint", "jwks_uri" };

    if (g_str_has_suffix(issuer, "/")) {
        issuer[strlen(issuer) - 1] = '\0';
    }
    g_autofree char *url = g_strconcat(issuer, "/.well-known/openid-configuration", NULL);
    g_autoptr(JsonObject) about = ask(url, NULL, error);
    if (about == NULL) {
        return NULL;
    }
    const char *said = q_json_string(about, "issuer", "");
    size_t length = strlen(issuer);
    if (strncmp(said, issuer, length) != 0
        || (said[length] != '\0' && strcmp(said + length, "/") != 0)) {
        q_set_error(error, Q_ERROR_INVALID, "the provider's issuer is '%s': set issuer-url to that",
                    said);
        return NULL;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(needed); i++) {
        if (q_json_string(about, needed[i], NULL) == NULL) {
            q_set_error(error, Q_ERROR_INVALID, "%s does not provide its %s", url, needed[i]);
            return NULL;
        }
    }
    return g_steal_pointer(&about);
}

/* ------------------------------------------------------------------ the first half */

/* RFC 7636: only who began a login can finish it. Made of the state and a secret of the cluster, it
 * needs no place to be kept. */
static char *
verifier_of(const char *state, GError **error)
{
    g_autofree char *secret = keys_csrf_secret(error);

    return secret != NULL ? g_compute_hmac_for_string(G_CHECKSUM_SHA256, (const guchar *)secret,
                                                      strlen(secret), state, -1)
                          : NULL;
}

static char *
challenge_of(const char *verifier)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    guint8 digest[32];
    gsize length = sizeof digest;

    g_checksum_update(sum, (const guchar *)verifier, -1);
    g_checksum_get_digest(sum, digest, &length);
    return openid_base64(digest, length);
}

static void
put_query(GString *url, const char *name, const char *value)
{
    g_autofree char *escaped = value != NULL ? g_uri_escape_string(value, NULL, FALSE) : NULL;

    if (escaped != NULL) {
        g_string_append_printf(url, "%c%s=%s", strchr(url->str, '?') != NULL ? '&' : '?', name,
                               escaped);
    }
}

char *
openid_begin(const QSection *realm, const char *redirect, GError **error)
{
    g_autofree char *nonce =
        random_text("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789", NONCE_LENGTH);
    g_autofree char *data = g_strdup_printf("%s/%s", q_section_id(realm), nonce);
    g_autofree char *state = keys_ticket(STATE_KIND, data, redirect, error);
    g_autofree char *verifier = state != NULL ? verifier_of(state, error) : NULL;
    g_autoptr(JsonObject) about = verifier != NULL ? discover(realm, error) : NULL;

    if (about == NULL) {
        return NULL;
    }
    g_autofree char *challenge = challenge_of(verifier);
    g_autofree char *scopes = openid_scopes(q_section_get(realm, "scopes", "email profile"));
    GString *url = g_string_new(q_json_string(about, "authorization_endpoint", ""));
    put_query(url, "response_type", "code");
    put_query(url, "client_id", q_section_get(realm, "client-id", ""));
    put_query(url, "redirect_uri", redirect);
    put_query(url, "scope", scopes);
    put_query(url, "state", state);
    put_query(url, "nonce", nonce);
    put_query(url, "code_challenge", challenge);
    put_query(url, "code_challenge_method", "S256");
    put_query(url, "prompt", q_section_get(realm, "prompt", NULL));
    put_query(url, "acr_values", q_section_get(realm, "acr-values", NULL));
    return g_string_free(url, FALSE);
}

/* ------------------------------------------------------------------ signatures */

/* clang-format off */
static const struct {
    const char *name, *type, *curve_name;
    gnutls_sign_algorithm_t algorithm;
    gnutls_ecc_curve_t curve;
} algorithms[] = { /* none with a shared secret, and not "none" */
    { "RS256", "RSA", NULL,    GNUTLS_SIGN_RSA_SHA256,          0 },
    { "RS384", "RSA", NULL,    GNUTLS_SIGN_RSA_SHA384,          0 },
    { "RS512", "RSA", NULL,    GNUTLS_SIGN_RSA_SHA512,          0 },
    { "PS256", "RSA", NULL,    GNUTLS_SIGN_RSA_PSS_RSAE_SHA256, 0 },
    { "ES256", "EC",  "P-256", GNUTLS_SIGN_ECDSA_SHA256,        GNUTLS_ECC_CURVE_SECP256R1 },
    { "ES384", "EC",  "P-384", GNUTLS_SIGN_ECDSA_SHA384,        GNUTLS_ECC_CURVE_SECP384R1 },
};
/* clang-format on */

static gnutls_datum_t
datum(GBytes *bytes)
{
    gsize length = 0;
    const void *data = bytes != NULL ? g_bytes_get_data(bytes, &length) : NULL;

    return (gnutls_datum_t){ .data = (unsigned char *)data, .size = (unsigned)length };
}

static bool
import(gnutls_pubkey_t key, JsonObject *jwk, size_t algorithm)
{
    bool rsa = algorithms[algorithm].curve_name == NULL;
    g_autoptr(GBytes) first = openid_base64_decode(q_json_string(jwk, rsa ? "n" : "x", ""));
    g_autoptr(GBytes) second = openid_base64_decode(q_json_string(jwk, rsa ? "e" : "y", ""));
    gnutls_datum_t a = datum(first), b = datum(second);

    if (a.size == 0 || b.size == 0
        || strcmp(q_json_string(jwk, "kty", ""), algorithms[algorithm].type) != 0) {
        return false;
    }
    return rsa ? gnutls_pubkey_import_rsa_raw(key, &a, &b) == 0
               : strcmp(q_json_string(jwk, "crv", ""), algorithms[algorithm].curve_name) == 0
                     && gnutls_pubkey_import_ecc_raw(key, algorithms[algorithm].curve, &a, &b) == 0;
}

/* Of elliptic curves the two numbers stand side by side; GnuTLS wants them as ASN.1. */
static bool
verify(gnutls_pubkey_t key, const OpenidToken *token, size_t algorithm)
{
    gnutls_datum_t text = { (unsigned char *)token->signed_text,
                            (unsigned)strlen(token->signed_text) };
    gnutls_datum_t signature = datum(token->signature), encoded = { 0 };

    if (algorithms[algorithm].curve_name != NULL) {
        gnutls_datum_t r = { signature.data, signature.size / 2 };
        gnutls_datum_t s = { signature.data + signature.size / 2, signature.size / 2 };
        if (signature.size % 2 != 0 || gnutls_encode_rs_value(&encoded, &r, &s) != 0) {
            return false;
        }
        signature = encoded;
    }
    bool good =
        gnutls_pubkey_verify_data2(key, algorithms[algorithm].algorithm, 0, &text, &signature) >= 0;
    gnutls_free(encoded.data);
    return good;
}

static bool
is_signed_by(const OpenidToken *token, JsonObject *jwk, size_t algorithm)
{
    const char *id = q_json_string(jwk, "kid", NULL);
    gnutls_pubkey_t key;

    if ((id != NULL && token->key_id != NULL && strcmp(id, token->key_id) != 0)
        || strcmp(q_json_string(jwk, "use", "sig"), "sig") != 0) {
        return false;
    }
    gnutls_pubkey_init(&key);
    bool good = import(key, jwk, algorithm) && verify(key, token, algorithm);
    gnutls_pubkey_deinit(key);
    return good;
}

bool
openid_verify(const OpenidToken *token, JsonArray *keys, GError **error)
{
    size_t algorithm = 0;

    while (algorithm < G_N_ELEMENTS(algorithms)
           && strcmp(algorithms[algorithm].name, token->algorithm) != 0) {
        algorithm++;
    }
    if (algorithm == G_N_ELEMENTS(algorithms)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the provider signs with '%s': configure RS256 or ES256 there",
                           token->algorithm);
    }
    for (guint i = 0; keys != NULL && i < json_array_get_length(keys); i++) {
        JsonNode *jwk = json_array_get_element(keys, i);
        if (JSON_NODE_HOLDS_OBJECT(jwk)
            && is_signed_by(token, json_node_get_object(jwk), algorithm)) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                       "the id token has no valid signature of the provider");
}

static bool
check_signature(const OpenidToken *token, JsonObject *about, GError **error)
{
    g_autoptr(JsonObject) answer = ask(q_json_string(about, "jwks_uri", ""), NULL, error);

    return answer != NULL && openid_verify(token, q_json_array(answer, "keys"), error);
}

/* ------------------------------------------------------------------ the second half */

static char *
state_data(const char *state, const char *redirect, GError **error)
{
    char *data = NULL;

    return keys_ticket_check(state, STATE_KIND, redirect, &data, error) ? data : NULL;
}

char *
openid_realm(const char *state, const char *redirect, GError **error)
{
    char *data = state_data(state, redirect, error);

    if (data != NULL) {
        data[strcspn(data, "/")] = '\0';
    }
    return data;
}

/* How we prove who we are: as the provider wants it. */
static void
put_client(GString *config, const QSection *realm, JsonObject *about)
{
    const char *id = q_section_get(realm, "client-id", "");
    g_autofree char *secret = realms_client_key(realm);
    JsonArray *ways = q_json_array(about, "token_endpoint_auth_methods_supported");
    bool basic = ways == NULL, post = false;

    for (guint i = 0; ways != NULL && i < json_array_get_length(ways); i++) {
        const char *way = q_json_string_at(ways, i);
        basic = basic || g_strcmp0(way, "client_secret_basic") == 0;
        post = post || g_strcmp0(way, "client_secret_post") == 0;
    }
    if (secret != NULL && (basic || !post)) {
        g_autofree char *user = g_uri_escape_string(id, NULL, FALSE);
        g_autofree char *password = g_uri_escape_string(secret, NULL, FALSE);
        g_autofree char *both = g_strdup_printf("%s:%s", user, password);
        put(config, "user", both);
        return;
    }
    put_field(config, "client_id", id);
    if (secret != NULL) {
        put_field(config, "client_secret", secret);
    }
}

/* More of the user, for those providers that keep the id token short. It must be the same one. */
static void
add_userinfo(JsonObject *claims, JsonObject *about, const char *access_token)
{
    const char *url = q_json_string(about, "userinfo_endpoint", NULL);
    GString *config = g_string_new(NULL);
    g_autofree char *bearer = g_strdup_printf("Authorization: Bearer %s", access_token);

    put(config, "header", bearer);
    g_autoptr(JsonObject) more = url != NULL ? ask(url, config, NULL) : NULL;
    if (url == NULL) {
        g_string_free(config, TRUE);
    }
    if (more == NULL
        || strcmp(q_json_string(more, "sub", ""), q_json_string(claims, "sub", "?")) != 0) {
        return;
    }
    g_autoptr(GList) names = json_object_get_members(more);
    for (GList *item = names; item != NULL; item = item->next) {
        if (!json_object_has_member(claims, item->data)) {
            json_object_set_member(claims, item->data, json_object_dup_member(more, item->data));
        }
    }
}

JsonObject *
openid_finish(const QSection *realm, const char *redirect, const char *state, const char *code,
              GError **error)
{
    g_autofree char *data = state_data(state, redirect, error);
    g_autofree char *verifier = data != NULL ? verifier_of(state, error) : NULL;
    g_autoptr(JsonObject) about = verifier != NULL ? discover(realm, error) : NULL;

    if (about == NULL) {
        return NULL;
    }
    GString *form = g_string_new(NULL);
    put_field(form, "grant_type", "authorization_code");
    put_field(form, "code", code);
    put_field(form, "redirect_uri", redirect);
    put_field(form, "code_verifier", verifier);
    put_client(form, realm, about);
    g_autoptr(JsonObject) answer = ask(q_json_string(about, "token_endpoint", ""), form, error);
    g_autoptr(OpenidToken) token =
        answer != NULL ? openid_token_parse(q_json_string(answer, "id_token", ""), error) : NULL;
    if (token == NULL || !check_signature(token, about, error)) {
        return NULL;
    }
    OpenidExpected expected = { .issuer = q_json_string(about, "issuer", ""),
                                .client_id = q_section_get(realm, "client-id", ""),
                                .nonce = strchr(data, '/') + 1,
                                .now_s = q_clock_wall_s(),
                                .audiences = q_section_get(realm, "audiences", NULL) };
    if (!openid_claims_check(token->claims, &expected, error)) {
        return NULL;
    }
    if (q_section_get_bool(realm, "query-userinfo", true)) {
        add_userinfo(token->claims, about, q_json_string(answer, "access_token", ""));
    }
    return json_object_ref(token->claims);
}
