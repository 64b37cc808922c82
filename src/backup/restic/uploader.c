#include "backup/restic/uploader.h"
#include "storage/restic/core/id_set.h"

struct ResticUploader {
    const ResticRepository *repository;
    ResticLock *shared_lock;
    const ResticInventory *inventory; /* (nullable) */
    GPtrArray *lists;                 /* ResticIdSet: the chunks of the parent */
    GMutex lock;                      /* of all that follows; never held during I/O */
    GHashTable *known[RESTIC_BLOB_TYPES];
    ResticPack *packs[RESTIC_BLOB_TYPES];
    ResticIndex index;
    uint64_t stored_bytes;
    ResticId digest;
};

ResticUploader *
restic_uploader_new(const ResticRepository *repository, ResticLock *lock,
                    const ResticInventory *inventory)
{
    ResticUploader *uploader = g_new0(ResticUploader, 1);

    uploader->repository = repository;
    uploader->shared_lock = lock;
    uploader->inventory = inventory;
    uploader->lists = g_ptr_array_new_with_free_func((GDestroyNotify)restic_id_set_free);
    g_mutex_init(&uploader->lock);
    for (int type = 0; type < RESTIC_BLOB_TYPES; type++) {
        uploader->known[type] = g_hash_table_new(restic_id_hash, restic_id_equal);
    }
    return uploader;
}

void
restic_uploader_free(ResticUploader *uploader)
{
    for (int type = 0; type < RESTIC_BLOB_TYPES; type++) {
        g_hash_table_unref(uploader->known[type]);
        restic_pack_free(uploader->packs[type]);
    }
    g_free(restic_index_take(&uploader->index));
    g_ptr_array_unref(uploader->lists);
    g_mutex_clear(&uploader->lock);
    g_free(uploader);
}

/* Returns: whether it was unknown */
static bool
learn(ResticUploader *uploader, ResticBlobType type, const ResticId *id)
{
    if (uploader->inventory != nullptr && restic_inventory_has(uploader->inventory, type, id)) {
        return false;
    }
    for (guint i = 0; type == RESTIC_DATA && i < uploader->lists->len; i++) {
        if (restic_id_set_has(uploader->lists->pdata[i], id)) {
            return false;
        }
    }
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&uploader->lock);
    return g_hash_table_add(uploader->known[type], (ResticId *)id);
}

void
restic_uploader_know(ResticUploader *uploader, ResticBlobType type, const ResticId *id)
{
    learn(uploader, type, id);
}

void
restic_uploader_know_chunks(ResticUploader *uploader, const ResticId *ids, size_t count)
{
    g_ptr_array_add(uploader->lists, restic_id_set_new(ids, count));
}

void
restic_uploader_forget_chunks(ResticUploader *uploader, const ResticId *ids)
{
    for (guint i = uploader->lists->len; i > 0; i--) {
        if (restic_id_set_list(uploader->lists->pdata[i - 1]) == ids) {
            g_ptr_array_remove_index(uploader->lists, i - 1);
        }
    }
}

/* @json: (transfer full) (nullable) */
static bool
save_index(ResticUploader *uploader, char *json, GError **error)
{
    const ResticRepository *repository = uploader->repository;
    g_autofree char *owned = json;

    if (json == nullptr) {
        return true;
    }
    g_autoptr(GBytes) file = restic_file_new(&repository->key, restic_nonce(), json);
    ResticListed saved = { .size_bytes = (int64_t)g_bytes_get_size(file) };
    /* Without the lock, a prune may have deleted the packs that this index names. */
    if (!restic_lock_confirm(uploader->shared_lock, error)
        || !restic_repository_save_file(repository, "index", file, &saved.id, error)) {
        return false;
    }
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&uploader->lock);
    restic_files_add(&uploader->digest, &saved);
    return true;
}

/* @full: (transfer full) (nullable) */
static bool
save_pack(ResticUploader *uploader, ResticPack *full, GError **error)
{
    g_autoptr(ResticPack) pack = full;
    ResticId id;
    size_t size = 0;

    if (pack == NULL || !restic_lock_confirm(uploader->shared_lock, error)
        || !restic_repository_save_pack(uploader->repository, pack, &id, &size, error)) {
        return pack == NULL;
    }
    g_mutex_lock(&uploader->lock);
    uploader->stored_bytes += size;
    restic_files_add(&uploader->digest, &(ResticListed){ id, (int64_t)size });
    restic_index_add(&uploader->index, pack, &id);
    char *json =
        uploader->index.blobs >= RESTIC_INDEX_BLOBS ? restic_index_take(&uploader->index) : NULL;
    g_mutex_unlock(&uploader->lock);
    return save_index(uploader, json, error);
}

bool
restic_uploader_add(ResticUploader *uploader, ResticSealer *sealer, ResticBlobType type,
                    const ResticId *id, const void *bytes, size_t length, GError **error)
{
    if (!learn(uploader, type, id)) {
        return true;
    }
    ResticBlob blob = restic_sealer_seal(sealer, restic_nonce(), id, bytes, length);
    ResticPack **pack = &uploader->packs[type];

    g_mutex_lock(&uploader->lock);
    *pack = *pack != NULL ? *pack : restic_pack_new(type);
    restic_pack_add(*pack, &blob);
    ResticPack *full = restic_pack_is_full(*pack) ? g_steal_pointer(pack) : NULL;
    g_mutex_unlock(&uploader->lock);
    return save_pack(uploader, full, error);
}

bool
restic_uploader_add_tree(ResticUploader *uploader, GPtrArray *tree, ResticId *id, GError **error)
{
    ResticPacked packed = restic_tree_pack(tree);

    *id = packed.id;
    if (!learn(uploader, RESTIC_TREE, id)) {
        g_byte_array_unref(packed.bytes);
        return true;
    }
    g_autoptr(ResticPack) own =
        restic_pack_new_of(RESTIC_TREE, &packed, &uploader->repository->key, restic_nonce());
    ResticPack **open = &uploader->packs[RESTIC_TREE];
    if (restic_pack_is_full(own)) {
        return save_pack(uploader, g_steal_pointer(&own), error);
    }
    *open = *open != NULL ? *open : restic_pack_new(RESTIC_TREE);
    restic_pack_merge(*open, own);
    return !restic_pack_is_full(*open) || save_pack(uploader, g_steal_pointer(open), error);
}

bool
restic_uploader_flush(ResticUploader *uploader, GError **error)
{
    return save_pack(uploader, g_steal_pointer(&uploader->packs[RESTIC_DATA]), error)
           && save_pack(uploader, g_steal_pointer(&uploader->packs[RESTIC_TREE]), error)
           && save_index(uploader, restic_index_take(&uploader->index), error);
}

uint64_t
restic_uploader_stored_bytes(const ResticUploader *uploader)
{
    return uploader->stored_bytes;
}

ResticId
restic_uploader_digest(const ResticUploader *uploader)
{
    return uploader->digest;
}
