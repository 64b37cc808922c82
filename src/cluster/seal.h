#pragma once
#include "base/error.h"

/* Authenticated encryption of text with a shared secret (AES-256-GCM). */

/** seal_text: (transfer full): base64 of a random salt, the ciphertext and its tag */
char *seal_text(const char *secret, const char *text, GError **error);

/** seal_open: (transfer full): NULL if @sealed was changed, or made with another secret */
char *seal_open(const char *secret, const char *sealed);

/** seal_proof: (transfer full): an HMAC that proves possession of @secret; not a key */
char *seal_proof(const char *secret);
