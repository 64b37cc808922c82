#include <sys/mman.h>
#include <sys/stat.h>
#include "replication/target/receive_priv.h"
#include "replication/target/receive_write.h"
#include "place.h"

#define MIB ((uint64_t)1 << 20)

typedef struct {
    Volume volume;
    GPtrArray *volumes;
    ReplicaWriter *writer;
} Disk;

static void
disk_open(Disk *disk, const char *path, const char *format, uint64_t size_bytes)
{
    disk->volume = (Volume){ .path = (char *)path, .format = (char *)format, .size = size_bytes };
    disk->volumes = g_ptr_array_new();
    g_ptr_array_add(disk->volumes, &disk->volume);
    disk->writer = replica_writer_new(disk->volumes);
}

static void
disk_close(Disk *disk)
{
    replica_writer_free(disk->writer);
    replication_image_close(disk->volume.image);
    g_ptr_array_unref(disk->volumes);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Disk, disk_close)

/* @data: (nullable): NULL sends ZERO */
static bool
disk_write(Disk *disk, const char *data, uint64_t offset, uint64_t length, GError **error)
{
    g_auto(ReplicationMessage) message = {
        .kind = data != NULL ? REPLICATION_DATA : REPLICATION_ZERO,
        .offset = offset,
        .length = length,
        .payload = data != NULL ? g_bytes_new(data, length) : NULL,
    };

    return replica_writer_write(disk->writer, &message, error);
}

static uint64_t
used_bytes(const char *path)
{
    struct stat info;

    g_assert_cmpint(stat(path, &info), ==, 0);
    return (uint64_t)info.st_blocks * 512;
}

static void
write_at_random(Disk *disk, char *model)
{
    static const int units[] = { 1, 512, 4096, 4096 };
    int unit = units[g_test_rand_int_range(0, G_N_ELEMENTS(units))];
    int most = g_test_rand_bit() ? 16384 : REPLICATION_PAYLOAD_MAX;
    uint64_t length = (uint64_t)g_test_rand_int_range(0, most + 1) / unit * unit;
    uint64_t offset =
        (uint64_t)g_test_rand_int_range(0, (int)(disk->volume.size - length)) / unit * unit;
    int byte = g_test_rand_bit() ? g_test_rand_int_range(1, 256) : 0;
    g_autoptr(GError) error = NULL;

    memset(model + offset, byte, length);
    disk_write(disk, byte != 0 ? model + offset : NULL, offset, length, &error);
    g_assert_no_error(error);
    g_assert_true(g_test_rand_bit() || replica_writer_flush(disk->writer, NULL));
}

/* A qemu-nbd that has the image open reads what was written, and its own writes stay. */
static void
check_random_writes(const char *path, const char *format)
{
    const uint64_t size = 6 * MIB;
    g_autofree char *model = g_malloc0(size), *found = g_malloc(size);
    g_auto(Disk) disk;

    disk_open(&disk, path, format, size);
    disk.volume.image = replication_image_open(path, format, true, NULL);
    g_assert_nonnull(disk.volume.image);
    for (int round = 0; round < 12; round++) {
        uint64_t offset = (uint64_t)g_test_rand_int_range(0, (int)size - 9000);

        memset(model + offset, round, 9000);
        g_assert_true(
            replication_image_write(disk.volume.image, model + offset, 9000, offset, NULL));
        for (int i = 0; i < 8; i++) {
            write_at_random(&disk, model);
        }
        g_assert_true(replication_image_read(disk.volume.image, found, size, 0, NULL));
        g_assert_true(memcmp(found, model, size) == 0);
    }
    g_assert_false(disk_write(&disk, model, size - 1, 2, NULL));
}

static void
test_file(gconstpointer directory)
{
    g_autofree char *path = g_build_filename(directory, "disk.raw", NULL);
    g_autofree char *create = g_strdup_printf("truncate -s 6M %s", path);

    g_assert_cmpint(place_sh(create), ==, 0);
    check_random_writes(path, "raw");
    unlink(path);
}

static void
test_qcow2(void)
{
    g_assert_cmpint(place_sh("qemu-img create -f qcow2 /run/disk.qcow2 6M"), ==, 0);
    check_random_writes("/run/disk.qcow2", "qcow2");
}

/* The mount holds the loop device, so that it is released with the namespace. */
static bool
mount_ext4(void)
{
    return place_sh("mkdir /run/ext4 && truncate -s 64M /run/ext4.img && mkfs.ext4 -q -b 4096 "
                    "/run/ext4.img && mount -o loop /run/ext4.img /run/ext4")
           == 0;
}

/* The descriptor keeps the loop device attached after the unmount. */
static void
test_device_is_claimed(void)
{
    g_autofree char *data = g_strnfill(MIB, 'x');
    const char *mount = "mount -o ro /run/device /run/replica";
    Disk disk;

    g_assert_cmpint(place_sh("mkdir /run/replica && truncate -s 16M /run/replica.img && "
                             "mkfs.ext4 -q /run/replica.img 8M && "
                             "mount -o loop /run/replica.img /run/replica && "
                             "ln -s $(findmnt -no SOURCE /run/replica) /run/device"),
                    ==, 0);
    int fd = open("/run/device", O_RDONLY | O_CLOEXEC);
    g_assert_cmpint(fd, >=, 0);
    g_assert_cmpint(place_sh("umount /run/replica"), ==, 0);
    disk_open(&disk, "/run/device", "raw", 16 * MIB);
    g_assert_cmpint(fstat(fd, &disk.volume.noted), ==, 0);
    replica_writer_lock(disk.writer);
    g_assert_cmpint(place_sh(mount), !=, 0);
    g_assert_true(disk_write(&disk, data, 12 * MIB + 1, MIB, NULL)
                  && disk_write(&disk, NULL, 12 * MIB, 2 * MIB, NULL)
                  && replica_writer_flush(disk.writer, NULL));
    g_assert_cmpint(place_sh("cmp -n 2M -i 12M:0 /run/device /dev/zero"), ==, 0);
    disk_close(&disk);
    g_assert_cmpint(place_sh(mount), ==, 0);
    close(fd);
}

/* ramfs has neither O_DIRECT nor a way to make holes. */
static void
test_thin(gconstpointer directory)
{
    g_autofree char *path = g_build_filename(directory, "thin.raw", NULL);
    g_autofree char *create = g_strdup_printf("truncate -s 6G %s", path);
    g_autofree char *data = g_strnfill(MIB, 'x');
    bool has_holes = strcmp(directory, "/run/ramfs") != 0;
    uint8_t byte = 1;
    g_auto(Disk) disk;

    g_assert_cmpint(place_sh(create), ==, 0);
    disk_open(&disk, path, "raw", 6144 * MIB);
    g_assert_true(disk_write(&disk, data, MIB, MIB, NULL));
    g_assert_true(disk_write(&disk, NULL, 1, has_holes ? 5000 * MIB : 3 * MIB, NULL));
    g_assert_true(replica_writer_flush(disk.writer, NULL));
    g_assert_null(disk.volume.image);
    g_assert_true(!has_holes || used_bytes(path) == 0);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    g_assert_cmpint(pread(fd, &byte, 1, MIB + 5), ==, 1);
    g_assert_cmpint(byte, ==, 0);
    close(fd);
    unlink(path);
}

static void
test_page_cache(void)
{
    g_autofree char *data = g_strnfill(MIB, 'x');
    g_auto(Disk) disk;

    g_assert_cmpint(place_sh("truncate -s 8M /run/ext4/direct.raw"), ==, 0);
    disk_open(&disk, "/run/ext4/direct.raw", "raw", 8 * MIB);
    g_assert_true(disk_write(&disk, data, 0, 4096, NULL));
    g_assert_true(disk_write(&disk, data, MIB, MIB, NULL));
    g_autoptr(GMappedFile) file = g_mapped_file_new(disk.volume.path, FALSE, NULL);
    unsigned char cached[2 * MIB / 4096] = { 0 };
    g_assert_cmpint(mincore(g_mapped_file_get_contents(file), 2 * MIB, cached), ==, 0);
    g_assert_null(memchr(cached, 1, sizeof cached));
}

static void
test_full_file_system(void)
{
    g_autofree char *data = g_strnfill(MIB, 'x');
    g_autoptr(GError) error = NULL;
    g_auto(Disk) disk;

    g_assert_cmpint(place_sh("mkdir /run/small && mount -t tmpfs -o size=40M none /run/small && "
                             "truncate -s 64M /run/small/disk.raw"),
                    ==, 0);
    disk_open(&disk, "/run/small/disk.raw", "raw", 64 * MIB);
    for (uint64_t at = 0; disk_write(&disk, data, at, MIB, &error); at += MIB) {
    }
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
    g_assert_cmpuint(used_bytes(disk.volume.path), ==, 38 * MIB);
    g_assert_true(disk_write(&disk, NULL, 0, 38 * MIB, NULL));
}

/* A script stands in for `zfs`, since zvols need the kernel's ZFS. It blocks while /run/hold
 * exists.
 */
static void
test_full_pool(void)
{
    g_autofree char *path = g_strconcat("/run/bin:", g_getenv("PATH"), NULL);
    g_autoptr(GError) error = NULL;
    g_auto(Disk) disk;

    g_assert_cmpint(
        place_sh(
            "mkdir /run/bin /run/dev && cp -a /dev/null /run/dev && mount --bind /run/dev /dev "
            "&& mkdir -p /dev/zvol/tank && truncate -s 1M /dev/zvol/tank/disk && "
            "echo 9000000000 | tee /run/used > /run/available && "
            "printf '#!/bin/sh\\nwhile [ -e /run/hold ]; do touch /run/held; sleep 0.05; "
            "done; cat /run/$5' > /run/bin/zfs && chmod +x /run/bin/zfs"),
        ==, 0);
    g_setenv("PATH", path, TRUE);
    disk_open(&disk, "/dev/zvol/tank/disk", "raw", MIB);
    g_assert_true(disk_write(&disk, "a", 0, 1, NULL));
    g_assert_cmpint(place_sh("touch /run/hold; echo 1000 > /run/available"), ==, 0);
    while (access("/run/held", F_OK) != 0) {
        g_assert_true(disk_write(&disk, "b", 0, 1, NULL));
        g_usleep(10000);
    }
    g_assert_true(disk_write(&disk, "c", 0, 1, NULL));
    unlink("/run/hold");
    while (disk_write(&disk, "d", 0, 1, &error)) {
        g_usleep(10000);
    }
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);

    g_auto(Disk) retry;
    disk_open(&retry, "/dev/zvol/tank/disk", "raw", MIB);
    g_assert_false(disk_write(&retry, "e", 0, 1, NULL));
    g_assert_cmpint(umount2("/dev", MNT_DETACH), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    place_require();
    g_assert_cmpint(place_sh("mkdir /run/ramfs && mount -t ramfs none /run/ramfs"), ==, 0);
    g_test_add_data_func("/receive-write/tmpfs", "/run", test_file);
    g_test_add_data_func("/receive-write/ramfs", "/run/ramfs", test_file);
    g_test_add_data_func("/receive-write/thin/tmpfs", "/run", test_thin);
    g_test_add_data_func("/receive-write/thin/ramfs", "/run/ramfs", test_thin);
    if (mount_ext4()) {
        g_test_add_data_func("/receive-write/ext4", "/run/ext4", test_file);
        g_test_add_data_func("/receive-write/thin/ext4", "/run/ext4", test_thin);
        g_test_add_func("/receive-write/page-cache", test_page_cache);
        g_test_add_func("/receive-write/device", test_device_is_claimed);
    }
    g_test_add_func("/receive-write/qcow2", test_qcow2);
    g_test_add_func("/receive-write/full-file-system", test_full_file_system);
    g_test_add_func("/receive-write/full-pool", test_full_pool);
    return g_test_run();
}
