#include "replication/run_priv.h"
#include "replication/verify_record.h"
#include "storage/volume.h"

/* The part of a run that repairs what a verification has found. Each is an operation while
 * they change the record's differences. */

enum { PIECE_BYTES = 2 * 1024 * 1024 };

bool
run_repair_begin(Run *run, GError **error)
{
    run->verification = verify_record_read(run->run->cfs, run->job, error);
    return run->verification != NULL;
}

const DamagedVolume *
run_damage(const Run *run, guint n)
{
    return run->verification != NULL ? verification_find(run->verification, run->volumes->pdata[n])
                                     : NULL;
}

static bool
send_range(Run *run, guint n, ReplicationImage *image, ByteRange range, GError **error)
{
    uint64_t end = MIN(range.offset + range.length, replication_image_size(image));
    g_autofree uint8_t *piece = g_malloc(PIECE_BYTES);

    for (uint64_t offset = range.offset; offset < end; offset += PIECE_BYTES) {
        size_t length = MIN(end - offset, PIECE_BYTES);

        if (!replication_image_read(image, piece, length, offset, error)) {
            return false;
        }
        bool zero = piece[0] == 0 && memcmp(piece, piece + 1, length - 1) == 0;
        if (!replication_send(run->stream, zero ? REPLICATION_ZERO : REPLICATION_DATA, n, offset,
                              length, zero ? NULL : piece, error)) {
            return false;
        }
        run->figures.changed_bytes += length;
    }
    return true;
}

bool
run_repair_blocks(Run *run, ReplicationCapture *capture, guint n, ReplicationImage *image,
                  GError **error)
{
    const DamagedVolume *damage = run_damage(run, n);
    ReplicationMethod method;

    if (damage == NULL || damage->ranges->len == 0
        || (run->run->files != NULL && g_hash_table_contains(run->run->files, damage->volid))) {
        return true;
    }
    run_sayf(run, "repairing the replica of '%s'", damage->volid);
    image = image != NULL ? image : replication_capture_open(capture, n, false, &method, error);
    for (guint i = 0; image != NULL && i < damage->ranges->len; i++) {
        if (!send_range(run, n, image, g_array_index(damage->ranges, ByteRange, i), error)) {
            return false;
        }
    }
    return image != NULL;
}

static void
record_repair(Verification *record, gpointer data)
{
    const Run *run = data;

    for (guint i = record->damaged->len; i-- > 0;) {
        DamagedVolume *volume = record->damaged->pdata[i];
        bool keeps_snapshots =
            g_ptr_array_find_with_equal_func(run->volumes, volume->volid, g_str_equal, NULL)
            && storage_streams(run->set, volume->volid, NULL)
            && (run->chains == NULL || !g_hash_table_contains(run->chains, volume->volid));

        if (keeps_snapshots) {
            g_array_set_size(volume->ranges, 0);
        } else {
            g_ptr_array_remove_index(record->damaged, i);
        }
    }
}

void
run_repair_end(Run *run)
{
    g_autoptr(GError) error = NULL;
    bool repaired = verification_needs_repair(run->verification);
    guint before = run->verification->damaged->len;

    record_repair(run->verification, run);
    if ((repaired || run->verification->damaged->len != before)
        && !verify_record_update(run->run->cfs, run->job, record_repair, run, &error)) {
        run_sayf(run, "WARN: cannot record the repair, so the next run repeats it: %s",
                 error->message);
    }
}
