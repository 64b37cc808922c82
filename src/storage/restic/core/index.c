#include "storage/restic/core/index.h"
#include <stdckdint.h>
#include <string.h>
#include "storage/restic/core/scanner.h"

constexpr size_t LENGTH_BYTES = 4;
constexpr size_t ENTRY_BYTES = 1 + LENGTH_BYTES + RESTIC_ID_BYTES; /* in a header, uncompressed */
constexpr uint8_t ENTRY_TREE = 1;
constexpr uint8_t ENTRY_COMPRESSED = 2;
constexpr size_t BLOBS_MAX = 1 << 30;
constexpr size_t SLOTS_MIN = 1024;
constexpr size_t PREFETCH_AHEAD = 8;

/* A slot and a location's `next` are 0, or one more than a position in `locations`. */
struct ResticBlobIndex {
    GArray *locations;
    uint32_t *slots; /* open addressing; each has the first copy of a blob */
    size_t slot_count;
    GPtrArray *packs;
    GHashTable *packs_by_id;
};

/* One file, before it is known to be valid. A location's `pack` is a position in `packs`. */
typedef struct {
    GArray *packs, *locations;
} Batch;

static Batch
batch_new(void)
{
    return (Batch){ g_array_new(FALSE, FALSE, sizeof(ResticId)),
                    g_array_new(FALSE, FALSE, sizeof(ResticLocation)) };
}

static void
batch_clear(Batch *batch)
{
    g_array_unref(batch->packs);
    g_array_unref(batch->locations);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Batch, batch_clear)

ResticBlobIndex *
restic_blob_index_new(void)
{
    ResticBlobIndex *index = g_new(ResticBlobIndex, 1);

    *index = (ResticBlobIndex){ .locations = g_array_new(FALSE, FALSE, sizeof(ResticLocation)),
                                .slots = g_new0(uint32_t, SLOTS_MIN),
                                .slot_count = SLOTS_MIN,
                                .packs = g_ptr_array_new_with_free_func(g_free),
                                .packs_by_id = g_hash_table_new(restic_id_hash, restic_id_equal) };
    return index;
}

void
restic_blob_index_free(ResticBlobIndex *index)
{
    if (index != nullptr) {
        g_hash_table_unref(index->packs_by_id);
        g_ptr_array_unref(index->packs);
        g_array_unref(index->locations);
        g_free(index->slots);
        g_free(index);
    }
}

/* ------------------------------------------------------------------ the table */

static ResticLocation *
location_at(const ResticBlobIndex *index, uint32_t link)
{
    return link != 0 ? &g_array_index(index->locations, ResticLocation, link - 1) : nullptr;
}

static size_t
first_slot(const ResticBlobIndex *index, const ResticId *id)
{
    return restic_id_hash(id) & (index->slot_count - 1);
}

/* Returns: the slot of the blob, or the free one where it belongs */
static uint32_t *
find_slot(const ResticBlobIndex *index, bool is_tree, const ResticId *id)
{
    for (size_t i = first_slot(index, id);; i = (i + 1) & (index->slot_count - 1)) {
        const ResticLocation *location = location_at(index, index->slots[i]);

        if (location == nullptr
            || (location->is_tree == is_tree && restic_id_equal(&location->id, id))) {
            return &index->slots[i];
        }
    }
}

/* The last copy of a blob heads its chain, so inserting in order restores the same chains. */
static void
reserve_slots(ResticBlobIndex *index, size_t blobs)
{
    if (index->slot_count >= 2 * blobs) {
        return;
    }
    while (index->slot_count < 2 * blobs) {
        index->slot_count *= 2;
    }
    g_free(index->slots);
    index->slots = g_new0(uint32_t, index->slot_count);
    for (uint32_t link = 1; link <= index->locations->len; link++) {
        const ResticLocation *location = location_at(index, link);

        *find_slot(index, location->is_tree, &location->id) = link;
    }
}

static ResticPackInfo *
ensure_pack(ResticBlobIndex *index, const ResticId *id)
{
    ResticPackInfo *pack = g_hash_table_lookup(index->packs_by_id, id);

    if (pack == nullptr) {
        pack = g_new(ResticPackInfo, 1);
        *pack = (ResticPackInfo){ *id, RESTIC_SEAL_BYTES + LENGTH_BYTES, index->packs->len };
        g_ptr_array_add(index->packs, pack);
        g_hash_table_insert(index->packs_by_id, &pack->id, pack);
    }
    return pack;
}

/* An interrupted prune leaves a pack in two index files. */
static void
insert(ResticBlobIndex *index, ResticPackInfo *pack, ResticLocation location)
{
    uint32_t *slot = find_slot(index, location.is_tree, &location.id);

    for (const ResticLocation *copy = location_at(index, *slot); copy != nullptr;
         copy = location_at(index, copy->next)) {
        if (copy->pack == pack->number && copy->offset == location.offset) {
            return;
        }
    }
    location.pack = pack->number;
    location.next = *slot & INT32_MAX;
    g_array_append_val(index->locations, location);
    *slot = index->locations->len;
    pack->size_bytes +=
        location.sealed_bytes + ENTRY_BYTES + (location.plain_bytes != 0 ? LENGTH_BYTES : 0);
}

static bool
merge(ResticBlobIndex *index, const Batch *batch, GError **error)
{
    const ResticLocation *locations = (const ResticLocation *)(gpointer)batch->locations->data;
    size_t count = batch->locations->len, blobs = index->locations->len + count;
    ResticPackInfo *pack = nullptr;

    if (blobs > BLOBS_MAX) {
        return q_set_error(error, Q_ERROR_INVALID, "the index has too many blobs");
    }
    reserve_slots(index, blobs);
    for (size_t i = 0; i < count; i++) {
        const ResticId *ahead = &locations[MIN(i + PREFETCH_AHEAD, count - 1)].id;

        __builtin_prefetch(&index->slots[first_slot(index, ahead)]);
        if (i == 0 || locations[i].pack != locations[i - 1].pack) {
            pack = ensure_pack(index, &g_array_index(batch->packs, ResticId, locations[i].pack));
        }
        insert(index, pack, locations[i]);
    }
    return true;
}

/* ------------------------------------------------------------------ parsing */

static bool
is_plausible(const ResticLocation *location)
{
    uint32_t end = 0;

    return location->sealed_bytes >= RESTIC_SEAL_BYTES
           && !ckd_add(&end, location->offset, location->sealed_bytes);
}

static void
scan_blob(ResticScanner *scanner, Batch *batch)
{
    ResticLocation location = { .pack = batch->packs->len };
    bool has_id = false;

    restic_scanner_enter(scanner, '{');
    while (restic_scanner_member(scanner)) {
        if (restic_scanner_key_is(scanner, "id")) {
            location.id = restic_scanner_id(scanner);
            has_id = true;
        } else if (restic_scanner_key_is(scanner, "type")) {
            location.is_tree = restic_scanner_string_is(scanner, "tree");
        } else if (restic_scanner_key_is(scanner, "offset")) {
            location.offset = (uint32_t)restic_scanner_number(scanner, UINT32_MAX);
        } else if (restic_scanner_key_is(scanner, "length")) {
            location.sealed_bytes = (uint32_t)restic_scanner_number(scanner, UINT32_MAX);
        } else if (restic_scanner_key_is(scanner, "uncompressed_length")) {
            location.plain_bytes = (uint32_t)restic_scanner_number(scanner, UINT32_MAX);
        } else {
            restic_scanner_skip(scanner);
        }
    }
    scanner->has_failed |= !has_id || !is_plausible(&location);
    g_array_append_val(batch->locations, location);
}

static void
scan_pack(ResticScanner *scanner, Batch *batch)
{
    ResticId id = {};
    bool has_id = false;

    restic_scanner_enter(scanner, '{');
    while (restic_scanner_member(scanner)) {
        if (restic_scanner_key_is(scanner, "id")) {
            id = restic_scanner_id(scanner);
            has_id = true;
        } else if (!restic_scanner_key_is(scanner, "blobs")) {
            restic_scanner_skip(scanner);
        } else if (restic_scanner_enter(scanner, '[')) {
            while (restic_scanner_element(scanner)) {
                scan_blob(scanner, batch);
            }
        }
    }
    scanner->has_failed |= !has_id;
    g_array_append_val(batch->packs, id);
}

bool
restic_blob_index_add(ResticBlobIndex *index, GBytes *json, GError **error)
{
    ResticScanner scanner = restic_scanner_of(json);
    g_auto(Batch) batch = batch_new();

    restic_scanner_enter(&scanner, '{');
    while (restic_scanner_member(&scanner)) {
        if (!restic_scanner_key_is(&scanner, "packs")) {
            restic_scanner_skip(&scanner);
        } else if (restic_scanner_enter(&scanner, '[')) {
            while (restic_scanner_element(&scanner)) {
                scan_pack(&scanner, &batch);
            }
        }
    }
    if (!restic_scanner_finish(&scanner)) {
        return q_set_error(error, Q_ERROR_INVALID, "the index file is invalid");
    }
    return merge(index, &batch, error);
}

static uint32_t
length_at(const uint8_t *bytes)
{
    uint32_t little = 0;

    memcpy(&little, bytes, sizeof little);
    return GUINT32_FROM_LE(little);
}

bool
restic_blob_index_add_header(ResticBlobIndex *index, const ResticId *id, GBytes *header,
                             GError **error)
{
    size_t left = 0;
    const uint8_t *at = g_bytes_get_data(header, &left);
    g_auto(Batch) batch = batch_new();

    g_array_append_vals(batch.packs, id, 1);
    for (uint32_t offset = 0; left > 0;) {
        bool is_compressed = (*at & ENTRY_COMPRESSED) != 0;
        size_t length = ENTRY_BYTES + (is_compressed ? LENGTH_BYTES : 0);
        ResticLocation location = { .offset = offset, .is_tree = (*at & ENTRY_TREE) != 0 };

        if (left >= length && *at <= (ENTRY_TREE | ENTRY_COMPRESSED)) {
            location.sealed_bytes = length_at(at + 1);
            location.plain_bytes = is_compressed ? length_at(at + 1 + LENGTH_BYTES) : 0;
            memcpy(&location.id, at + length - RESTIC_ID_BYTES, RESTIC_ID_BYTES);
        }
        if (!is_plausible(&location)) {
            return q_set_error(error, Q_ERROR_INVALID, "the header of the pack is invalid");
        }
        g_array_append_val(batch.locations, location);
        offset += location.sealed_bytes;
        at += length;
        left -= length;
    }
    return merge(index, &batch, error);
}

/* ------------------------------------------------------------------ queries */

const ResticLocation *
restic_blob_index_find(const ResticBlobIndex *index, ResticBlobType type, const ResticId *id)
{
    return location_at(index, *find_slot(index, type == RESTIC_TREE, id));
}

const ResticLocation *
restic_blob_index_next(const ResticBlobIndex *index, const ResticLocation *location)
{
    return location_at(index, location->next);
}

const ResticLocation *
restic_blob_index_locations(const ResticBlobIndex *index, size_t *count)
{
    *count = index->locations->len;
    return (const ResticLocation *)(gpointer)index->locations->data;
}

uint32_t
restic_blob_index_pack_count(const ResticBlobIndex *index)
{
    return index->packs->len;
}

const ResticPackInfo *
restic_blob_index_pack(const ResticBlobIndex *index, uint32_t number)
{
    g_assert(number < index->packs->len);
    return index->packs->pdata[number];
}

bool
restic_blob_index_has_pack(const ResticBlobIndex *index, const ResticId *id)
{
    return g_hash_table_contains(index->packs_by_id, id);
}

size_t
restic_location_length(const ResticLocation *location)
{
    return location->plain_bytes != 0 ? location->plain_bytes
                                      : location->sealed_bytes - RESTIC_SEAL_BYTES;
}
