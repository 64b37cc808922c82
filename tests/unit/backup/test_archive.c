#include <errno.h>
#include <glib/gstdio.h>
#include <string.h>
#include "backup/archive.h"
#include "backup/archive_output.h"
#include "backup/core/vma_writer.h"
#include "backup/disk.h"
#include "backup/sha256.h"
#include "backup/vm_config.h"
#include "sys/process.h"

/* Archives as files, in a temporary directory. */

enum { CLUSTERS = 100, DISK_BYTES = CLUSTERS * VMA_CLUSTER_BYTES };

static char *directory;

static char *
path_of(const char *name)
{
    return g_build_filename(directory, name, NULL);
}

static int
shell(const char *line)
{
    const char *argv[] = { "sh", "-c", "cd \"$0\" && eval \"$1\"", directory, line, NULL };

    return q_run(argv, NULL, NULL, NULL, NULL);
}

/* Returns: (transfer full): the SHA-256. Cluster N is filled with the byte N. */
static char *
write_file(const char *name, int threads)
{
    static const uint8_t uuid[VMA_UUID_BYTES] = { 1 };
    g_autofree char *path = path_of(name);
    g_autoptr(Files) files = files_open(NULL, NULL);
    g_autoptr(FileStream) stream = NULL;
    g_autoptr(VmaHeader) header = vma_header_new(uuid, 1);
    atomic_uint_fast64_t written = 0;
    size_t room;

    vma_header_add_file(header, BACKUP_CONFIG_NAME, "cores: 2\n", 9, NULL);
    vma_header_add_device(header, 1, "drive-scsi0", DISK_BYTES, NULL);
    g_assert_cmpint(files_stream_open(files, path, true, &stream), ==, 0);
    g_autoptr(ArchiveOutput) output = archive_output_new(stream, threads, &written, NULL);
    g_autoptr(VmaWriter) writer = vma_writer_new(header, archive_output_write, output, NULL);
    for (int cluster = 0; cluster < CLUSTERS; cluster++) {
        memset(vma_writer_buffer(writer, &room), cluster, VMA_CLUSTER_BYTES);
        g_assert_true(vma_writer_add_data(writer, header->devices->pdata[0], cluster, 1, NULL));
    }
    g_assert_true(vma_writer_finish(writer, NULL));
    return archive_output_finish(output, NULL);
}

static bool
check_content(gpointer data, const VmaDevice *device, uint64_t offset, const uint8_t *bytes,
              size_t length, GError **error)
{
    g_assert_cmpuint(bytes != NULL ? bytes[length - 1] : 0, ==,
                     (offset + length - 1) / VMA_CLUSTER_BYTES);
    return true;
}

/* @words: (nullable): of the expected error */
static void
assert_reads(const char *name, const char *words)
{
    g_autofree char *path = path_of(name);
    g_autoptr(GError) error = NULL;
    g_autoptr(BackupArchive) archive = backup_archive_open(NULL, path, &error);
    bool ok = archive != NULL
              && vma_reader_run(backup_archive_reader(archive), check_content, NULL, &error);

    g_test_message("%s: %s", name, ok ? "ok" : error->message);
    g_assert_true(words == NULL ? ok : !ok && strstr(error->message, words) != NULL);
}

static void
test_compressions(void)
{
    static const char *const programs[] = { "zstd", "gzip", "lzop", "bzip2" };

    g_free(write_file("own.vma.zst", 2));
    assert_reads("own.vma.zst", NULL);
    g_free(write_file("plain.vma", 0));
    assert_reads("plain.vma", NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(programs); i++) {
        g_autofree char *found = g_find_program_in_path(programs[i]);
        g_autofree char *line =
            g_strdup_printf("%s -1 -c < plain.vma > whole && head -c -3 whole > cut", programs[i]);

        if (found != NULL) {
            g_assert_cmpint(shell(line), ==, 0);
            assert_reads("whole", NULL);
            assert_reads("cut", "truncated");
            g_autofree char *path = path_of("whole"),
                            *config = backup_archive_config(NULL, path, NULL);
            g_assert_cmpstr(config, ==, "cores: 2\n");
        }
    }
    g_assert_cmpint(shell("cat own.vma.zst plain.vma > longer; : > empty; mkfifo fifo"), ==, 0);
    assert_reads("longer", "damaged");
    assert_reads("empty", "truncated");
    assert_reads("fifo", "not a regular file");
    assert_reads("absent", "does not exist");
}

static void
test_sha256(void)
{
    g_autofree char *digest = write_file("a.vma", 0),
                    *line = backup_sha256_line(digest, "/x/a.vma");
    g_autofree char *log = g_strdup_printf("2026-01-01 00:00:00 INFO: %s\n", line);
    g_autofree char *check = g_strdup_printf("echo '%s  a.vma' | sha256sum -c --quiet", digest);
    g_autofree char *path = path_of("a.log");

    g_assert_cmpint(shell(check), ==, 0);
    g_assert_true(g_file_set_contents(path, log, -1, NULL));
    assert_reads("a.vma", NULL);
    g_assert_cmpint(shell("gzip -1 -k a.vma"), ==, 0);
    assert_reads("a.vma.gz", NULL); /* the digest is of another file */
    g_assert_cmpint(shell("printf x | dd of=a.vma bs=1 seek=20000 conv=notrunc status=none"), ==,
                    0);
    assert_reads("a.vma", "SHA-256");
}

static void
test_publish(void)
{
    g_autoptr(Files) files = files_open(NULL, NULL);
    g_autofree char *partial = path_of("b.dat"), *taken = path_of("b1"), *unused = path_of("b2");

    g_assert_cmpint(shell("echo new > b.dat; echo old > b1"), ==, 0);
    g_assert_cmpint(files_publish(files, partial, taken), ==, EEXIST);
    g_assert_cmpint(files_publish(files, partial, unused), ==, 0);
    g_assert_cmpint(shell("grep -q old b1 && grep -q new b2 && ! test -e b.dat"), ==, 0);
}

static void
test_disk(void)
{
    g_autofree char *path = path_of("disk");
    uint8_t flags[8], byte = 0;

    g_assert_cmpint(shell("truncate -s 8M disk"), ==, 0);
    g_autoptr(BackupDisk) out = backup_disk_open(path, "raw", true, NULL);
    g_assert_true(backup_disk_write(out, "ab", 2, (uint64_t)66 * VMA_CLUSTER_BYTES - 1, NULL));
    g_assert_true(backup_disk_write(out, NULL, 1, (uint64_t)66 * VMA_CLUSTER_BYTES, NULL));
    g_autoptr(BackupDisk) in = backup_disk_open(path, "raw", false, NULL);
    g_assert_true(backup_disk_map(in, 62, sizeof flags, flags, NULL));
    g_assert_cmpuint(flags[3], ==, REPLICATION_HAS_DATA);
    g_assert_cmpuint(flags[0] | flags[7], ==, 0);
    g_assert_true(backup_disk_read(in, flags, 2, (uint64_t)66 * VMA_CLUSTER_BYTES - 1, NULL));
    g_assert_cmpmem(flags, 2, "a", 2);
    g_assert_true(backup_disk_read(in, &byte, 1, backup_disk_size(in), NULL));
}

static bool
hash_clusters(gpointer sums, const VmaDevice *device, uint64_t offset, const uint8_t *bytes,
              size_t length, GError **error)
{
    if (bytes != NULL) {
        g_checksum_update(((GChecksum **)sums)[offset >= VMA_CLUSTER_BYTES], bytes, (gssize)length);
    }
    return true;
}

/* The header and the first two extents of an archive that Proxmox VE has written: the file
 * tests/data/test.vma.gz of the project dissect.hypervisor. Its licence keeps it out of ours. */
static void
test_sample(void)
{
    const char *path = g_getenv("QUORATE_VMA_SAMPLE");
    g_autoptr(GError) error = NULL;

    if (path == NULL || !g_file_test(path, G_FILE_TEST_EXISTS)) {
        g_test_skip("optional: QUORATE_VMA_SAMPLE does not name the sample archive");
        return;
    }
    g_autofree char *absolute = g_canonicalize_filename(path, NULL);
    g_autoptr(BackupArchive) archive = backup_archive_open(NULL, absolute, &error);
    g_assert_no_error(error);
    const VmaHeader *header = backup_archive_header(archive);
    g_autoptr(RestoreConfig) restore = restore_config_read(header, NULL);
    g_assert_cmpuint(g_bytes_get_size(vma_header_file(header, BACKUP_CONFIG_NAME)), ==, 417);
    g_assert_cmpuint(restore_config_disk(restore, "scsi0")->device->size_bytes, ==,
                     UINT64_C(10) << 30);

    g_autoptr(GChecksum) first = g_checksum_new(G_CHECKSUM_SHA256), rest = g_checksum_copy(first);
    GChecksum *sums[] = { first, rest };
    g_assert_false(vma_reader_run(backup_archive_reader(archive), hash_clusters, sums, &error));
    g_assert_nonnull(strstr(error->message, "missing clusters"));
    g_assert_true(g_str_has_prefix(g_checksum_get_string(first), "cf4adcf1933a8c9a"));
    g_assert_true(g_str_has_prefix(g_checksum_get_string(rest), "8c989a3aa590795f"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    directory = g_dir_make_tmp("quorate-backup-XXXXXX", NULL);
    g_test_add_func("/archive/compressions", test_compressions);
    g_test_add_func("/archive/sha256", test_sha256);
    g_test_add_func("/archive/publish", test_publish);
    g_test_add_func("/archive/disk", test_disk);
    g_test_add_func("/archive/sample", test_sample);
    int status = g_test_run();
    shell("rm -- *");
    g_rmdir(directory);
    g_free(directory);
    return status;
}
