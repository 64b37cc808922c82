#include <string.h>
#include <glib.h>
#include "base/hash.h"

/*
 * Here all nodes of a cluster are one process, so the same bytes are hashed again and again: a
 * message by its sender and by each that gets it, a file by each that accepts it. The linker puts
 * this function in front of the product's (--wrap, meson.build); it answers from memory only where
 * the bytes are the same, and asks the product's otherwise.
 */

void __real_q_hash128(const void *data, size_t length, uint64_t seed, uint64_t out[2]);
void __wrap_q_hash128(const void *data, size_t length, uint64_t seed, uint64_t out[2]);

enum { LEAST_BYTES = 64, SMALL_BYTES = 1024, HEAD_BYTES = 128 };

typedef struct {
    uint8_t *data;
    size_t length, room;
    uint64_t seed, hash[2];
} Known;

static Known *
place_of(const uint8_t *data, size_t length, uint64_t seed)
{
    static Known small[512], large[16];
    uint64_t sum = seed ^ length, word;

    /* Messages differ near their begin, and some only there. */
    for (size_t at = 0; at + 8 <= MIN(length, HEAD_BYTES); at += 8) {
        memcpy(&word, data + at, 8);
        sum = (sum ^ word) * 0x9e3779b97f4a7c15;
    }
    memcpy(&word, data + length - 8, 8);
    sum = (sum ^ word) * 0x9e3779b97f4a7c15;
    sum ^= sum >> 32;
    return length <= SMALL_BYTES ? &small[sum % G_N_ELEMENTS(small)]
                                 : &large[sum % G_N_ELEMENTS(large)];
}

void
__wrap_q_hash128(const void *data, size_t length, uint64_t seed, uint64_t out[2])
{
    if (length < LEAST_BYTES) {
        __real_q_hash128(data, length, seed, out);
        return;
    }
    Known *known = place_of(data, length, seed);
    if (known->length != length || known->seed != seed || memcmp(known->data, data, length) != 0) {
        if (known->room < length) {
            known->room = length;
            known->data = g_realloc(known->data, length);
        }
        memcpy(known->data, data, length);
        known->length = length;
        known->seed = seed;
        __real_q_hash128(data, length, seed, known->hash);
    }
    memcpy(out, known->hash, sizeof known->hash);
}
