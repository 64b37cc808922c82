#include "backup/capture.h"
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "backup/core/progress.h"
#include "backup/disk.h"
#include "backup/vm_config.h"
#include "guest/device/agent.h"
#include "guest/disk/copy.h"
#include "guest/core/qemu_args.h"
#include "guest/volume/disks.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/operation/operation.h"
#include "replication/replica/claim.h"
#include "replication/source/live.h"
#include "replication/replica/own_check.h"
#include "storage/activation.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/space.h"

enum {
    TPM_MAX_BYTES = 64 * 1024 * 1024,
    MONITOR_WAIT_MS = 30000,
};

typedef struct {
    BackupVolume *volume;
    StorageUse *use;     /* NULL if QEMU serves the disk */
    LiveDisk *live;      /* borrowed; NULL if it does not */
    int fd;              /* the scratch image, or the copy of the TPM state; -1: none */
    uint64_t size_bytes; /* 0: that of the image */
} Source;

struct BackupCapture {
    uint32_t vmid;
    GuestProcess process;     /* pid 0: the VM was stopped */
    BackupTracking *tracking; /* (nullable) */
    GPtrArray *sources;
    GPtrArray *in_qemu; /* LiveDisk: all that QEMU has open */
    GPtrArray *served;  /* those of them that are backed up */
};

static void
source_free(gpointer data)
{
    Source *source = data;

    storage_use_end(source->use);
    if (source->fd >= 0) {
        close(source->fd);
    }
    g_free(source);
}

void
backup_capture_free(BackupCapture *capture)
{
    if (capture != NULL) {
        g_ptr_array_unref(capture->sources);
        g_ptr_array_unref(capture->served);
        g_clear_pointer(&capture->in_qemu, g_ptr_array_unref);
        g_free(capture);
    }
}

bool
backup_capture_is_live(const BackupCapture *capture)
{
    return capture->process.pid != 0;
}

static bool
is_tpm(const Source *source)
{
    return strcmp(source->volume->key, "tpmstate0") == 0;
}

static LiveDisk *
find_live(GPtrArray *disks, const char *key, GError **error)
{
    for (guint i = 0; i < disks->len; i++) {
        if (strcmp(((LiveDisk *)disks->pdata[i])->drive->id, key) == 0) {
            return disks->pdata[i];
        }
    }
    q_set_error(error, Q_ERROR_UNSUPPORTED,
                "%s is not attached as a disk image: restart the VM, or exclude it with backup=0",
                key);
    return NULL;
}

/* ------------------------------------------------------------------ the volumes */

static bool
find_format(StorageSet *set, BackupVolume *volume, GError **error)
{
    if (volume->volume[0] == '/') {
        volume->format = volume->format != NULL ? volume->format : g_strdup("raw");
        return true;
    }
    g_autofree char *content = NULL;
    g_clear_pointer(&volume->format, g_free);
    g_autofree char *path =
        storage_path(set, volume->volume, &volume->format, NULL, &content, error);
    /* An ISO image that is attached with media=disk. */
    if (path != NULL && g_strcmp0(content, "iso") == 0) {
        g_free(volume->format);
        volume->format = g_strdup("raw");
        return true;
    }
    return path != NULL
           && (g_strcmp0(content, "images") == 0
               || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a disk image", volume->volume));
}

static bool
add_source(BackupCapture *capture, const BackupCaptureOptions *options, BackupVolume *volume,
           GError **error)
{
    Source *source = g_new0(Source, 1);
    GuestFirmware firmware;

    *source = (Source){ .volume = volume, .fd = -1 };
    g_ptr_array_add(capture->sources, source);
    if (!find_format(options->set, volume, error)) {
        return false;
    }
    if (backup_capture_is_live(capture) && !is_tpm(source)) {
        return true;
    }
    /* A raw volume may be larger than the flash memory that the VM sees. */
    if (strcmp(volume->key, "efidisk0") == 0 && strcmp(volume->format, "raw") == 0) {
        guest_firmware_files(options->section, false, &firmware);
        source->size_bytes = (uint64_t)firmware.vars_bytes;
    }
    source->use = storage_use(options->set, volume->volume, error);
    return source->use != NULL;
}

static bool
add_sources(BackupCapture *capture, const BackupCaptureOptions *options, GError **error)
{
    for (guint i = 0; i < options->volumes->len; i++) {
        BackupVolume *volume = options->volumes->pdata[i];

        if (volume->included && !add_source(capture, options, volume, error)) {
            return q_prefix_error(error, "%s: ", volume->key);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ a running VM */

static bool
check_room(const Source *source, GError **error)
{
    struct statvfs fs;

    if (source->live == NULL || fstatvfs(source->fd, &fs) != 0) {
        return true;
    }
    uint64_t reserve = q_space_reserve_bytes((uint64_t)fs.f_blocks * fs.f_frsize);
    if ((uint64_t)fs.f_bavail * fs.f_frsize >= reserve) {
        return true;
    }
    g_autofree char *size = backup_size_text(reserve);
    g_autofree char *missing = backup_size_text(reserve - ((uint64_t)fs.f_bavail * fs.f_frsize));
    return q_set_error(error, Q_ERROR_FULL,
                       "less than %s is free on the file system of the scratch image of %s: free "
                       "at least %s, or choose another with fleecing=storage=ID",
                       size, source->volume->key, missing);
}

/* One trim can discard most of a disk, in requests of up to 2 GiB, and must not fail the backup.
 * Saving such a request can exceed the timeout. A chosen fleecing storage needs that timeout: it
 * can hang while the VM's disk and the node still work.
 * @needed_bytes: (inout): for all disks so far */
static void
plan_discards(const Source *source, const BackupCaptureOptions *options, uint64_t *needed_bytes)
{
    LiveDisk *live = source->live;

    live->has_timeout = true;
    if (!live_has_discards(live)) {
        return;
    }
    live->drops_discards =
        options->scratch_dir != NULL
        || !q_space_check_fd(source->fd, *needed_bytes + live->used_bytes, 0, NULL);
    if (live->drops_discards) {
        guest_say(options->call, "%s: discards are ignored during this backup, because %s",
                  source->volume->key,
                  options->scratch_dir != NULL
                      ? "it uses a fleecing storage"
                      : "the scratch space is smaller than the disk's data");
        return;
    }
    *needed_bytes += live->used_bytes;
    live->has_timeout = false;
}

/* The slow part, before the VM is frozen or paused. */
static bool
prepare_scratch(BackupCapture *capture, const BackupCaptureOptions *options, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(capture->vmid, MONITOR_WAIT_MS, error);
    uint64_t needed_bytes = 0;

    capture->in_qemu = qmp != NULL ? live_backup_disks(qmp, options->section, error) : NULL;
    for (guint i = 0; capture->in_qemu != NULL && i < capture->sources->len; i++) {
        Source *source = capture->sources->pdata[i];

        if (is_tpm(source)) {
            continue;
        }
        source->live = find_live(capture->in_qemu, source->volume->key, error);
        if (source->live == NULL) {
            return false;
        }
        if (capture->tracking != NULL) {
            backup_tracking_begin_live(capture->tracking, qmp, source->live);
        }
        source->fd = live_prepare_in(qmp, source->live, options->scratch_dir, error);
        if (source->fd < 0 || !check_room(source, error)) {
            return false;
        }
        plan_discards(source, options, &needed_bytes);
        source->size_bytes = source->live->size;
        g_ptr_array_add(capture->served, source->live);
    }
    return capture->in_qemu != NULL;
}

/* swtpm has this volume open, not QEMU. It is small, and does not change while the VM is paused. */
static bool
copy_tpm_state(Source *source, GError **error)
{
    g_autoptr(BackupDisk) disk =
        backup_disk_open(storage_use_path(source->use), "raw", false, error);

    if (disk == NULL) {
        return false;
    }
    size_t size = (size_t)backup_disk_size(disk);
    if (size > TPM_MAX_BYTES) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the TPM state is larger than %d MiB",
                           TPM_MAX_BYTES >> 20);
    }
    g_autofree char *bytes = g_malloc(size + 1);
    source->fd = memfd_create("tpm-state", MFD_CLOEXEC);
    return backup_disk_read(disk, bytes, size, 0, error)
           && ((source->fd >= 0 && q_write_all(source->fd, bytes, size))
               || q_set_error_errno(error, errno, "cannot copy the TPM state"));
}

static bool
hold_sources(BackupCapture *capture, Qmp *qmp, GError **error)
{
    for (guint i = 0; i < capture->sources->len; i++) {
        Source *source = capture->sources->pdata[i];

        if (!(is_tpm(source) ? copy_tpm_state(source, error)
                             : live_hold(qmp, source->live, error))) {
            return q_prefix_error(error, "cannot capture %s: ", source->volume->key);
        }
    }
    return true;
}

/* One disk is of one instant by itself, unless it has an I/O thread (guest/qemu/filter.h). */
static bool
needs_pause(const BackupCapture *capture)
{
    const Source *first = capture->sources->len > 0 ? capture->sources->pdata[0] : NULL;

    return capture->sources->len > 1
           || (first != NULL && (first->live == NULL || first->live->thread != NULL));
}

static bool
hold(BackupCapture *capture, const BackupCaptureOptions *options, GError **error)
{
    if (!options->pause && guest_agent_freeze(options->call, options->section)) {
        guest_say(options->call, "froze the file systems through the guest agent");
    }
    int64_t since_ms = q_clock_mono_ms();
    g_autoptr(Qmp) qmp =
        !(options->pause || needs_pause(capture)) || operation_pause(capture->vmid, error)
            ? qmp_connect(capture->vmid, MONITOR_WAIT_MS, error)
            : NULL;
    bool held = qmp != NULL && hold_sources(capture, qmp, error);
    bool resumes = operation_has_paused(capture->vmid);

    g_clear_pointer(&qmp, qmp_free);
    guest_resume_after_copy(options->call);
    if (resumes && !operation_has_paused(capture->vmid)) {
        guest_say(options->call, "resumed the VM after %" G_GINT64_FORMAT " ms",
                  q_clock_mono_ms() - since_ms);
    }
    return held;
}

/* Returns: (transfer container): for live_serve() */
static GPtrArray *
freeze_bitmaps(const BackupCapture *capture, Qmp *qmp)
{
    GPtrArray *bitmaps = g_ptr_array_new();

    g_ptr_array_set_size(bitmaps, (int)capture->served->len);
    for (guint i = 0, at; capture->tracking != NULL && i < capture->in_qemu->len; i++) {
        const LiveDisk *disk = capture->in_qemu->pdata[i];

        if (g_ptr_array_find(capture->served, disk, &at)) {
            bitmaps->pdata[at] = (char *)backup_tracking_freeze(capture->tracking, qmp, disk);
        } else {
            backup_tracking_drop_excluded(capture->tracking, qmp, disk);
        }
    }
    return bitmaps;
}

static bool
serve(const BackupCapture *capture, GError **error)
{
    g_autofree char *socket = live_socket_path(capture->vmid);
    g_autofree char *directory = g_path_get_dirname(socket);
    g_autoptr(Qmp) qmp = q_file_make_dir(directory, 0700, error)
                             ? qmp_connect(capture->vmid, MONITOR_WAIT_MS, error)
                             : NULL;

    if (qmp == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) bitmaps = freeze_bitmaps(capture, qmp);
    return live_serve(qmp, capture->served, true, socket, (const char *const *)bitmaps->pdata,
                      error);
}

static bool
capture_running(BackupCapture *capture, const BackupCaptureOptions *options, GError **error)
{
    return guest_check_recorded(options->call->cfs, capture->vmid, error)
           && guest_disks_answer(options->set, options->section, error)
           && add_sources(capture, options, error)
           && operation_record(capture->vmid,
                               &(Effect){ EFFECT_FILTER, .owner = "", .subject = "backup" }, error)
           && prepare_scratch(capture, options, error) && hold(capture, options, error)
           && (capture->served->len == 0 || serve(capture, error));
}

/* ------------------------------------------------------------------ a stopped VM */

static void
track_stopped(const BackupCapture *capture, const BackupCaptureOptions *options)
{
    for (guint i = 0; capture->tracking != NULL && i < capture->sources->len; i++) {
        const Source *source = capture->sources->pdata[i];
        const char *key = source->volume->key;
        g_autoptr(QPropertyString) drive = guest_get_properties(options->section, key, NULL);
        g_autofree char *path =
            storage_path(options->set, source->volume->volume, NULL, NULL, NULL, NULL);

        if (!is_tpm(source)) {
            backup_tracking_begin_stopped(capture->tracking, key, path != NULL ? path : "",
                                          drive == NULL || q_property_bool(drive, "shared", false));
        }
    }
}

static bool
capture_stopped(BackupCapture *capture, const BackupCaptureOptions *options, GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_record_read(options->call->cfs, capture->vmid, &record, error)) {
        return false;
    }
    if (record.kind == GUEST_RECORD_OTHERS) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u may still be running on node '%s'",
                           capture->vmid, record.node);
    }
    /* S57: it may be suspended on that node, and must not resume while its disks are read. */
    if (record.kind == GUEST_RECORD_DEAD
        && !guest_record_void(options->call->cfs, capture->vmid, error)) {
        return false;
    }
    own_disks_warn(options->call);
    if (!replica_settle_own(options->call->cfs, capture->vmid, error)
        || !add_sources(capture, options, error)) {
        return false;
    }
    track_stopped(capture, options);
    return true;
}

/* ------------------------------------------------------------------ both */

BackupCapture *
backup_capture_take(const BackupCaptureOptions *options, GError **error)
{
    BackupCapture *capture = g_new0(BackupCapture, 1);

    capture->vmid = options->call->vmid;
    capture->tracking = options->tracking;
    capture->sources = g_ptr_array_new_with_free_func(source_free);
    capture->served = g_ptr_array_new();
    if (!(guest_process(capture->vmid, &capture->process)
              ? capture_running(capture, options, error)
              : capture_stopped(capture, options, error))) {
        g_clear_pointer(&capture, backup_capture_free);
    }
    return capture;
}

JsonArray *
backup_capture_disks(const BackupCapture *capture)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < capture->sources->len; i++) {
        const Source *source = capture->sources->pdata[i];
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "key", source->volume->key);
        json_object_set_int_member(row, "size", (int64_t)source->size_bytes);
        if (source->live == NULL) {
            g_autofree char *path = source->fd >= 0
                                        ? g_strdup_printf("/proc/%d/fd/%d", getpid(), source->fd)
                                        : g_strdup(storage_use_path(source->use));

            json_object_set_string_member(row, "path", path);
            json_object_set_string_member(row, "format", source->volume->format);
        }
        if (capture->tracking != NULL) {
            backup_tracking_describe(capture->tracking, source->volume->key, row);
        }
        json_array_add_object_element(rows, row);
    }
    return rows;
}

bool
backup_capture_check(const BackupCapture *capture, GError **error)
{
    GuestProcess now = { 0 };

    guest_process(capture->vmid, &now);
    if (now.pid != capture->process.pid) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u %s during the backup", capture->vmid,
                           backup_capture_is_live(capture) ? "has stopped" : "was started");
    }
    for (guint i = 0; i < capture->sources->len; i++) {
        if (!check_room(capture->sources->pdata[i], error)) {
            return false;
        }
    }
    return true;
}

ReplicationImage *
backup_capture_connect(uint32_t vmid, const char *config, const char *key, const char *bitmap,
                       GError **error)
{
    g_autoptr(GuestConfig) parsed = guest_config_parse(config);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_WAIT_MS, error);
    g_autoptr(GPtrArray) disks =
        qmp != NULL ? live_backup_disks(qmp, guest_config_main(parsed), error) : NULL;
    const LiveDisk *disk = disks != NULL ? find_live(disks, key, error) : NULL;
    g_autofree char *socket = live_socket_path(vmid);

    g_clear_pointer(&qmp, qmp_free);
    return disk != NULL ? live_open(vmid, disk, true, socket, bitmap, error) : NULL;
}
