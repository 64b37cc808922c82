#pragma once
#include "base/json.h"

/*
 * OpenID Connect, on values: what a provider's id token has to say before somebody is let in by it.
 * Fetching and signatures: access/openid.h. Source: OpenID Connect Core 1.0, section 3.1; RFC 7515,
 * RFC 7636.
 */
typedef struct {
    char *algorithm;   /* "RS256" */
    char *key_id;      /* (nullable) */
    char *signed_text; /* HEADER.PAYLOAD */
    GBytes *signature;
    JsonObject *claims; /* not to be believed before the signature was checked */
} OpenidToken;

OpenidToken *openid_token_parse(const char *text, GError **error);
void openid_token_free(OpenidToken *token);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(OpenidToken, openid_token_free)

typedef struct {
    const char *issuer, *client_id, *nonce;
    int64_t now_s;
    const char
        *audiences; /* (nullable): a list; the only ones that may be named beside client_id */
} OpenidExpected;

/** openid_claims_check: made by @issuer, for us, for this login, and still good? */
[[nodiscard]] bool openid_claims_check(JsonObject *claims, const OpenidExpected *expected,
                                       GError **error);

/** openid_scopes: (transfer full): the request's "scope" for @list, which commas, semicolons or
 *  spaces separate */
char *openid_scopes(const char *list);

/** openid_user: (transfer full): "ada@corp"
 *  @claim: (nullable): "subject" (default), "username", "email", or any claim by its name */
char *openid_user(JsonObject *claims, const char *claim, const char *realm, GError **error);

/** openid_base64: (transfer full): base64url without padding */
char *openid_base64(const guint8 *bytes, size_t length);
GBytes *openid_base64_decode(const char *text); /* (transfer full): NULL if it is none */
