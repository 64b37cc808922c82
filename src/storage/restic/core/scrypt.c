#include "storage/restic/core/scrypt.h"
#include <nettle/pbkdf2.h>
#include <stdckdint.h>
#include <string.h>

enum {
    SALSA_WORDS = 16,
    R_MAX = 64,
    P_MAX = 256,
    MEMORY_MAX_BLOCKS = 1 << 21, /* of 128 bytes */
    WORK_MAX_BLOCKS = 1 << 25,
};

bool
scrypt_cost_is_valid(ScryptCost cost)
{
    int64_t memory_blocks = 0, work_blocks = 0;

    return cost.r >= 1 && cost.r <= R_MAX && cost.p >= 1 && cost.p <= P_MAX && cost.n >= 2
           && (cost.n & (cost.n - 1)) == 0 && !ckd_mul(&memory_blocks, cost.n, cost.r)
           && memory_blocks <= MEMORY_MAX_BLOCKS && !ckd_mul(&work_blocks, memory_blocks, cost.p)
           && work_blocks <= WORK_MAX_BLOCKS;
}

static inline uint32_t
rotate(uint32_t word, int bits)
{
    return word << bits | word >> (32 - bits);
}

static inline void
quarter_round(uint32_t *x, int a, int b, int c, int d)
{
    x[b] ^= rotate(x[a] + x[d], 7);
    x[c] ^= rotate(x[b] + x[a], 9);
    x[d] ^= rotate(x[c] + x[b], 13);
    x[a] ^= rotate(x[d] + x[c], 18);
}

/* @state becomes Salsa20/8 of itself xor @input. */
static void
mix_salsa(uint32_t *state, const uint32_t *input)
{
    uint32_t x[SALSA_WORDS];

    for (int i = 0; i < SALSA_WORDS; i++) {
        x[i] = state[i] ^= input[i];
    }
    for (int round = 0; round < 8; round += 2) {
        quarter_round(x, 0, 4, 8, 12);
        quarter_round(x, 5, 9, 13, 1);
        quarter_round(x, 10, 14, 2, 6);
        quarter_round(x, 15, 3, 7, 11);
        quarter_round(x, 0, 1, 2, 3);
        quarter_round(x, 5, 6, 7, 4);
        quarter_round(x, 10, 11, 8, 9);
        quarter_round(x, 15, 12, 13, 14);
    }
    for (int i = 0; i < SALSA_WORDS; i++) {
        state[i] += x[i];
    }
}

static void
mix_block(const uint32_t *from, size_t r, uint32_t *to)
{
    uint32_t state[SALSA_WORDS];

    memcpy(state, from + (2 * r - 1) * SALSA_WORDS, sizeof state);
    for (size_t i = 0; i < 2 * r; i++) {
        mix_salsa(state, from + i * SALSA_WORDS);
        memcpy(to + (i / 2 + i % 2 * r) * SALSA_WORDS, state, sizeof state);
    }
}

/* @table: room for n + 1 blocks */
static void
mix_memory(uint32_t *block, size_t n, size_t r, uint32_t *table)
{
    size_t words = 2 * r * SALSA_WORDS;
    uint32_t *last = table + n * words;

    for (size_t i = 0; i < words; i++) {
        table[i] = GUINT32_FROM_LE(block[i]);
    }
    for (size_t i = 0; i < n; i++) {
        mix_block(table + i * words, r, table + (i + 1) * words);
    }
    for (size_t i = 0; i < n; i++) {
        const uint32_t *other = table + (last[words - SALSA_WORDS] & (n - 1)) * words;

        for (size_t k = 0; k < words; k++) {
            block[k] = last[k] ^ other[k];
        }
        mix_block(block, r, last);
    }
    for (size_t i = 0; i < words; i++) {
        block[i] = GUINT32_TO_LE(last[i]);
    }
}

void
scrypt_derive(const char *password, const uint8_t *salt, size_t salt_bytes, ScryptCost cost,
              uint8_t *key, size_t key_bytes)
{
    g_assert(scrypt_cost_is_valid(cost));
    size_t n = (size_t)cost.n, r = (size_t)cost.r, p = (size_t)cost.p;
    size_t words = 2 * r * SALSA_WORDS, bytes = p * words * sizeof(uint32_t);
    g_autofree uint32_t *blocks = g_malloc(bytes), *table = g_new(uint32_t, (n + 1) * words);
    const uint8_t *secret = (const uint8_t *)password;

    pbkdf2_hmac_sha256(strlen(password), secret, 1, salt_bytes, salt, bytes, (uint8_t *)blocks);
    for (size_t i = 0; i < p; i++) {
        mix_memory(blocks + i * words, n, r, table);
    }
    pbkdf2_hmac_sha256(strlen(password), secret, 1, bytes, (uint8_t *)blocks, key_bytes, key);
}
