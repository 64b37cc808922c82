#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "backup/restic/uploader.h"
#include "backup/restic/writer.h"
#include "storage/restic/core/manifest.h"
#include "sys/clock.h"

/*
 * For bench/backup.sh: the cost of a backup that does not depend on how much has changed.
 *
 *   restic-scale DIRECTORY fill    a backup of a full disk of 4 TiB, whose chunks have 8 bytes each
 *   restic-scale DIRECTORY next    the next backup, with one changed chunk
 *
 * The repository is DIRECTORY/vm, and its password is "bench".
 */

#define DISK_BYTES (UINT64_C(4) << 40)

static ResticId
fill(const ResticRepository *repository, ResticLock *lock, const char *cache, GError **error)
{
    ResticUploader *uploader = restic_uploader_new(repository, lock, nullptr);
    g_autoptr(ResticSealer) sealer = restic_sealer_new(&repository->key);
    g_autoptr(GPtrArray) disk = restic_tree_new(), root = restic_tree_new();
    ResticNode *image = restic_tree_add_file(disk, RESTIC_DISK_NAME, DISK_BYTES,
                                             DISK_BYTES / RESTIC_SMALL_CHUNK_BYTES);
    ResticNode *directory = restic_tree_add_directory(root, "scsi0", &(ResticId){ { 0 } });
    ResticId tree;

    for (uint64_t i = 0; i < image->chunk_count; i++) {
        image->chunks[i] = restic_id_of(&i, sizeof i);
        g_assert_true(restic_uploader_add(uploader, sealer, RESTIC_DATA, &image->chunks[i], &i,
                                          sizeof i, error));
    }
    g_assert_true(restic_uploader_add_tree(uploader, disk, &directory->subtree, error)
                  && restic_uploader_add_tree(uploader, root, &tree, error)
                  && restic_uploader_flush(uploader, error));
    restic_tree_cache_store(repository, cache, &directory->subtree, disk);
    restic_tree_cache_store(repository, cache, &tree, root);
    restic_uploader_free(uploader);
    return tree;
}

/* As the helper does it: the steps "prepare" and "write" each load the parent. */
static ResticId
write_next(const ResticRepository *repository, ResticLock *lock, const char *cache, GError **error)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(repository, error);
    const ResticSnapshot *last = snapshots->pdata[snapshots->len - 1];
    ResticWritten written;
    size_t room = 0;

    restic_parent_free(restic_parent_load(repository, nullptr, cache, &last->tree, error));
    g_autoptr(ResticParent) parent =
        restic_parent_load(repository, nullptr, cache, &last->tree, error);
    g_autoptr(ResticWriter) writer = restic_writer_new(repository, lock, nullptr, parent, cache, 0);
    g_assert_true(parent != NULL && restic_writer_begin_disk(writer, "scsi0", DISK_BYTES, error));
    uint8_t *chunk = restic_writer_buffer(writer, &room);
    restic_random(chunk, room);
    g_assert_true(restic_writer_add_data(writer, room, error));
    restic_writer_add_unchanged(writer, DISK_BYTES - room);
    g_assert_true(restic_writer_end_disk(writer, error)
                  && restic_writer_finish(writer, NULL, &written, error));
    printf("%" G_GUINT64_FORMAT "\n", written.stored_bytes);
    return written.tree;
}

int
main(int argc, char **argv)
{
    g_assert_cmpint(argc, ==, 3);
    g_autofree char *text = g_strdup_printf("restic: bench\n\trepository %s\n", argv[1]);
    g_autofree char *cache = g_build_filename(argv[1], "cache", NULL);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GHashTable) secrets = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GError) error = NULL;

    g_hash_table_insert(secrets, (char *)"password", (char *)"bench");
    g_autoptr(ResticStore) store =
        restic_store_open(q_section_config_find(config, "bench"), secrets, &error);
    g_assert_no_error(error);
    g_clear_pointer(&store->key_cache, g_free);
    /* A node derives the key once after it has booted, so that cost is left out. */
    ResticRepository catalog = { .store = store,
                                 .kdf = { { 128, 1, 1 }, { 1 }, 64 },
                                 .config.polynomial = "25b468838dcb75" };
    g_autoptr(ResticRepository) repository = restic_repository_create(&catalog, "vm", &error);
    g_assert_no_error(error);
    g_autoptr(ResticLock) lock = restic_lock_take(repository, getpid(), &error);
    g_assert_no_error(error);
    ResticId tree =
        (strcmp(argv[2], "fill") == 0 ? fill : write_next)(repository, lock, cache, &error);
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_new(&tree, q_clock_wall_s(), "vm");
    return restic_repository_save_snapshot(repository, snapshot, &error) ? 0 : 1;
}
