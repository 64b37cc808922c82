#include "base/ranges.h"
#include "replication/source/run_priv.h"
#include "replication/state/report.h"
#include "replication/state/verify_record.h"
#include "storage/volume/volume.h"

/* The part of a run that repairs what a verification has found. Each is an operation while
 * they change the record's differences. */

enum { PIECE_BYTES = 2 * 1024 * 1024 };

/* ------------------------------------------------------------------ whether it repairs */

static bool
may_repair(const Run *run)
{
    return run->run->mode != REPLICATION_MODE_SESSION && run->phase == RUN_PHASE_GENERATION;
}

bool
run_repair_offer(Run *run, JsonObject *request, GError **error)
{
    verification_free(run->verification);
    run->verification = verify_record_read(run->run->cfs, run->job, error);
    if (run->verification == NULL) {
        return false;
    }
    RepairStep step = verification_repair_step(run->verification);
    /* The snapshots of a damaged source cannot be sent again in full. */
    bool can_resend = step != REPAIR_NONE || !verification_source_is_damaged(run->verification);
    run->repairs = may_repair(run) && step != REPAIR_WAIT && can_resend;
    g_autofree char *name = run->repairs && step == REPAIR_KEEP_FIRST
                                ? verification_repair_name(run->verification, run->job->id)
                                : g_strdup("");
    json_object_set_string_member(request, "keep-for-repair", name);
    return true;
}

static void
record_wait(Verification *record, gpointer why)
{
    if (!record->forced) { /* else the consent has come meanwhile, and the next run repairs */
        g_free(record->waits);
        record->waits = g_strdup(why);
    }
}

static bool
begin_wait(Run *run, const char *why, GError **error)
{
    bool is_new = run->verification->waits == NULL;

    run->repairs = false;
    record_wait(run->verification, (char *)why);
    g_autofree char *remedy = verification_remedy(run->verification, run->job);
    if (is_new) {
        if (!verify_record_update(run->run->cfs, run->job, record_wait, (char *)why, error)) {
            return false;
        }
        replication_report_damage(run->job, "the repair of the replica waits", remedy);
    }
    if (run_migrates(run)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "%s", remedy);
    }
    run_sayf(run, "WARN: %s", remedy);
    for (guint n = 0; n < run->volumes->len; n++) {
        bool streams = storage_streams(run->set, run->volumes->pdata[n], NULL);

        if (streams && verification_find(run->verification, run->volumes->pdata[n]) != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT, "%s", remedy);
        }
    }
    return true;
}

bool
run_repair_agree(Run *run, GError **error)
{
    JsonObject *response = q_json_object(run->begun, "repair");
    const char *kept = response != NULL ? q_json_string(response, "kept", NULL) : NULL;
    const char *why = response != NULL ? q_json_string(response, "waits", NULL) : NULL;

    if (kept != NULL) {
        run_sayf(run, "node '%s' keeps the replica from before the repair as %s", run->job->target,
                 kept);
    }
    RepairStep step = may_repair(run) ? verification_repair_step(run->verification) : REPAIR_NONE;
    if (step == REPAIR_WAIT) {
        why = verification_source_is_damaged(run->verification)
                  ? "the source has unreadable blocks"
                  : "it has unreadable blocks too, so no copy of it can be kept";
    }
    return why == NULL || begin_wait(run, why, error);
}

bool
run_repair_check_method(const Run *run, guint n, ReplicationMethod method, GError **error)
{
    const Verification *record = run->verification;
    const DamagedVolume *damage =
        record != NULL && !run->repairs && verification_protects_replica(record)
            ? verification_find(record, run->volumes->pdata[n])
            : NULL;

    if (damage == NULL || damage->ranges->len == 0 || method != REPLICATION_COMPARE) {
        return true;
    }
    g_autofree char *remedy = verification_remedy(record, run->job);
    return q_set_error(error, Q_ERROR_CONFLICT, "%s", remedy != NULL ? remedy : VERIFY_DIFFERS);
}

/* ------------------------------------------------------------------ the repair */

const DamagedVolume *
run_damage(const Run *run, guint n)
{
    return run->repairs ? verification_find(run->verification, run->volumes->pdata[n]) : NULL;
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

/* Merged ranges can span terabytes of intact blocks. */
static bool
send_differences(Run *run, guint n, ReplicationImage *image, const GArray *ranges, GError **error)
{
    g_autoptr(GArray) only = q_ranges_new();

    for (guint i = 0; i < ranges->len; i++) {
        ByteRange range = g_array_index(ranges, ByteRange, i);

        q_ranges_add(only, range.offset, range.offset + range.length);
    }
    q_ranges_coarsen(only, REPLICATION_BLOCK_BYTES, VERIFICATION_RANGES_MAX);
    return replication_transfer(run->stream, n, image, REPLICATION_COMPARE, only, &run->figures,
                                error);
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
    if (image != NULL && damage->ranges->len >= VERIFICATION_RANGES_MAX) {
        return send_differences(run, n, image, damage->ranges, error);
    }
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
    verification_end_repair(record);
}

void
run_repair_end(Run *run)
{
    g_autoptr(GError) error = NULL;
    bool repaired = verification_needs_repair(run->verification);
    guint before = run->verification->damaged->len;

    if (!run->repairs) {
        return;
    }
    record_repair(run->verification, run);
    if ((repaired || run->verification->damaged->len != before)
        && !verify_record_update(run->run->cfs, run->job, record_repair, run, &error)) {
        run_sayf(run, "WARN: cannot record the repair, so the next run repeats it: %s",
                 error->message);
    }
}
