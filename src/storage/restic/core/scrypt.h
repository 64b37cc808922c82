#pragma once
#include "base/error.h"

/* The key derivation function scrypt, which nettle lacks. Source: RFC 7914. */
typedef struct {
    int64_t n, r, p;
} ScryptCost;

/** scrypt_cost_is_valid: also limits memory and time, because a cost is read from a server. */
bool scrypt_cost_is_valid(ScryptCost cost);

void scrypt_derive(const char *password, const uint8_t *salt, size_t salt_bytes, ScryptCost cost,
                   uint8_t *key, size_t key_bytes);
