#include <glib/gstdio.h>
#include <string.h>
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "sys/process.h"

enum { SIZE = 24 * 1024 * 1024 + 512, WRITES = 60 };

static void
run(const char *const *argv)
{
    g_autoptr(GError) error = NULL;

    q_run_ok(argv, NULL, NULL, &error);
    g_assert_no_error(error);
}

static void
write_randomly(ReplicationImage *image, UndoFile *undo)
{
    g_autofree char *bytes = g_malloc(SIZE);

    for (int i = 0; i < WRITES; i++) {
        bool zeroes = g_test_rand_bit();
        uint64_t offset = i == 0 ? SIZE - 1 : g_test_rand_int_range(0, SIZE);
        uint64_t length = g_test_rand_int_range(1, i % 10 == 5 ? 6 << 20 : 200000);

        length = MIN(length, SIZE - offset);
        memset(bytes, g_test_rand_int_range(1, 256), length);
        g_assert_true(undo == NULL || undo_file_save(undo, image, offset, length, zeroes, NULL));
        g_assert_true(zeroes ? replication_image_zero(image, length, offset, NULL)
                             : replication_image_write(image, bytes, length, offset, NULL));
    }
    g_assert_true(replication_image_flush(image, NULL));
}

/* Whatever is written over data and holes, applying the undo file restores the image. */
static void
test_restores(gconstpointer format)
{
    g_autofree char *directory = g_dir_make_tmp("undo-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "image", NULL);
    g_autofree char *file = g_build_filename(directory, "undo", NULL);
    g_autofree char *size = g_strdup_printf("%d", SIZE);
    g_autofree char *before = g_malloc(SIZE), *after = g_malloc(SIZE);

    run((const char *[]){ "qemu-img", "create", "-q", "-f", format, path, size, NULL });
    ReplicationImage *image = replication_image_open(path, format, true, NULL);
    write_randomly(image, NULL);
    g_assert_true(replication_image_read(image, before, SIZE, 0, NULL));
    UndoFile *undo = undo_file_new(NULL, NULL, file, SIZE, NULL);
    write_randomly(image, undo);
    g_assert_true(undo_file_flush(undo, NULL));
    g_assert_true(replication_image_read(image, after, SIZE, 0, NULL));
    g_assert_true(memcmp(before, after, SIZE) != 0);
    undo_file_close(undo);
    replication_image_close(image);

    image = replication_image_open(path, format, true, NULL);
    g_assert_true(undo_file_apply(file, image, NULL));
    g_assert_true(undo_file_apply(file, image, NULL));
    g_assert_true(g_file_set_contents(file, "this is not an undo log", -1, NULL));
    g_autoptr(GError) damaged = NULL, newer = NULL;
    g_assert_false(undo_file_apply(file, image, &damaged));
    g_assert_error(damaged, Q_ERROR, Q_ERROR_IO);
    static const char version_99[24] = "QRUNDOFV--------\x63";
    g_assert_true(g_file_set_contents(file, version_99, sizeof version_99, NULL));
    g_assert_false(undo_file_apply(file, image, &newer));
    g_assert_error(newer, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_assert_true(replication_image_read(image, after, SIZE, 0, NULL));
    g_assert_true(memcmp(before, after, SIZE) == 0);
    replication_image_close(image);
    g_unlink(file);
    g_unlink(path);
    g_rmdir(directory);
}

static int64_t
file_bytes(const char *path)
{
    GStatBuf info;

    g_assert_no_errno(g_stat(path, &info));
    return info.st_size;
}

/* A block costs its own size wherever it is, and applying the log frees that. */
static void
test_scattered(void)
{
    enum { COUNT = 64, BLOCK = REPLICATION_BLOCK_BYTES };
    const uint64_t size = (uint64_t)1 << 40;
    g_autofree char *directory = g_dir_make_tmp("undo-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "image", NULL);
    g_autofree char *file = g_build_filename(directory, "undo", NULL);

    run((const char *[]){ "qemu-img", "create", "-q", "-f", "raw", path, "1T", NULL });
    g_autoptr(ReplicationImage) image = replication_image_open(path, "raw", true, NULL);
    g_autoptr(UndoFile) undo = undo_file_new(NULL, NULL, file, size, NULL);
    for (uint64_t at = 0; at < size; at += size / COUNT) {
        g_assert_true(replication_image_write(image, &at, sizeof at, at, NULL));
        g_assert_true(undo_file_save(undo, image, at, BLOCK, true, NULL));
        g_assert_true(replication_image_zero(image, BLOCK, at, NULL));
    }
    g_assert_true(undo_file_flush(undo, NULL));
    g_assert_cmpint(file_bytes(file) / BLOCK, ==, COUNT);

    g_assert_true(undo_file_apply(file, image, NULL));
    g_assert_cmpint(file_bytes(file), <, BLOCK);
    for (uint64_t at = 0, found = 0; at < size; at += size / COUNT) {
        g_assert_true(replication_image_read(image, &found, sizeof found, at, NULL));
        g_assert_cmpuint(found, ==, at);
    }
    g_unlink(file);
    g_unlink(path);
    g_rmdir(directory);
}

/* The second MiB is a hole too. */
static JsonObject *
changes_of(QRange write, QRange hole)
{
    g_autoptr(GArray) written = q_ranges_new(), holes = q_ranges_new();
    JsonObject *changes = json_object_new();

    q_ranges_add(written, write.start, write.end);
    q_ranges_add(holes, hole.start, hole.end);
    q_ranges_add(holes, 1 << 20, 2 << 20);
    q_ranges_put(changes, "written", written);
    q_ranges_put(changes, "holes", holes);
    return changes;
}

/* What either side has written counts, and a hole unless the other side has it too. */
static void
test_candidates(void)
{
    g_autoptr(JsonObject) ours = changes_of((QRange){ 10, 20 }, (QRange){ 131072, 262144 });
    g_autoptr(JsonObject) theirs =
        changes_of((QRange){ 1048576, 1048577 }, (QRange){ 196608, 262144 });
    g_autoptr(GArray) ranges = twins_candidates(ours, theirs, NULL);
    const QRange expected[] = { { 0, 65536 }, { 131072, 196608 }, { 1048576, 1114112 } };

    g_assert_cmpmem(ranges->data, ranges->len * sizeof(QRange), expected, sizeof expected);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_data_func("/undo/restores/raw", "raw", test_restores);
    g_test_add_data_func("/undo/restores/qcow2", "qcow2", test_restores);
    g_test_add_func("/undo/scattered", test_scattered);
    g_test_add_func("/twins/candidates", test_candidates);
    return g_test_run();
}
