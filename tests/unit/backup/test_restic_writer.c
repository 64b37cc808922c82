#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <utime.h>
#include "backup/restic/writer.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "storage/restic/core/lock.h"
#include "storage/restic/core/name.h"
#include "storage/restic/shared_lock.h"
#include "sys/clock.h"
#include "sys/file.h"

/* The writer in a real directory. The installed restic judges the result. */

enum { MIB = 1 << 20, DISK_BYTES = 40 * MIB + 1536 };

typedef struct {
    char *directory, *cache;
    ResticStore *store;
    ResticRepository catalog; /* only lends its cheap key derivation */
    ResticRepository *repository;
    uint8_t *disk;
    int64_t time_s;
    bool takes_inventory; /* a backup does not trust its parent */
} Fixture;

static void
fill_randomly(uint8_t *bytes, size_t length)
{
    uint64_t state = (uint64_t)g_test_rand_int() << 1 | 1;

    for (size_t i = 0; i < length; i++) {
        state = state * 6364136223846793005u + 1442695040888963407u;
        bytes[i] = (uint8_t)(state >> 56);
    }
}

static void
set_up(Fixture *fixture, gconstpointer data)
{
    g_autoptr(GHashTable) secrets = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GError) error = NULL;

    fixture->directory = g_dir_make_tmp("restic-XXXXXX", NULL);
    fixture->cache = g_build_filename(fixture->directory, "cache", NULL);
    g_autofree char *text = g_strdup_printf("restic: vault\n\trepository %s\n", fixture->directory);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_hash_table_insert(secrets, (char *)"password", (char *)"pass word");
    fixture->store = restic_store_open(q_section_config_find(config, "vault"), secrets, &error);
    g_assert_no_error(error);
    g_clear_pointer(&fixture->store->key_cache, g_free);
    g_clear_pointer(&fixture->store->file_cache, g_free);
    g_free(fixture->store->started_pids);
    fixture->store->started_pids = g_build_filename(fixture->directory, "pids", NULL);
    fixture->catalog = (ResticRepository){ .store = fixture->store,
                                           .kdf = { { 128, 1, 1 }, { 1 }, 64 },
                                           .config.polynomial = "25b468838dcb75" };
    fixture->repository = restic_repository_create(&fixture->catalog, "vm", &error);
    g_assert_no_error(error);
    fixture->disk = g_malloc0(DISK_BYTES);
    fixture->time_s = q_clock_wall_s() - 100;
}

static void
tear_down(Fixture *fixture, gconstpointer data)
{
    g_assert_true(
        q_run_ok((const char *[]){ "rm", "-rf", fixture->directory, NULL }, NULL, NULL, NULL));
    restic_repository_free(fixture->repository);
    restic_store_free(fixture->store);
    g_free(fixture->directory);
    g_free(fixture->cache);
    g_free(fixture->disk);
}

static bool
restic(const Fixture *fixture, const char *command)
{
    g_auto(GStrv) words = g_strsplit(command, " ", -1);
    g_autoptr(GError) error = NULL;

    if (!restic_command_run(fixture->store, "vm", (const char *const *)words, NULL, &error)) {
        g_test_message("%s", error->message);
    }
    return error == NULL;
}

static void
assert_restic_reads_disk(const Fixture *fixture)
{
    static const char *const words[] = { "dump", "latest", "/scsi0/disk.raw", "--no-lock", NULL };
    g_autofree char *path = g_build_filename(fixture->directory, "dump", NULL);
    QRunOptions options = { .output_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600) };
    size_t length = 0;

    g_assert_true(restic(fixture, "check --read-data --no-lock"));
    g_assert_true(restic_command_run(fixture->store, "vm", words, &options, NULL));
    close(options.output_fd);
    g_autofree char *dump = q_file_read(path, DISK_BYTES, &length, NULL);
    g_assert_cmpmem(dump, length, fixture->disk, DISK_BYTES);
}

/* In pieces of any size, with some of the zeros as holes. */
static void
add_range(ResticWriter *writer, const uint8_t *disk, size_t offset, size_t end)
{
    for (size_t length; offset < end; offset += length) {
        size_t room = 0, wanted = (size_t)g_test_rand_int_range(1, 3 * MIB);
        uint8_t *buffer = restic_writer_buffer(writer, &room);

        length = MIN(wanted, end - offset);
        if (restic_is_zero(disk + offset, length) && g_test_rand_bit()) {
            g_assert_true(restic_writer_add_zeros(writer, length, NULL));
            continue;
        }
        length = MIN(length, room);
        memcpy(buffer, disk + offset, length);
        g_assert_true(restic_writer_add_data(writer, length, NULL));
    }
}

/* @changed: the only chunk that is read; -1 compares all */
static ResticWritten
back_up(Fixture *fixture, const ResticId *parent_tree, int changed)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(ResticLock) lock = restic_lock_take(fixture->repository, getpid(), NULL);
    g_autoptr(ResticInventory) inventory =
        fixture->takes_inventory ? restic_inventory_take(fixture->repository, lock, &error)
                                 : nullptr;
    g_assert_no_error(error);
    g_autoptr(ResticParent) parent = parent_tree != NULL
                                         ? restic_parent_load(fixture->repository, inventory,
                                                              fixture->cache, parent_tree, &error)
                                         : NULL;
    g_assert_no_error(error);
    g_autoptr(ResticWriter) writer =
        restic_writer_new(fixture->repository, lock, inventory, parent, fixture->cache, 3);
    ResticWritten written;

    g_assert_true(restic_writer_begin_disk(writer, "scsi0", DISK_BYTES, NULL));
    g_assert_cmpuint(restic_writer_unchanged_unit(writer), ==, parent != NULL ? MIB : 0);
    if (changed < 0) {
        add_range(writer, fixture->disk, 0, DISK_BYTES);
    } else {
        size_t start = (size_t)changed * MIB;

        restic_writer_add_unchanged(writer, start);
        add_range(writer, fixture->disk, start, start + MIB);
        restic_writer_add_unchanged(writer, DISK_BYTES - start - MIB);
    }
    g_assert_true(restic_writer_end_disk(writer, NULL));
    g_assert_true(restic_writer_add_file(writer, "qemu-server.conf", "name: a\n", NULL));
    g_assert_true(restic_writer_add_file(writer, "qemu-server.fw", "", NULL));
    g_assert_true(restic_writer_finish(writer, NULL, &written, NULL));
    g_autoptr(ResticSnapshot) snapshot =
        restic_snapshot_new(&written.tree, fixture->time_s++, "vm");
    g_assert_true(restic_repository_save_snapshot(fixture->repository, snapshot, NULL));
    return written;
}

static void
test_series(Fixture *fixture, gconstpointer data)
{
    fill_randomly(fixture->disk, 34 * MIB + 100); /* more than one pack */
    memset(fixture->disk + 36 * MIB, 'x', 2 * MIB);
    ResticWritten first = back_up(fixture, NULL, -1);
    g_assert_cmpuint(first.data_bytes, ==, 37 * MIB);
    g_assert_cmpuint(first.stored_bytes, <, 34 * MIB + MIB / 2);
    assert_restic_reads_disk(fixture);

    g_assert_cmpuint(back_up(fixture, &first.tree, -1).stored_bytes, ==, 0);

    memcpy(fixture->disk + 39 * MIB, fixture->disk, MIB); /* the parent has this chunk */
    memset(fixture->disk + MIB, 0, 30 * MIB);
    fixture->disk[DISK_BYTES - 1] = 1;
    ResticWritten second = back_up(fixture, &first.tree, -1);
    g_assert_cmpuint(second.stored_bytes, <, 8192);

    fill_randomly(fixture->disk + 5 * MIB, MIB);
    g_assert_cmpuint(back_up(fixture, &second.tree, 5).stored_bytes, <, MIB + 8192);
    g_assert_true(restic(fixture, "forget --keep-last 1 --prune"));
    assert_restic_reads_disk(fixture);
}

static void
test_cache_is_checked(Fixture *fixture, gconstpointer data)
{
    fill_randomly(fixture->disk, MIB);
    ResticWritten first = back_up(fixture, NULL, -1);
    g_autoptr(GPtrArray) other = restic_tree_new();
    g_autofree char *directory = g_build_filename(
        fixture->cache, restic_id_text(&fixture->repository->config.id).text, NULL);
    g_autofree char *from =
        g_build_filename(directory, restic_id_text(&(ResticId){ { 2 } }).text, NULL);
    g_autofree char *to = g_build_filename(directory, restic_id_text(&first.tree).text, NULL);

    restic_tree_cache_store(fixture->repository, fixture->cache, &(ResticId){ { 2 } }, other);
    g_assert_cmpint(rename(from, to), ==, 0);
    g_assert_cmpuint(back_up(fixture, &first.tree, -1).stored_bytes, ==, 0);
    g_assert_null(restic_parent_load(fixture->repository, nullptr, fixture->cache,
                                     &(ResticId){ { 1 } }, NULL));
}

static void
test_failed_upload(Fixture *fixture, gconstpointer data)
{
    g_autofree char *packs = g_build_filename(fixture->directory, "vm", "data", NULL);
    g_autoptr(ResticLock) lock = restic_lock_take(fixture->repository, getpid(), NULL);
    g_autoptr(ResticWriter) writer =
        restic_writer_new(fixture->repository, lock, nullptr, NULL, fixture->cache, 2);
    g_autoptr(GError) error = NULL;
    size_t room = 0;

    g_assert_true(rmdir(packs) == 0 && g_file_set_contents(packs, "", 0, NULL));
    g_assert_true(restic_writer_begin_disk(writer, "scsi0", 33 * MIB, NULL));
    for (int i = 0; i < 33 && error == NULL; i++) {
        fill_randomly(restic_writer_buffer(writer, &room), MIB);
        restic_writer_add_data(writer, MIB, &error);
    }
    g_assert_false(error == NULL && restic_writer_end_disk(writer, &error));
    g_autoptr(GArray) indexes = restic_repository_list(fixture->repository, "index", NULL);
    g_assert_cmpuint(indexes->len, ==, 0);
}

/* Returns: (transfer full): the path of the largest file of @type */
static char *
largest_file(const Fixture *fixture, const char *type, int64_t *size_bytes)
{
    g_autoptr(GArray) files = restic_repository_list_sizes(fixture->repository, type, nullptr);
    const ResticListed *largest = &g_array_index(files, ResticListed, 0);

    for (guint i = 1; i < files->len; i++) {
        const ResticListed *file = &g_array_index(files, ResticListed, i);

        largest = file->size_bytes > largest->size_bytes ? file : largest;
    }
    ResticIdText name = restic_id_text(&largest->id);
    g_autofree char *prefix = g_strndup(name.text, strcmp(type, "data") == 0 ? 2 : 0);
    *size_bytes = largest->size_bytes;
    return g_build_filename(fixture->directory, "vm", type, prefix, name.text, nullptr);
}

/* @percent: of the file remains; -1 deletes it */
static void
damage_largest(const Fixture *fixture, const char *type, int percent)
{
    int64_t size = 0;
    g_autofree char *path = largest_file(fixture, type, &size);

    g_assert_cmpint(percent < 0 ? unlink(path) : truncate(path, size * percent / 100), ==, 0);
}

static void
test_lost_files(Fixture *fixture, gconstpointer data)
{
    static const struct {
        const char *type;
        int percent;
        uint64_t uploaded_mib;
    } cases[] = { { "data", -1, 4 }, { "data", 0, 4 },   { "data", 60, 2 },    { "index", -1, 0 },
                  { "index", 0, 0 }, { "index", 50, 0 }, { "snapshots", 0, 0 } };

    fill_randomly(fixture->disk, 4 * MIB);
    ResticId tree = back_up(fixture, nullptr, -1).tree;
    fixture->takes_inventory = true;
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s, %d %%", cases[i].type, cases[i].percent);
        damage_largest(fixture, cases[i].type, cases[i].percent);
        g_assert_cmpuint(back_up(fixture, &tree, -1).stored_bytes / MIB, ==, cases[i].uploaded_mib);
        g_assert_true(restic(fixture, "check --no-lock"));
    }
    g_assert_true(restic(fixture, "prune"));
    assert_restic_reads_disk(fixture);
}

static ResticPeriod
find_incomplete(const Fixture *fixture, ResticLock *lock, bool is_sound)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(fixture->repository, nullptr);
    g_autoptr(ResticInventory) inventory =
        restic_inventory_take(fixture->repository, lock, nullptr);
    ResticPeriod period = {};

    g_assert_cmpint(restic_inventory_check_sound(inventory, nullptr), ==, is_sound);
    g_assert_true(
        restic_find_incomplete(inventory, snapshots, RESTIC_EXAMINE_ALL, &period, nullptr));
    return period;
}

static ResticId plant_lock(const Fixture *fixture, int age_min, bool exclusive);

static void
test_repair_needs_the_right(Fixture *fixture, gconstpointer data)
{
    const ResticRepository *repository = fixture->repository;
    int64_t size = 0, second_s = fixture->time_s + 1;

    fill_randomly(fixture->disk, MIB);
    ResticId tree = back_up(fixture, nullptr, -1).tree;
    fill_randomly(fixture->disk, 2 * MIB);
    back_up(fixture, &tree, -1);
    g_autofree char *pack = largest_file(fixture, "data", &size);
    g_autofree char *aside = g_build_filename(fixture->directory, "aside", nullptr);
    g_autoptr(ResticLock) lock = restic_lock_take(repository, getpid(), nullptr);
    g_assert_cmpint(rename(pack, aside), ==, 0);

    g_assert_cmpint(find_incomplete(fixture, nullptr, false).first_s, ==, second_s);
    fixture->store->append_only = true;
    find_incomplete(fixture, lock, false);
    fixture->store->append_only = false;
    ResticId other = plant_lock(fixture, 0, false);
    find_incomplete(fixture, lock, false);
    g_assert_true(restic_repository_remove(repository, "locks", &other, nullptr));
    g_assert_cmpint(find_incomplete(fixture, lock, true).first_s, ==, second_s);

    g_assert_cmpint(rename(aside, pack), ==, 0);
    g_assert_cmpint(find_incomplete(fixture, lock, true).last_s, ==, 0);
    assert_restic_reads_disk(fixture);

    /* The index outlasts the absence of all packs. */
    g_autofree char *packs = g_build_filename(fixture->directory, "vm", "data", nullptr);
    g_assert_cmpint(rename(packs, aside), ==, 0);
    find_incomplete(fixture, lock, false);
    g_assert_cmpint(rename(aside, packs), ==, 0);
    assert_restic_reads_disk(fixture);

    /* A file system that is not mounted has lost nothing. */
    g_autofree char *root = g_build_filename(fixture->directory, "vm", nullptr);
    g_autoptr(GError) error = nullptr;
    g_assert_cmpint(rename(root, aside), ==, 0);
    g_assert_null(restic_inventory_take(repository, lock, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_cmpint(rename(aside, root), ==, 0);
}

/* The marks that `restic repair snapshots` leaves. */
static void
test_repaired_is_incomplete(Fixture *fixture, gconstpointer data)
{
    ResticId tree = back_up(fixture, nullptr, -1).tree;
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_new(&tree, 1, "vm");
    g_autoptr(ResticInventory) inventory =
        restic_inventory_take(fixture->repository, nullptr, nullptr);

    restic_snapshot_set_number(snapshot, RESTIC_TAG_SIZE, DISK_BYTES + MIB);
    g_assert_false(restic_check_complete(inventory, snapshot, nullptr));
    restic_snapshot_set_number(snapshot, RESTIC_TAG_SIZE, DISK_BYTES);
    g_assert_true(restic_check_complete(inventory, snapshot, nullptr));
    restic_snapshot_set_tag(snapshot, "repaired", "");
    g_assert_false(restic_check_complete(inventory, snapshot, nullptr));
}

static void
test_digest(Fixture *fixture, gconstpointer data)
{
    ResticId listed;
    bool are_unchanged = false;

    fill_randomly(fixture->disk, MIB);
    ResticWritten written = back_up(fixture, nullptr, -1);
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_new(&written.tree, 1, "vm");
    restic_files_tag(snapshot, &written.digest);
    for (int round = 0; round < 2; round++) {
        g_assert_true(restic_files_are_unchanged(fixture->repository, snapshot, &listed,
                                                 &are_unchanged, nullptr));
        g_assert_cmpint(are_unchanged, ==, round == 0);
        damage_largest(fixture, "data", 99);
    }
}

/* The first pack is stored. Then the lock is removed, as by `restic unlock --remove-all`. */
static void
test_resume_after_lost_lock(Fixture *fixture, gconstpointer data)
{
    ResticLock *lock = restic_lock_take(fixture->repository, getpid(), nullptr);
    ResticWriter *writer =
        restic_writer_new(fixture->repository, lock, nullptr, nullptr, fixture->cache, 2);
    g_autoptr(GError) error = nullptr;
    ResticWritten written;

    fill_randomly(fixture->disk, 34 * MIB);
    g_assert_true(restic_writer_begin_disk(writer, "scsi0", DISK_BYTES, nullptr));
    add_range(writer, fixture->disk, 0, DISK_BYTES);
    g_assert_true(restic_writer_end_disk(writer, nullptr));
    restic_lock_remove_own(fixture->repository, getpid());
    g_assert_false(restic_writer_finish(writer, nullptr, &written, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
    restic_writer_free(writer);
    restic_lock_release(lock);
    g_autoptr(GArray) indexes = restic_repository_list(fixture->repository, "index", nullptr);
    g_autoptr(GArray) packs = restic_repository_list(fixture->repository, "data", nullptr);
    g_assert_cmpuint(indexes->len, ==, 0);
    g_assert_cmpuint(packs->len, ==, 1);

    fixture->takes_inventory = true;
    g_assert_cmpuint(back_up(fixture, nullptr, -1).stored_bytes / MIB, ==, 2);
    assert_restic_reads_disk(fixture);
}

static void
test_interrupted_creation(Fixture *fixture, gconstpointer data)
{
    g_autofree char *config = g_build_filename(fixture->directory, "vm", "config", NULL);

    g_assert_cmpint(unlink(config), ==, 0);
    g_autoptr(ResticRepository) again = restic_repository_create(&fixture->catalog, "vm", NULL);
    g_autoptr(GArray) keys = restic_repository_list(again, "keys", NULL);
    g_assert_cmpuint(keys->len, ==, 1);
    g_assert_true(restic(fixture, "check --no-lock"));
}

static void
set_file_age(const Fixture *fixture, const ResticId *id, int age_min)
{
    g_autofree char *path =
        g_build_filename(fixture->directory, "vm", "locks", restic_id_text(id).text, NULL);
    time_t written_s = time(NULL) - (time_t)age_min * 60;

    g_assert_cmpint(utime(path, &(struct utimbuf){ written_s, written_s }), ==, 0);
}

static ResticId
plant_lock(const Fixture *fixture, int age_min, bool exclusive)
{
    ResticLockInfo info = { q_clock_wall_s() - age_min * 60, exclusive, "elsewhere", 1 };
    g_autofree char *text = restic_lock_text(&info);
    ResticId id;

    g_assert_true(restic_repository_save(fixture->repository, "locks", text, &id, NULL));
    set_file_age(fixture, &id, age_min);
    return id;
}

/* A prune on a machine whose clock is a day behind has just renewed its lock. */
static void
test_lock_of_slow_clock(Fixture *fixture, gconstpointer data)
{
    const ResticRepository *repository = fixture->repository;
    ResticId id = plant_lock(fixture, 24 * 60, true);

    set_file_age(fixture, &id, 14);
    g_assert_false(restic_lock_check_none(repository, NULL));
    set_file_age(fixture, &id, 16);
    g_assert_true(restic_lock_check_none(repository, NULL));

    /* That of a clock which is ahead never looks old. */
    id = plant_lock(fixture, -24 * 60, true);
    set_file_age(fixture, &id, 29);
    g_assert_false(restic_lock_check_none(repository, NULL));
    set_file_age(fixture, &id, 31);
    g_assert_true(restic_lock_check_none(repository, NULL));

    /* A server does not tell the age of a file. */
    fixture->store->backend->age_s = NULL;
    g_free(fixture->store->watched_locks);
    fixture->store->watched_locks = g_build_filename(fixture->directory, "watched", NULL);
    id = plant_lock(fixture, 24 * 60, true);
    g_assert_false(restic_lock_check_none(repository, NULL));
    g_assert_false(restic_lock_check_none(repository, NULL));
    g_autofree char *path =
        g_build_filename(fixture->store->watched_locks, restic_id_text(&id).text, NULL);
    g_autofree char *earlier =
        g_strdup_printf("%" G_GINT64_FORMAT, q_clock_boot_ms() / 1000 - (int64_t)16 * 60);
    g_assert_true(g_file_test(path, G_FILE_TEST_EXISTS));
    g_assert_true(g_file_set_contents(path, earlier, -1, NULL));
    g_assert_true(restic_lock_check_none(repository, NULL));
}

static ResticId
plant_prune_lock(const Fixture *fixture, int64_t pid)
{
    g_autofree char *time = restic_time_text(q_clock_wall_s());
    g_autofree char *text = g_strdup_printf(
        "{\"time\":\"%s\",\"exclusive\":true,\"hostname\":\"%s\",\"pid\":%" G_GINT64_FORMAT "}",
        time, g_get_host_name(), pid);
    ResticId id;

    g_assert_true(restic_repository_save(fixture->repository, "locks", text, &id, NULL));
    return id;
}

/* Another machine has this node's name, so the PID of its prune does not exist here. */
static void
test_lock_of_same_name(Fixture *fixture, gconstpointer data)
{
    static const char *const failing[] = { "prune", "--no-such-option", NULL };
    const ResticRepository *repository = fixture->repository;

    g_assert_false(restic_command_run(fixture->store, "vm", failing, NULL, NULL));
    ResticId id = plant_prune_lock(fixture, INT32_MAX);
    set_file_age(fixture, &id, 14);
    g_assert_false(restic_lock_check_none(repository, NULL));
    set_file_age(fixture, &id, 16);
    g_assert_true(restic_lock_check_none(repository, NULL));

    /* The lock of this node's own prune is removed at once. */
    g_autoptr(GDir) pids = g_dir_open(fixture->store->started_pids, 0, NULL);
    g_autofree char *path =
        g_build_filename(fixture->store->started_pids, g_dir_read_name(pids), NULL);
    g_autofree char *pid = NULL;
    g_assert_true(g_file_get_contents(path, &pid, NULL, NULL));
    plant_prune_lock(fixture, g_ascii_strtoll(pid, NULL, 10));
    g_assert_true(restic_lock_check_none(repository, NULL));
}

static void
test_locks(Fixture *fixture, gconstpointer data)
{
    const ResticRepository *repository = fixture->repository;
    g_autoptr(GError) error = NULL;
    ResticId id;

    plant_lock(fixture, 31, true);
    g_assert_true(restic_lock_hand_over(restic_lock_take(repository, getpid(), NULL), &id, NULL));
    g_assert_false(restic(fixture, "prune"));
    g_assert_false(restic_lock_check_none(repository, NULL));
    restic_lock_remove_own(repository, getpid());
    g_assert_false(restic_lock_check(repository, &id, NULL));
    g_assert_true(restic(fixture, "prune"));

    id = plant_lock(fixture, 16, false);
    g_assert_false(restic_lock_check(repository, &id, NULL));
    plant_lock(fixture, 29, true);
    g_assert_null(restic_lock_take(repository, getpid(), &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_autoptr(GArray) locks = restic_repository_list(repository, "locks", NULL);
    g_assert_cmpuint(locks->len, ==, 2);
}

int
main(int argc, char **argv)
{
    if (!restic_command_check_installed(NULL)) {
        g_print("1..0 # SKIP restic is not installed\n");
        return 0;
    }
    g_test_init(&argc, &argv, NULL);
    g_test_add("/restic/series", Fixture, NULL, set_up, test_series, tear_down);
    g_test_add("/restic/cache-is-checked", Fixture, NULL, set_up, test_cache_is_checked, tear_down);
    g_test_add("/restic/failed-upload", Fixture, NULL, set_up, test_failed_upload, tear_down);
    g_test_add("/restic/interrupted-creation", Fixture, NULL, set_up, test_interrupted_creation,
               tear_down);
    g_test_add("/restic/lost-files", Fixture, NULL, set_up, test_lost_files, tear_down);
    g_test_add("/restic/repair-needs-the-right", Fixture, NULL, set_up, test_repair_needs_the_right,
               tear_down);
    g_test_add("/restic/repaired-is-incomplete", Fixture, NULL, set_up, test_repaired_is_incomplete,
               tear_down);
    g_test_add("/restic/digest", Fixture, NULL, set_up, test_digest, tear_down);
    g_test_add("/restic/resume-after-lost-lock", Fixture, NULL, set_up, test_resume_after_lost_lock,
               tear_down);
    g_test_add("/restic/locks", Fixture, NULL, set_up, test_locks, tear_down);
    g_test_add("/restic/lock-of-slow-clock", Fixture, NULL, set_up, test_lock_of_slow_clock,
               tear_down);
    g_test_add("/restic/lock-of-same-name", Fixture, NULL, set_up, test_lock_of_same_name,
               tear_down);
    return g_test_run();
}
