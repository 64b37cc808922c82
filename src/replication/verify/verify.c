#include "replication/verify/verify.h"
#include <string.h>
#include <unistd.h>
#include "guest/qemu/process.h"
#include "replication/state/call.h"
#include "replication/state/report.h"
#include "replication/state/sync_record.h"
#include "replication/source/target_watch.h"
#include "replication/verify/verify_pass.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"

enum {
    LOCK_MS = 2000,
    DISKS_WAIT_MS = 6 * 3600 * 1000, /* for a run, which may be sending a whole disk */
    YIELD_MS = 30000,
    POLL_MS = 50,
    TRIES = 5, /* of one pass */
    RETRY_MS = 1000,
    PROGRESS_MS = 30000,
};

typedef struct {
    const ReplicationRun *request;
    char *volid; /* being compared; volumes go in the order of their IDs */
    uint64_t offset;
    bool volume_done, done;
    const VerifyResult *result; /* of the pass that is being recorded */
    Verification *found;        /* only its source_damaged is used */
    char *suspect; /* VerifyResult.first of an uncertain pass that a run has followed */
    uint64_t compared_bytes, rewritten_bytes, differing_bytes;
    int64_t logged_ms;
} Verifier;

static char *
size_text(uint64_t bytes)
{
    g_autofree char *text = g_format_size_full(bytes, G_FORMAT_SIZE_IEC_UNITS);

    return g_str_to_ascii(text, "C");
}

/* ------------------------------------------------------------------ the record */

static void
record_error(Verification *record, gpointer message)
{
    g_free(record->error);
    record->error = g_strdup(message);
}

static void
record_completion(Verification *record, gpointer data)
{
    record->is_lost = false;
    record_error(record, NULL);
}

static void
record_start(Verification *record, gpointer data)
{
    record->started_s = q_clock_wall_s();
    record->differing_bytes = 0;
    record_error(record, (char *)"the verification was interrupted");
}

static void
record_blocks(Verification *record, gpointer data)
{
    const Verifier *verifier = data;
    GArray *blocks = verifier->result->blocks;

    for (guint i = 0; i < blocks->len; i++) {
        verification_add(
            record, verifier->volid,
            (ByteRange){ g_array_index(blocks, uint64_t, i), REPLICATION_BLOCK_BYTES });
    }
    guint unreadable = verify_result_count_unreadable(verifier->result);
    record->differing_bytes = verifier->differing_bytes;
    record->disputed = record->disputed || unreadable < blocks->len;
    record->replica_unreadable = record->replica_unreadable || unreadable > 0;
    record->forced = false; /* that consent was for the earlier differences */
}

static void
record_source_blocks(Verification *record, gpointer data)
{
    const Verifier *verifier = data;
    GArray *blocks = verifier->result->source_unreadable;

    for (guint i = 0; i < blocks->len; i++) {
        verification_add_source_damage(
            record, verifier->volid,
            (ByteRange){ g_array_index(blocks, uint64_t, i), REPLICATION_BLOCK_BYTES });
    }
}

static void
record_source_result(Verification *record, gpointer data)
{
    verification_set_source_damage(record, ((const Verifier *)data)->found);
}

/* The source's damage concerns every job of the VM: any of their replicas may be the intact one,
 * and the job that reverses has to repair this node's disks. */
static bool
update_all_jobs(Verifier *verifier, VerifyEdit edit, GError **error)
{
    CfsClient *cfs = verifier->request->cfs;
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        ReplicationJob job = *(const ReplicationJob *)jobs->pdata[i];

        job.source = (char *)cfs_client_node(cfs);
        if (job.vmid == verifier->request->job->vmid
            && !verify_record_update(cfs, &job, edit, verifier, error)) {
            return false;
        }
    }
    return jobs != NULL;
}

/* Only a complete verification shows that earlier damage has been overwritten. */
static bool
record_end(Verifier *verifier, GError **error)
{
    const ReplicationRun *request = verifier->request;
    g_autoptr(Verification) record = verify_record_read(request->cfs, request->job, error);

    return record != NULL
           && (!verification_source_is_damaged(record)
               || update_all_jobs(verifier, record_source_result, error))
           && verify_record_update(request->cfs, request->job, record_completion, NULL, error);
}

/* ------------------------------------------------------------------ one pass */

/* Reduces the volumes of @run to the one that is next. Returns: false if none is left */
static bool
select_volume(Verifier *verifier, Run *run)
{
    GPtrArray *lists[] = { run->volumes, run->paths, run->formats };

    for (guint n = 0; n < run->volumes->len; n++) {
        int order = g_strcmp0(run->volumes->pdata[n], verifier->volid);

        if (order < 0 || (order == 0 && verifier->volume_done)) {
            continue;
        }
        if (order > 0) {
            g_free(verifier->volid);
            verifier->volid = g_strdup(run->volumes->pdata[n]);
            verifier->offset = 0;
            verifier->volume_done = false;
        }
        for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
            g_ptr_array_remove_range(lists[i], 0, n);
            g_ptr_array_set_size(lists[i], 1);
        }
        return true;
    }
    return false;
}

/* At once, so that a verification that is killed later has not found them in vain. */
static bool
report_differences(Verifier *verifier, Run *run, const VerifyResult *result, GError **error)
{
    uint64_t bytes = result->blocks->len * (uint64_t)REPLICATION_BLOCK_BYTES;
    g_autofree char *size = size_text(bytes);
    g_autofree char *line =
        g_strdup_printf("%s: %s differ, first in the block at byte %" G_GUINT64_FORMAT,
                        verifier->volid, size, g_array_index(result->blocks, uint64_t, 0));
    Verifier next = *verifier;

    next.result = result;
    next.differing_bytes += bytes;
    run_say(line, run);
    if (!verify_record_update(run->run->cfs, run->job, record_blocks, &next, error)) {
        return false;
    }
    if (verifier->differing_bytes == 0) {
        replication_report_verification(run->job, true, line);
    }
    verifier->differing_bytes = next.differing_bytes;
    return true;
}

static bool
report_source_damage(Verifier *verifier, Run *run, const VerifyResult *result, GError **error)
{
    const GArray *blocks = result->source_unreadable;
    g_autofree char *size = size_text(blocks->len * (uint64_t)REPLICATION_BLOCK_BYTES);
    bool is_first = !verification_source_is_damaged(verifier->found);
    Verifier next = *verifier;

    next.result = result;
    run_sayf(run,
             "%s: %s of the source cannot be read, first in the block at byte %" G_GUINT64_FORMAT,
             verifier->volid, size, g_array_index(blocks, uint64_t, 0));
    if (!update_all_jobs(&next, record_source_blocks, error)) {
        return false;
    }
    record_source_blocks(verifier->found, &next);
    if (is_first) {
        g_autofree char *remedy = verification_remedy(verifier->found, run->job);

        replication_report_damage(run->job, "the VM's disk is damaged", remedy);
    }
    return true;
}

static void
advance(Verifier *verifier, Run *run, const VerifyResult *result)
{
    verifier->compared_bytes += result->end_offset - verifier->offset;
    verifier->rewritten_bytes += result->rewritten_bytes;
    verifier->offset = result->end_offset;
    verifier->volume_done = result->end_offset >= result->size_bytes;
    g_clear_pointer(&verifier->suspect, g_free);
    if (verifier->volume_done || q_clock_mono_ms() - verifier->logged_ms >= PROGRESS_MS) {
        g_autofree char *done = size_text(result->end_offset), *all = size_text(result->size_bytes);

        run_sayf(run, "%s: compared %s of %s", verifier->volid, done, all);
        verifier->logged_ms = q_clock_mono_ms();
    }
}

/* Every other operation on the disks comes first. */
static Operation *
lock_disks(CfsClient *cfs, uint32_t vmid, GError **error)
{
    GuestCall call = replication_call(cfs, vmid);
    int64_t end_ms = q_clock_mono_ms() + YIELD_MS;

    while (operation_is_awaited(vmid) && q_clock_mono_ms() < end_ms) {
        g_usleep((gulong)POLL_MS * 1000);
    }
    return operation_begin_within(&call, OPERATION_VERIFY, DISKS_WAIT_MS, error);
}

/* A synchronous job has no next run until it has left sync. */
static void
request_repair(Run *run)
{
    g_autoptr(GError) error = NULL;

    q_file_unlock(guest_sync_suspend(run->job->vmid, "a repair of the replica", &error));
    if (error != NULL || !replication_request_now(run->job->id, &error)) {
        run_sayf(run, "WARN: cannot start the repair: %s", error->message);
    }
}

static bool
read_vm(Run *run, GError **error)
{
    replication_read_state(run->job->id, &run->state);
    run->file = replication_check_here(run->run->cfs, run->job, error)
                    ? guest_file_read(run->run->cfs, NULL, run->job->vmid, error)
                    : NULL;
    return run->file != NULL && run_find_volumes(run, error);
}

/* A block that is the same on the source before and after a run, and still differs, is damaged. */
static bool
make_sync_point(Verifier *verifier, Run *run, const VerifyResult *result, GError **error)
{
    ReplicationRun quiet = *run->run;

    quiet.say = NULL;
    quiet.cancel = NULL;
    run_sayf(run, "%s: its changes since the last run are not known; running the job first",
             verifier->volid);
    if (!replication_run(&quiet, error)) {
        return false;
    }
    g_free(verifier->suspect);
    verifier->suspect = g_strdup(result->first);
    return q_set_error(error, Q_ERROR_CONFLICT, "'%s' keeps changing", verifier->volid);
}

/* A resynchronization can take hours. */
static bool
wait_for_sync(const ReplicationRun *request, GError **error)
{
    g_autoptr(SyncRecord) record = sync_job_status(request->cfs, request->job);
    Run run = { .run = request, .job = request->job };

    if (record->in_sync) {
        return true;
    }
    run_sayf(&run, "waiting until job '%s' is in sync", request->job->id);
    return sync_job_wait(request->cfs, request->job, error);
}

static bool
try_pass(Verifier *verifier, const ReplicationRun *request, GError **error)
{
    const ReplicationJob *job = request->job;
    g_autoptr(Operation) lock = !job->sync || wait_for_sync(request, error)
                                    ? lock_disks(request->cfs, job->vmid, error)
                                    : NULL;
    g_auto(Run) run = { .run = request, .job = job };
    g_auto(VerifyResult) result = { 0 };

    if (lock == NULL || !read_vm(&run, error)) {
        return false;
    }
    verifier->done = !select_volume(verifier, &run);
    if (verifier->done || !verify_pass(&run, verifier->offset, &result, error)) {
        return verifier->done;
    }
    if (result.source_unreadable->len > 0
        && !report_source_damage(verifier, &run, &result, error)) {
        return false;
    }
    bool differs = result.blocks->len > 0;
    if (differs && result.uncertain && g_strcmp0(result.first, verifier->suspect) != 0) {
        g_clear_pointer(&lock, operation_end);
        return make_sync_point(verifier, &run, &result, error);
    }
    if (differs && !report_differences(verifier, &run, &result, error)) {
        return false;
    }
    g_clear_pointer(&lock, operation_end);
    if (differs && job->sync) {
        request_repair(&run);
    }
    advance(verifier, &run, &result);
    return true;
}

/* ------------------------------------------------------------------ all passes */

/* The job is read again, so that a new rate applies to a long verification. */
static bool
try_with_current_job(Verifier *verifier, GCancellable *cancel, GError **error)
{
    ReplicationRun request = *verifier->request;
    g_autoptr(GPtrArray) jobs = replication_read_jobs(request.cfs, error);

    if (jobs == NULL) {
        return false;
    }
    const ReplicationJob *job = replication_jobs_find(jobs, request.job->id);
    if (job == NULL || job->disabled || job->remove_job != NULL
        || strcmp(job->target, request.job->target) != 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "the job was removed, disabled or reversed");
    }
    request.job = job;
    request.cancel = cancel;
    return try_pass(verifier, &request, error);
}

static bool
run_passes(Verifier *verifier, GError **error)
{
    const char *target = verifier->request->job->target;
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    g_autoptr(TargetWatch) watch = target_watch_new(target, 0, cancel);

    for (int failures = 0; !verifier->done;) {
        g_autoptr(GError) cause = NULL;

        g_cancellable_push_current(cancel);
        failures = try_with_current_job(verifier, cancel, &cause) ? 0 : failures + 1;
        g_cancellable_pop_current(cancel);
        if (failures == 0) {
            continue;
        }
        if (g_cancellable_is_cancelled(cancel)) {
            return q_set_error(error, Q_ERROR_UNREACHABLE, "node '%s' is offline", target);
        }
        if (failures == TRIES || g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            return q_propagate_error(error, &cause);
        }
        g_usleep((gulong)RETRY_MS * 1000);
    }
    return true;
}

static bool
conclude(const Verifier *verifier, GError **error)
{
    const ReplicationJob *job = verifier->request->job;
    Run run = { .run = verifier->request, .job = job };
    g_autofree char *compared = size_text(verifier->compared_bytes);
    g_autofree char *rewritten = size_text(verifier->rewritten_bytes);
    g_autofree char *differing = size_text(verifier->differing_bytes);

    if (verifier->rewritten_bytes > 0) {
        run_sayf(&run, "skipped %s that the VM has written since the sync point", rewritten);
    }
    if (verifier->differing_bytes == 0 && verification_source_is_damaged(verifier->found)) {
        g_autofree char *remedy = verification_remedy(verifier->found, job);

        return q_set_error(error, Q_ERROR_IO, "%s", remedy);
    }
    if (verifier->differing_bytes > 0) {
        return q_set_error(error, Q_ERROR_IO,
                           "the replica on node '%s' differs from its source in %s of %s; the next "
                           "run repairs it",
                           job->target, differing, compared);
    }
    run_sayf(&run, "the replica on node '%s' matches its source", job->target);
    return true;
}

bool
verify_job(const ReplicationRun *run, GError **error)
{
    const ReplicationJob *job = run->job;
    g_autoptr(QFileLock) lock = verify_lock(job->vmid, LOCK_MS, error);
    g_autofree char *marker = verify_marker_path(job->vmid);
    g_autoptr(GError) cause = NULL;
    g_autoptr(Verification) found = verification_parse(NULL, job->target);
    Verifier verifier = { .request = run, .found = found, .logged_ms = q_clock_mono_ms() };

    found->source = g_strdup(cfs_client_node(run->cfs));
    if (lock != NULL && verify_record_awaits_run(run->cfs, job)) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "cannot verify job '%s': VM %u uses a replica that failed its "
                           "verification; run the job first",
                           job->id, job->vmid);
    }
    if (lock == NULL || !q_file_write_atomic(marker, job->id, strlen(job->id), 0600, error)
        || !verify_record_update(run->cfs, job, record_start, NULL, error)) {
        return false;
    }
    bool complete = verify_metadata(run, 0, &cause) && run_passes(&verifier, &cause);
    g_free(verifier.volid);
    g_free(verifier.suspect);
    if (!complete) {
        q_prefix_error(&cause, "cannot verify job '%s': ", job->id);
        /* If this fails, the record says that it was interrupted. */
        if (replication_check_here(run->cfs, job, NULL)) {
            Q_BEST_EFFORT(verify_record_update(run->cfs, job, record_error, cause->message, NULL));
        }
        replication_report_verification(job, false, cause->message);
        return q_propagate_error(error, &cause);
    }
    unlink(marker);
    return record_end(&verifier, error) && conclude(&verifier, error);
}

static void
clean_up_vm(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *marker = verify_marker_path(vmid);
    GuestCall call = replication_call(cfs, vmid);
    g_autoptr(Operation) disks = operation_begin_within(&call, OPERATION_VERIFY, 0, NULL);
    g_autoptr(GuestFile) file = disks != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set != NULL) {
        verify_pass_clean_up(set, file);
    }
    if (set != NULL || !guest_running(vmid)) {
        unlink(marker);
    }
}

bool
verify_clean_up(CfsClient *cfs)
{
    g_autoptr(GArray) vmids = q_dir_numbers(VERIFY_RUN_DIR, VERIFY_MARKER);
    bool running = false;

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(QFileLock) lock = verify_lock(vmid, 0, NULL);

        running = running || lock == NULL;
        if (lock != NULL) {
            clean_up_vm(cfs, vmid);
        }
    }
    return running;
}

static void
record_request(Verification *record, gpointer force)
{
    record->forced = verification_needs_repair(record) && (record->forced || *(bool *)force);
    g_clear_pointer(&record->waits, g_free);
}

bool
verify_request_repair(CfsClient *cfs, const ReplicationJob *job, bool force, GError **error)
{
    g_autoptr(Verification) record = verify_record_read(cfs, job, error);

    if (record != NULL && !verification_needs_repair(record)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "no verification has found a difference that job '%s' has to repair",
                           job->id);
    }
    return record != NULL && verify_record_update(cfs, job, record_request, &force, error)
           && replication_request_now(job->id, error);
}
