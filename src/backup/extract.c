#include "backup/extract.h"
#include "backup/core/progress.h"
#include "backup/disk.h"
#include "storage/activation.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/stop.h"

enum { NAP_MS = 100 };

typedef struct {
    StorageUse *use;
    BackupDisk *disk;
    bool reads_zeros; /* where nothing is written */
} Destination;

typedef struct {
    const BackupExtract *options;
    Destination destinations[VMA_DEVICES_MAX + 1];
    BackupProgress progress;
    uint64_t done_bytes, stored_bytes;
} Extraction;

static void
extraction_clear(Extraction *extraction)
{
    for (size_t id = 0; id <= VMA_DEVICES_MAX; id++) {
        backup_disk_close(extraction->destinations[id].disk);
        storage_use_end(extraction->destinations[id].use);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Extraction, extraction_clear)

static bool
open_destination(Extraction *extraction, const VmaDevice *device, GError **error)
{
    StorageSet *set = extraction->options->set;
    const char *volume = extraction->options->volumes[device->id];
    Destination *to = &extraction->destinations[device->id];
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(set, volume, &format, NULL, NULL, error);

    to->use = path != NULL ? storage_use(set, volume, error) : NULL;
    to->disk =
        to->use != NULL ? backup_disk_open(storage_use_path(to->use), format, true, error) : NULL;
    to->reads_zeros = storage_can(set, volume, STORAGE_CAN_SPARSE, NULL);
    return to->disk != NULL
           && (backup_disk_size(to->disk) >= device->size_bytes
               || q_set_error(error, Q_ERROR_IO, "it is smaller than the disk in the archive"));
}

/* A volume that was rounded up must not show its VM what was stored there before. */
static bool
finish_destination(Extraction *extraction, const VmaDevice *device, GError **error)
{
    const Destination *to = &extraction->destinations[device->id];
    uint64_t rest = backup_disk_size(to->disk) - device->size_bytes;

    return (to->reads_zeros || rest == 0
            || backup_disk_write(to->disk, NULL, (size_t)rest, device->size_bytes, error))
           && backup_disk_flush(to->disk, error);
}

static bool
each_destination(Extraction *extraction, const VmaHeader *header,
                 bool (*step)(Extraction *, const VmaDevice *, GError **), GError **error)
{
    for (guint i = 0; i < header->devices->len; i++) {
        const VmaDevice *device = header->devices->pdata[i];
        const char *volume = extraction->options->volumes[device->id];

        if (volume != NULL && !step(extraction, device, error)) {
            return q_prefix_error(error, "volume '%s': ", volume);
        }
    }
    return true;
}

static void
print_progress(Extraction *extraction, uint64_t done_bytes)
{
    g_autofree char *line =
        backup_progress_line(&extraction->progress, done_bytes, q_clock_mono_ms());

    if (line != NULL) {
        g_autofree char *text = g_strconcat("progress ", line, NULL);

        extraction->options->say(text, extraction->options->data);
    }
}

static bool
keep_to_limit(const Extraction *extraction, GError **error)
{
    int64_t kib_s = extraction->options->kib_s;
    int64_t due_ms = kib_s > 0 ? (int64_t)(extraction->stored_bytes / 1024 * 1000) / kib_s : 0;

    for (int64_t ahead_ms;
         (ahead_ms = extraction->progress.started_ms + due_ms - q_clock_mono_ms()) > 0;) {
        if (q_stop_take()) {
            return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
        }
        g_usleep((gulong)MIN(ahead_ms, NAP_MS) * 1000);
    }
    return true;
}

static bool
store(gpointer data, const VmaDevice *device, uint64_t offset, const uint8_t *bytes, size_t length,
      GError **error)
{
    Extraction *extraction = data;
    const Destination *to = &extraction->destinations[device->id];

    if (to->disk != NULL && (bytes != NULL || !to->reads_zeros)
        && !backup_disk_write(to->disk, bytes, length, offset, error)) {
        return q_prefix_error(error, "volume '%s': ", extraction->options->volumes[device->id]);
    }
    extraction->done_bytes += length;
    extraction->stored_bytes += bytes != NULL ? length : 0;
    /* 100% is printed when the checksums have been checked. */
    print_progress(extraction, MIN(extraction->done_bytes, extraction->progress.total_bytes - 1));
    return keep_to_limit(extraction, error);
}

bool
backup_extract(BackupArchive *archive, const BackupExtract *extract, GError **error)
{
    const VmaHeader *header = backup_archive_header(archive);
    g_auto(Extraction) extraction = {
        .options = extract,
        .progress = { .total_bytes = vma_header_total_bytes(header),
                      .started_ms = q_clock_mono_ms() },
    };

    if (!each_destination(&extraction, header, open_destination, error)
        || !backup_archive_read(archive, store, &extraction, error)
        || !each_destination(&extraction, header, finish_destination, error)) {
        return false;
    }
    print_progress(&extraction, extraction.done_bytes);
    return true;
}
