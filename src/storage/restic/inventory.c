#include "storage/restic/inventory.h"
#include <string.h>
#include "storage/restic/index_load.h"

constexpr gulong CONFIRM_PAUSE_US = 200 * 1000;
constexpr uint64_t READ_STEP_BYTES = 48 << 20;

/* ------------------------------------------------------------------ the digest */

void
restic_files_merge(ResticId *digest, const ResticId *other)
{
    for (size_t i = 0; i < RESTIC_ID_BYTES; i++) {
        digest->bytes[i] ^= other->bytes[i];
    }
}

void
restic_files_add(ResticId *digest, const ResticListed *file)
{
    uint8_t bytes[RESTIC_ID_BYTES + sizeof(int64_t)];
    int64_t little = GINT64_TO_LE(file->size_bytes);

    memcpy(bytes, &file->id, RESTIC_ID_BYTES);
    memcpy(bytes + RESTIC_ID_BYTES, &little, sizeof little);
    ResticId hash = restic_id_of(bytes, sizeof bytes);
    restic_files_merge(digest, &hash);
}

/* Returns: (transfer full) (element-type ResticListed) */
static GArray *
list_into(const ResticRepository *repository, const char *type, ResticId *digest, GError **error)
{
    GArray *files = restic_repository_list_sizes(repository, type, error);

    for (guint i = 0; files != nullptr && i < files->len; i++) {
        restic_files_add(digest, &g_array_index(files, ResticListed, i));
    }
    return files;
}

static bool
digest_listing(const ResticRepository *repository, ResticId *digest, GError **error)
{
    *digest = (ResticId){};
    g_autoptr(GArray) indexes = list_into(repository, "index", digest, error);
    if (indexes == nullptr) {
        return false;
    }
    g_autoptr(GArray) packs = list_into(repository, "data", digest, error);
    return packs != nullptr;
}

/* `restic repair snapshots` keeps the tags, and changes the tree. */
static ResticIdText
tag_value(const ResticSnapshot *snapshot, ResticId digest)
{
    restic_files_merge(&digest, &snapshot->tree);
    return restic_id_text(&digest);
}

void
restic_files_tag(ResticSnapshot *snapshot, const ResticId *digest)
{
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_FILES, tag_value(snapshot, *digest).text);
}

/* Returns: (transfer full) (element-type ResticId) */
static GArray *
find_damaged_snapshots(const ResticRepository *repository, GError **error)
{
    g_autoptr(GArray) files = restic_repository_load_all(repository, "snapshots", error);

    if (files == nullptr) {
        return nullptr;
    }
    GArray *damaged = g_array_new(FALSE, FALSE, sizeof(ResticId));
    for (guint i = 0; i < files->len; i++) {
        const ResticLoaded *file = &g_array_index(files, ResticLoaded, i);

        if (file->content == nullptr && file->error->code == Q_ERROR_INVALID) {
            g_array_append_val(damaged, file->id);
        }
    }
    return damaged;
}

bool
restic_files_are_unchanged(const ResticRepository *repository, const ResticSnapshot *snapshot,
                           ResticId *digest, bool *are_unchanged, GError **error)
{
    g_autofree char *tag =
        snapshot != nullptr ? restic_snapshot_tag(snapshot, RESTIC_TAG_FILES) : nullptr;

    *are_unchanged = false;
    if (tag == nullptr) {
        return true;
    }
    g_autoptr(GArray) damaged = find_damaged_snapshots(repository, error);
    if (damaged == nullptr || !digest_listing(repository, digest, error)) {
        return false;
    }
    *are_unchanged = damaged->len == 0 && strcmp(tag, tag_value(snapshot, *digest).text) == 0;
    return true;
}

/* ------------------------------------------------------------------ loading */

void
restic_inventory_free(ResticInventory *inventory)
{
    if (inventory != nullptr) {
        restic_blob_index_free(inventory->index);
        g_clear_pointer(&inventory->index_files, g_array_unref);
        g_clear_pointer(&inventory->packs, g_array_unref);
        g_clear_pointer(&inventory->damaged_snapshots, g_array_unref);
        g_free(inventory->is_stored);
        g_free(inventory->loss);
        g_free(inventory);
    }
}

static void
compare_packs(ResticInventory *inventory)
{
    uint32_t count = restic_blob_index_pack_count(inventory->index);

    inventory->is_stored = g_realloc(inventory->is_stored, count);
    inventory->lost_packs = 0;
    for (uint32_t i = 0; i < count; i++) {
        const ResticPackInfo *pack = restic_blob_index_pack(inventory->index, i);
        const ResticListed *file = restic_listed_find(inventory->packs, &pack->id);

        inventory->is_stored[i] =
            file != nullptr
            && (file->size_bytes < 0 || (uint64_t)file->size_bytes == pack->size_bytes);
        inventory->lost_packs += !inventory->is_stored[i];
    }
}

bool
restic_inventory_check_present(const ResticRepository *repository, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    ResticBackend *backend = repository->store->backend;
    g_autoptr(GBytes) config = backend->load(backend, (ResticFile){ repository->name }, &cause);

    return config != nullptr
           || q_wrap_error(error, cause, Q_ERROR_IO, "repository '%s' is unreachable: %s",
                           repository->name, cause->message);
}

/* Packs are listed last, because a writer stores them before their index. */
static ResticInventory *
load(const ResticRepository *repository, GError **error)
{
    g_autoptr(ResticInventory) inventory = g_new0(ResticInventory, 1);
    ResticId *digest = &inventory->digest;

    inventory->repository = repository;
    if ((inventory->damaged_snapshots = find_damaged_snapshots(repository, error)) == nullptr
        || (inventory->index_files = list_into(repository, "index", digest, error)) == nullptr
        || (inventory->index = restic_index_load(repository, &inventory->damaged_indexes, error))
               == nullptr
        || (inventory->packs = list_into(repository, "data", digest, error)) == nullptr
        || !restic_inventory_check_present(repository, error)) {
        return nullptr;
    }
    compare_packs(inventory);
    return g_steal_pointer(&inventory);
}

/* Returns: (transfer full) (nullable) */
static char *
describe_damage(const ResticInventory *inventory)
{
    const struct {
        size_t count;
        const char *kind;
    } kinds[] = { { inventory->lost_packs, "missing or truncated pack" },
                  { inventory->damaged_indexes, "unreadable index file" },
                  { inventory->damaged_snapshots->len, "unreadable snapshot" } };
    GString *text = g_string_new(nullptr);

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (kinds[i].count > 0) {
            g_string_append_printf(text, "%s%zu %s%s", text->len > 0 ? ", " : "", kinds[i].count,
                                   kinds[i].kind, kinds[i].count > 1 ? "s" : "");
        }
    }
    return g_string_free(text, text->len == 0);
}

bool
restic_inventory_check_sound(const ResticInventory *inventory, GError **error)
{
    g_autofree char *damage = describe_damage(inventory);

    return damage == nullptr
           || q_set_error(error, Q_ERROR_INVALID, "repository '%s' has %s",
                          inventory->repository->name, damage);
}

/* Damage must show twice. Another process may be writing or pruning, or the storage be flapping. */
static ResticInventory *
load_confirmed(const ResticRepository *repository, GError **error)
{
    ResticInventory *first = load(repository, error);

    if (first == nullptr || restic_inventory_check_sound(first, nullptr)) {
        return first;
    }
    restic_inventory_free(first);
    g_usleep(CONFIRM_PAUSE_US);
    return load(repository, error);
}

bool
restic_inventory_has(const ResticInventory *inventory, ResticBlobType type, const ResticId *id)
{
    const ResticLocation *copy = restic_blob_index_find(inventory->index, type, id);

    while (copy != nullptr && !inventory->is_stored[copy->pack]) {
        copy = restic_blob_index_next(inventory->index, copy);
    }
    return copy != nullptr;
}

/* ------------------------------------------------------------------ repairing */

static bool
save_index(const ResticInventory *inventory, ResticLock *lock, ResticIndex *text, GError **error)
{
    g_autofree char *json = restic_index_take(text);

    return json == nullptr
           || (restic_lock_confirm(lock, error)
               && restic_repository_save(inventory->repository, "index", json, nullptr, error));
}

/* Writes index files for the blobs from number @first on whose packs are stored. */
static bool
write_index(const ResticInventory *inventory, ResticLock *lock, size_t first, GError **error)
{
    ResticIndex text = {};
    const ResticLocation *previous = nullptr;
    size_t count = 0;
    const ResticLocation *all = restic_blob_index_locations(inventory->index, &count);

    for (const ResticLocation *at = all + first; at < all + count; at++) {
        ResticBlob blob = { at->id, nullptr, at->sealed_bytes, at->plain_bytes };

        if (!inventory->is_stored[at->pack]) {
            continue;
        }
        if (previous == nullptr || previous->pack != at->pack) {
            if (text.blobs >= RESTIC_INDEX_BLOBS && !save_index(inventory, lock, &text, error)) {
                return false;
            }
            restic_index_begin_pack(&text, &restic_blob_index_pack(inventory->index, at->pack)->id);
        }
        restic_index_add_blob(&text, at->is_tree ? RESTIC_TREE : RESTIC_DATA, &blob, at->offset);
        previous = at;
    }
    return save_index(inventory, lock, &text, error);
}

/* Stores @pack, if any, for the next adoption. */
static bool
save_rescued(const ResticInventory *inventory, ResticLock *lock, ResticPack **pack, GError **error)
{
    g_autoptr(ResticPack) owned = g_steal_pointer(pack);
    ResticId id;
    size_t size = 0;

    return owned == nullptr
           || (restic_lock_confirm(lock, error)
               && restic_repository_save_pack(inventory->repository, owned, &id, &size, error));
}

/* @pack: (inout): gets the blob if it is still readable */
static bool
rescue_blob(const ResticInventory *inventory, const ResticLocation *at, ResticPack **pack,
            GError **error)
{
    const ResticRepository *repository = inventory->repository;
    const ResticId *id = &restic_blob_index_pack(inventory->index, at->pack)->id;
    const ResticListed *file = restic_listed_find(inventory->packs, id);

    if (file == nullptr || (int64_t)at->offset + at->sealed_bytes > file->size_bytes
        || at->sealed_bytes > RESTIC_LOAD_MAX_BYTES) {
        return true;
    }
    g_autoptr(GBytes) sealed =
        restic_repository_load_range(repository, id, at->offset, at->sealed_bytes, error);
    if (sealed == nullptr) {
        return false;
    }
    g_autoptr(GBytes) plain = restic_unseal(&repository->key, sealed, nullptr);
    if (plain != nullptr) {
        *pack = *pack != nullptr ? *pack : restic_pack_new(at->is_tree ? RESTIC_TREE : RESTIC_DATA);
        restic_pack_add(*pack, &(ResticBlob){ at->id, g_bytes_get_data(sealed, nullptr),
                                              at->sealed_bytes, at->plain_bytes });
    }
    return true;
}

/* A truncated pack has no header, so its remaining blobs would be lost with its index entry. */
static bool
rescue_truncated(const ResticInventory *inventory, ResticLock *lock, ResticBlobType type,
                 GError **error)
{
    g_autoptr(ResticPack) pack = nullptr;
    size_t count = 0;
    const ResticLocation *all = restic_blob_index_locations(inventory->index, &count);

    for (const ResticLocation *at = all; at < all + count; at++) {
        if (inventory->is_stored[at->pack] || at->is_tree != (type == RESTIC_TREE)) {
            continue;
        }
        if (!rescue_blob(inventory, at, &pack, error)
            || (pack != nullptr && restic_pack_is_full(pack)
                && !save_rescued(inventory, lock, &pack, error))) {
            return false;
        }
    }
    return save_rescued(inventory, lock, &pack, error);
}

/* Adds the packs that no index lists to the index in memory. */
static bool
adopt_packs(ResticInventory *inventory, GError **error)
{
    const ResticRepository *repository = inventory->repository;
    uint32_t before = restic_blob_index_pack_count(inventory->index);

    if (inventory->lost_packs == 0 && inventory->packs->len == before) {
        return true;
    }
    if (!restic_index_add_unlisted(repository, inventory->index, error)) {
        return false;
    }
    g_array_unref(inventory->packs);
    inventory->packs = restic_repository_list_sizes(repository, "data", error);
    if (inventory->packs == nullptr) {
        return false;
    }
    inventory->adopted_packs = restic_blob_index_pack_count(inventory->index) - before;
    compare_packs(inventory);
    return true;
}

/* @files: an array whose elements begin with a ResticId */
static bool
remove_files(const ResticInventory *inventory, ResticLock *lock, const char *type, GArray *files,
             GError **error)
{
    bool ok = files->len == 0 || restic_lock_confirm(lock, error);

    for (size_t i = 0; ok && i < files->len; i++) {
        const ResticId *id = (gconstpointer)(files->data + i * g_array_get_element_size(files));

        ok = restic_repository_remove(inventory->repository, type, id, error);
    }
    return ok;
}

/* The new index is durable before the old one is deleted. A pack that returns is adopted again.
 * @has_written: (out) */
static bool
repair(ResticInventory *inventory, ResticLock *lock, bool *has_written, GError **error)
{
    bool is_alone = false;

    /* Without any pack, their directory may be unmounted or still being copied. */
    if (inventory->packs->len == 0 && inventory->lost_packs > 0) {
        return true;
    }
    if (inventory->loss != nullptr && !inventory->repository->store->append_only
        && !restic_lock_is_alone(lock, &is_alone, error)) {
        return false;
    }
    bool replaces = is_alone && inventory->lost_packs + inventory->damaged_indexes > 0;
    size_t indexed = 0;
    restic_blob_index_locations(inventory->index, &indexed);
    if (replaces
        && (!rescue_truncated(inventory, lock, RESTIC_DATA, error)
            || !rescue_truncated(inventory, lock, RESTIC_TREE, error))) {
        return false;
    }
    if (!adopt_packs(inventory, error)
        || !write_index(inventory, lock, replaces ? 0 : indexed, error)) {
        return false;
    }
    *has_written = is_alone || inventory->adopted_packs > 0;
    return (!replaces || remove_files(inventory, lock, "index", inventory->index_files, error))
           && (!is_alone
               || remove_files(inventory, lock, "snapshots", inventory->damaged_snapshots, error));
}

ResticInventory *
restic_inventory_take(const ResticRepository *repository, ResticLock *lock, GError **error)
{
    g_autoptr(ResticInventory) found = load_confirmed(repository, error);
    bool has_written = false;

    if (found == nullptr) {
        return nullptr;
    }
    found->loss = describe_damage(found);
    if (lock != nullptr && !repair(found, lock, &has_written, error)) {
        return nullptr;
    }
    if (!has_written) {
        return g_steal_pointer(&found);
    }
    g_clear_pointer(&found->index, restic_blob_index_free);
    ResticInventory *repaired = load(repository, error);
    if (repaired != nullptr) {
        repaired->loss = g_steal_pointer(&found->loss);
        repaired->adopted_packs = found->adopted_packs;
    }
    return repaired;
}

/* ------------------------------------------------------------------ reading */

static bool
read_pack(const ResticRepository *repository, const ResticPackInfo *pack, GError **error)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    ResticIdText name = restic_id_text(&pack->id);

    for (uint64_t offset = 0; offset < pack->size_bytes; offset += READ_STEP_BYTES) {
        size_t length = (size_t)MIN(pack->size_bytes - offset, READ_STEP_BYTES);
        g_autoptr(GBytes) piece =
            restic_repository_load_range(repository, &pack->id, offset, length, error);

        if (piece == nullptr) {
            return false;
        }
        g_checksum_update(sum, g_bytes_get_data(piece, nullptr), (gssize)length);
    }
    return strcmp(g_checksum_get_string(sum), name.text) == 0
           || q_set_error(error, Q_ERROR_INVALID, "pack %.8s is corrupt", name.text);
}

/* A pack that has vanished since the listing is left to the next inventory. */
bool
restic_inventory_read_packs(const ResticInventory *inventory, uint32_t parts, int part_count,
                            GError **error)
{
    for (uint32_t i = 0; i < restic_blob_index_pack_count(inventory->index); i++) {
        const ResticPackInfo *pack = restic_blob_index_pack(inventory->index, i);
        g_autoptr(GError) cause = nullptr;

        if (inventory->is_stored[i] && (parts >> pack->id.bytes[0] % part_count & 1) != 0
            && !read_pack(inventory->repository, pack, &cause)) {
            return q_wrap_error(error, cause,
                                cause->code == Q_ERROR_INVALID ? Q_ERROR_INVALID : Q_ERROR_IO, "%s",
                                cause->message);
        }
    }
    return true;
}

bool
restic_inventory_remove_corrupt(ResticInventory *inventory, ResticLock *lock, GError **error)
{
    g_autoptr(GArray) corrupt = g_array_new(FALSE, FALSE, sizeof(ResticId));

    for (uint32_t i = 0; i < restic_blob_index_pack_count(inventory->index); i++) {
        const ResticPackInfo *pack = restic_blob_index_pack(inventory->index, i);
        g_autoptr(GError) cause = nullptr;

        if (!inventory->is_stored[i] || read_pack(inventory->repository, pack, nullptr)
            || read_pack(inventory->repository, pack, &cause)) {
            continue;
        }
        if (cause->code != Q_ERROR_INVALID) {
            return q_propagate_error(error, &cause);
        }
        inventory->is_stored[i] = false;
        g_array_append_val(corrupt, pack->id);
    }
    return rescue_truncated(inventory, lock, RESTIC_DATA, error)
           && rescue_truncated(inventory, lock, RESTIC_TREE, error)
           && remove_files(inventory, lock, "data", corrupt, error);
}
