#include "backup/restic/parent.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/restic/command.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/tree_cache.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/space.h"

enum { FETCH_STALL_MS = 60000, UNUSED_S = 45 * 24 * 3600 };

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

static bool
has_id(GBytes *text, const ResticId *id)
{
    ResticId hash = restic_id_of_bytes(text);

    return restic_id_equal(&hash, id);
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

static bool
tick(const char *out, gpointer backend)
{
    restic_backend_tick(backend);
    return true;
}

static GBytes *
fetch(const ResticRepository *repository, const ResticId *id, GError **error)
{
    ResticIdText name = restic_id_text(id);
    const char *const words[] = { "cat", "blob", name.text, "--no-lock", "--quiet", NULL };
    QRunOptions options = { .output_fd = memfd_create("restic-tree", MFD_CLOEXEC),
                            .stall_ms = FETCH_STALL_MS,
                            .tick = tick,
                            .data = repository->store->backend };

    if (options.output_fd < 0) {
        q_set_error_errno(error, errno, "cannot store a tree");
        return NULL;
    }
    bool ran = restic_command_run(repository->store, repository->name, words, &options, error);
    g_autoptr(GMappedFile) file =
        ran ? g_mapped_file_new_from_fd(options.output_fd, FALSE, NULL) : NULL;
    g_autoptr(GBytes) text = file != NULL ? g_mapped_file_get_bytes(file) : NULL;
    close(options.output_fd);
    if (ran && (text == NULL || !has_id(text, id))) {
        q_set_error(error, Q_ERROR_INVALID, "restic did not return the tree %s", name.text);
        return NULL;
    }
    return g_steal_pointer(&text);
}

/* @used: gets the name of its file in the cache */
static GPtrArray *
load_tree(const ResticRepository *repository, const char *cache, const ResticId *id,
          GHashTable *used, GError **error)
{
    GPtrArray *tree = read_cached(repository, cache, id);
    g_autoptr(GBytes) text = tree == NULL ? fetch(repository, id, error) : NULL;

    if (text != NULL && (tree = restic_tree_parse(text, error)) != NULL) {
        restic_tree_cache_store(repository, cache, id, tree);
    }
    g_hash_table_add(used, g_strdup(restic_id_text(id).text));
    restic_backend_tick(repository->store->backend);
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
restic_parent_load(const ResticRepository *repository, const char *cache, const ResticId *id,
                   GError **error)
{
    g_autoptr(ResticParent) parent = g_new0(ResticParent, 1);
    g_autoptr(GHashTable) used = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    parent->id = *id;
    parent->disks =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);
    parent->root = load_tree(repository, cache, id, used, error);
    if (parent->root == NULL) {
        return NULL;
    }
    for (guint i = 0; i < parent->root->len; i++) {
        const ResticNode *node = parent->root->pdata[i];

        if (node->is_directory) {
            GPtrArray *tree = load_tree(repository, cache, &node->subtree, used, error);

            if (tree == NULL) {
                return NULL;
            }
            g_hash_table_insert(parent->disks, node->name, tree);
        }
    }
    trim_cache(repository, cache, used);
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
