#pragma once
#include "access/core/openid.h"
#include "base/section_config.h"

/*
 * Logins by an OpenID Connect provider: authorization code with PKCE. Nothing is kept between the
 * two halves: what belongs together is in the signed state that the browser brings back, so that
 * any node can finish a login. The provider is asked by curl, with the certificates that this node
 * trusts.
 */

/** openid_begin: (transfer full): the address at the provider where the user logs in
 *  @redirect: where the browser comes back to */
char *openid_begin(const QSection *realm, const char *redirect, GError **error);

/** openid_realm: (transfer full): of a state that we have signed, not older than 10 minutes */
char *openid_realm(const char *state, const char *redirect, GError **error);

/**
 * openid_finish:
 * @code: what the provider gave the browser
 *
 * Returns: (transfer full): what the provider says of the user
 */
JsonObject *openid_finish(const QSection *realm, const char *redirect, const char *state,
                          const char *code, GError **error);

/** openid_verify: is @token signed by one of @keys (JWK, nullable)? */
[[nodiscard]] bool openid_verify(const OpenidToken *token, JsonArray *keys, GError **error);
