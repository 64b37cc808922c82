#include <string.h>
#include "storage/restic/core/blob.h"
#include "storage/restic/core/comparison.h"
#include "storage/restic/core/id_set.h"
#include "storage/restic/core/key.h"
#include "storage/restic/core/lock.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/name.h"
#include "storage/restic/core/snapshot.h"
#include "storage/restic/core/tree.h"
#include "storage/restic/core/tree_cache.h"

/* tests/unit/backup/test_restic_writer.c has restic itself read packs, indexes and keys. */

static const ResticKey key = { { 1, 2, 3 }, { 4, 5, 6, [16] = 7, 8, 9 } };

/* Source: RFC 7914, section 12. */
static void
test_scrypt(void)
{
    ResticId start;

    scrypt_derive("password", (const uint8_t *)"NaCl", 4, (ScryptCost){ 1024, 8, 16 }, start.bytes,
                  sizeof start.bytes);
    g_assert_cmpstr(restic_id_text(&start).text, ==,
                    "fdbabe1c9d3472007856e7190d01e9fe7c6ad7cbc8237830e77376634b373162");

    static const ScryptCost refused[] = { { 0, 8, 1 },       { 1000, 8, 1 },     { 1024, 0, 1 },
                                          { 1 << 30, 8, 1 }, { 1024, 8, 10000 }, { -2, -8, 1 } };
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_assert_false(scrypt_cost_is_valid(refused[i]));
    }
}

static void
test_any_damage_is_found(void)
{
    g_autoptr(GBytes) file = restic_file_new(&key, (ResticNonce){ { 9 } }, "{\"a\":1}");
    g_autoptr(JsonObject) parsed = restic_file_parse(&key, file, NULL);
    size_t size = g_bytes_get_size(file);

    g_assert_cmpint(q_json_int(parsed, "a", 0), ==, 1);
    for (size_t i = 0; i < size; i++) {
        uint8_t *bytes = g_memdup2(g_bytes_get_data(file, NULL), size);
        bytes[i] ^= 0x10;
        g_autoptr(GBytes) changed = g_bytes_new_take(bytes, size);
        g_autoptr(GBytes) cut = g_bytes_new_from_bytes(file, 0, i);

        g_assert_null(restic_file_parse(&key, changed, NULL));
        g_assert_null(restic_file_parse(&key, cut, NULL));
    }
}

static void
test_decompression_is_limited(void)
{
    enum { BYTES = 1 << 20 };
    g_autoptr(GBytes) plain = g_bytes_new_take(g_malloc0(BYTES), BYTES);
    g_autoptr(GBytes) packed = restic_compress(plain);
    g_autoptr(GBytes) cut = g_bytes_new_from_bytes(packed, 0, g_bytes_get_size(packed) - 1);
    g_autoptr(GBytes) again = restic_decompress(packed, BYTES, NULL);

    g_assert_true(g_bytes_equal(plain, again));
    g_assert_null(restic_decompress(packed, BYTES - 1, NULL));
    g_assert_null(restic_decompress(cut, BYTES, NULL));
}

static void
test_key_file(void)
{
    ResticKdf kdf = { { 16, 1, 1 }, { 1, 2 }, 64 }, read;
    ResticKey user = restic_key_derive(&kdf, "right"), other = restic_key_derive(&kdf, "wrong");
    g_autoptr(GBytes) file = restic_key_file_new(&kdf, &user, &key, (ResticNonce){ { 1 } }, 0);
    g_autoptr(GBytes) sealed = restic_key_file_parse(file, &read, NULL);
    g_autoptr(GError) error = NULL;
    ResticKey master;

    g_assert_cmpmem(&read, sizeof read, &kdf, sizeof kdf);
    g_assert_true(restic_key_unseal(&user, sealed, &master, NULL));
    g_assert_cmpmem(&master, sizeof master, &key, sizeof key);
    g_assert_false(restic_key_unseal(&other, sealed, &master, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNAUTHENTICATED);
}

static void
test_tree(void)
{
    g_autoptr(GPtrArray) tree = restic_tree_new();
    ResticId one = restic_id_of("1", 1), two = restic_id_of("2", 1);

    restic_tree_add_directory(tree, "scsi0", &one);
    restic_tree_add_file(tree, "empty", 0, 0);
    ResticNode *file = restic_tree_add_file(tree, "disk.raw", UINT64_C(5) << 40, 2);
    file->chunks[0] = two;
    file->chunks[1] = one;
    g_autoptr(GBytes) text = restic_tree_text(tree);
    g_autoptr(JsonObject) json = restic_json_parse(text, NULL);
    g_autoptr(GPtrArray) parsed = restic_tree_parse(text, NULL);
    g_autoptr(GBytes) again = restic_tree_text(parsed);

    g_assert_cmpuint(json_array_get_length(q_json_array(json, "nodes")), ==, 3);
    g_assert_true(parsed->pdata[0] == restic_tree_find(parsed, "disk.raw"));
    g_assert_true(g_bytes_equal(text, again));
    for (size_t length = 0; length < g_bytes_get_size(text); length++) {
        g_autoptr(GBytes) cut = g_bytes_new(g_bytes_get_data(text, NULL), length);

        g_assert_null(restic_tree_parse(cut, NULL));
    }
}

/* @count chunks, of which every third is the same */
static GPtrArray *
disk_tree(size_t count)
{
    GPtrArray *tree = restic_tree_new();
    ResticNode *file = restic_tree_add_file(tree, "disk.raw", count << 20, count);

    for (size_t i = 0; i < count; i++) {
        file->chunks[i] = restic_id_of(&i, i % 3 == 0 ? 0 : sizeof i);
    }
    restic_tree_add_file(tree, "empty", 0, 0);
    restic_tree_add_directory(tree, "scsi0", &file->chunks[1]);
    return tree;
}

static void
test_packed_tree(void)
{
    g_autoptr(GPtrArray) tree = disk_tree(20000);
    ResticPacked packed = restic_tree_pack(tree);
    g_autoptr(GBytes) text = restic_tree_text(tree);
    g_autoptr(GBytes) frame =
        g_byte_array_free_to_bytes(g_byte_array_remove_range(packed.bytes, 0, RESTIC_NONCE_BYTES));
    g_autoptr(GBytes) unpacked = restic_decompress(frame, packed.plain_bytes, NULL);
    ResticId id = restic_id_of_bytes(text);

    g_assert_true(g_bytes_equal(text, unpacked));
    g_assert_cmpuint(packed.plain_bytes, ==, g_bytes_get_size(text));
    g_assert_true(restic_id_equal(&packed.id, &id));
}

static void
test_id_set(void)
{
    g_autoptr(GPtrArray) tree = disk_tree(3000);
    const ResticNode *file = tree->pdata[0];

    for (size_t count = 0; count <= 2000; count += 500) {
        ResticIdSet *set = restic_id_set_new(file->chunks, count);

        for (size_t i = 0; i < file->chunk_count; i++) {
            g_assert_true(restic_id_set_has(set, &file->chunks[i])
                          == (i < count || (count > 0 && i % 3 == 0)));
        }
        restic_id_set_free(set);
    }
}

static bool
append_bytes(const void *bytes, size_t length, gpointer file)
{
    return g_byte_array_append(file, bytes, (guint)length) != NULL;
}

static size_t
take_bytes(void *bytes, size_t room, gpointer data)
{
    GByteArray *file = data;
    guint length = MIN(file->len, MIN(room, 1000));

    if (length > 0) {
        memcpy(bytes, file->data, length);
        g_byte_array_remove_range(file, 0, length);
    }
    return length;
}

/* Returns: whether it reads a tree, which must then be @expected */
static bool
reads_cache(const uint8_t *bytes, size_t length, const ResticId *id, GBytes *expected)
{
    g_autoptr(GByteArray) file = g_byte_array_append(g_byte_array_new(), bytes, (guint)length);
    g_autoptr(GPtrArray) tree = restic_tree_cache_read(&key, id, take_bytes, file);
    g_autoptr(GBytes) text = tree != NULL ? restic_tree_text(tree) : NULL;

    g_assert_true(text == NULL || g_bytes_equal(text, expected));
    return text != NULL;
}

static void
test_tree_cache(void)
{
    g_autoptr(GPtrArray) tree = disk_tree(50);
    g_autoptr(GBytes) text = restic_tree_text(tree);
    g_autoptr(GByteArray) file = g_byte_array_new();
    ResticId id = restic_id_of_bytes(text), other = restic_id_of("", 0);

    g_assert_true(restic_tree_cache_write(&key, &id, tree, append_bytes, file));
    g_assert_true(reads_cache(file->data, file->len, &id, text));
    g_assert_false(reads_cache(file->data, file->len, &other, text));
    for (guint i = 0; i < file->len; i++) {
        g_assert_false(reads_cache(file->data, i, &id, text));
        file->data[i] ^= 1;
        reads_cache(file->data, file->len, &id, text);
        file->data[i] ^= 1;
    }
}

static void
test_names(void)
{
    static const char *const volumes[] = {
        "backup/vm/100/2027-13-01T02:30:00Z",  "backup/vm/99/2027-01-01T02:30:00Z",
        "backup/vm/0100/2027-01-01T02:30:00Z", "backup/vm/100/2027-01-01T02:30:00",
        "backup/ct/100/2027-01-01T02:30:00Z",  "backup/vm/100/2027-01-01T02:30:00Z/..",
    };
    static const char *const repositories[] = { "catalog", "../a-vm-100-1", "a-vm-100-1.1",
                                                "a-vm-100-1/..", "-vm-100-1" };
    ResticName name = restic_name_first("a/b-vm-200-1", 100, 17), parsed;
    uint32_t vmid = 0;
    int64_t time_s = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(volumes); i++) {
        g_assert_false(restic_volume_parse(volumes[i], &vmid, &time_s, NULL));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(repositories); i++) {
        g_assert_false(restic_name_parse(repositories[i], &parsed));
    }
    g_assert_true(restic_volume_parse("backup/vm/100/2027-01-01T02:30:00Z", &vmid, &time_s, NULL));
    g_autofree char *volume = restic_volume_name(vmid, time_s);
    g_assert_cmpstr(volume, ==, "backup/vm/100/2027-01-01T02:30:00Z");

    name.generation = 12;
    g_autofree char *text = restic_name_text(&name);
    g_assert_cmpstr(text, ==, "a_b-vm-200-1-vm-100-17.12");
    g_assert_true(restic_name_parse(text, &parsed));
    g_assert_cmpmem(&parsed, sizeof parsed, &name, sizeof name);
}

static void
test_notes_stay_text(void)
{
    static const char notes[] = "a,protected,size=1\n100% \"größer\" %41";
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_new(&(ResticId){ { 1 } }, 5, "host");

    restic_snapshot_set_number(snapshot, RESTIC_TAG_SIZE, 7);
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_NOTES, "earlier");
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_NOTES, notes);
    g_autoptr(ResticSnapshot) parsed = restic_snapshot_parse(&snapshot->id, snapshot->json, NULL);
    g_autofree char *read = restic_snapshot_tag(parsed, RESTIC_TAG_NOTES);

    g_assert_cmpstr(read, ==, notes);
    g_assert_cmpint(parsed->time_s, ==, 5);
    g_assert_cmpuint(restic_snapshot_number(parsed, RESTIC_TAG_SIZE), ==, 7);
    g_assert_false(restic_snapshot_has_tag(parsed, RESTIC_TAG_PROTECTED));
    g_assert_null(strchr(q_json_string_at(q_json_array(parsed->json, "tags"), 1), ','));
}

/* A holder stops relying on its lock long before anybody may remove it. */
static void
test_lock_ages(void)
{
    ResticLockInfo lock = { .time_s = 1000, .host = "node1", .pid = 7, .start_ticks = 9 }, parsed;
    g_autofree char *text = restic_lock_text(&lock);
    g_autoptr(JsonObject) json = q_json_parse_object(text, -1, NULL);

    g_assert_cmpstr(q_json_string(json, "hostname", ""), !=, "node1");
    g_assert_true(restic_lock_parse(json, &parsed, NULL));
    g_assert_cmpstr(parsed.host, ==, "node1");
    g_assert_true(restic_lock_is_trusted(&parsed, 1000 + 15 * 60 - 1));
    g_assert_false(restic_lock_is_trusted(&parsed, 1000 + 15 * 60));
    g_assert_false(restic_lock_is_stale(&parsed, 1000 + 30 * 60, false));
    g_assert_true(restic_lock_is_stale(&parsed, 1000 + 30 * 60 + 1, false));
    g_assert_true(restic_lock_is_stale(&parsed, 1000, true));
}

static void
test_manifest(void)
{
    static const char *const refused[] = {
        "{\"drive\":\"../a0\",\"size\":1,\"chunk-size\":1048576,\"data-map\":\"AQ==\"}",
        "{\"drive\":\"scsi0\",\"size\":0,\"chunk-size\":1048576,\"data-map\":\"\"}",
        "{\"drive\":\"scsi0\",\"size\":1,\"chunk-size\":0,\"data-map\":\"AQ==\"}",
        "{\"drive\":\"scsi0\",\"size\":99999999,\"chunk-size\":1048576,\"data-map\":\"AQ==\"}",
        "7",
    };
    g_autoptr(GPtrArray) disks = restic_manifest_new();

    g_assert_cmpuint(restic_chunk_bytes(UINT64_C(4) << 40), ==, 1 << 20);
    g_assert_cmpuint(restic_chunk_bytes((UINT64_C(4) << 40) + 512), ==, 4 << 20);
    restic_disk_mark_data(restic_manifest_add(disks, "scsi0", (9 << 20) + 512, 1 << 20), 9);
    char *text = restic_manifest_text(disks, "order=1");
    g_autoptr(GBytes) bytes = g_bytes_new_take(text, strlen(text));
    g_autoptr(GPtrArray) parsed = restic_manifest_parse(bytes, NULL);
    g_assert_true(restic_disk_has_data(parsed->pdata[0], 9));
    g_assert_false(restic_disk_has_data(parsed->pdata[0], 8));
    g_assert_cmpuint(restic_disk_chunk_length(parsed->pdata[0], 9), ==, 512);

    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        char *bad = g_strdup_printf("{\"version\":1,\"disks\":[%s]}", refused[i]);
        g_autoptr(GBytes) file = g_bytes_new_take(bad, strlen(bad));

        g_assert_null(restic_manifest_parse(file, NULL));
    }
}

static void
test_tags_of_a_copy(void)
{
    g_autoptr(ResticSnapshot) original = restic_snapshot_new(&(ResticId){ 0 }, 1, "host");
    g_autoptr(ResticSnapshot) copy = restic_snapshot_new(&(ResticId){ 0 }, 1, "host");

    g_assert_false(restic_snapshot_adopt_tags(copy, original, true));
    restic_snapshot_set_tag(original, RESTIC_TAG_PROTECTED, ""); /* as `restic tag` does */
    g_assert_true(restic_snapshot_adopt_tags(copy, original, true));
    g_assert_false(restic_snapshot_adopt_tags(copy, original, true));

    restic_snapshot_change_tag(original, RESTIC_TAG_PROTECTED, NULL, 10);
    g_assert_false(restic_snapshot_adopt_tags(copy, original, false));
    g_assert_true(restic_snapshot_adopt_tags(copy, original, true));
    g_assert_false(restic_snapshot_has_tag(copy, RESTIC_TAG_PROTECTED));

    restic_snapshot_change_tag(copy, RESTIC_TAG_PROTECTED, "", 20);
    restic_snapshot_change_tag(original, RESTIC_TAG_NOTES, "later", 30);
    g_assert_true(restic_snapshot_adopt_tags(copy, original, true));
    g_autofree char *notes = restic_snapshot_tag(copy, RESTIC_TAG_NOTES);
    g_assert_cmpstr(notes, ==, "later");
    g_assert_true(restic_snapshot_has_tag(copy, RESTIC_TAG_PROTECTED));
}

static void
test_comparison_is_due(void)
{
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_new(&(ResticId){ { 0 } }, 5000, "vm");

    g_assert_cmpint(restic_compared_s(snapshot), ==, 5000);
    restic_snapshot_set_number(snapshot, RESTIC_TAG_COMPARED, 1000);
    g_assert_cmpint(restic_compared_s(snapshot), ==, 1000);
    g_assert_false(restic_comparison_is_due(1000, 999 + RESTIC_COMPARISON_S));
    g_assert_true(restic_comparison_is_due(1000, 1000 + RESTIC_COMPARISON_S));
    g_assert_false(restic_comparison_is_due(1000, 990));
    g_assert_true(restic_comparison_is_due(1000 + RESTIC_COMPARISON_S, 1000));
}

static void
test_suspect_periods(void)
{
    g_autoptr(GPtrArray) snapshots =
        g_ptr_array_new_with_free_func((GDestroyNotify)restic_snapshot_free);
    g_autoptr(ResticSnapshot) next = restic_snapshot_new(&(ResticId){ { 0 } }, 500, "vm");

    for (int64_t time_s = 100; time_s <= 400; time_s += 100) {
        g_ptr_array_add(snapshots, restic_snapshot_new(&(ResticId){ { 0 } }, time_s, "vm"));
    }
    restic_snapshot_set_tag(snapshots->pdata[2], RESTIC_TAG_SUSPECT, "1-50 101-200");
    restic_snapshot_set_tag(snapshots->pdata[3], RESTIC_TAG_SUSPECT, "101-200 x-y 7 1-2-3 ");
    g_autoptr(GArray) periods = restic_suspect_periods(snapshots);
    g_assert_cmpuint(periods->len, ==, 2);
    g_assert_false(restic_periods_contain(periods, 100));
    g_assert_true(restic_periods_contain(periods, 200));
    g_assert_false(restic_periods_contain(periods, 300));

    restic_suspect_tag(next, periods, snapshots);
    g_autofree char *inherited = restic_snapshot_tag(next, RESTIC_TAG_SUSPECT);
    g_assert_cmpstr(inherited, ==, "101-200");
    g_ptr_array_remove_index(snapshots, 1);
    restic_suspect_tag(next, periods, snapshots);
    g_assert_false(restic_snapshot_has_tag(next, RESTIC_TAG_SUSPECT));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/restic/scrypt", test_scrypt);
    g_test_add_func("/restic/any-damage-is-found", test_any_damage_is_found);
    g_test_add_func("/restic/decompression-is-limited", test_decompression_is_limited);
    g_test_add_func("/restic/key-file", test_key_file);
    g_test_add_func("/restic/tree", test_tree);
    g_test_add_func("/restic/packed-tree", test_packed_tree);
    g_test_add_func("/restic/id-set", test_id_set);
    g_test_add_func("/restic/tree-cache", test_tree_cache);
    g_test_add_func("/restic/names", test_names);
    g_test_add_func("/restic/notes-stay-text", test_notes_stay_text);
    g_test_add_func("/restic/lock-ages", test_lock_ages);
    g_test_add_func("/restic/manifest", test_manifest);
    g_test_add_func("/restic/comparison-is-due", test_comparison_is_due);
    g_test_add_func("/restic/suspect-periods", test_suspect_periods);
    g_test_add_func("/restic/tags-of-a-copy", test_tags_of_a_copy);
    return g_test_run();
}
