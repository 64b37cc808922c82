#include "backup/restic/parent.h"
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/restic/blobs.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/tree_cache.h"
#include "storage/restic/index_load.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/space.h"

enum { UNUSED_S = 45 * 24 * 3600 };

/* @id: (nullable): NULL for the repository's directory */
static char *
cache_path(const ResticRepository *repository, const char *cache, const ResticId *id)
{
    return g_build_filename(cache, restic_id_text(&repository->config.id).text,
                            id != NULL ? restic_id_text(id).text : NULL, NULL);
}

static bool
write_piece(const void *bytes, size_t length, gpointer file)
{
    return fwrite(bytes, 1, length, file) == length;
}

static size_t
read_piece(void *bytes, size_t room, gpointer file)
{
    return fread(bytes, 1, room, file);
}

void
restic_tree_cache_store(const ResticRepository *repository, const char *cache, const ResticId *id,
                        const GPtrArray *tree)
{
    g_autofree char *directory = cache_path(repository, cache, NULL);
    g_autofree char *path = cache_path(repository, cache, id);
    uint64_t size = 0;

    for (guint i = 0; i < tree->len; i++) {
        size += ((const ResticNode *)tree->pdata[i])->chunk_count * sizeof(ResticId);
    }
    FILE *file = q_file_make_dir(directory, 0700, NULL) && q_space_check(directory, size, 0, NULL)
                     ? fopen(path, "we")
                     : NULL;
    if (file == NULL) {
        return;
    }
    bool written = restic_tree_cache_write(&repository->key, id, tree, write_piece, file);
    if (fclose(file) != 0 || !written) {
        unlink(path);
    }
}

static GPtrArray *
read_cached(const ResticRepository *repository, const char *cache, const ResticId *id)
{
    g_autofree char *path = cache_path(repository, cache, id);
    FILE *file = fopen(path, "re");

    if (file == NULL) {
        return NULL;
    }
    GPtrArray *tree = restic_tree_cache_read(&repository->key, id, read_piece, file);
    fclose(file);
    return tree;
}

typedef struct {
    const ResticRepository *repository;
    const ResticInventory *inventory; /* (nullable) */
    const char *cache;
    ResticBlobIndex
        *index;       /* (nullable): loaded if there is no inventory and a tree is not cached */
    GHashTable *used; /* the names of the files in the cache */
} Loading;

static void
loading_clear(Loading *loading)
{
    restic_blob_index_free(loading->index);
    g_hash_table_unref(loading->used);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Loading, loading_clear)

static GBytes *
fetch(Loading *loading, const ResticId *id, GError **error)
{
    if (loading->inventory == nullptr && loading->index == nullptr
        && (loading->index = restic_index_load(loading->repository, nullptr, error)) == nullptr) {
        return nullptr;
    }
    return restic_blob_load(loading->repository,
                            loading->index != nullptr ? loading->index : loading->inventory->index,
                            RESTIC_TREE, id, error);
}

static GPtrArray *
load_tree(Loading *loading, const ResticId *id, GError **error)
{
    GPtrArray *tree = read_cached(loading->repository, loading->cache, id);
    g_autoptr(GBytes) text = tree == NULL ? fetch(loading, id, error) : NULL;

    if (text != NULL && (tree = restic_tree_parse(text, error)) != NULL) {
        restic_tree_cache_store(loading->repository, loading->cache, id, tree);
    }
    g_hash_table_add(loading->used, g_strdup(restic_id_text(id).text));
    restic_backend_tick(loading->repository->store->backend);
    return tree;
}

/* Also removes the trees of VMs that were destroyed, or are backed up on another node. */
static void
trim_cache(const ResticRepository *repository, const char *cache, GHashTable *used)
{
    g_autofree char *own = cache_path(repository, cache, NULL);
    g_autoptr(GPtrArray) trees = q_dir_names(own, "*"), directories = q_dir_names(cache, "*");

    for (guint i = 0; i < trees->len; i++) {
        g_autofree char *path = g_build_filename(own, trees->pdata[i], NULL);

        if (!g_hash_table_contains(used, trees->pdata[i])) {
            unlink(path);
        }
    }
    utimensat(AT_FDCWD, own, NULL, 0);
    for (guint i = 0; i < directories->len; i++) {
        g_autofree char *path = g_build_filename(cache, directories->pdata[i], NULL);
        struct stat info;

        if (stat(path, &info) == 0 && q_clock_wall_s() - info.st_mtime > UNUSED_S) {
            q_dir_remove(path);
        }
    }
}

ResticParent *
restic_parent_load(const ResticRepository *repository, const ResticInventory *inventory,
                   const char *cache, const ResticId *id, GError **error)
{
    g_autoptr(ResticParent) parent = g_new0(ResticParent, 1);
    g_auto(Loading) loading = { repository, inventory, cache, nullptr,
                                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL) };

    parent->id = *id;
    parent->inventory = inventory;
    parent->disks =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);
    parent->root = load_tree(&loading, id, error);
    if (parent->root == NULL) {
        return NULL;
    }
    for (guint i = 0; i < parent->root->len; i++) {
        const ResticNode *node = parent->root->pdata[i];

        if (node->is_directory) {
            GPtrArray *tree = load_tree(&loading, &node->subtree, error);

            if (tree == NULL) {
                return NULL;
            }
            g_hash_table_insert(parent->disks, node->name, tree);
        }
    }
    trim_cache(repository, cache, loading.used);
    return g_steal_pointer(&parent);
}

void
restic_parent_free(ResticParent *parent)
{
    if (parent != NULL) {
        g_hash_table_unref(parent->disks);
        g_clear_pointer(&parent->root, g_ptr_array_unref);
        g_free(parent);
    }
}

const ResticNode *
restic_parent_disk(const ResticParent *parent, const char *key)
{
    const GPtrArray *tree = parent != NULL ? g_hash_table_lookup(parent->disks, key) : NULL;

    return tree != NULL ? restic_tree_find(tree, RESTIC_DISK_NAME) : NULL;
}

bool
restic_parent_lacks(const ResticParent *parent, const ResticNode *image, size_t index)
{
    return parent->inventory != nullptr
           && !restic_inventory_has(parent->inventory, RESTIC_DATA, &image->chunks[index]);
}
