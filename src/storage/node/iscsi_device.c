#include "storage/node/iscsi_device.h"
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "storage/node/command.h"
#include "storage/node/disk.h"
#include "storage/node/iscsi_session.h"
#include "storage/node/scsi_disk.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

#define MULTIPATH_LINK "/dev/disk/by-id/dm-uuid-mpath-"
#define SINGLE_LINK "/dev/disk/by-id/scsi-"

enum { INQUIRY_MS = 5000, APPEAR_MS = 10000, POLL_MS = 200 };

/* ------------------------------------------------------------------ one path, such as "sdb" */

static char *
attribute_path(const char *device, const char *name)
{
    return g_build_filename("/sys/block", device, name, NULL);
}

static char *
read_attribute(const char *device, const char *name)
{
    g_autofree char *path = attribute_path(device, name);

    return g_strchomp(q_file_read_or_empty(path));
}

static uint64_t
size_of(const char *device)
{
    g_autofree char *sectors = read_attribute(device, "size");

    return g_ascii_strtoull(sectors, NULL, 10) * 512;
}

/* ------------------------------------------------------------------ the paths of a target */

/* (transfer full) (element-type utf8): what matches @pattern below each working session */
static GPtrArray *
find_in_sessions(const char *target, const char *pattern)
{
    g_autoptr(GPtrArray) sessions = iscsi_session_list(target);
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < sessions->len; i++) {
        g_autofree char *all =
            g_build_filename(ISCSI_SESSION_DIR, sessions->pdata[i], pattern, NULL);
        glob_t found = { 0 };

        if (glob(all, 0, NULL, &found) == 0) {
            for (size_t n = 0; n < found.gl_pathc; n++) {
                g_ptr_array_add(paths, g_strdup(found.gl_pathv[n]));
            }
        }
        globfree(&found);
    }
    return paths;
}

/* (transfer full) (element-type utf8): the verified devices of @wwid, or of all LUNs if it is NULL
 */
static GPtrArray *
find_devices(const char *target, const char *wwid)
{
    g_autoptr(GPtrArray) paths = find_in_sessions(target, "device/target*/*:*/block/sd*");
    GPtrArray *devices = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < paths->len; i++) {
        const char *device = strrchr(paths->pdata[i], '/') + 1;
        g_autoptr(GPtrArray) scanned = scsi_disk_scanned_wwids(device);

        if ((wwid == NULL || scsi_wwids_contain(scanned, wwid))
            && scsi_disk_verify(device, INQUIRY_MS) == SCSI_DISK_SAME) {
            g_ptr_array_add(devices, g_strdup(device));
        }
    }
    return devices;
}

/* Stale devices are removed first, because a scan skips the LUN numbers that have a device. */
static void
rescan(const char *target)
{
    g_autoptr(GPtrArray) hosts = find_in_sessions(target, "device/../scsi_host/host*/scan");

    g_ptr_array_unref(find_devices(target, NULL));
    for (guint i = 0; i < hosts->len; i++) {
        scsi_host_scan(hosts->pdata[i]);
    }
    disk_settle();
}

static void
lun_free(gpointer data)
{
    IscsiLun *lun = data;

    g_free(lun->name);
    g_free(lun);
}

static char *
volume_name(const char *device)
{
    g_autofree char *path = attribute_path(device, "device");
    g_autofree char *address = g_file_read_link(path, NULL); /* "../../../HOST:CHANNEL:ID:LUN" */
    const char *colon = address != NULL ? strrchr(address, ':') : NULL;
    const char *lun = colon != NULL ? colon + 1 : "0";
    g_autoptr(GPtrArray) wwids = scsi_disk_scanned_wwids(device);

    return wwids->len > 0 ? g_strdup_printf("0.0.%s.scsi-%s", lun, (char *)wwids->pdata[0])
                          : g_strdup_printf("0.0.%s.lun%s", lun, lun);
}

GPtrArray *
iscsi_device_list(const char *target)
{
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *luns = g_ptr_array_new_with_free_func(lun_free);

    rescan(target);
    g_autoptr(GPtrArray) devices = find_devices(target, NULL);
    for (guint i = 0; i < devices->len; i++) {
        g_autofree char *name = volume_name(devices->pdata[i]);

        if (!g_hash_table_contains(seen, name)) {
            IscsiLun *lun = g_new0(IscsiLun, 1);

            scsi_disk_trigger(devices->pdata[i], "device/rescan");
            *lun = (IscsiLun){ g_steal_pointer(&name), size_of(devices->pdata[i]) };
            g_hash_table_add(seen, lun->name);
            g_ptr_array_add(luns, lun);
        }
    }
    return luns;
}

/* ------------------------------------------------------------------ the device that QEMU opens */

char *
iscsi_device_path(const char *wwid)
{
    g_autofree char *map = g_strconcat(MULTIPATH_LINK, wwid, NULL);

    return access(map, F_OK) == 0 ? g_steal_pointer(&map) : g_strconcat(SINGLE_LINK, wwid, NULL);
}

/* With Debian's default, `find_multipaths strict`, only a WWID that was added gets a map. A LUN
 * that multipath.conf blacklists, or that is in use on one path, stays without. */
static void
update_map(const char *wwid, const char *device)
{
    g_autofree char *link = g_strconcat(MULTIPATH_LINK, wwid, NULL);
    g_autofree char *map = realpath(link, NULL), *path = g_strconcat("/dev/", device, NULL);
    g_autofree char *out = NULL;
    g_autoptr(GError) error = NULL;

    if (map != NULL && size_of(strrchr(map, '/') + 1) != size_of(device)) {
        g_autofree char *name = read_attribute(strrchr(map, '/') + 1, "dm/name");

        storage_command(&out, &error, "multipathd", "resize", "map", name, NULL);
    } else if (map == NULL && access("/run/multipathd.pid", F_OK) == 0) {
        if (storage_command(&out, &error, "multipath", "-a", path, NULL)) {
            g_clear_pointer(&out, g_free);
            storage_command(&out, &error, "multipath", path, NULL);
        }
        disk_settle();
    }
    if (error != NULL) {
        q_warn("cannot update the multipath device of %s, continuing: %s", wwid, error->message);
    }
}

bool
iscsi_device_open(const char *target, const char *wwid, uint64_t *size_bytes, GError **error)
{
    g_autoptr(GPtrArray) sessions = iscsi_session_list(target);
    g_autoptr(GPtrArray) devices = find_devices(target, wwid);
    int64_t end_ms = q_clock_mono_ms() + APPEAR_MS;

    /* The kernel scans asynchronously, also after a login. */
    for (bool first = true;
         first ? devices->len < sessions->len : devices->len == 0 && q_clock_mono_ms() < end_ms;
         first = false) {
        g_usleep(first ? 0 : POLL_MS * 1000UL);
        rescan(target);
        g_ptr_array_unref(devices);
        devices = find_devices(target, wwid);
    }
    if (devices->len == 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "target '%s' has no LUN with WWID %s", target,
                           wwid);
    }
    for (guint i = 0; i < devices->len; i++) {
        scsi_disk_trigger(devices->pdata[i], "device/rescan"); /* its size */
    }
    disk_settle();
    update_map(wwid, devices->pdata[0]);
    if (size_bytes != NULL) {
        *size_bytes = size_of(devices->pdata[0]);
    }
    /* A multipath device gets a new path a moment after udev has announced it. */
    for (end_ms = q_clock_mono_ms() + APPEAR_MS;; g_usleep(POLL_MS * 1000UL)) {
        g_autofree char *path = iscsi_device_path(wwid);
        g_autoptr(GPtrArray) current = scsi_disk_current_wwids(path, INQUIRY_MS);

        if (scsi_wwids_contain(current, wwid)) {
            return true;
        }
        if (q_clock_mono_ms() >= end_ms) {
            return q_set_error(error, Q_ERROR_IO, "%s does not lead to the LUN with that WWID",
                               path);
        }
    }
}
