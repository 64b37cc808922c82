#include "replication/verify/verify_pass.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/branches.h"
#include "guest/config/history.h"
#include "guest/qemu/process.h"
#include "guest/config/sync.h"
#include "replication/wire/holes.h"
#include "replication/sync/sync_mirror.h"
#include "replication/verify/verify.h"
#include "storage/files/open_volume.h"
#include "sys/clock.h"

#define BITMAP_JOB "verify"
#define BITMAP_START "start"

enum {
    BLOCK = REPLICATION_BLOCK_BYTES,
    HASH = REPLICATION_HASH_BYTES,
    READ_BLOCKS = 256,      /* with data, in one window */
    WINDOWS_PER_S = 8,      /* under a rate limit */
    MISMATCHES_MAX = 65536, /* a pass ends early with so many */
    PASS_MS = 60000,
    PAUSE_FACTOR = 3,        /* at low priority: the pause after a window, by that window's time */
    PAUSE_MAX_MS = 1000,     /* operations on the VM wait for its end */
    SESSION_CHECK_MS = 3000, /* a session notices a change of the TPM state within this time */
};

typedef struct {
    Run *run;
    VerifyResult *result;
    GuestProcess qemu;
    uint64_t sync_version; /* of the record that says that the replica is in sync */
    int64_t started_ms;
    uint64_t read_bytes;
    Holes holes;
} Pass;

void
verify_result_clear(VerifyResult *result)
{
    g_clear_pointer(&result->blocks, g_array_unref);
    g_clear_pointer(&result->replica_unreadable, g_array_unref);
    g_clear_pointer(&result->source_unreadable, g_array_unref);
    g_clear_pointer(&result->first, g_free);
}

guint
verify_result_count_unreadable(const VerifyResult *result)
{
    const GArray *unreadable = result->replica_unreadable;
    guint count = 0;

    for (guint i = 0, k = 0; i < result->blocks->len; i++) {
        uint64_t offset = g_array_index(result->blocks, uint64_t, i);

        while (k < unreadable->len && g_array_index(unreadable, uint64_t, k) < offset) {
            k++;
        }
        count += k < unreadable->len && g_array_index(unreadable, uint64_t, k) == offset;
    }
    return count;
}

void
verify_pass_clean_up(StorageSet *set, const GuestFile *file)
{
    replication_capture_forget(file->vmid, set, guest_config_main(file->config), BITMAP_JOB);
}

/* ------------------------------------------------------------------ what must not change */

static bool
check_same_process(const Pass *pass, GError **error)
{
    GuestProcess now;

    guest_process(pass->run->job->vmid, &now);
    return now.pid == pass->qemu.pid
           || q_set_error(error, Q_ERROR_CONFLICT, "the VM was started or stopped");
}

/* A session commits the end of its record before it completes a write without the target (Y3). */
static bool
check_sync(Pass *pass, GError **error)
{
    const ReplicationJob *job = pass->run->job;
    uint64_t before = pass->sync_version;
    g_autoptr(SyncRecord) record =
        guest_sync_read(pass->run->run->cfs, job->vmid, &pass->sync_version, error);

    if (record == NULL) {
        return false;
    }
    bool in_sync = record->in_sync && g_strcmp0(record->job, job->id) == 0;
    return !job->sync || (in_sync && (before == 0 || before == pass->sync_version))
           || q_set_error(error, Q_ERROR_CONFLICT, "the replica has left sync");
}

/* A write sets its bit, and reaches a mirror, only by the time that it completes. */
static bool
drain(const Pass *pass, GError **error)
{
    if (pass->qemu.pid == 0) {
        return true;
    }
    g_autoptr(Qmp) qmp = qmp_connect(pass->run->job->vmid, QMP_CONNECT_MS, error);
    return qmp != NULL && sync_mirror_drain(qmp, error);
}

/* ------------------------------------------------------------------ reading either side */

void
verify_drop_cache(const char *path)
{
    int fd = storage_open_volume(path, O_RDONLY, NULL);

    if (fd >= 0) {
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        close(fd);
    }
}

bool
verify_hash_blocks(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *hashes,
                   GError **error)
{
    replication_image_expect_errors(image);
    if (replication_hash_blocks(image, offset, count, hashes, NULL)) {
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        g_autoptr(GError) cause = NULL;

        replication_image_expect_errors(image);
        if (replication_hash_blocks(image, offset + i * (uint64_t)BLOCK, 1, hashes + i * HASH,
                                    &cause)) {
            continue;
        }
        if (!replication_image_was_unreadable(image)) {
            return q_propagate_error(error, &cause);
        }
        memset(hashes + i * HASH, VERIFY_UNREADABLE, HASH);
    }
    return true;
}

static bool
is_unreadable(const uint8_t *hash)
{
    return hash[0] == VERIFY_UNREADABLE && memcmp(hash, hash + 1, HASH - 1) == 0;
}

/* ------------------------------------------------------------------ comparing */

static bool
send_begin(Run *run, JsonObject *request, GError **error)
{
    g_autofree char *path = g_strconcat(VERIFY_STREAM, run->job->id, NULL);
    g_autoptr(GError) cause = NULL;
    GIOStream *stream =
        run->run->open(run->job->target, run->run->network, path, run->run->data, error);

    if (stream == NULL) {
        return false;
    }
    run->stream = replication_stream_of(stream);
    replication_stream_cancel_by(run->stream, run->run->cancel);
    if (replication_send_json(run->stream, REPLICATION_BEGIN, request, &cause)) {
        run->begun = replication_answer_json(run->stream, &cause);
    }
    return cause == NULL
           || q_wrap_error(error, cause, (QError)cause->code, "node '%s': %s", run->job->target,
                           cause->message);
}

static bool
open_replica(Run *run, GError **error)
{
    g_autoptr(JsonObject) request = q_json_with_string("volid", run->volumes->pdata[0]);

    return send_begin(run, request, error);
}

bool
verify_metadata(const ReplicationRun *request, int limit_ms, GError **error)
{
    g_auto(Run) run = { .run = request, .job = request->job };
    g_autoptr(JsonObject) begin = json_object_new();

    json_object_set_boolean_member(begin, "metadata", TRUE);
    json_object_set_int_member(begin, "limit_ms", limit_ms);
    const char *damage =
        send_begin(&run, begin, NULL) ? q_json_string(run.begun, "damage", NULL) : NULL;
    return damage == NULL || q_set_error(error, Q_ERROR_IO, "%s", damage);
}

/* Holes cost nothing, so a window is measured in blocks with data. Returns: 0 on failure */
static size_t
plan_window(const Pass *pass, ReplicationImage *image, uint8_t *flags, GError **error)
{
    uint64_t offset = pass->result->end_offset;
    size_t most =
        MIN((pass->result->size_bytes - offset + BLOCK - 1) / BLOCK, VERIFY_WINDOW_BLOCKS);
    double paced = pass->run->job->rate_mb_s * 1e6 / BLOCK / WINDOWS_PER_S;
    size_t budget = paced > 0 ? (size_t)CLAMP(paced, 1, READ_BLOCKS) : READ_BLOCKS, count = 0;

    if (!replication_image_map(image, offset, most, flags, error)) {
        return 0;
    }
    while (count < most && budget > 0) {
        budget -= (flags[count++] & REPLICATION_HAS_DATA) != 0;
    }
    return holes_trim(flags, count);
}

static void
add_mismatch(VerifyResult *result, uint64_t offset, const uint8_t *hash)
{
    if (result->first == NULL) {
        g_autofree char *content = g_base64_encode(hash, HASH);

        result->first = g_strdup_printf("%" G_GUINT64_FORMAT " %s", offset, content);
    }
    g_array_append_val(result->blocks, offset);
}

static bool
compare_window(Pass *pass, ReplicationImage *image, GError **error)
{
    VerifyResult *result = pass->result;
    ReplicationStream *stream = pass->run->stream;
    uint8_t flags[VERIFY_WINDOW_BLOCKS], ours[VERIFY_WINDOW_BLOCKS * HASH];
    size_t count = plan_window(pass, image, flags, error);
    uint64_t replica_bytes = (uint64_t)q_json_int(pass->run->begun, "size", 0);

    if (count == 0
        || !replication_send(stream, REPLICATION_HASH, 0, result->end_offset, count, NULL, error)
        || !verify_hash_blocks(image, result->end_offset, count, ours, error)) {
        return false;
    }
    g_autoptr(GBytes) response = replication_answer(stream, REPLICATION_HASHES, error);
    if (response == NULL) {
        return false;
    }
    if (g_bytes_get_size(response) != count * HASH) {
        return q_set_error(error, Q_ERROR_INTERNAL, "the other node compared a different range");
    }
    const uint8_t *theirs = g_bytes_get_data(response, NULL);
    for (size_t i = 0; i < count; i++) {
        uint64_t offset = result->end_offset;

        result->end_offset = MIN(offset + BLOCK, result->size_bytes);
        pass->read_bytes += (flags[i] & REPLICATION_HAS_DATA) != 0 ? BLOCK : 0;
        if (is_unreadable(ours + i * HASH)) {
            g_array_append_val(result->source_unreadable, offset);
        }
        if (is_unreadable(theirs + i * HASH)) {
            g_array_append_val(result->replica_unreadable, offset);
            add_mismatch(result, offset, ours + i * HASH);
        } else if (!is_unreadable(ours + i * HASH)
                   && (result->end_offset > replica_bytes
                       || memcmp(ours + i * HASH, theirs + i * HASH, HASH) != 0)) {
            add_mismatch(result, offset, ours + i * HASH);
        }
    }
    return true;
}

/* An I/O priority would reach neither QEMU's reads nor ZFS. Pauses that grow with the time of a
 * window give way when the disks of either node are busy. */
static void
keep_rate(const Pass *pass, int64_t window_ms)
{
    double rate_mb_s = pass->run->job->rate_mb_s;
    int64_t due_ms = rate_mb_s > 0 ? (int64_t)((double)pass->read_bytes / rate_mb_s / 1000) : 0;
    int64_t early_ms = pass->started_ms + due_ms - q_clock_mono_ms();

    if (pass->run->run->is_low_priority) {
        early_ms = MAX(early_ms, MIN(window_ms * PAUSE_FACTOR, PAUSE_MAX_MS));
    }
    if (early_ms > 0) {
        g_usleep((gulong)early_ms * 1000);
    }
}

static bool
may_continue(const Pass *pass)
{
    return pass->result->blocks->len + pass->result->source_unreadable->len < MISMATCHES_MAX
           && q_clock_mono_ms() - pass->started_ms < PASS_MS
           && !operation_is_awaited(pass->run->job->vmid);
}

static bool
compare(Pass *pass, ReplicationCapture *capture, GError **error)
{
    Run *run = pass->run;
    g_autoptr(JsonObject) request = json_object_new();
    ReplicationMethod method;
    ReplicationImage *image = (!run->job->sync || drain(pass, error)) && open_replica(run, error)
                                  ? replication_capture_open(capture, 0, false, &method, error)
                                  : NULL;

    if (image == NULL) {
        return false;
    }
    pass->result->size_bytes = replication_image_size(image);
    pass->holes = (Holes){ run->stream, 0, image };
    pass->started_ms = q_clock_mono_ms();
    for (bool more = true; more && pass->result->end_offset < pass->result->size_bytes;) {
        int64_t began_ms = q_clock_mono_ms();

        if (!check_same_process(pass, error)
            || !holes_skip(&pass->holes, &pass->result->end_offset, error)
            || (pass->result->end_offset < pass->result->size_bytes
                && !compare_window(pass, image, error))) {
            return false;
        }
        keep_rate(pass, q_clock_mono_ms() - began_ms);
        more = may_continue(pass);
    }
    return replication_send_json(run->stream, REPLICATION_FINISH, request, error)
           && run_is_finished(run, error)
           && (pass->result->blocks->len == 0 || replication_capture_check(capture, error));
}

/* ------------------------------------------------------------------ judging the mismatches */

static bool
drop_rewritten(VerifyResult *result, ReplicationImage *image, GError **error)
{
    uint8_t flags[VERIFY_WINDOW_BLOCKS];
    uint64_t start = 0, end = 0;
    guint kept = 0;

    for (guint i = 0; i < result->blocks->len; i++) {
        uint64_t offset = g_array_index(result->blocks, uint64_t, i);

        if (offset >= end) {
            start = offset;
            end = start + sizeof flags * BLOCK;
            if (!replication_image_map(image, start, sizeof flags, flags, error)) {
                return false;
            }
        }
        if ((flags[(offset - start) / BLOCK] & REPLICATION_CHANGED) != 0) {
            result->rewritten_bytes += BLOCK;
        } else {
            g_array_index(result->blocks, uint64_t, kept++) = offset;
        }
    }
    g_array_set_size(result->blocks, kept);
    return true;
}

/* @known: (out): whether there is a record of the writes since the sync point */
static bool
apply_bitmap(const Pass *pass, bool *known, GError **error)
{
    Run *run = pass->run;
    ReplicationAsk ask = run_capture_ask(run);
    ReplicationMethod method = REPLICATION_COMPARE;
    g_autoptr(GError) cause = NULL;

    ask.live = true;
    ask.job = run->job->sync ? BITMAP_JOB : run->job->id;
    ask.base = run->job->sync ? BITMAP_START : q_json_string(run->begun, "generation", NULL);
    ask.generation = "verify";
    ask.unchanged = g_strcmp0(ask.base, run->state.generation) == 0 ? run->state.unchanged : NULL;
    ReplicationCapture *capture = drain(pass, error) ? replication_capture(&ask, error) : NULL;
    if (capture == NULL) {
        return false;
    }
    ReplicationImage *image = replication_capture_open(capture, 0, true, &method, &cause);
    *known = method == REPLICATION_INCREMENT;
    if (image != NULL && *known) {
        drop_rewritten(pass->result, image, &cause);
    }
    replication_capture_end(capture, false);
    return cause == NULL || q_propagate_error(error, &cause);
}

/* The replica was made after the VM had stopped, and the VM has not been started since. That is
 * all that is known of a device, which has no modification time. */
static bool
is_final(const Pass *pass)
{
    const Run *run = pass->run;
    DataPosition position = data_position_parse(q_json_string(run->begun, "position", NULL));
    g_autoptr(DataHistory) history = guest_branches_read(run->run->cfs, run->job->vmid, NULL, NULL);

    return pass->qemu.pid == 0 && history != NULL && position.extent == DATA_FINAL
           && data_is_current(history, position)
           && !g_file_test(run->paths->pdata[0], G_FILE_TEST_IS_REGULAR);
}

static bool
judge(Pass *pass, GError **error)
{
    const Run *run = pass->run;
    bool known = false;

    if (!apply_bitmap(pass, &known, error)) {
        return false;
    }
    if (run->job->sync && !known && pass->qemu.pid != 0) {
        g_usleep((gulong)SESSION_CHECK_MS * 1000);
    }
    g_autoptr(DiskHistory) history = guest_history_read(run->run->cfs, run->job->vmid, error);
    if (history == NULL) {
        return false;
    }
    /* No bitmap shows a resize, a rollback or a new volume with the same name. */
    bool is_same_disk = disk_history_serial(history) == q_json_int(run->begun, "serial", 0);
    pass->result->uncertain =
        !run->job->sync && !q_json_bool(run->begun, "modified", false)
        && verify_result_count_unreadable(pass->result) < pass->result->blocks->len
        && !(is_same_disk && (known || is_final(pass)));
    return check_sync(pass, error) && check_same_process(pass, error);
}

bool
verify_pass(Run *run, uint64_t offset, VerifyResult *result, GError **error)
{
    Pass pass = { .run = run, .result = result };
    ReplicationAsk ask = run_capture_ask(run);

    result->blocks = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    result->replica_unreadable = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    result->source_unreadable = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    result->end_offset = offset;
    if (offset == 0) {
        verify_drop_cache(run->paths->pdata[0]);
    }
    ask.live = true;
    ask.job = BITMAP_JOB;
    ask.generation = BITMAP_START;
    guest_process(ask.vmid, &pass.qemu);
    ReplicationCapture *capture =
        check_sync(&pass, error) ? replication_capture(&ask, error) : NULL;
    if (capture == NULL) {
        return false;
    }
    bool done = compare(&pass, capture, error);
    replication_capture_end(capture, true); /* its bitmap stays */
    done = done && (result->blocks->len == 0 || judge(&pass, error));
    replication_capture_forget(ask.vmid, ask.set, ask.config, BITMAP_JOB);
    return done;
}
