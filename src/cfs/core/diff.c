#include "cfs/core/diff.h"
#include <string.h>
#include "base/hash.h"
#include "base/wire.h"
#include "cfs/core/tree.h"

/*
 * The common beginning and end are copied. Between them, each block that occurs only once in the
 * old content is an anchor, and a match grows from it in both directions. Repeated blocks are
 * useless: in a list of similar entries they would match the wrong entry.
 */

enum { BLOCK_BYTES = 16, SLOTS_PER_BLOCK = 8 };
static const uint32_t REPEATED = UINT32_MAX;

typedef struct {
    const uint8_t *old, *fresh;
    size_t old_bytes, fresh_bytes;
    size_t done; /* bytes of @fresh that the pieces cover */
    GByteArray *out;
} Differ;

static uint64_t
content_hash(const void *data, size_t length)
{
    uint64_t hash[2];

    q_hash128(length > 0 ? data : "", length, 0, hash);
    return hash[0];
}

static size_t
slot_of(const uint8_t *block, unsigned bits)
{
    static const uint64_t odd = 0x9e3779b97f4a7c15U;
    uint64_t words[2];

    memcpy(words, block, sizeof words);
    uint64_t mixed = words[0] * odd;
    return ((mixed ^ (mixed >> 32) ^ words[1]) * odd) >> (64 - bits);
}

/* The literal bytes up to @at, then @length bytes of the old content at @from. */
static void
put_piece(Differ *differ, size_t at, size_t from, size_t length)
{
    q_put_data(differ->out, at > differ->done ? differ->fresh + differ->done : NULL,
               at - differ->done);
    q_put_var(differ->out, from);
    q_put_var(differ->out, length);
    differ->done = at + length;
}

/* Returns: (transfer full): for each slot, 1 + the offset of its block; 0: none */
static uint32_t *
index_blocks(const Differ *differ, size_t old_end, unsigned bits)
{
    uint32_t *slots = g_new0(uint32_t, (size_t)1 << bits);

    for (size_t at = differ->done; at + BLOCK_BYTES <= old_end; at += BLOCK_BYTES) {
        uint32_t *slot = &slots[slot_of(differ->old + at, bits)];

        *slot = *slot == 0 ? (uint32_t)at + 1 : REPEATED;
    }
    return slots;
}

static void
put_matches(Differ *differ, size_t old_end, size_t fresh_end)
{
    unsigned bits = g_bit_storage(((old_end - differ->done) / BLOCK_BYTES * SLOTS_PER_BLOCK) + 1);
    g_autofree uint32_t *slots = index_blocks(differ, old_end, bits);
    const uint8_t *old = differ->old, *fresh = differ->fresh;
    size_t at = differ->done;

    while (at + BLOCK_BYTES <= fresh_end) {
        uint32_t slot = slots[slot_of(fresh + at, bits)];

        if (slot == 0 || slot == REPEATED || memcmp(old + slot - 1, fresh + at, BLOCK_BYTES) != 0) {
            at++;
            continue;
        }
        size_t from = slot - 1, length = 0;
        while (at > differ->done && from > 0 && old[from - 1] == fresh[at - 1]) {
            at--;
            from--;
        }
        while (at + length < fresh_end && from + length < differ->old_bytes
               && old[from + length] == fresh[at + length]) {
            length++;
        }
        put_piece(differ, at, from, length);
        at = differ->done;
    }
}

GBytes *
diff_make(GBytes *old, GBytes *fresh)
{
    Differ differ = { .out = g_byte_array_new() };
    size_t head = 0, tail = 0;

    differ.old = g_bytes_get_data(old, &differ.old_bytes);
    differ.fresh = g_bytes_get_data(fresh, &differ.fresh_bytes);
    size_t shorter = MIN(differ.old_bytes, differ.fresh_bytes);
    while (head < shorter && differ.old[head] == differ.fresh[head]) {
        head++;
    }
    while (head + tail < shorter
           && differ.old[differ.old_bytes - tail - 1]
                  == differ.fresh[differ.fresh_bytes - tail - 1]) {
        tail++;
    }
    q_put_var(differ.out, differ.fresh_bytes);
    q_put_u64(differ.out, content_hash(differ.fresh, differ.fresh_bytes));
    put_piece(&differ, 0, 0, head);
    put_matches(&differ, differ.old_bytes - tail, differ.fresh_bytes - tail);
    put_piece(&differ, differ.fresh_bytes - tail, differ.old_bytes - tail, tail);
    return g_byte_array_free_to_bytes(differ.out);
}

GBytes *
diff_apply(GBytes *old, GBytes *diff)
{
    gsize old_bytes = 0;
    const uint8_t *base = g_bytes_get_data(old, &old_bytes);
    QReader reader;
    size_t done = 0;

    q_reader_init_bytes(&reader, diff);
    uint64_t total = q_get_var(&reader);
    uint64_t hash = q_get_u64(&reader);
    if (reader.failed || total > TREE_FILE_MAX) {
        return NULL;
    }
    g_autofree uint8_t *content = g_malloc(total + 1); /* + 1: never NULL */
    while (reader.offset < reader.length) {
        size_t literal_bytes = 0;
        const void *literal = q_get_data(&reader, &literal_bytes, total - done);
        uint64_t from = q_get_var(&reader);
        uint64_t length = q_get_var(&reader);

        if (reader.failed || from > old_bytes || length > old_bytes - from
            || length > total - done - literal_bytes) {
            return NULL;
        }
        if (literal_bytes > 0) {
            memcpy(content + done, literal, literal_bytes);
        }
        if (length > 0) {
            memcpy(content + done + literal_bytes, base + from, length);
        }
        done += literal_bytes + length;
    }
    return done == total && content_hash(content, total) == hash
               ? g_bytes_new_take(g_steal_pointer(&content), total)
               : NULL;
}
