#include <string.h>
#include "fuzz.h"
#include "storage/restic/core/comparison.h"
#include "storage/restic/core/index.h"
#include "storage/restic/core/key.h"
#include "storage/restic/core/lock.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/name.h"
#include "storage/restic/core/s3.h"
#include "storage/restic/core/tree.h"

/* The files of a restic repository, and a server's listing of them. */

#define ID "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* clang-format off */
static const char *const seeds[] = {
    ("{\"time\":\"2027-01-01T02:30:00.5+01:00\",\"tree\":\"" ID "\",\"paths\":[\"/\"],\"tags\":[\"size=9\",\"protected\",\"notes=a%2Cb\",\"compared=5\",\"suspect=1-2 7-9\"]}"),
    "{\"time\":\"2027-01-01T02:30:00Z\",\"exclusive\":true,\"hostname\":\"quorate@a\",\"pid\":7,\"start_ticks\":9}",
    ("{\"version\":2,\"id\":\"" ID "\",\"chunker_polynomial\":\"3da3358b4dc173\"}"),
    "{\"kdf\":\"scrypt\",\"N\":32768,\"r\":8,\"p\":1,\"salt\":\"c2FsdHNhbHQ=\",\"data\":\"ZGF0YWRhdGE=\"}",
    "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>a/locks/b</Key></Contents><NextContinuationToken>t&amp;</NextContinuationToken></ListBucketResult>",
    "backup/vm/100/2027-01-01T02:30:00Z",
    ("{\"supersedes\":[\"" ID "\"],\"packs\":[{\"id\":\"" ID "\",\"blobs\":[{\"id\":\"" ID "\",\"type\":\"data\",\"offset\":0,\"length\":38,\"uncompressed_length\":70},"
     "{\"id\":\"" ID "\",\"type\":\"tree\",\"offset\":38,\"length\":32}]}]}\n"),
    "\2abcdefgh0123456789abcdef0123456789abcdef\1abcd0123456789abcdef0123456789abcdef",
    "lab-vm-100-1798770600.2",
    NULL,
};
/* clang-format on */

static void
grow(GPtrArray *more)
{
    g_autoptr(GPtrArray) disks = restic_manifest_new();
    g_autoptr(GPtrArray) tree = restic_tree_new();
    ResticId id = restic_id_of("a", 1);

    restic_disk_mark_data(restic_manifest_add(disks, "scsi0", 20 << 20, 1 << 20), 3);
    restic_manifest_add(disks, "efidisk0", 540672, 1 << 20);
    char *manifest = restic_manifest_text(disks, "order=1");
    g_ptr_array_add(more, g_bytes_new_take(manifest, strlen(manifest)));

    ResticNode *file = restic_tree_add_file(tree, "disk.raw", 3, 2);
    file->chunks[0] = file->chunks[1] = id;
    restic_tree_add_directory(tree, "scsi0", &id);
    GBytes *text = restic_tree_text(tree);
    g_ptr_array_add(more, text);
    g_ptr_array_add(more, restic_compress(text));
}

static void
check_backup(GBytes *bytes)
{
    g_autoptr(GPtrArray) disks = restic_manifest_parse(bytes, NULL);
    g_autoptr(GPtrArray) tree = restic_tree_parse(bytes, NULL);
    g_autoptr(GPtrArray) any = restic_tree_parse_any(bytes, NULL);

    for (guint i = 0; disks != NULL && i < disks->len; i++) {
        const ResticDisk *disk = disks->pdata[i];
        size_t count = restic_disk_chunks(disk);

        g_assert_null(strchr(disk->key, '/'));
        if (count > 0) {
            restic_disk_has_data(disk, count - 1);
            g_assert_cmpuint(restic_disk_chunk_length(disk, count - 1), <=, disk->chunk_bytes);
        }
    }
    if (tree != NULL) {
        g_autoptr(GBytes) text = restic_tree_text(tree);
        g_autoptr(GPtrArray) again = restic_tree_parse(text, NULL);

        g_assert(again != NULL && again->len == tree->len);
    }
}

/* Adding a file a second time changes nothing. */
static void
check_index(GBytes *bytes)
{
    g_autoptr(ResticBlobIndex) index = restic_blob_index_new();
    ResticId id;

    restic_id_parse(ID, &id);
    bool is_valid = restic_blob_index_add(index, bytes, NULL)
                    || restic_blob_index_add_header(index, &id, bytes, NULL);
    g_assert(is_valid || restic_blob_index_pack_count(index) == 0);
    if (restic_blob_index_pack_count(index) > 0) {
        uint64_t size_bytes = restic_blob_index_pack(index, 0)->size_bytes;

        g_assert(restic_blob_index_add(index, bytes, NULL)
                 || restic_blob_index_add_header(index, &id, bytes, NULL));
        g_assert_cmpuint(restic_blob_index_pack(index, 0)->size_bytes, ==, size_bytes);
    }
    for (const ResticLocation *copy = restic_blob_index_find(index, RESTIC_DATA, &id); copy != NULL;
         copy = restic_blob_index_next(index, copy)) {
        g_assert_cmpuint(restic_blob_index_pack(index, copy->pack)->size_bytes, >,
                         copy->sealed_bytes);
    }
}

static void
check_json(JsonObject *json)
{
    g_autoptr(ResticSnapshot) snapshot = restic_snapshot_parse(&(ResticId){ { 1 } }, json, NULL);
    ResticLockInfo lock;

    if (restic_lock_parse(json, &lock, NULL)) {
        restic_lock_is_stale(&lock, 1, false);
    }
    if (snapshot != NULL) {
        g_autoptr(GPtrArray) all = g_ptr_array_new();

        g_ptr_array_add(all, snapshot);
        g_array_unref(restic_suspect_periods(all));
        restic_comparison_is_due(restic_compared_s(snapshot), 1);
        restic_snapshot_set_tag(snapshot, RESTIC_TAG_NOTES, "a, b");
        g_autofree char *notes = restic_snapshot_tag(snapshot, RESTIC_TAG_NOTES);
        g_assert_cmpstr(notes, ==, "a, b");
    }
}

/* The input is sealed here, because no mutation would pass the MAC. */
static void
check_sealed(const char *text, size_t length)
{
    static const ResticKey key = { { 1 }, { 2 } };
    g_autoptr(GBytes) file = restic_seal_bytes(&key, (ResticNonce){ { 3 } }, text, length);
    g_autoptr(JsonObject) json = restic_file_parse(&key, file, NULL);
    ResticConfig config;
    ResticKey master;

    restic_config_parse(&key, file, &config, NULL);
    restic_key_unseal(&key, file, &master, NULL);
    if (json != NULL) {
        check_json(json);
    }
}

static void
check_names(const char *text, size_t length)
{
    g_autoptr(GArray) listing = restic_listing_new();
    g_autoptr(GBytes) response = g_bytes_new_static(text, length);
    g_autofree char *next = NULL;
    ResticName name;
    uint32_t vmid;
    int64_t time_s;

    (void)s3_parse_listing(text, length, listing, &next, NULL);
    (void)restic_listing_add_rest(listing, response, NULL);
    s3_parse_error(response);
    restic_volume_parse(text, &vmid, &time_s, NULL);
    if (restic_name_parse(text, &name)) {
        g_assert_null(strchr(name.series, '/'));
        g_free(restic_name_cluster(&name));
    }
}

static void
run(const char *text, size_t length)
{
    g_autoptr(GBytes) bytes = g_bytes_new(text, length);
    g_autoptr(GBytes) plain = restic_decompress(bytes, 1 << 20, NULL);
    ResticKdf kdf;
    g_autoptr(GBytes) sealed = restic_key_file_parse(bytes, &kdf, NULL);

    g_assert(sealed == NULL || kdf.salt_bytes <= RESTIC_SALT_MAX_BYTES);
    check_backup(plain != NULL ? plain : bytes);
    check_index(bytes);
    check_sealed(text, length);
    check_names(text, length);
}

int
main(int argc, char **argv)
{
    static const FuzzTarget targets[] = { { "restic-file", run, seeds, grow }, { 0 } };

    return fuzz_main(argc, argv, targets);
}
