#pragma once
#include "base/error.h"

/* Encrypts and authenticates a text for whoever has the same secret (AES-256-GCM). */

/** seal_text: (transfer full): base64 of a random salt, the ciphertext and its tag */
char *seal_text(const char *secret, const char *text, GError **error);

/** seal_open: (transfer full): NULL if @sealed was changed, or made with another secret */
char *seal_open(const char *secret, const char *sealed);

/** seal_proof: (transfer full): shows that one has @secret; it opens nothing */
char *seal_proof(const char *secret);
