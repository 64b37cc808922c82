#include "storage/disk.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/command.h"
#include "sys/file.h"
#include "sys/process.h"

#define BY_ID "/dev/disk/by-id"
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

static char *
read_attribute(const char *sysfs, const char *name)
{
    g_autofree char *path = g_build_filename(sysfs, name, NULL);

    return g_strchomp(q_file_read_or_empty(path));
}

static bool
is_partition(const char *sysfs)
{
    g_autofree char *number = read_attribute(sysfs, "partition");

    return *number != '\0';
}

static char *
device_of(const char *sysfs)
{
    return g_strdelimit(g_strconcat("/dev", strrchr(sysfs, '/'), NULL), "!", '/');
}

static bool
is_disk(const char *sysfs)
{
    g_autofree char *whole = is_partition(sysfs) ? g_path_get_dirname(sysfs) : g_strdup(sysfs);
    g_autofree char *uuid = read_attribute(whole, "dm/uuid");

    return q_matches(WHOLE_DISK, strrchr(whole, '/') + 1) || g_str_has_prefix(uuid, "mpath-");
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
            g_autofree char *name = read_attribute(process, "comm");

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
        g_autofree char *file = read_attribute(sysfs, "loop/backing_file");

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

/* ------------------------------------------------------------------ changes */

void
disk_settle(void)
{
    if (access("/run/udev/control", F_OK) == 0) {
        storage_command(NULL, NULL, "udevadm", "settle", "--timeout=30", NULL);
    }
}

/* Partitions first: their signatures would reappear with a new table of the same layout. */
bool
disk_wipe(const Disk *disk, GError **error)
{
    for (guint i = disk->parts->len; i > 0; i--) {
        if (!storage_command(NULL, error, "wipefs", "--all", "--force", disk->parts->pdata[i - 1],
                             NULL)) {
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
