#include "storage/node/disk.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/node/command.h"
#include "sys/file.h"
#include "sys/kernel_files.h"
#include "sys/process.h"

#define BY_ID "/dev/disk/by-id"
#define CONTENT_PREFIX "content:"
#define WHOLE_DISK "(h|s|x?v)d[a-z]+|nvme\\d+n\\d+|cciss!c\\d+d\\d+|(mmcblk|pmem|md|loop)\\d+"

/* udev and the probes of LVM storages open every device for a moment. */
enum { IDLE_TRIES = 10, IDLE_RETRY_MS = 200 };

/* (transfer full) (nullable): the directory in sysfs of the block device @path */
static char *
sysfs_of(const char *path)
{
    struct stat file;

    if (!g_str_has_prefix(path, "/dev/") || stat(path, &file) != 0 || !S_ISBLK(file.st_mode)) {
        return NULL;
    }
    g_autofree char *link =
        g_strdup_printf("/sys/dev/block/%u:%u", major(file.st_rdev), minor(file.st_rdev));
    return realpath(link, NULL);
}

static bool
is_partition(const char *sysfs)
{
    g_autofree char *number = q_sysfs_read(sysfs, "partition");

    return *number != '\0';
}

static char *
device_of(const char *sysfs)
{
    return g_strdelimit(g_strconcat("/dev", strrchr(sysfs, '/'), NULL), "!", '/');
}

static char *
whole_disk_of(const char *sysfs)
{
    return is_partition(sysfs) ? g_path_get_dirname(sysfs) : g_strdup(sysfs);
}

static bool
is_multipath(const char *sysfs)
{
    g_autofree char *uuid = q_sysfs_read(sysfs, "dm/uuid");

    return g_str_has_prefix(uuid, "mpath-");
}

static bool
is_disk(const char *sysfs)
{
    g_autofree char *whole = whole_disk_of(sysfs);

    return q_matches(WHOLE_DISK, strrchr(whole, '/') + 1) || is_multipath(whole);
}

Disk *
disk_find(const char *path, GError **error)
{
    g_autofree char *sysfs = sysfs_of(path);

    if (sysfs == NULL || !is_disk(sysfs)) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a disk or partition of this node", path);
        return NULL;
    }
    g_autofree char *pattern = g_strconcat(strrchr(sysfs, '/') + 1, "*", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(sysfs, pattern);
    Disk *disk = g_new0(Disk, 1);

    disk->path = device_of(sysfs);
    disk->is_partition = is_partition(sysfs);
    disk->parts = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(disk->parts, g_strdup(disk->path));
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *part = g_build_filename(sysfs, names->pdata[i], NULL);

        g_ptr_array_add(disk->parts, device_of(part));
    }
    return disk;
}

void
disk_free(Disk *disk)
{
    if (disk != NULL) {
        g_free(disk->path);
        g_ptr_array_unref(disk->parts);
        g_free(disk);
    }
}

static bool
is_within(const char *inner, const char *outer)
{
    size_t length = strlen(outer);

    return strncmp(inner, outer, length) == 0 && (inner[length] == '\0' || inner[length] == '/');
}

bool
disk_overlaps(const Disk *disk, const char *path)
{
    g_autofree char *other = sysfs_of(path);
    g_autofree char *own = other != NULL ? sysfs_of(disk->path) : NULL;

    return own != NULL && (is_within(own, other) || is_within(other, own));
}

/* ------------------------------------------------------------------ checks */

/* open(2): on a block device, O_EXCL fails while the kernel has claimed it. */
static bool
check_unclaimed(const char *path, GError **error)
{
    int fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);

    if (fd >= 0) {
        close(fd);
        return true;
    }
    if (errno != EBUSY) {
        return q_set_error_errno(error, errno, "cannot open %s", path);
    }
    return q_set_error(error, Q_ERROR_BUSY,
                       "%s is in use: it is mounted, or a part of an active pool, array, volume "
                       "group or multipath device",
                       path);
}

/* QEMU and zfs-fuse claim no device. */
static bool
check_process(const Disk *disk, uint32_t pid, GError **error)
{
    g_autofree char *process = g_strdup_printf("/proc/%u", pid);
    g_autofree char *directory = g_build_filename(process, "fd", NULL);
    g_autoptr(GPtrArray) fds = q_dir_names(directory, "*");

    for (guint i = 0; i < fds->len; i++) {
        g_autofree char *link = g_build_filename(directory, fds->pdata[i], NULL);
        g_autofree char *file = g_file_read_link(link, NULL);

        if (file != NULL && disk_overlaps(disk, file)) {
            g_autofree char *name = q_sysfs_read(process, "comm");

            return q_set_error(error, Q_ERROR_BUSY, "%s is in use: process %u (%s) has %s open",
                               disk->path, pid, name, file);
        }
    }
    return true;
}

/* Nor does a loop device. */
static bool
check_loops(const Disk *disk, GError **error)
{
    g_autoptr(GPtrArray) loops = q_dir_names("/sys/block", "loop*");

    for (guint i = 0; i < loops->len; i++) {
        g_autofree char *sysfs = g_build_filename("/sys/block", loops->pdata[i], NULL);
        g_autofree char *file = q_sysfs_read(sysfs, "loop/backing_file");

        if (disk_overlaps(disk, file)) {
            return q_set_error(error, Q_ERROR_BUSY, "%s is in use by /dev/%s", disk->path,
                               (char *)loops->pdata[i]);
        }
    }
    return true;
}

static bool
check_idle_now(const Disk *disk, GError **error)
{
    g_autoptr(GArray) pids = q_dir_numbers("/proc", "");

    for (guint i = 0; i < disk->parts->len; i++) {
        if (!check_unclaimed(disk->parts->pdata[i], error)) {
            return false;
        }
    }
    for (guint i = 0; i < pids->len; i++) {
        if (!check_process(disk, g_array_index(pids, uint32_t, i), error)) {
            return false;
        }
    }
    return check_loops(disk, error);
}

bool
disk_check_idle(const Disk *disk, GError **error)
{
    for (int try = 1; try < IDLE_TRIES; try++) {
        if (check_idle_now(disk, NULL)) {
            return true;
        }
        g_usleep(IDLE_RETRY_MS * 1000UL);
    }
    return check_idle_now(disk, error);
}

char *
disk_read_tag(const char *path, const char *tag)
{
    g_autofree char *text = NULL;

    return storage_command(&text, NULL, "blkid", "-p", "-o", "value", "-s", tag, path, NULL)
                   && *g_strchomp(text) != '\0'
               ? g_steal_pointer(&text)
               : NULL;
}

/* wipefs lists every signature, also where blkid finds several and so reports none. */
bool
disk_check_empty(const Disk *disk, GError **error)
{
    g_autofree char *text = NULL;

    if (disk->parts->len > 1) {
        return q_set_error(error, Q_ERROR_BUSY, "%s is in use: it has partitions; wipe it first",
                           disk->path);
    }
    if (!storage_command(&text, error, "wipefs", "--no-act", "--noheadings", "--output", "TYPE",
                         disk->path, NULL)) {
        return false;
    }
    g_auto(GStrv) types = g_strsplit_set(text, " \n", -1);
    for (char **type = types; *type != NULL; type++) {
        g_autofree char *table = NULL;

        /* The kernel may not know the partitions, as on a multipath device. */
        bool is_empty_table = q_is_word_of("gpt PMBR dos", *type)
                              && storage_command(&table, NULL, "sfdisk", "--dump", disk->path, NULL)
                              && strstr(table, "start=") == NULL;
        if (**type != '\0' && !is_empty_table) {
            return q_set_error(error, Q_ERROR_BUSY, "%s is in use: it contains %s; wipe it first",
                               disk->path, *type);
        }
    }
    return true;
}

/* The first link by name: one that names the model comes before a WWN. */
char *
disk_stable_path(const char *path)
{
    g_autoptr(GPtrArray) names = q_dir_names(BY_ID, "*");
    g_autofree char *target = g_strconcat("../..", path + strlen("/dev"), NULL);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *stable = g_build_filename(BY_ID, names->pdata[i], NULL);
        g_autofree char *link = g_file_read_link(stable, NULL);

        if (g_strcmp0(link, target) == 0
            && !q_matches("(lvm-|nvme-eui|nvme-nvme).*", names->pdata[i])) {
            return g_steal_pointer(&stable);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ one disk on several nodes */

/* (transfer full): the first device in the directory "slaves" or "holders", or else @sysfs */
static char *
first_related(const char *sysfs, const char *relation)
{
    g_autofree char *directory = g_build_filename(sysfs, relation, NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*");

    return names->len > 0 ? g_build_filename(directory, names->pdata[0], NULL) : g_strdup(sysfs);
}

/* Nodes in containers share a kernel, and with it the files of loop devices. */
static char *
loop_id(const char *sysfs)
{
    g_autofree char *path = device_of(sysfs);
    g_autofree char *boot = q_sysfs_read("/proc/sys/kernel/random", "boot_id");
    struct loop_info64 info = { 0 };
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return NULL;
    }
    bool attached = ioctl(fd, LOOP_GET_STATUS64, &info) == 0;
    close(fd);
    return attached ? g_strdup_printf("loop:%s.%llu.%llu", boot, info.lo_device, info.lo_inode)
                    : NULL;
}

/* Serial numbers and T10 names do not count: those of virtual disks repeat on every node. */
static char *
hardware_id(const char *sysfs)
{
    static const char *const attributes[] = { "wwid", "device/wwid" };
    g_autofree char *device =
        is_multipath(sysfs) ? first_related(sysfs, "slaves") : g_strdup(sysfs);

    for (size_t i = 0; i < G_N_ELEMENTS(attributes); i++) {
        g_autofree char *wwid = q_sysfs_read(device, attributes[i]);

        if (q_matches("(naa|eui|uuid)\\.[0-]*[1-9a-fA-F][0-9a-fA-F-]*", wwid)) {
            return g_strconcat("wwid:", wwid, NULL);
        }
    }
    return g_str_has_prefix(strrchr(sysfs, '/'), "/loop") ? loop_id(sysfs) : NULL;
}

char *
disk_wwid(const Disk *disk)
{
    g_autofree char *sysfs = sysfs_of(disk->path);
    g_autofree char *whole = sysfs != NULL ? whole_disk_of(sysfs) : NULL;
    g_autofree char *id = whole != NULL ? hardware_id(whole) : NULL;

    if (id == NULL || !q_matches("wwid:(naa|eui)\\..*", id)) {
        return NULL;
    }
    return g_strconcat(g_str_has_prefix(id, "wwid:naa") ? "3" : "2", strchr(id, '.') + 1, NULL);
}

static char *
content_id(const char *sysfs)
{
    g_autofree char *path = device_of(sysfs), *uuids = NULL;

    if (!storage_command(&uuids, NULL, "blkid", "-p", "-o", "value", "-s", "PTUUID", "-s", "UUID",
                         "-s", "UUID_SUB", path, NULL)
        || *uuids == '\0') {
        return NULL;
    }
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, uuids, -1);
    return g_strconcat(CONTENT_PREFIX, hash, NULL);
}

/* "ID/PARTITION"; the number is empty for a whole disk. */
char *
disk_identity(const Disk *disk)
{
    g_autofree char *sysfs = sysfs_of(disk->path);

    if (sysfs == NULL) {
        return NULL;
    }
    g_autofree char *whole = whole_disk_of(sysfs), *number = q_sysfs_read(sysfs, "partition");
    g_autofree char *id = hardware_id(whole);
    if (id == NULL) {
        id = content_id(whole);
    }
    return id != NULL ? g_strconcat(id, "/", number, NULL) : NULL;
}

/* The whole disk stands for a partition that this node does not know. */
static Disk *
find_partition(const Disk *disk, const char *number)
{
    for (guint i = 1; i < disk->parts->len; i++) {
        g_autofree char *sysfs = sysfs_of(disk->parts->pdata[i]);
        g_autofree char *own = sysfs != NULL ? q_sysfs_read(sysfs, "partition") : NULL;

        if (g_strcmp0(own, number) == 0) {
            return disk_find(disk->parts->pdata[i], NULL);
        }
    }
    return disk_find(disk->path, NULL);
}

GPtrArray *
disk_find_identical(const char *identity)
{
    GPtrArray *found = g_ptr_array_new_with_free_func((GDestroyNotify)disk_free);
    g_autoptr(GPtrArray) names = q_dir_names("/sys/block", "*");
    g_auto(GStrv) wanted = g_strsplit(identity, "/", 2);

    for (guint i = 0; g_strv_length(wanted) == 2 && i < names->len; i++) {
        g_autofree char *sysfs = g_build_filename("/sys/block", names->pdata[i], NULL);
        g_autofree char *path = device_of(sysfs), *holder = first_related(sysfs, "holders");
        g_autoptr(Disk) disk = disk_find(path, NULL);

        /* A path of a multipath device is always claimed; that device has its own turn. */
        if (disk == NULL || (is_multipath(holder) && !is_multipath(sysfs))) {
            continue;
        }
        g_autofree char *id =
            g_str_has_prefix(identity, CONTENT_PREFIX) ? content_id(sysfs) : hardware_id(sysfs);
        Disk *same = g_strcmp0(id, wanted[0]) == 0 ? find_partition(disk, wanted[1]) : NULL;
        if (same != NULL) {
            g_ptr_array_add(found, same);
        }
    }
    return found;
}

bool
disk_is_on_san(const Disk *disk)
{
    g_autofree char *sysfs = sysfs_of(disk->path), *transport = NULL;
    g_autofree char *whole = sysfs != NULL ? whole_disk_of(sysfs) : NULL;
    g_autofree char *path = whole != NULL ? device_of(whole) : NULL;

    return path != NULL
           && (is_multipath(whole)
               || (storage_command(&transport, NULL, "lsblk", "-ndo", "TRAN", path, NULL)
                   && q_matches("iscsi|fc|fcoe", g_strstrip(transport))));
}

/* ------------------------------------------------------------------ changes */

void
disk_settle(void)
{
    if (access("/run/udev/control", F_OK) == 0) {
        storage_command(NULL, NULL, "udevadm", "settle", "--timeout=30", NULL);
    }
}

/* wipefs removes only the uberblocks, and zpool would still find the old pool. ZFS has two labels
 * within the first MiB of a device, and two within the last. */
static bool
zero_zfs_labels(const char *path, GError **error)
{
    enum { LABELS_BYTES = 1024 * 1024 };
    g_autofree char *type = disk_read_tag(path, "TYPE");

    if (g_strcmp0(type, "zfs_member") != 0) {
        return true;
    }
    g_autofree char *zeros = g_malloc0(LABELS_BYTES);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open %s", path);
    }
    bool done =
        (write(fd, zeros, LABELS_BYTES) == LABELS_BYTES && lseek(fd, -LABELS_BYTES, SEEK_END) >= 0
         && write(fd, zeros, LABELS_BYTES) == LABELS_BYTES && fsync(fd) == 0)
        || q_set_error_errno(error, errno, "cannot clear the ZFS labels of %s", path);
    close(fd);
    return done;
}

/* Partitions first: their signatures would reappear with a new table of the same layout. */
bool
disk_wipe(const Disk *disk, GError **error)
{
    for (guint i = disk->parts->len; i > 0; i--) {
        if (!zero_zfs_labels(disk->parts->pdata[i - 1], error)
            || !storage_command(NULL, error, "wipefs", "--all", "--force",
                                disk->parts->pdata[i - 1], NULL)) {
            return false;
        }
    }
    disk_settle();
    g_autoptr(Disk) now = disk_find(disk->path, error);
    bool done = now != NULL
                && (now->parts->len == 1
                    || storage_command(NULL, error, "partx", "--delete", disk->path, NULL));
    disk_settle();
    return done;
}

static bool
write_table(const Disk *disk, const char *script, GError **error)
{
    const char *const argv[] = { "sfdisk", "--quiet", "--lock", "--no-reread", disk->path, NULL };
    bool written = q_run_ok(
        argv, &(QRunOptions){ .input = script, .timeout_ms = STORAGE_COMMAND_MS }, NULL, error);

    disk_settle();
    return written;
}

bool
disk_init_gpt(const Disk *disk, const char *uuid, GError **error)
{
    g_autofree char *id = uuid != NULL ? g_strdup(uuid) : g_uuid_string_random();
    g_autofree char *script = g_strdup_printf("label: gpt\nlabel-id: %s\n", id);

    return write_table(disk, script, error);
}

char *
disk_partition(const Disk *disk, GError **error)
{
    if (disk->is_partition) {
        return g_strdup(disk->path);
    }
    if (!write_table(disk, "label: gpt\ntype=linux\n", error)) {
        return NULL;
    }
    storage_command(NULL, NULL, "partx", "--update", disk->path, NULL);
    disk_settle();
    g_autoptr(Disk) now = disk_find(disk->path, error);
    if (now != NULL && now->parts->len != 2) {
        q_set_error(error, Q_ERROR_IO, "the kernel shows no partition on %s", disk->path);
        return NULL;
    }
    return now != NULL ? g_strdup(now->parts->pdata[1]) : NULL;
}
