#include "storage/node/scsi_disk.h"
#include <errno.h>
#include <fcntl.h>
#include <scsi/sg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "storage/core/iscsi_text.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define PAGES_DIR Q_RUN_DIR "/scsi-pages"
#define REMOVAL_FILE PAGES_DIR "/removal" /* the monotonic time in ms */

enum { PAGE_BYTES = 1024, PAGE_MAX_BYTES = 65540 };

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

void
scsi_disk_trigger(const char *device, const char *attribute)
{
    g_autofree char *path = g_build_filename("/sys/block", device, attribute, NULL);

    write_sysfs(path, "1");
}

void
scsi_host_scan(const char *scan_path)
{
    write_sysfs(scan_path, "- - -");
}

static void
save(const char *path, const char *data, size_t length)
{
    g_autoptr(GError) error = NULL;

    if (!q_file_make_dir(PAGES_DIR, 0755, &error)
        || !g_file_set_contents(path, data, (gssize)length, &error)) {
        q_debug("%s", error->message);
    }
}

/* A rescan of the device replaces the kernel's page with the present one, so the first one is
 * saved. No other device gets the same sequence number in this boot. */
GPtrArray *
scsi_disk_scanned_wwids(const char *device)
{
    g_autofree char *path = g_build_filename("/sys/block", device, "device/vpd_pg83", NULL);
    g_autofree char *attribute = g_build_filename("/sys/block", device, "diskseq", NULL);
    g_autofree char *number = g_strchomp(q_file_read_or_empty(attribute));
    g_autofree char *saved = *number != '\0' ? g_build_filename(PAGES_DIR, number, NULL) : NULL;
    size_t length = 0;
    g_autofree char *first =
        saved != NULL ? q_file_read(saved, PAGE_MAX_BYTES, &length, NULL) : NULL;
    g_autofree char *page = first == NULL ? q_file_read(path, PAGE_MAX_BYTES, &length, NULL) : NULL;
    const char *data = first != NULL ? first : page;
    GPtrArray *wwids = iscsi_text_wwids((const unsigned char *)data, data != NULL ? length : 0);

    if (saved != NULL && first == NULL && wwids->len > 0) {
        save(saved, page, length);
    }
    return wwids;
}

/* A LUN that the target has removed has no WWID. */
GPtrArray *
scsi_disk_current_wwids(const char *path, int timeout_ms)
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
                            .timeout = (unsigned)timeout_ms };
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

bool
scsi_wwids_contain(GPtrArray *wwids, const char *wwid)
{
    return wwids != NULL && g_ptr_array_find_with_equal_func(wwids, wwid, g_str_equal, NULL);
}

ScsiDiskState
scsi_disk_verify(const char *device, int timeout_ms)
{
    g_autofree char *path = g_strconcat("/dev/", device, NULL);
    g_autoptr(GPtrArray) scanned = scsi_disk_scanned_wwids(device);
    g_autoptr(GPtrArray) current = scsi_disk_current_wwids(path, timeout_ms);

    if (current == NULL) {
        return SCSI_DISK_SILENT;
    }
    if (current->len == 0) {
        return scanned->len > 0 ? SCSI_DISK_UNMAPPED : SCSI_DISK_SAME;
    }
    if (scsi_wwids_contain(scanned, current->pdata[0])) {
        return SCSI_DISK_SAME;
    }
    q_warn("removing %s: its LUN is another disk now (WWID %s)", path, (char *)current->pdata[0]);
    scsi_disk_trigger(device, "device/delete");
    g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_mono_ms());
    save(REMOVAL_FILE, now, strlen(now));
    return SCSI_DISK_REMOVED;
}

int64_t
scsi_disk_last_removal_ms(void)
{
    g_autofree char *text = q_file_read_or_empty(REMOVAL_FILE);

    return g_ascii_strtoll(text, NULL, 10);
}
