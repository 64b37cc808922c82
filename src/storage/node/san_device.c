#include "storage/node/san_device.h"
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "storage/node/scsi_disk.h"
#include "sys/file.h"
#include "sys/kernel_files.h"

/* As for reads and writes: after a timeout the kernel may reset the LUN. */
enum { INQUIRY_MS = 30000 };

/* @link: in sysfs, to a disk or partition. Local disks, and those without a WWID, are not asked. */
static ScsiDiskState
verify_path(const char *link, SanDevices *devices)
{
    g_autofree char *sysfs = realpath(link, NULL);

    if (sysfs == NULL) {
        return SCSI_DISK_REMOVED;
    }
    const char *block = strstr(sysfs, "/block/sd");
    if (block == NULL || (strstr(sysfs, "/session") == NULL && strstr(sysfs, "/rport-") == NULL)) {
        return SCSI_DISK_SAME;
    }
    const char *name = block + strlen("/block/");
    g_autofree char *disk = g_strndup(name, strcspn(name, "/"));
    g_autofree char *whole = g_build_filename("/sys/block", disk, NULL);
    g_autofree char *state = q_sysfs_read(whole, "device/state");
    g_autoptr(GPtrArray) scanned = scsi_disk_scanned_wwids(disk);

    devices->has_luns = true;
    return scanned->len == 0 || devices->only_finds ? SCSI_DISK_SAME
           : !g_str_equal(state, "running")         ? SCSI_DISK_SILENT
                                                    : scsi_disk_verify(disk, INQUIRY_MS);
}

/* (transfer full) (element-type utf8): the links to the devices below @sysfs */
static GPtrArray *
slaves_of(const char *sysfs)
{
    g_autofree char *directory = g_build_filename(sysfs, "slaves", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*");
    GPtrArray *links = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < names->len; i++) {
        g_ptr_array_add(links, g_build_filename(directory, names->pdata[i], NULL));
    }
    return links;
}

static bool
multipath_needs_scan(const GPtrArray *paths, SanDevices *devices)
{
    bool has_path = false;

    for (guint i = 0; i < paths->len; i++) {
        ScsiDiskState state = verify_path(paths->pdata[i], devices);

        has_path = has_path || state == SCSI_DISK_SAME || state == SCSI_DISK_SILENT;
    }
    return !has_path;
}

/* Returns: false if a device of the stack is gone, and no multipath device can replace it */
static bool
verify_stack(dev_t device, SanDevices *devices)
{
    g_autoptr(GPtrArray) stack = g_ptr_array_new_with_free_func(g_free);
    bool is_whole = true;

    g_ptr_array_add(stack, g_strdup_printf("/sys/dev/block/%u:%u", major(device), minor(device)));
    for (guint i = 0; i < stack->len; i++) {
        g_autofree char *uuid = q_sysfs_read(stack->pdata[i], "dm/uuid");
        g_autoptr(GPtrArray) slaves = slaves_of(stack->pdata[i]);

        if (g_str_has_prefix(uuid, "mpath-")) {
            devices->needs_scan |= multipath_needs_scan(slaves, devices);
        } else if (slaves->len == 0) {
            ScsiDiskState state = verify_path(stack->pdata[i], devices);

            is_whole &= state != SCSI_DISK_REMOVED;
            devices->is_silent |= state == SCSI_DISK_SILENT;
        } else {
            g_ptr_array_extend_and_steal(stack, g_steal_pointer(&slaves));
        }
    }
    return is_whole;
}

void
san_devices_verify(pid_t pid, SanDevices *devices)
{
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", pid);
    g_autoptr(GPtrArray) fds = q_dir_names(directory, "*");

    for (guint i = 0; i < fds->len; i++) {
        g_autofree char *link = g_build_filename(directory, fds->pdata[i], NULL);
        g_autofree char *file = g_file_read_link(link, NULL);
        struct stat status;

        /* The status of another file could wait for its server. */
        if (file != NULL && g_str_has_prefix(file, "/dev/") && stat(link, &status) == 0
            && S_ISBLK(status.st_mode) && !verify_stack(status.st_rdev, devices)
            && devices->gone == NULL) {
            devices->gone = g_strndup(file, strcspn(file, " ")); /* without " (deleted)" */
        }
    }
}

void
san_devices_clear(SanDevices *devices)
{
    g_clear_pointer(&devices->gone, g_free);
}

/* Stale devices are removed first, because a scan skips the LUN numbers that have a device. */
void
san_scan(void)
{
    static const char *const classes[] = { "/sys/class/iscsi_host", "/sys/class/fc_host" };
    g_autoptr(GPtrArray) disks = q_dir_names("/sys/block", "sd*");

    for (guint i = 0; i < disks->len; i++) {
        g_autofree char *link = g_build_filename("/sys/block", disks->pdata[i], NULL);

        verify_path(link, &(SanDevices){ 0 });
    }
    for (size_t i = 0; i < G_N_ELEMENTS(classes); i++) {
        g_autoptr(GPtrArray) hosts = q_dir_names(classes[i], "host*");

        for (guint n = 0; n < hosts->len; n++) {
            g_autofree char *scan =
                g_build_filename("/sys/class/scsi_host", hosts->pdata[n], "scan", NULL);

            scsi_host_scan(scan);
        }
    }
}
