#include "backup/core/progress.h"
#include "backup/core/vma_header.h"
#include "backup/core/vma_priv.h"
#include "backup/core/vma_reader.h"
#include "backup/core/vma_writer.h"
#include "memory_source.h"

enum { DISKS = 3, HEADER_BYTES = 12800, HEADER_MD5_AT = 32 };

/* More than one extent; a partial last cluster; a partial last block. */
static const size_t sizes[DISKS] = { (size_t)70 * VMA_CLUSTER_BYTES, 540672, 4096 + 512 };
static const uint8_t uuid[VMA_UUID_BYTES] = { 1, 2, 3 };

/* Every third cluster is a hole, and in the others a changing set of blocks is zero. */
static uint8_t
byte_at(size_t disk, size_t offset)
{
    size_t cluster = offset / VMA_CLUSTER_BYTES, block = offset / VMA_BLOCK_BYTES;

    return cluster % 3 == 2 || (cluster % 2 == 1 && block % 5 == 0)
               ? 0
               : (uint8_t)(1 + (offset * 7 + block + disk) % 251);
}

static bool
append(gpointer archive, const void *bytes, size_t length, GError **error)
{
    g_byte_array_append(archive, bytes, (guint)length);
    return true;
}

static void
write_device(VmaWriter *writer, const VmaDevice *device)
{
    for (uint64_t cluster = 0; cluster < vma_device_clusters(device);) {
        size_t room;
        uint8_t *buffer = vma_writer_buffer(writer, &room);
        size_t count = MIN(MIN(room, 2 - cluster % 3), vma_device_clusters(device) - cluster);

        for (size_t i = 0; i < count * VMA_CLUSTER_BYTES; i++) {
            buffer[i] = byte_at(device->id - 1, cluster * VMA_CLUSTER_BYTES + i);
        }
        g_assert_true(count > 0 ? vma_writer_add_data(writer, device, cluster, count, NULL)
                                : vma_writer_add_holes(writer, device, cluster, 1, NULL));
        cluster += MAX(count, 1);
    }
}

static GByteArray *
archive_new(size_t disks)
{
    static const char *const names[DISKS] = { "drive-scsi0", "drive-efidisk0", "drive-scsi1" };
    g_autoptr(VmaHeader) header = vma_header_new(uuid, 1700000000);
    GByteArray *archive = g_byte_array_new();

    g_assert_true(vma_header_add_file(header, "qemu-server.conf", "cores: 2\n", 9, NULL));
    for (size_t i = 0; i < MIN(disks, DISKS); i++) {
        g_assert_true(vma_header_add_device(header, (unsigned)i + 1, names[i], sizes[i], NULL));
    }
    g_autoptr(VmaWriter) writer = vma_writer_new(header, append, archive, NULL);
    for (size_t i = 0; i < disks; i++) {
        write_device(writer, header->devices->pdata[i]);
    }
    g_assert_true(vma_writer_finish(writer, NULL));
    return archive;
}

typedef struct {
    MemorySource source;
    size_t delivered[DISKS];
    bool compares;
} Reading;

static bool
compare(gpointer data, const VmaDevice *device, uint64_t offset, const uint8_t *bytes,
        size_t length, GError **error)
{
    Reading *reading = data;

    g_assert_cmpuint(offset + length, <=, device->size_bytes);
    for (size_t i = 0; reading->compares && i < length; i += 61) {
        g_assert_cmpuint(bytes != NULL ? bytes[i] : 0, ==, byte_at(device->id - 1, offset + i));
    }
    reading->delivered[device->id - 1] += length;
    return true;
}

static void
assert_refused(const uint8_t *bytes, size_t length, const char *words)
{
    Reading reading = { .source = { bytes, length, length } };
    g_autoptr(GError) error = NULL;
    g_autoptr(VmaReader) reader = vma_reader_new(memory_source_read, &reading.source, &error);

    g_assert_true(reader == NULL || !vma_reader_run(reader, compare, &reading, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_test_message("%s", error->message);
    g_assert_nonnull(strstr(error->message, words));
}

static void
test_round_trip(void)
{
    static const size_t steps[] = { 509, 4096, 1 << 20, G_MAXSIZE };
    g_autoptr(GByteArray) archive = archive_new(DISKS);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        Reading reading = { .source = { archive->data, archive->len, steps[i] }, .compares = true };
        g_autoptr(VmaReader) reader = vma_reader_new(memory_source_read, &reading.source, NULL);
        GBytes *config = vma_header_file(vma_reader_header(reader), "qemu-server.conf");

        g_assert_cmpmem(g_bytes_get_data(config, NULL), g_bytes_get_size(config), "cores: 2\n", 9);
        g_assert_true(vma_reader_run(reader, compare, &reading, NULL));
        g_assert_cmpmem(reading.delivered, sizeof reading.delivered, sizes, sizeof sizes);
    }
}

static void
test_no_disks(void)
{
    g_autoptr(GByteArray) archive = archive_new(0);
    Reading reading = { .source = { archive->data, archive->len, G_MAXSIZE } };
    g_autoptr(VmaReader) reader = vma_reader_new(memory_source_read, &reading.source, NULL);

    g_assert_cmpuint(archive->len, ==, HEADER_BYTES + VMA_EXTENT_BYTES);
    g_assert_true(vma_reader_run(reader, compare, &reading, NULL));
}

static void
test_truncated(void)
{
    g_autoptr(GByteArray) archive = archive_new(DISKS);
    size_t second = HEADER_BYTES + VMA_EXTENT_BYTES
                    + vma_get(archive->data + HEADER_BYTES + VMA_EXTENT_BLOCKS_AT, 2) * 4096;
    const size_t cuts[] = { 0, 3, 100, 12300, HEADER_BYTES + 1, second - 1, archive->len - 1 };

    for (size_t i = 0; i < G_N_ELEMENTS(cuts); i++) {
        assert_refused(archive->data, cuts[i], "truncated");
    }
    assert_refused(archive->data, HEADER_BYTES, "missing clusters");
    assert_refused(archive->data, second, "missing clusters");
    g_byte_array_append(archive, (const uint8_t *)"x", 1);
    assert_refused(archive->data, archive->len, "truncated");
}

/* One field is changed, and the checksums are corrected unless they are the subject. */
static void
test_hostile(void)
{
    enum { EXTENT = HEADER_BYTES, SLOT = EXTENT + VMA_EXTENT_SLOTS_AT, DEVICE = 4096 + 32 };
    static const struct {
        size_t at, width;
        uint64_t value;
        const char *words;
    } cases[] = {
        { 0, 1, 'W', "not a VMA archive" },
        { 4, 4, 2, "version 2" },
        { 24, 8, 1, "MD5" },
        { 48, 4, 0, "blob area is outside" },
        { 48, 4, 0xffffffff, "blob area is outside" },
        { 52, 4, 0xffffffff, "blob area is outside" },
        { 52, 4, 5, "ends outside" },
        { 56, 4, 0, "header size" },
        { 56, 4, 0x7ffffe00, "header size" },
        { 56, 4, 12801, "header size" },
        { 2044, 4, 2, "blob offset 2" },
        { 2044, 4, 0, "blob offset 0" },
        { 3068, 4, 0xfffffff0, "blob offset" },
        { 12288 + 3 + 16, 1, 'x', "not terminated" },
        { 12288 + 3, 1, '\n', "printable" },
        { DEVICE + 8, 8, UINT64_C(1) << 62, "too large" },
        { DEVICE + 8, 8, UINT64_MAX - 511, "too large" },
        { DEVICE + 8, 8, 513, "multiple of 512" },
        { DEVICE + 8, 8, UINT64_C(1) << 46, "missing clusters" },
        { DEVICE + 8, 8, 4096, "past the end" },
        { DEVICE + 32, 4, 31, "listed twice" },
        { EXTENT, 1, 'W', "wrong magic" },
        { EXTENT + 4, 2, 1, "reserved" },
        { EXTENT + 6, 2, 1, "block count" },
        { EXTENT + 8, 1, 9, "another archive" },
        { SLOT + 2, 1, 1, "MD5" },
        { SLOT + 3, 1, 0, "unknown device ID 0" },
        { SLOT + 3, 1, 255, "unknown device ID 255" },
        { SLOT + 4, 4, 1, "appears twice" },
        { SLOT + 4, 4, 0xffffffff, "past the end" },
    };
    g_autoptr(GByteArray) good = archive_new(DISKS);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree uint8_t *bytes = g_memdup2(good->data, good->len);

        vma_put(bytes + cases[i].at, cases[i].width, cases[i].value);
        if (strcmp(cases[i].words, "MD5") != 0) {
            vma_md5(bytes, HEADER_BYTES, HEADER_MD5_AT, bytes + HEADER_MD5_AT);
            vma_md5(bytes + EXTENT, VMA_EXTENT_BYTES, VMA_EXTENT_MD5_AT,
                    bytes + EXTENT + VMA_EXTENT_MD5_AT);
        }
        assert_refused(bytes, good->len, cases[i].words);
    }
}

static void
test_endless_empty_extents(void)
{
    g_autoptr(GByteArray) archive = archive_new(0);
    g_autofree uint8_t *extent = g_memdup2(archive->data + HEADER_BYTES, VMA_EXTENT_BYTES);

    for (int i = 0; i < 2000; i++) {
        g_byte_array_append(archive, extent, VMA_EXTENT_BYTES);
    }
    assert_refused(archive->data, archive->len, "are empty");
}

static void
test_header_limits(void)
{
    g_autoptr(VmaHeader) header = vma_header_new(uuid, 0);
    g_autofree char *large = g_malloc0(VMA_FILE_MAX_BYTES + 1);

    g_assert_false(vma_header_add_file(header, "a", large, VMA_FILE_MAX_BYTES + 1, NULL));
    g_assert_true(vma_header_add_file(header, "a", large, VMA_FILE_MAX_BYTES, NULL));
    g_assert_false(vma_header_add_device(header, 1, "vmstate", 512, NULL));
    g_assert_true(vma_header_add_device(header, 1, "drive-scsi0", VMA_TOTAL_MAX_BYTES, NULL));
    g_assert_false(vma_header_add_device(header, 2, "drive-scsi1", 512, NULL));
}

static void
assert_line(BackupProgress *progress, uint64_t done_mib, int64_t now_ms, const char *expected)
{
    g_autofree char *line = backup_progress_line(progress, done_mib << 20, now_ms);

    g_assert_cmpstr(line, ==, expected);
}

static void
test_progress(void)
{
    BackupProgress progress = { .total_bytes = UINT64_C(4096) << 20, .started_ms = 5000 };

    assert_line(&progress, 100, 5500, NULL);
    assert_line(&progress, 1024, 7000, " 25% (1.0 GiB of 4.0 GiB) in 2s, 512.0 MiB/s, 6s left");
    assert_line(&progress, 1025, 9000, NULL);
    assert_line(&progress, 1024, 45000, " 25% (1.0 GiB of 4.0 GiB) in 40s, 0 B/s, 2m 0s left");
    assert_line(&progress, 4096, 45500, "100% (4.0 GiB of 4.0 GiB) in 40s, 6.0 GiB/s, 0s left");
    assert_line(&progress, 4096, 99000, NULL);
    assert_line(&(BackupProgress){ 0 }, 0, 99000, NULL);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/vma/round-trip", test_round_trip);
    g_test_add_func("/vma/no-disks", test_no_disks);
    g_test_add_func("/vma/truncated", test_truncated);
    g_test_add_func("/vma/hostile", test_hostile);
    g_test_add_func("/vma/endless-empty-extents", test_endless_empty_extents);
    g_test_add_func("/vma/header-limits", test_header_limits);
    g_test_add_func("/vma/progress", test_progress);
    return g_test_run();
}
