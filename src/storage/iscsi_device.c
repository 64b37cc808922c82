#include "storage/iscsi_device.h"
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <scsi/sg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "storage/command.h"
#include "storage/core/iscsi_text.h"
#include "storage/disk.h"
#include "storage/iscsi_session.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

#define MULTIPATH_LINK "/dev/disk/by-id/dm-uuid-mpath-"
#define SINGLE_LINK "/dev/disk/by-id/scsi-"

enum {
    PAGE_BYTES = 1024,
    PAGE_MAX_BYTES = 65540,
    INQUIRY_MS = 5000,
    APPEAR_MS = 10000,
    POLL_MS = 200
};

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

static void
write_sysfs(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0 || write(fd, text, strlen(text)) < 0) {
        q_debug("cannot write to %s: %s", path, g_strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
}

static void
trigger(const char *device, const char *name)
{
    g_autofree char *path = attribute_path(device, name);

    write_sysfs(path, "1");
}

static uint64_t
size_of(const char *device)
{
    g_autofree char *sectors = read_attribute(device, "size");

    return g_ascii_strtoull(sectors, NULL, 10) * 512;
}

static GPtrArray *
scanned_wwids(const char *device)
{
    g_autofree char *path = attribute_path(device, "device/vpd_pg83");
    size_t length = 0;
    g_autofree char *page = q_file_read(path, PAGE_MAX_BYTES, &length, NULL);

    return iscsi_text_wwids((const unsigned char *)page, page != NULL ? length : 0);
}

/* (nullable): NULL if the target does not respond. A LUN that it has removed has no WWID. */
static GPtrArray *
current_wwids(const char *path)
{
    enum { INQUIRY = 0x12, EVPD = 1, IDENTIFICATION = 0x83, NOT_CONNECTED = 0xe0 };
    unsigned char command[] = { INQUIRY, EVPD, IDENTIFICATION, PAGE_BYTES >> 8, 0, 0 };
    unsigned char page[PAGE_BYTES] = { 0 };
    sg_io_hdr_t request = { .interface_id = 'S',
                            .dxfer_direction = SG_DXFER_FROM_DEV,
                            .cmd_len = sizeof command,
                            .cmdp = command,
                            .dxfer_len = sizeof page,
                            .dxferp = page,
                            .timeout = INQUIRY_MS };
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool answered = fd >= 0 && ioctl(fd, SG_IO, &request) == 0 && request.host_status == 0;

    if (fd >= 0) {
        close(fd);
    }
    bool has_page = request.status == 0 && (page[0] & NOT_CONNECTED) == 0;
    return answered && (request.masked_status <= 1) /* GOOD or CHECK CONDITION */
               ? iscsi_text_wwids(page, has_page ? sizeof page : 0)
               : NULL;
}

static bool
has_wwid(GPtrArray *wwids, const char *wwid)
{
    return wwids != NULL && g_ptr_array_find_with_equal_func(wwids, wwid, g_str_equal, NULL);
}

/* Removes a device whose LUN number now means another disk. A process that has it open gets
 * errors from then on, and multipathd drops the path. Returns: whether @device can be used */
static bool
verify(const char *device)
{
    g_autofree char *path = g_strconcat("/dev/", device, NULL);
    g_autoptr(GPtrArray) scanned = scanned_wwids(device);
    g_autoptr(GPtrArray) current = current_wwids(path);

    if (current == NULL || (scanned->len > 0 && current->len == 0)) {
        return false;
    }
    if (current->len > 0 && !has_wwid(scanned, current->pdata[0])) {
        q_warn("removing %s: its LUN is another disk now (WWID %s)", path,
               (char *)current->pdata[0]);
        trigger(device, "device/delete");
        return false;
    }
    return true;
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
        g_autoptr(GPtrArray) scanned = scanned_wwids(device);

        if ((wwid == NULL || has_wwid(scanned, wwid)) && verify(device)) {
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
        write_sysfs(hosts->pdata[i], "- - -");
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
    g_autoptr(GPtrArray) wwids = scanned_wwids(device);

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

            trigger(devices->pdata[i], "device/rescan");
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
        trigger(devices->pdata[i], "device/rescan"); /* its size */
    }
    disk_settle();
    update_map(wwid, devices->pdata[0]);
    if (size_bytes != NULL) {
        *size_bytes = size_of(devices->pdata[0]);
    }
    /* A multipath device gets a new path a moment after udev has announced it. */
    for (end_ms = q_clock_mono_ms() + APPEAR_MS;; g_usleep(POLL_MS * 1000UL)) {
        g_autofree char *path = iscsi_device_path(wwid);
        g_autoptr(GPtrArray) current = current_wwids(path);

        if (has_wwid(current, wwid)) {
            return true;
        }
        if (q_clock_mono_ms() >= end_ms) {
            return q_set_error(error, Q_ERROR_IO, "%s does not lead to the LUN with that WWID",
                               path);
        }
    }
}
