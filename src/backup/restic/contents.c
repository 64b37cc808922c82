#include "backup/restic/contents.h"
#include <stdckdint.h>
#include <string.h>
#include "backup/vm_config.h"
#include "storage/restic/core/positions.h"
#include "storage/restic/core/tree.h"

constexpr size_t FILE_MAX_BYTES = 64 << 20;

typedef struct {
    const ResticRepository *repository;
    const ResticBlobIndex *index;
    const ResticSnapshot *snapshot;
    const GPtrArray *root;
    bool is_rewritten; /* @root is not as the writer has left it */
    ResticContents *contents;
} Load;

void
restic_contents_free(ResticContents *contents)
{
    if (contents != nullptr) {
        g_clear_pointer(&contents->disks, g_ptr_array_unref);
        g_ptr_array_unref(contents->chunks);
        g_clear_pointer(&contents->config, g_bytes_unref);
        g_clear_pointer(&contents->firewall, g_bytes_unref);
        g_clear_error(&contents->damage);
        g_ptr_array_unref(contents->losses);
        g_free(contents);
    }
}

/* For a loss that `restic repair` has left, which no pack has caused. */
static bool
blame_loss(GError **error, const char *what)
{
    q_set_error(error, Q_ERROR_INVALID, "%s", what);
    return q_error_add_reason(error, Q_REASON_MISSING_OBJECT);
}

/* Notes @cause if it is damage. Errors: any other @cause */
static bool
tolerate(const Load *load, const char *name, GError **cause, GError **error)
{
    q_prefix_error(cause, "%s: ", name);
    if ((*cause)->code != Q_ERROR_INVALID) {
        return q_propagate_error(error, cause);
    }
    if (load->contents->damage == nullptr) {
        load->contents->damage = g_steal_pointer(cause);
    }
    return true;
}

static GPtrArray *
load_tree(const Load *load, const ResticId *id, GError **error)
{
    g_autoptr(GBytes) text =
        restic_blob_load(load->repository, load->index, RESTIC_TREE, id, error);

    return text != nullptr ? restic_tree_parse_any(text, error) : nullptr;
}

/* ------------------------------------------------------------------ small files */

/* A repair empties a file that has lost its only chunk, and then writes its entry in another
 * layout. Only the firewall's file can have been empty before. */
static GBytes *
load_file(const Load *load, const char *name, GError **error)
{
    const ResticNode *node = restic_tree_find(load->root, name);
    g_autoptr(GByteArray) file = g_byte_array_new();
    bool may_be_empty = strcmp(name, BACKUP_FIREWALL_NAME) == 0 && !load->is_rewritten;

    for (size_t i = 0; node != nullptr && i < node->chunk_count && file->len <= FILE_MAX_BYTES;
         i++) {
        g_autoptr(GBytes) chunk =
            restic_blob_load(load->repository, load->index, RESTIC_DATA, &node->chunks[i], error);

        if (chunk == nullptr) {
            return nullptr;
        }
        g_byte_array_append(file, g_bytes_get_data(chunk, nullptr),
                            (guint)MIN(g_bytes_get_size(chunk), FILE_MAX_BYTES + 1));
    }
    if (node == nullptr || file->len != node->size_bytes || (file->len == 0 && !may_be_empty)) {
        blame_loss(error, "the file is missing or incomplete");
        return nullptr;
    }
    return g_byte_array_free_to_bytes(g_steal_pointer(&file));
}

static GBytes *
config_of_disks(const GPtrArray *disks)
{
    g_autoptr(GuestConfig) config = guest_config_parse(nullptr);
    GuestSection *section = guest_config_main(config);

    for (guint i = 0; i < disks->len; i++) {
        const char *key = ((const ResticDisk *)disks->pdata[i])->key;

        if (backup_key_is_drive(key)) {
            guest_set(section, key, "local:lost");
        }
        if (strcmp(key, "efidisk0") == 0) {
            guest_set(section, "bios", "ovmf");
        }
    }
    g_autoptr(GPtrArray) volumes = backup_volumes(section);
    char *text = backup_config_text(section, volumes);
    return g_bytes_new_take(text, strlen(text));
}

static bool
load_config(const Load *load, GError **error)
{
    ResticContents *contents = load->contents;
    g_autoptr(GError) cause = nullptr;

    contents->config = load_file(load, BACKUP_CONFIG_NAME, &cause);
    if (contents->config != nullptr) {
        return true;
    }
    contents->config = config_of_disks(contents->disks);
    g_ptr_array_add(contents->losses,
                    g_strdup("the configuration is unreadable: the VM gets only its disks"));
    return tolerate(load, BACKUP_CONFIG_NAME, &cause, error);
}

static bool
load_firewall(const Load *load, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    if (restic_tree_find(load->root, BACKUP_FIREWALL_NAME) == nullptr
        || (load->contents->firewall = load_file(load, BACKUP_FIREWALL_NAME, &cause)) != nullptr) {
        return true;
    }
    g_ptr_array_add(load->contents->losses,
                    g_strdup("the firewall rules are unreadable, and are not restored"));
    return tolerate(load, BACKUP_FIREWALL_NAME, &cause, error);
}

/* ------------------------------------------------------------------ disks */

/* @tree: (out) (transfer full). Returns: (nullable): its image */
static ResticNode *
load_image(const Load *load, const char *key, GPtrArray **tree, GError **error)
{
    const ResticNode *directory = restic_tree_find(load->root, key);

    if (directory != nullptr && directory->is_directory
        && (*tree = load_tree(load, &directory->subtree, error)) == nullptr) {
        return nullptr;
    }
    const ResticNode *image =
        *tree != nullptr ? restic_tree_find(*tree, RESTIC_DISK_NAME) : nullptr;
    if (image == nullptr) {
        blame_loss(error, "its image is missing");
    }
    return (ResticNode *)image;
}

/* @zeros: (out): the IDs of a whole and of the last zero chunk */
static void
find_zero_ids(const ResticDisk *disk, ResticId zeros[2])
{
    size_t last = restic_disk_chunks(disk) - 1;

    zeros[0] = restic_zero_chunk_id(disk, 0);
    zeros[1] = restic_disk_chunk_length(disk, last) == restic_disk_chunk_length(disk, 0)
                   ? zeros[0]
                   : restic_zero_chunk_id(disk, last);
}

static bool
compare_image(const ResticDisk *disk, const ResticNode *image, GError **error)
{
    size_t count = restic_disk_chunks(disk);
    ResticId zeros[2];

    if (image->size_bytes != disk->size_bytes || image->chunk_count != count) {
        q_set_error(error, Q_ERROR_INVALID,
                    "its image has %" G_GUINT64_FORMAT " bytes in %zu chunks, but the manifest "
                    "states %" G_GUINT64_FORMAT " bytes in %zu",
                    image->size_bytes, image->chunk_count, disk->size_bytes, count);
        return q_error_add_reason(error, Q_REASON_MISSING_OBJECT);
    }
    find_zero_ids(disk, zeros);
    for (size_t i = 0; i < count; i++) {
        if (!restic_disk_has_data(disk, i)
            && !restic_id_equal(&image->chunks[i], &zeros[i == count - 1])) {
            return blame_loss(error, "its image has data where the manifest states zeros");
        }
    }
    return true;
}

/* Returns: (transfer full): as restic_positions_place(). Errors: an outage */
static ResticId *
place_remaining(const Load *load, const ResticDisk *disk, const ResticNode *image, GError **error)
{
    g_autofree char *name = g_strconcat(disk->key, RESTIC_POSITIONS_SUFFIX, nullptr);
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) positions = load_file(load, name, &cause);

    if (positions == nullptr && !tolerate(load, name, &cause, error)) {
        return nullptr;
    }
    ResticId *chunks = restic_positions_place(disk, positions, image->chunks, image->chunk_count);
    g_ptr_array_add(
        load->contents->losses,
        g_strdup_printf("%s: the image differs from the manifest, as after 'restic "
                        "repair': chunks whose position is uncertain count as unreadable",
                        disk->key));
    return chunks;
}

static bool
load_chunks(const Load *load, const ResticDisk *disk, GError **error)
{
    g_autoptr(GPtrArray) tree = nullptr;
    g_autoptr(GError) cause = nullptr;
    ResticNode *image = load_image(load, disk->key, &tree, &cause);

    if (image != nullptr && compare_image(disk, image, &cause)) {
        g_ptr_array_add(load->contents->chunks, g_steal_pointer(&image->chunks));
        return true;
    }
    if (!tolerate(load, disk->key, &cause, error)) {
        return false;
    }
    ResticId *chunks = image != nullptr ? place_remaining(load, disk, image, error)
                                        : g_new0(ResticId, restic_disk_chunks(disk));
    g_ptr_array_add(load->contents->chunks, chunks);
    return chunks != nullptr;
}

/* ------------------------------------------------------------------ the manifest */

static bool
derive_disk(const Load *load, const char *key, GError **error)
{
    g_autoptr(GPtrArray) tree = nullptr;
    const ResticNode *image = load_image(load, key, &tree, error);
    ResticId zeros[2];

    if (image == nullptr) {
        return false;
    }
    uint32_t chunk_bytes =
        image->chunk_count == restic_chunk_count(image->size_bytes, RESTIC_SMALL_CHUNK_BYTES)
            ? RESTIC_SMALL_CHUNK_BYTES
            : RESTIC_LARGE_CHUNK_BYTES;
    if (!backup_key_is_drive(key) || image->size_bytes == 0
        || image->size_bytes > RESTIC_DISK_MAX_BYTES
        || image->chunk_count != restic_chunk_count(image->size_bytes, chunk_bytes)) {
        return blame_loss(error, "an image is not in fixed chunks");
    }
    ResticDisk *disk =
        restic_manifest_add(load->contents->disks, key, image->size_bytes, chunk_bytes);
    find_zero_ids(disk, zeros);
    for (size_t i = 0; i < image->chunk_count; i++) {
        if (!restic_id_equal(&image->chunks[i], &zeros[i == image->chunk_count - 1])) {
            restic_disk_mark_data(disk, i);
        }
    }
    return true;
}

/* The trees replace a lost manifest if the snapshot's tag proves that no image was shortened. */
static bool
derive_manifest(const Load *load, GError **error)
{
    GPtrArray *disks = load->contents->disks = restic_manifest_new();
    uint64_t total_bytes = 0;
    bool overflows = false;

    for (guint i = 0; i < load->root->len; i++) {
        const ResticNode *node = load->root->pdata[i];

        if (node->is_directory && !derive_disk(load, node->name, error)) {
            return false;
        }
    }
    for (guint i = 0; i < disks->len; i++) {
        overflows |=
            ckd_add(&total_bytes, total_bytes, ((const ResticDisk *)disks->pdata[i])->size_bytes);
    }
    return (!overflows && total_bytes == restic_snapshot_number(load->snapshot, RESTIC_TAG_SIZE))
           || blame_loss(error, "the images are incomplete");
}

static bool
load_manifest(const Load *load, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) text = load_file(load, RESTIC_MANIFEST_NAME, &cause);

    if (text != nullptr
        && (load->contents->disks = restic_manifest_parse(text, &cause)) != nullptr) {
        return true;
    }
    g_ptr_array_add(load->contents->losses,
                    g_strdup("the manifest is unreadable: the disks' chunk lists replace it"));
    return tolerate(load, RESTIC_MANIFEST_NAME, &cause, error)
           && (derive_manifest(load, error)
               || q_prefix_error(error, "%s, and ", load->contents->damage->message));
}

/* ------------------------------------------------------------------ all of it */

ResticContents *
restic_contents_load(const ResticRepository *repository, const ResticBlobIndex *index,
                     const ResticSnapshot *snapshot, GError **error)
{
    g_autoptr(ResticContents) contents = g_new0(ResticContents, 1);
    Load load = { repository, index, snapshot, .contents = contents };

    contents->chunks = g_ptr_array_new_with_free_func(g_free);
    contents->losses = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GBytes) text =
        restic_blob_load(repository, index, RESTIC_TREE, &snapshot->tree, error);
    g_autoptr(GPtrArray) root = text != nullptr ? restic_tree_parse(text, nullptr) : nullptr;
    if (text != nullptr && root == nullptr) {
        load.is_rewritten = true;
        root = restic_tree_parse_any(text, error);
    }
    if (root == nullptr) {
        q_prefix_error(error, "the list of its files: ");
        return nullptr;
    }
    load.root = root;
    if (!load_manifest(&load, error) || !load_config(&load, error)
        || !load_firewall(&load, error)) {
        return nullptr;
    }
    for (guint i = 0; i < contents->disks->len; i++) {
        if (!load_chunks(&load, contents->disks->pdata[i], error)) {
            return nullptr;
        }
    }
    return g_steal_pointer(&contents);
}

bool
restic_contents_check_indexed(const ResticContents *contents, const ResticBlobIndex *index,
                              GError **error)
{
    for (guint i = 0; i < contents->disks->len; i++) {
        const ResticDisk *disk = contents->disks->pdata[i];
        const ResticId *chunks = contents->chunks->pdata[i];

        for (size_t n = 0, count = restic_disk_chunks(disk); n < count; n++) {
            const ResticLocation *location = restic_blob_index_find(index, RESTIC_DATA, &chunks[n]);

            if (location == nullptr
                || restic_location_length(location) != restic_disk_chunk_length(disk, n)) {
                blame_loss(error, location == nullptr ? "is not in the index" : "has a wrong size");
                return q_prefix_error(error, "%s: the chunk at byte %" G_GUINT64_FORMAT " ",
                                      disk->key, (uint64_t)n * disk->chunk_bytes);
            }
        }
    }
    return true;
}
