#include <errno.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "backup/archive.h"
#include "backup/archive_output.h"
#include "backup/capture.h"
#include "backup/core/vma_writer.h"
#include "backup/disk.h"
#include "backup/helper_priv.h"
#include "backup/read_ahead.h"
#include "backup/restic/increment.h"
#include "backup/restic/steps.h"
#include "backup/vm_config.h"
#include "sys/clock.h"

/* From the disks to the archive, in the helper process. */

enum {
    MAP_CLUSTERS = 4096,
    READ_CLUSTERS = 16,
    SECTOR_BYTES = 512,
    NAP_MS = 100,
    IONICE_IDLE = 8,
    CONNECTED_MAX = 32, /* disks: each has two connections, and QEMU accepts 100 */
};

typedef struct {
    Helper *helper;
    JsonArray *rows;  /* the request's "disks" */
    GPtrArray *disks; /* BackupDisk, for each row; NULL while a captured one is not connected */
    VmaHeader *header;
    VmaWriter *writer;
    ResticWriter *chunks;       /* instead of @writer */
    const ResticParent *parent; /* (nullable) */
    GPtrArray
        *increments; /* with @chunks: ResticIncrement, for each row; NULL until it is needed */
    int64_t kib_s, started_ms;
    uint64_t read_bytes;
} Writing;

/* ioprio_set(2) has no wrapper in the C library. */
static void
set_io_priority(int64_t ionice)
{
    enum { WHO_PROCESS = 1, CLASS_BEST_EFFORT = 2, CLASS_IDLE = 3, CLASS_SHIFT = 13 };
    int priority = ionice >= IONICE_IDLE ? CLASS_IDLE << CLASS_SHIFT
                                         : CLASS_BEST_EFFORT << CLASS_SHIFT | (int)ionice;

    if (syscall(SYS_ioprio_set, WHO_PROCESS, 0, priority) != 0) {
        helper_log("info", "ionice has no effect: %s", g_strerror(errno));
    }
}

static bool
add_text(VmaHeader *header, const char *name, const char *text, GError **error)
{
    return text == NULL || vma_header_add_file(header, name, text, strlen(text), error);
}

static bool
add_device(Writing *writing, guint index, GError **error)
{
    JsonObject *row = json_array_get_object_element(writing->rows, index);
    const char *path = q_json_string(row, "path", NULL);
    g_autofree char *name = backup_device_name(q_json_string(row, "key", ""));
    uint64_t size_bytes = (uint64_t)q_json_int(row, "size", 0);
    BackupDisk *disk = path != NULL
                           ? backup_disk_open(path, q_json_string(row, "format", ""), false, error)
                           : NULL;

    g_ptr_array_add(writing->disks, disk);
    if (path != NULL && disk == NULL) {
        return q_prefix_error(error, "%s: ", q_json_string(row, "key", ""));
    }
    if (disk != NULL && (size_bytes == 0 || size_bytes > backup_disk_size(disk))) {
        size_bytes = (backup_disk_size(disk) + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES;
    }
    return vma_header_add_device(writing->header, index + 1, name, size_bytes, error);
}

static bool
make_header(Writing *writing, GError **error)
{
    JsonObject *request = writing->helper->request;
    uint8_t uuid[VMA_UUID_BYTES];

    if (getrandom(uuid, sizeof uuid, 0) != sizeof uuid) {
        return q_set_error_errno(error, errno, "cannot make a UUID");
    }
    uuid[6] = (uuid[6] & 0x0f) | 0x40; /* version 4 */
    uuid[8] = (uuid[8] & 0x3f) | 0x80;
    writing->header = vma_header_new(uuid, q_clock_wall_s());
    bool ok =
        add_text(writing->header, BACKUP_CONFIG_NAME, q_json_string(request, "config", ""), error)
        && add_text(writing->header, BACKUP_FIREWALL_NAME, q_json_string(request, "firewall", NULL),
                    error);
    for (guint i = 0; ok && i < json_array_get_length(writing->rows); i++) {
        ok = add_device(writing, i, error);
    }
    return ok;
}

static void
keep_to_limit(Writing *writing)
{
    int64_t due_ms =
        writing->kib_s > 0 ? (int64_t)(writing->read_bytes / 1024 * 1000) / writing->kib_s : 0;

    for (int64_t ahead_ms; (ahead_ms = writing->started_ms + due_ms - q_clock_mono_ms()) > 0;) {
        g_usleep((gulong)MIN(ahead_ms, NAP_MS) * 1000);
        writing->helper->ticks++;
    }
}

/* @room: (out): in clusters */
static uint8_t *
output_buffer(Writing *writing, size_t *room)
{
    if (writing->chunks == NULL) {
        return vma_writer_buffer(writing->writer, room);
    }
    uint8_t *buffer = restic_writer_buffer(writing->chunks, room);
    *room = (*room + VMA_CLUSTER_BYTES - 1) / VMA_CLUSTER_BYTES;
    return buffer;
}

static bool
output_add(Writing *writing, const VmaDevice *device, uint64_t first, size_t length, bool has_data,
           GError **error)
{
    size_t clusters = (length + VMA_CLUSTER_BYTES - 1) / VMA_CLUSTER_BYTES;

    if (writing->chunks != NULL) {
        return has_data ? restic_writer_add_data(writing->chunks, length, error)
                        : restic_writer_add_zeros(writing->chunks, length, error);
    }
    return (has_data ? vma_writer_add_data : vma_writer_add_holes)(writing->writer, device, first,
                                                                   clusters, error);
}

/* The last byte is counted when the archive is on disk. */
static void
count_done(Writing *writing, uint64_t length)
{
    writing->helper->done_bytes =
        MIN(writing->helper->done_bytes + length, writing->helper->total_bytes - 1);
}

/* Adds up to @count clusters from @first on, all of one kind. Returns: how many; 0 on failure */
static size_t
add_run(Writing *writing, BackupDisk *disk, const VmaDevice *device, uint64_t first,
        const uint8_t *flags, size_t count, GError **error)
{
    bool has_data = (flags[0] & REPLICATION_HAS_DATA) != 0;
    size_t room = 0, run = 1;
    uint8_t *buffer = output_buffer(writing, &room);
    size_t limit = has_data ? MIN(count, MIN(room, READ_CLUSTERS)) : count;
    uint64_t offset = first * VMA_CLUSTER_BYTES;

    while (run < limit && ((flags[run] & REPLICATION_HAS_DATA) != 0) == has_data) {
        run++;
    }
    size_t length = (size_t)MIN(run * VMA_CLUSTER_BYTES, device->size_bytes - offset);
    if (has_data && !backup_disk_read(disk, buffer, length, offset, error)) {
        q_prefix_error(error, "%s: ", device->name);
        return 0;
    }
    if (!output_add(writing, device, first, length, has_data, error)) {
        return 0;
    }
    backup_disk_passed(disk, offset + length);
    writing->read_bytes += has_data ? length : 0;
    count_done(writing, length);
    keep_to_limit(writing);
    return run;
}

static bool
add_runs(Writing *writing, BackupDisk *disk, const VmaDevice *device, uint64_t first,
         const uint8_t *flags, size_t count, GError **error)
{
    for (size_t done = 0, run; done < count; done += run) {
        run = add_run(writing, disk, device, first + done, flags + done, count - done, error);
        if (run == 0) {
            return false;
        }
    }
    return true;
}

static bool
add_clusters(Writing *writing, BackupDisk *disk, const VmaDevice *device, GError **error)
{
    uint64_t clusters = vma_device_clusters(device);
    uint8_t flags[MAP_CLUSTERS];

    for (uint64_t first = 0; first < clusters; first += MAP_CLUSTERS) {
        size_t count = (size_t)MIN(MAP_CLUSTERS, clusters - first);

        if (!backup_disk_map(disk, first, count, flags, error)) {
            return q_prefix_error(error, "%s: ", device->name);
        }
        if (!add_runs(writing, disk, device, first, flags, count, error)) {
            return false;
        }
    }
    return true;
}

static void
add_unchanged(Writing *writing, const VmaDevice *device, uint64_t first, size_t count)
{
    uint64_t length =
        MIN((uint64_t)count * VMA_CLUSTER_BYTES, device->size_bytes - first * VMA_CLUSTER_BYTES);

    restic_writer_add_unchanged(writing->chunks, length);
    count_done(writing, length);
}

static bool
add_changed_clusters(Writing *writing, BackupDisk *disk, const VmaDevice *device,
                     const ResticIncrement *increment, GError **error)
{
    uint64_t clusters = vma_device_clusters(device);
    uint8_t flags[MAP_CLUSTERS];

    for (uint64_t first = 0; first < clusters; first += MAP_CLUSTERS) {
        size_t count = (size_t)MIN(MAP_CLUSTERS, clusters - first);

        if (!restic_increment_select(increment, first, count, flags)) {
            add_unchanged(writing, device, first, count);
            continue;
        }
        if (!backup_disk_map_changed(disk, first, count, flags, error)) {
            return q_prefix_error(error, "%s: ", device->name);
        }
        for (size_t at = 0, end = 0; at < count; at = end) {
            while (end < count && (flags[end] == 0) == (flags[at] == 0)) {
                end++;
            }
            if (flags[at] == 0) {
                add_unchanged(writing, device, first + at, end - at);
            } else if (!add_runs(writing, disk, device, first + at, flags + at, end - at, error)) {
                return false;
            }
        }
    }
    return true;
}

static bool
add_disk(Writing *writing, guint index, bool deep, GError **error)
{
    BackupDisk *disk = writing->disks->pdata[index];
    const VmaDevice *device = writing->header->devices->pdata[index];
    const ResticIncrement *increment =
        writing->increments != NULL ? writing->increments->pdata[index] : NULL;

    backup_disk_begin_pass(disk, deep);
    bool added = restic_increment_is_used(increment)
                     ? add_changed_clusters(writing, disk, device, increment, error)
                     : add_clusters(writing, disk, device, error);
    backup_disk_end_pass(disk);
    return added;
}

static const char *
row_text(const Writing *writing, guint index, const char *name)
{
    return q_json_string(json_array_get_object_element(writing->rows, index), name, NULL);
}

static bool
connect_disk(Writing *writing, guint index, GError **error)
{
    const char *key = row_text(writing, index, "key");

    if (writing->disks->pdata[index] != NULL) {
        return true;
    }
    ReplicationImage *image = backup_capture_connect(
        writing->helper->vmid, q_json_string(writing->helper->request, "config", ""), key,
        row_text(writing, index, "bitmap"), error);
    if (image == NULL) {
        return q_prefix_error(error, "%s: ", key);
    }
    writing->disks->pdata[index] = backup_disk_of(image);
    writing->helper->ticks++;
    return true;
}

/* Connecting occupies QEMU's monitor, so it is done before the target can block this process. */
static bool
connect_disks(Writing *writing, GError **error)
{
    bool ok = true;

    for (guint i = 0; ok && i < MIN(writing->disks->len, CONNECTED_MAX); i++) {
        ok = connect_disk(writing, i, error);
    }
    return ok;
}

/* QEMU refuses every read of a capture that has broken, so one more read shows that it has held. */
static bool
add_captured_disk(Writing *writing, guint index, GError **error)
{
    uint8_t sector[SECTOR_BYTES];

    if (!connect_disk(writing, index, error)) {
        return false;
    }
    g_autoptr(GError) shallow = NULL;
    if (!read_ahead_enlarge_sockets(writing->helper->vmid, &shallow)) {
        helper_log("info", "%s; reading only 128 KiB at a time", shallow->message);
    }
    bool added = add_disk(writing, index, shallow == NULL, error);
    g_autoptr(BackupDisk) disk = g_steal_pointer(&writing->disks->pdata[index]);
    if (!backup_disk_read(disk, sector, sizeof sector, 0, NULL)) {
        g_clear_error(error);
        return q_set_error(error, Q_ERROR_IO,
                           "the capture of %s was lost: its scratch image was full or too slow "
                           "(see the option fleecing), or the disk cannot be read",
                           row_text(writing, index, "key"));
    }
    return added;
}

static bool
add_content(Writing *writing, guint index, GError **error)
{
    return row_text(writing, index, "path") != NULL ? add_disk(writing, index, true, error)
                                                    : add_captured_disk(writing, index, error);
}

static bool
add_disks(Writing *writing, GError **error)
{
    bool ok = true;

    for (guint i = 0; ok && i < writing->disks->len; i++) {
        ok = add_content(writing, i, error);
    }
    return ok;
}

static bool
write_to(Writing *writing, FileStream *stream, GError **error)
{
    Helper *helper = writing->helper;
    g_autoptr(ArchiveOutput) output = archive_output_new(
        stream, (int)q_json_int(helper->request, "threads", 0), &helper->written_bytes, error);
    g_autoptr(VmaWriter) writer =
        output != NULL ? vma_writer_new(writing->header, archive_output_write, output, error)
                       : NULL;

    writing->writer = writer;
    writing->started_ms = q_clock_mono_ms();
    helper->total_bytes = vma_header_total_bytes(writing->header);
    g_autofree char *sha256 =
        writer != NULL && add_disks(writing, error) && vma_writer_finish(writer, error)
            ? archive_output_finish(output, error)
            : NULL;
    if (sha256 == NULL) {
        return false;
    }
    helper->done_bytes = helper->total_bytes;
    json_object_set_string_member(helper->result, "sha256", sha256);
    json_object_set_int_member(helper->result, "size", (int64_t)helper->written_bytes);
    json_object_set_int_member(helper->result, "total", (int64_t)helper->total_bytes);
    return true;
}

static bool
write_to_target(Writing *writing, GError **error)
{
    JsonObject *request = writing->helper->request;
    const char *partial = q_json_string(request, "partial", "");
    g_autoptr(Files) files = target_open(request, true, NULL, error);
    g_autoptr(FileStream) stream = NULL;

    if (files == NULL) {
        return false;
    }
    int failed = files_stream_open(files, partial, true, &stream);
    return failed == 0 ? write_to(writing, stream, error)
                       : q_set_error_errno(error, failed, "cannot create '%s'", partial);
}

static bool
write_to_command(Writing *writing, const char *path, GError **error)
{
    int fd = backup_stream_open(path, true, error);
    g_autoptr(FileStream) stream = fd >= 0 ? files_stream_of(fd) : NULL;

    return stream != NULL && write_to(writing, stream, error);
}

static bool
plan_increment(Writing *writing, guint index, GError **error)
{
    const VmaDevice *device = writing->header->devices->pdata[index];

    if (writing->increments->pdata[index] != NULL) {
        return true;
    }
    if (!connect_disk(writing, index, error)) {
        return false;
    }
    writing->increments->pdata[index] =
        restic_increment_new(writing->helper, json_array_get_object_element(writing->rows, index),
                             writing->parent, writing->disks->pdata[index], device->size_bytes);
    return true;
}

static bool
upload_disk(Writing *writing, guint index, GError **error)
{
    const VmaDevice *device = writing->header->devices->pdata[index];
    uint64_t before_bytes = writing->read_bytes;

    if (!plan_increment(writing, index, error)) {
        return false;
    }
    restic_increment_log_plan(writing->increments->pdata[index]);
    if (!restic_writer_begin_disk(writing->chunks, row_text(writing, index, "key"),
                                  device->size_bytes, error)
        || !add_content(writing, index, error) || !restic_writer_end_disk(writing->chunks, error)) {
        return false;
    }
    restic_increment_report(writing->increments->pdata[index], writing->chunks,
                            writing->read_bytes - before_bytes);
    return true;
}

/* B6: the unchanged ranges of all connected disks are released before any data is read. */
static bool
upload_disks(Writing *writing, GError **error)
{
    bool ok = true;

    for (guint i = 0; ok && i < MIN(writing->disks->len, CONNECTED_MAX); i++) {
        ok = plan_increment(writing, i, error);
    }
    for (guint i = 0; ok && i < writing->disks->len; i++) {
        ok = upload_disk(writing, i, error);
    }
    return ok;
}

static bool
write_to_repository(Writing *writing, GError **error)
{
    Helper *helper = writing->helper;
    g_autoptr(ResticUpload) upload = restic_upload_begin(helper, error);

    if (upload == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) increments =
        g_ptr_array_new_with_free_func((GDestroyNotify)restic_increment_free);
    g_ptr_array_set_size(increments, (int)writing->disks->len);
    writing->increments = increments;
    writing->parent = restic_upload_parent(upload);
    writing->chunks = restic_upload_writer(upload);
    writing->started_ms = q_clock_mono_ms();
    helper->total_bytes = vma_header_total_bytes(writing->header);
    if (!upload_disks(writing, error) || !restic_upload_finish(upload, error)) {
        return false;
    }
    helper->done_bytes = helper->total_bytes;
    return true;
}

bool
write_archive(Helper *helper, GError **error)
{
    const char *command = q_json_string(helper->request, "stream", NULL);
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func((GDestroyNotify)backup_disk_close);
    Writing writing = { .helper = helper,
                        .rows = q_json_array(helper->request, "disks"),
                        .disks = disks,
                        .kib_s = q_json_int(helper->request, "bwlimit", 0) };

    set_io_priority(q_json_int(helper->request, "ionice", 0)); /* threads and children inherit it */
    bool ok = make_header(&writing, error) && connect_disks(&writing, error)
              && (command != NULL              ? write_to_command(&writing, command, error)
                  : restic_steps_apply(helper) ? write_to_repository(&writing, error)
                                               : write_to_target(&writing, error));
    vma_header_free(writing.header);
    return ok;
}
