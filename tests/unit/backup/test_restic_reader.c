#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/restic/reader.h"
#include "backup/restic/writer.h"
#include "backup/vm_config.h"
#include "storage/restic/blobs.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "storage/restic/core/positions.h"
#include "storage/restic/index_load.h"
#include "storage/restic/shared_lock.h"
#include "sys/file.h"

/* The reader in a real directory, which the installed restic and the tests change. */

constexpr size_t MIB = 1 << 20;
constexpr size_t DISK_BYTES = 14 * MIB + 1536;
#define CONFIG "scsi0: local:a\n#qmdump#map:scsi0:drive-scsi0:local:raw:\n"

typedef struct {
    char *directory;
    ResticStore *store;
    ResticRepository catalog; /* only lends its cheap key derivation */
    ResticRepository *repository;
    ResticSnapshot *snapshot;
    uint8_t *disk, *restored;
} Fixture;

static ResticStore *
open_store(const Fixture *fixture)
{
    g_autoptr(GHashTable) secrets = g_hash_table_new(g_str_hash, g_str_equal);
    g_autofree char *text = g_strdup_printf("restic: vault\n\trepository %s\n", fixture->directory);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    g_hash_table_insert(secrets, (char *)"password", (char *)"pass word");
    ResticStore *store =
        restic_store_open(q_section_config_find(config, "vault"), secrets, nullptr);
    g_clear_pointer(&store->key_cache, g_free);
    g_clear_pointer(&store->file_cache, g_free);
    g_free(store->started_pids);
    store->started_pids = g_build_filename(fixture->directory, "pids", nullptr);
    return store;
}

static void
shell(const Fixture *fixture, const char *script)
{
    const char *const argv[] = { "sh",   "-ec",  "cd \"$0\"; eval \"$1\"", fixture->directory,
                                 script, nullptr };

    g_assert_true(q_run_ok(argv, nullptr, nullptr, nullptr));
}

static void
restic(const Fixture *fixture, const char *command)
{
    g_auto(GStrv) words = g_strsplit(command, " ", -1);
    g_autoptr(GError) error = nullptr;

    restic_command_run(fixture->store, "vm", (const char *const *)words, nullptr, &error);
    g_assert_no_error(error);
}

static void
scribble(Fixture *fixture, size_t first_mib, size_t count)
{
    uint64_t state = (uint64_t)g_test_rand_int() << 1 | 1;

    for (size_t i = first_mib * MIB; i < (first_mib + count) * MIB; i++) {
        state = state * 6364136223846793005u + 1442695040888963407u;
        fixture->disk[i] = (uint8_t)(state >> 56);
    }
}

static void
save_snapshot(Fixture *fixture, const ResticId *tree)
{
    int64_t time_s = fixture->snapshot != nullptr ? fixture->snapshot->time_s + 1 : 1700000000;

    g_clear_pointer(&fixture->snapshot, restic_snapshot_free);
    fixture->snapshot = restic_snapshot_new(tree, time_s, "vm");
    restic_snapshot_set_number(fixture->snapshot, RESTIC_TAG_SIZE, DISK_BYTES);
    g_autofree char *json = q_json_object_text(fixture->snapshot->json, Q_JSON_COMPACT);
    g_assert_true(restic_repository_save(fixture->repository, "snapshots", json,
                                         &fixture->snapshot->id, nullptr));
}

static void
back_up(Fixture *fixture)
{
    g_autofree char *cache = g_build_filename(fixture->directory, "cache", nullptr);
    g_autoptr(ResticLock) lock = restic_lock_take(fixture->repository, getpid(), nullptr);
    g_autoptr(ResticParent) parent = fixture->snapshot != nullptr
                                         ? restic_parent_load(fixture->repository, nullptr, cache,
                                                              &fixture->snapshot->tree, nullptr)
                                         : nullptr;
    g_autoptr(ResticWriter) writer =
        restic_writer_new(fixture->repository, lock, nullptr, parent, cache, 2);
    ResticWritten written;

    g_assert_true(restic_writer_begin_disk(writer, "scsi0", DISK_BYTES, nullptr));
    for (size_t offset = 0, room = 0; offset < DISK_BYTES; offset += room) {
        uint8_t *buffer = restic_writer_buffer(writer, &room);

        memcpy(buffer, fixture->disk + offset, room);
        g_assert_true(restic_writer_add_data(writer, room, nullptr));
    }
    g_assert_true(restic_writer_end_disk(writer, nullptr));
    g_assert_true(restic_writer_add_file(writer, BACKUP_CONFIG_NAME, CONFIG, nullptr));
    g_assert_true(restic_writer_add_file(writer, BACKUP_FIREWALL_NAME, "[OPTIONS]\n", nullptr));
    g_assert_true(restic_writer_finish(writer, nullptr, &written, nullptr));
    save_snapshot(fixture, &written.tree);
}

/* Three backups. The last has the chunks 2 and 3 from the second one's pack, and its manifest in
 * its own. The chunks 10 and 11 are equal, and 12 and 13 are zero. */
static void
set_up(Fixture *fixture, gconstpointer data)
{
    fixture->directory = g_dir_make_tmp("restic-XXXXXX", nullptr);
    fixture->store = open_store(fixture);
    fixture->catalog = (ResticRepository){ .store = fixture->store,
                                           .kdf = { { 128, 1, 1 }, { 1 }, 64 },
                                           .config.polynomial = "25b468838dcb75" };
    fixture->repository = restic_repository_create(&fixture->catalog, "vm", nullptr);
    fixture->disk = g_malloc0(DISK_BYTES);
    fixture->restored = g_malloc(DISK_BYTES);
    scribble(fixture, 0, 10);
    memset(fixture->disk + 10 * MIB, 'x', 2 * MIB);
    back_up(fixture);
    scribble(fixture, 2, 2);
    back_up(fixture);
    fixture->disk[DISK_BYTES - 1] = 1;
    back_up(fixture);
}

static void
tear_down(Fixture *fixture, gconstpointer data)
{
    shell(fixture, "rm -r \"$0\"");
    restic_snapshot_free(fixture->snapshot);
    restic_repository_free(fixture->repository);
    restic_store_free(fixture->store);
    g_free(fixture->directory);
    g_free(fixture->disk);
    g_free(fixture->restored);
}

/* ------------------------------------------------------------------ reading */

static ResticReader *
open_reader(const Fixture *fixture, ResticReadFlags flags, GError **error)
{
    return restic_reader_open_snapshot(open_store(fixture), "vm", &fixture->snapshot->id,
                                       flags | RESTIC_READ_UNLOCKED, error);
}

static bool
store_content(gpointer restored, const VmaDevice *device, uint64_t offset, const uint8_t *bytes,
              size_t length, GError **error)
{
    if (bytes != nullptr) {
        memcpy((uint8_t *)restored + offset, bytes, length);
    } else {
        memset((uint8_t *)restored + offset, 0, length);
    }
    return true;
}

/* Returns: (transfer full): the lines of damage */
static char *
assert_restores(const Fixture *fixture, ResticReader *reader)
{
    g_autoptr(GError) error = nullptr;

    g_assert_nonnull(reader);
    memset(fixture->restored, 0xee, DISK_BYTES);
    restic_reader_run(reader, store_content, fixture->restored, &error);
    g_assert_no_error(error);
    g_assert_cmpmem(fixture->restored, DISK_BYTES, fixture->disk, DISK_BYTES);
    g_autoptr(GPtrArray) lines = restic_reader_damage(reader);
    g_ptr_array_add(lines, nullptr);
    return g_strjoinv("\n", (char **)lines->pdata);
}

static void
assert_intact(const Fixture *fixture, ResticReader *reader)
{
    g_autofree char *damage = assert_restores(fixture, reader);

    g_assert_cmpstr(damage, ==, "");
}

/* Only on request, and then with zeros in exactly @count chunks from @first_mib. */
static void
assert_damaged(Fixture *fixture, size_t first_mib, size_t count)
{
    g_autoptr(GError) error = nullptr;
    g_autoptr(ResticReader) strict = open_reader(fixture, 0, &error);

    g_assert_false(strict != nullptr
                   && restic_reader_run(strict, store_content, fixture->restored, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_nonnull(strstr(error->message, "--allow-damaged"));

    memset(fixture->disk + first_mib * MIB, 0, count * MIB);
    g_autoptr(ResticReader) reader = open_reader(fixture, RESTIC_READ_DAMAGED, nullptr);
    g_autofree char *damage = assert_restores(fixture, reader);
    g_autofree char *range =
        g_strdup_printf("scsi0: bytes %zu to %zu ", first_mib * MIB, (first_mib + count) * MIB - 1);
    g_test_message("%s", damage);
    g_assert_true(count == 0 || strstr(damage, range) != nullptr);
}

/* The verification has to agree with the reader. */
static bool
is_verified(const Fixture *fixture)
{
    g_autoptr(ResticInventory) inventory =
        restic_inventory_take(fixture->repository, nullptr, nullptr);

    return restic_check_complete(inventory, fixture->snapshot, nullptr);
}

/* Returns: (transfer full): the path of the pack with that content. @offset: (out): its end there
 */
static char *
locate(const Fixture *fixture, const void *content, size_t length, off_t *offset)
{
    g_autoptr(ResticBlobIndex) index = restic_index_load(fixture->repository, nullptr, nullptr);
    ResticId id = restic_id_of(content, length);
    const ResticLocation *location = restic_blob_index_find(index, RESTIC_DATA, &id);
    const ResticPackInfo *pack = restic_blob_index_pack(index, location->pack);
    ResticIdText name = restic_id_text(&pack->id);
    char *path = g_strdup_printf("%s/vm/data/%.2s/%s", fixture->directory, name.text, name.text);
    struct stat info;

    g_assert_cmpint(stat(path, &info), ==, 0);
    g_assert_cmpuint(info.st_size, ==, pack->size_bytes);
    g_assert_cmpint(chmod(path, 0600), ==, 0);
    *offset = location->offset + location->sealed_bytes - 1;
    return path;
}

static void
flip_bit(const Fixture *fixture, const void *content, size_t length)
{
    off_t offset = 0;
    g_autofree char *path = locate(fixture, content, length, &offset);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    uint8_t byte = 0;

    g_assert_cmpint(pread(fd, &byte, 1, offset - 20), ==, 1);
    byte ^= 1;
    g_assert_cmpint(pwrite(fd, &byte, 1, offset - 20), ==, 1);
    close(fd);
}

static void
test_random_access(Fixture *fixture, gconstpointer data)
{
    g_autoptr(ResticReader) reader = open_reader(fixture, RESTIC_READ_FOR_VM, nullptr);
    const VmaDevice *device = restic_reader_header(reader)->devices->pdata[0];

    for (int i = 0; i < 40; i++) {
        size_t offset = (size_t)g_test_rand_int_range(0, DISK_BYTES);
        size_t wanted = (size_t)g_test_rand_int_range(0, 3 * MIB);
        size_t length = MIN(wanted, DISK_BYTES - offset);

        g_assert_true(
            restic_reader_read(reader, device, offset, fixture->restored, length, nullptr));
        g_assert_cmpmem(fixture->restored, length, fixture->disk + offset, length);
    }
    g_assert_false(restic_reader_read(reader, device, DISK_BYTES, fixture->restored, 1, nullptr));
    assert_intact(fixture, reader);
    g_assert_true(is_verified(fixture));
}

/* The first reader's index names packs that the prune deletes. */
static void
test_prune(Fixture *fixture, gconstpointer data)
{
    g_autoptr(ResticReader) before = open_reader(fixture, 0, nullptr);
    off_t offset = 0;
    g_autofree char *pack = locate(fixture, fixture->disk, MIB, &offset);

    restic(fixture, "forget --keep-last 1 --prune --max-unused 0");
    g_assert_false(g_file_test(pack, G_FILE_TEST_EXISTS));
    assert_intact(fixture, before);
    g_autoptr(ResticReader) after = open_reader(fixture, 0, nullptr);
    assert_intact(fixture, after);
    g_free(locate(fixture, fixture->disk, MIB, &offset));
}

static void
test_copy(Fixture *fixture, gconstpointer data)
{
    g_autoptr(ResticRepository) copy = restic_repository_create(&fixture->catalog, "copy", nullptr);

    shell(fixture, "RESTIC_PASSWORD='pass word' RESTIC_FROM_PASSWORD='pass word' restic -q "
                   "--no-cache -r copy copy --from-repo vm latest > /dev/null");
    g_autoptr(GArray) ids = restic_repository_list(copy, "snapshots", nullptr);
    g_autoptr(ResticReader) reader = restic_reader_open_snapshot(
        open_store(fixture), "copy", &g_array_index(ids, ResticId, 0), 0, nullptr);
    assert_intact(fixture, reader);
}

/* ------------------------------------------------------------------ damage */

static void
test_flipped_bit(Fixture *fixture, gconstpointer data)
{
    flip_bit(fixture, fixture->disk + 5 * MIB, MIB);
    assert_damaged(fixture, 5, 1);
}

static void
test_lost_pack(Fixture *fixture, gconstpointer data)
{
    off_t offset = 0;
    g_autofree char *pack = locate(fixture, fixture->disk + 2 * MIB, MIB, &offset);

    g_assert_cmpint(unlink(pack), ==, 0);
    assert_damaged(fixture, 2, 2);
}

static void
test_truncated_pack(Fixture *fixture, gconstpointer data)
{
    off_t ends[2];
    g_autofree char *pack = locate(fixture, fixture->disk + 2 * MIB, MIB, &ends[0]);

    g_free(locate(fixture, fixture->disk + 3 * MIB, MIB, &ends[1]));
    g_assert_cmpint(truncate(pack, MAX(ends[0], ends[1])), ==, 0);
    assert_damaged(fixture, ends[0] > ends[1] ? 2 : 3, 1);
}

/* The packs' headers replace it, but `restic mount` would fail. */
static void
test_lost_index(Fixture *fixture, gconstpointer script)
{
    shell(fixture, script);
    g_autoptr(ResticReader) reader = open_reader(fixture, 0, nullptr);
    g_autofree char *damage = assert_restores(fixture, reader);
    g_assert_nonnull(strstr(damage, "index"));
    g_assert_null(open_reader(fixture, RESTIC_READ_FOR_VM, nullptr));
    g_assert_false(is_verified(fixture));
}

static void
test_lost_files(Fixture *fixture, gconstpointer data)
{
    g_autoptr(ResticReader) intact = open_reader(fixture, 0, nullptr);
    g_autoptr(GPtrArray) disks = g_ptr_array_new();

    g_ptr_array_add(disks, (gpointer)restic_reader_skip(
                               intact, restic_reader_header(intact)->devices->pdata[0]));
    g_autofree char *manifest = restic_manifest_text(disks, nullptr);
    flip_bit(fixture, manifest, strlen(manifest));
    flip_bit(fixture, CONFIG, strlen(CONFIG));
    flip_bit(fixture, "[OPTIONS]\n", strlen("[OPTIONS]\n"));
    assert_damaged(fixture, 0, 0);

    g_autoptr(ResticReader) reader = open_reader(fixture, RESTIC_READ_DAMAGED, nullptr);
    g_autoptr(GPtrArray) damage = restic_reader_damage(reader);
    g_autoptr(RestoreConfig) config = restore_config_read(restic_reader_header(reader), nullptr);
    g_assert_cmpuint(damage->len, ==, 3);
    g_assert_nonnull(restore_config_disk(config, "scsi0"));
    g_assert_null(config->firewall);
}

static void
test_outage(Fixture *fixture, gconstpointer script)
{
    g_autoptr(ResticReader) reader = open_reader(fixture, RESTIC_READ_DAMAGED, nullptr);
    g_autoptr(GError) error = nullptr;

    shell(fixture, script);
    g_assert_false(restic_reader_run(reader, store_content, fixture->restored, &error));
    g_assert_null(strstr(error->message, "damaged"));
    g_autoptr(GPtrArray) damage = restic_reader_damage(reader);
    g_assert_cmpuint(damage->len, ==, 0);
}

/* ------------------------------------------------------------------ restic repair */

/* restic omits a size of 0. */
static ResticId
save_tree(const Fixture *fixture, GPtrArray *tree)
{
    g_autoptr(GBytes) own = restic_tree_text(tree);
    g_autoptr(GString) text =
        g_string_new_len(g_bytes_get_data(own, nullptr), (gssize)g_bytes_get_size(own));
    g_autoptr(ResticSealer) sealer = restic_sealer_new(&fixture->repository->key);
    g_autoptr(ResticPack) pack = restic_pack_new(RESTIC_TREE);

    g_string_replace(text, "\"size\":0,", "", 0);
    ResticId tree_id = restic_id_of(text->str, text->len);
    ResticBlob blob = restic_sealer_seal(sealer, restic_nonce(), &tree_id, text->str, text->len);
    restic_pack_add(pack, &blob);
    ResticIndex index = {};
    ResticId id;
    size_t size = 0;

    g_assert_true(restic_repository_save_pack(fixture->repository, pack, &id, &size, nullptr));
    restic_index_add(&index, pack, &id);
    g_autofree char *json = restic_index_take(&index);
    g_assert_true(restic_repository_save(fixture->repository, "index", json, nullptr, nullptr));
    return tree_id;
}

static GPtrArray *
load_tree(const Fixture *fixture, const ResticId *id)
{
    g_autoptr(ResticBlobIndex) index = restic_index_load(fixture->repository, nullptr, nullptr);
    g_autoptr(GBytes) text = restic_blob_load(fixture->repository, index, RESTIC_TREE, id, nullptr);

    return restic_tree_parse_any(text, nullptr);
}

/* As `restic repair snapshots`, which Debian 12's restic lacks. @emptied: (nullable): a file */
static void
repair(Fixture *fixture, size_t lost, const char *emptied)
{
    g_autoptr(GPtrArray) root = load_tree(fixture, &fixture->snapshot->tree);
    ResticNode *directory = (ResticNode *)restic_tree_find(root, "scsi0");
    g_autoptr(GPtrArray) tree = load_tree(fixture, &directory->subtree);
    ResticNode *image = tree->pdata[0];

    if (lost < image->chunk_count) {
        memmove(&image->chunks[lost], &image->chunks[lost + 1],
                (--image->chunk_count - lost) * sizeof(ResticId));
        image->size_bytes -= MIB;
        directory->subtree = save_tree(fixture, tree);
    }
    if (emptied != nullptr) {
        ResticNode *file = (ResticNode *)restic_tree_find(root, emptied);

        file->size_bytes = file->chunk_count = 0;
    }
    ResticId id = save_tree(fixture, root);
    save_snapshot(fixture, &id);
    g_assert_false(is_verified(fixture));
    g_assert_null(open_reader(fixture, 0, nullptr));
}

static uint8_t
mark_of(const Fixture *fixture, size_t mib)
{
    return restic_id_of(fixture->disk + mib * MIB, MIB).bytes[0] % 64;
}

static void
test_repaired(Fixture *fixture, gconstpointer data)
{
    while (mark_of(fixture, 5) == mark_of(fixture, 4)
           || mark_of(fixture, 5) == mark_of(fixture, 6)) {
        scribble(fixture, 5, 1);
    }
    back_up(fixture);
    repair(fixture, 5, nullptr);
    assert_damaged(fixture, 5, 1);
}

/* Any of the first 12 chunks may be the lost one. The zeros anchor the last chunk. */
static void
test_repaired_without_positions(Fixture *fixture, gconstpointer data)
{
    repair(fixture, 5, "scsi0" RESTIC_POSITIONS_SUFFIX);
    assert_damaged(fixture, 0, 12);
}

static void
test_repaired_firewall(Fixture *fixture, gconstpointer data)
{
    repair(fixture, SIZE_MAX, BACKUP_FIREWALL_NAME);
    assert_damaged(fixture, 0, 0);
}

static void
test_repaired_without_manifest(Fixture *fixture, gconstpointer data)
{
    repair(fixture, 5, RESTIC_MANIFEST_NAME);
    g_assert_null(open_reader(fixture, RESTIC_READ_DAMAGED, nullptr));
}

/* Few marks make many lists ambiguous. No chunk may ever be misplaced. */
static void
test_positions(void)
{
    constexpr size_t CHUNKS = 24;
    size_t placed = 0;

    for (int round = 0; round < 100; round++) {
        g_autoptr(GPtrArray) disks = restic_manifest_new();
        ResticDisk *disk = restic_manifest_add(disks, "scsi0", CHUNKS * 512, 512);
        ResticId chunks[CHUNKS], remaining[CHUNKS];
        size_t count = 0;

        for (size_t i = 0; i < CHUNKS; i++) {
            chunks[i] = restic_zero_chunk_id(disk, i);
            if (g_test_rand_int_range(0, 4) > 0) {
                chunks[i] =
                    (ResticId){ { (uint8_t)g_test_rand_int_range(0, 3), (uint8_t)(i + 1) } };
                restic_disk_mark_data(disk, i);
            }
            remaining[count] = chunks[i];
            count += g_test_rand_int_range(0, 8) > 0;
        }
        char *text = restic_positions_text(disk, chunks);
        g_autoptr(GBytes) file = g_bytes_new_take(text, strlen(text));
        g_autofree ResticId *result =
            restic_positions_place(disk, round % 2 == 0 ? file : nullptr, remaining, count);
        for (size_t i = 0; i < CHUNKS; i++) {
            placed += restic_id_equal(&result[i], &chunks[i]);
            g_assert_true(restic_id_equal(&result[i], &chunks[i])
                          || restic_id_equal(&result[i], &(ResticId){}));
        }
    }
    g_assert_cmpuint(placed, >, 100 * CHUNKS / 4);
}

int
main(int argc, char **argv)
{
    static const struct {
        const char *path;
        void (*run)(Fixture *, gconstpointer);
        const char *script;
    } cases[] = {
        { "/reader/random-access", test_random_access },
        { "/reader/prune", test_prune },
        { "/reader/copy", test_copy },
        { "/reader/flipped-bit", test_flipped_bit },
        { "/reader/lost-pack", test_lost_pack },
        { "/reader/truncated-pack", test_truncated_pack },
        { "/reader/lost-index", test_lost_index, "rm vm/index/*" },
        { "/reader/empty-index", test_lost_index,
          "chmod u+w vm/index/*; truncate -s 0 vm/index/*" },
        { "/reader/lost-files", test_lost_files },
        { "/reader/unmounted", test_outage, "mv vm elsewhere" },
        { "/reader/deleted", test_outage, "rm -r vm/snapshots/* vm/data/*" },
        { "/reader/read-error", test_outage,
          "for pack in vm/data/*/*; do rm $pack; mkdir $pack; done" },
        { "/reader/repaired", test_repaired },
        { "/reader/repaired-without-positions", test_repaired_without_positions },
        { "/reader/repaired-firewall", test_repaired_firewall },
        { "/reader/repaired-without-manifest", test_repaired_without_manifest },
    };

    if (!restic_command_check_installed(nullptr)) {
        g_print("1..0 # SKIP restic is not installed\n");
        return 0;
    }
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/reader/positions", test_positions);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_add(cases[i].path, Fixture, cases[i].script, set_up, cases[i].run, tear_down);
    }
    return g_test_run();
}
