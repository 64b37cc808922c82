#include "access/core/openid.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/section_config.h"

enum { LEEWAY_S = 60, TOKEN_MAX_BYTES = 64 * 1024 };

char *
openid_base64(const guint8 *bytes, size_t length)
{
    char *text = g_base64_encode(bytes, length);

    g_strdelimit(g_strdelimit(text, "+", '-'), "/", '_');
    text[strcspn(text, "=")] = '\0';
    return text;
}

GBytes *
openid_base64_decode(const char *text)
{
    size_t length = strlen(text);
    gsize got;

    if (length == 0 || length % 4 == 1
        || strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")
               != length) {
        return NULL;
    }
    g_autofree char *standard = g_strconcat(text, &"==="[(length + 3) % 4], NULL);
    g_strdelimit(g_strdelimit(standard, "-", '+'), "_", '/');
    guchar *bytes = g_base64_decode(standard, &got);
    return g_bytes_new_take(bytes, got);
}

static JsonObject *
decode_object(const char *text)
{
    g_autoptr(GBytes) bytes = openid_base64_decode(text);
    gsize length = 0;
    const char *json = bytes != NULL ? g_bytes_get_data(bytes, &length) : NULL;

    return json != NULL && g_utf8_validate(json, (gssize)length, NULL)
               ? q_json_parse_object(json, (gssize)length, NULL)
               : NULL;
}

void
openid_token_free(OpenidToken *token)
{
    g_free(token->algorithm);
    g_free(token->key_id);
    g_free(token->signed_text);
    g_clear_pointer(&token->signature, g_bytes_unref);
    g_clear_pointer(&token->claims, json_object_unref);
    g_free(token);
}

OpenidToken *
openid_token_parse(const char *text, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(strlen(text) <= TOKEN_MAX_BYTES ? text : "", ".", -1);
    g_autoptr(JsonObject) header = g_strv_length(parts) == 3 ? decode_object(parts[0]) : NULL;
    g_autoptr(OpenidToken) token = g_new0(OpenidToken, 1);

    if (header != NULL && !json_object_has_member(header, "crit")) {
        token->algorithm = g_strdup(q_json_string(header, "alg", ""));
        token->key_id = g_strdup(q_json_string(header, "kid", NULL));
        token->signed_text = g_strdup_printf("%s.%s", parts[0], parts[1]);
        token->claims = decode_object(parts[1]);
        token->signature = openid_base64_decode(parts[2]);
    }
    if (token->claims == NULL || token->signature == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "the provider's id token is malformed");
        return NULL;
    }
    return g_steal_pointer(&token);
}

/* "aud" is one name or a list of them. */
static bool
is_for(JsonObject *claims, const char *client_id)
{
    JsonArray *list = q_json_array(claims, "aud");
    bool found = strcmp(q_json_string(claims, "aud", ""), client_id) == 0;

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonNode *one = json_array_get_element(list, i);
        found =
            found
            || (JSON_NODE_HOLDS_VALUE(one) && g_strcmp0(json_node_get_string(one), client_id) == 0);
    }
    return found && strcmp(q_json_string(claims, "azp", client_id), client_id) == 0;
}

static bool
trusts_all_audiences(JsonObject *claims, const OpenidExpected *expected)
{
    JsonArray *list = expected->audiences != NULL ? q_json_array(claims, "aud") : NULL;
    g_auto(GStrv) trusted = list != NULL ? q_split_list(expected->audiences) : NULL;

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonNode *one = json_array_get_element(list, i);
        const char *name = JSON_NODE_HOLDS_VALUE(one) ? json_node_get_string(one) : NULL;

        if (name == NULL
            || (strcmp(name, expected->client_id) != 0
                && !g_strv_contains((const char *const *)trusted, name))) {
            return false;
        }
    }
    return true;
}

char *
openid_scopes(const char *list)
{
    g_auto(GStrv) scopes = q_split_list(list);
    GString *text = g_string_new("openid");

    for (char **scope = scopes; *scope != NULL; scope++) {
        if (strcmp(*scope, "openid") != 0) {
            g_string_append_printf(text, " %s", *scope);
        }
    }
    return g_string_free(text, FALSE);
}

bool
openid_claims_check(JsonObject *claims, const OpenidExpected *expected, GError **error)
{
    const char *wrong = NULL;

    if (strcmp(q_json_string(claims, "iss", ""), expected->issuer) != 0) {
        wrong = "issued by another provider";
    } else if (!is_for(claims, expected->client_id)) {
        wrong = "issued for another client";
    } else if (!trusts_all_audiences(claims, expected)) {
        wrong = "also issued for an audience that the realm's 'audiences' does not list";
    } else if (strcmp(q_json_string(claims, "nonce", ""), expected->nonce) != 0) {
        wrong = "issued for another login";
    } else if (q_json_int(claims, "exp", 0) < expected->now_s - LEEWAY_S) {
        wrong = "expired: check the clocks";
    } else if (q_json_int(claims, "iat", 0) > expected->now_s + LEEWAY_S) {
        wrong = "not valid yet: check the clocks";
    }
    return wrong == NULL
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the provider's id token: %s", wrong);
}

char *
openid_user(JsonObject *claims, const char *claim, const char *realm, GError **error)
{
    static const char *const short_names[][2] = {
        { "subject", "sub" },
        { "username", "preferred_username" },
    };
    const char *name = claim != NULL ? claim : "sub";

    for (size_t i = 0; i < G_N_ELEMENTS(short_names); i++) {
        name = strcmp(name, short_names[i][0]) == 0 ? short_names[i][1] : name;
    }
    const char *value = q_json_string(claims, name, NULL);
    if (value == NULL) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                    "the provider did not send claim '%s': set username-claim or scopes", name);
        return NULL;
    }
    g_autofree char *user = g_strdup_printf("%s@%s", value, realm);
    if (!access_user_is_valid(user)) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, "'%s' is not a valid user name", user);
        return NULL;
    }
    return g_steal_pointer(&user);
}
