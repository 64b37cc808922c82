#include <glib/gstdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "backup/files/bundle.h"
#include "sys/fd.h"
#include "sys/process.h"

/* Other programs read what was written. */

#define PYTHON "python3 -c 'import sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); "

typedef struct {
    char *path;
    int fd;
    Bundle *bundle;
} Archive;

static bool
save(gpointer archive, const void *bytes, size_t length, GError **error)
{
    return q_write_all(((Archive *)archive)->fd, bytes, length);
}

static void
begin(Archive *archive, BundleFormat format)
{
    archive->fd = g_file_open_tmp("bundle-XXXXXX", &archive->path, nullptr);
    archive->bundle = bundle_new(format, save, archive);
}

static void
add(Archive *archive, BundleEntry entry)
{
    static uint8_t zeros[1 << 20];

    g_assert_true(bundle_add(archive->bundle, &entry, nullptr));
    for (uint64_t left = entry.target == nullptr ? entry.size_bytes : 0, length; left > 0;
         left -= length) {
        length = MIN(left, sizeof zeros);
        g_assert_true(bundle_write(archive->bundle, zeros, length, nullptr));
    }
}

static void
check(Archive *archive, const char *script, const char *expected)
{
    g_autoptr(GError) error = nullptr;
    g_autofree char *out = nullptr;

    g_assert_true(bundle_finish(archive->bundle, nullptr));
    q_run_ok((const char *[]){ "bash", "-o", "pipefail", "-c", script, archive->path, nullptr },
             &(QRunOptions){ .env = (const char *[]){ "LC_ALL=C", "TZ=UTC", nullptr } }, &out,
             &error);
    g_unlink(archive->path);
    g_assert_no_error(error);
    g_assert_cmpstr(out, ==, expected);
    bundle_free(archive->bundle);
    close(archive->fd);
    g_free(archive->path);
}

static void
add_all_types(Archive *archive)
{
    add(archive, (BundleEntry){ "d", S_IFDIR | 0750, .mtime_s = -86400 });
    add(archive, (BundleEntry){ "d/a\nb", S_IFREG | 0644, 4000000000, 7, .size_bytes = 513 });
    add(archive, (BundleEntry){ "d/socket", S_IFSOCK | 0600 });
    add(archive, (BundleEntry){ "d/link", S_IFLNK | 0777, .size_bytes = 2, .target = "/x" });
    add(archive, (BundleEntry){ "d/fifo", S_IFIFO | 0600 });
    add(archive, (BundleEntry){ "d/sda", S_IFBLK | 0600, .device = makedev(8, 300) });
    add(archive, (BundleEntry){ "d/empty", S_IFREG | 04755, .mtime_s = 1800000000 });
}

static void
test_tar(void)
{
    Archive archive;

    begin(&archive, BUNDLE_TAR_ZST);
    add_all_types(&archive);
    check(&archive, "zstd -dc < $0 | tar --numeric-owner -tv | tr -s ' '",
          "drwxr-x--- 0/0 0 1969-12-31 00:00 d\n"
          "-rw-r--r-- 4000000000/7 513 1970-01-01 00:00 d/a\\nb\n"
          "lrwxrwxrwx 0/0 0 1970-01-01 00:00 d/link -> /x\n"
          "prw------- 0/0 0 1970-01-01 00:00 d/fifo\n"
          "brw------- 0/0 8,300 1970-01-01 00:00 d/sda\n"
          "-rwsr-xr-x 0/0 0 2027-01-15 08:00 d/empty\n");
}

/* A record's length includes its own digits, which change around 1000. */
static void
test_tar_long_names(void)
{
    Archive archive;

    begin(&archive, BUNDLE_TAR_ZST);
    for (size_t length = 90; length < 1010; length++) {
        g_autofree char *name = g_strnfill(length, 'n');

        add(&archive, (BundleEntry){ name, S_IFREG | 0600 });
    }
    check(&archive, "zstd -dc < $0 | tar -t | awk 'length == NR + 89' | wc -l", "920\n");
}

static void
test_zip(void)
{
    Archive archive;

    begin(&archive, BUNDLE_ZIP);
    add_all_types(&archive);
    add(&archive, (BundleEntry){ "d/..\\..\\x", S_IFREG | 0600 });
    check(&archive,
          PYTHON "[print(repr(i.filename), oct(i.external_attr >> 16), len(z.read(i)), "
                 "i.date_time[:4]) for i in z.infolist()]' $0",
          "'d/' 0o40750 0 (1980, 1, 1, 0)\n"
          "'d/a\\nb' 0o100644 513 (1980, 1, 1, 0)\n"
          "'d/link' 0o120777 2 (1980, 1, 1, 0)\n"
          "'d/empty' 0o104755 0 (2027, 1, 15, 8)\n"
          "'d/.._.._x' 0o100600 0 (1980, 1, 1, 0)\n");
}

static void
test_zip_many(void)
{
    Archive archive;

    begin(&archive, BUNDLE_ZIP);
    for (int i = 0; i < 66000; i++) {
        g_autofree char *name = g_strdup_printf("%d", i);

        add(&archive, (BundleEntry){ name, S_IFDIR | 0700 });
    }
    check(&archive, PYTHON "print(z.namelist()[-1], zipfile._EndRecData(z.fp)[4])' $0",
          "65999/ 66000\n");
}

/* Beyond the 32 bits of zip, and the 11 octal digits of tar. */
static void
test_huge(void)
{
    Archive archive;

    begin(&archive, BUNDLE_ZIP);
    add(&archive, (BundleEntry){ "huge", S_IFREG | 0600, .size_bytes = (4ULL << 30) + 1 });
    add(&archive, (BundleEntry){ "next", S_IFREG | 0600, .size_bytes = 1 });
    check(&archive, PYTHON "print(z.testzip(), [i.file_size for i in z.infolist()])' $0",
          "None [4294967297, 1]\n");
    begin(&archive, BUNDLE_TAR_ZST);
    add(&archive, (BundleEntry){ "huge", S_IFREG | 0600, .size_bytes = (8ULL << 30) + 1 });
    add(&archive, (BundleEntry){ "next", S_IFREG | 0600, .size_bytes = 1 });
    check(&archive, "zstd -dc < $0 | tar -tv | awk '{ print $3 }'", "8589934593\n1\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/bundle/tar", test_tar);
    g_test_add_func("/bundle/tar-long-names", test_tar_long_names);
    g_test_add_func("/bundle/zip", test_zip);
    g_test_add_func("/bundle/zip-many", test_zip_many);
    if (g_test_slow()) {
        g_test_add_func("/bundle/huge", test_huge);
    }
    return g_test_run();
}
