#include "guest/disk/graph_cleanup.h"
#include "replication/source/run_priv.h"
#include "guest/config/history.h"
#include "guest/qemu/filter.h"
#include "guest/operation/operation.h"
#include "replication/state/call.h"
#include "replication/source/target_watch.h"
#include <errno.h>
#include <glib/gstdio.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/peer_stream.h"
#include "cluster/tunnel_bypass.h"
#include "guest/device/agent.h"
#include "guest/core/volumes.h"
#include "guest/fault/disk_faults.h"
#include "guest/power/lifecycle.h"
#include "replication/replica/claim.h"
#include "replication/core/plan.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "storage/activation.h"
#include "storage/core/volume_id.h"
#include "storage/volume/volume.h"
#include "storage/zfs/zfs_cache.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

enum {
    TELL_EACH_MS = 4000,
    STARTING_S = 60 /* so long a new QEMU may be too busy to answer */
};

/* ------------------------------------------------------------------ mode and phase */

Run
run_init(const ReplicationRun *request, RunPhase phase)
{
    g_assert(phase == RUN_PHASE_GENERATION || replication_mode_migrates(request->mode));
    g_assert((request->mode == REPLICATION_MODE_SESSION || phase == RUN_PHASE_MIRROR)
             == (request->session != NULL));
    return (Run){ .run = request,
                  .phase = phase,
                  .job = request->job,
                  .method = "unchanged",
                  .started_s = q_clock_wall_s(),
                  .started_ms = q_clock_mono_ms() };
}

bool
run_migrates(const Run *run)
{
    return replication_mode_migrates(run->run->mode);
}

bool
run_resyncs(const Run *run)
{
    return run->job->sync && run->phase == RUN_PHASE_GENERATION;
}

void
run_note_failure(Run *run, RunFailure failure)
{
    run->failure = MAX(run->failure, failure);
}

/* ------------------------------------------------------------------ log and state */

void
run_say(const char *line, gpointer data)
{
    Run *run = data;
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *time = g_date_time_format(now, "%Y-%m-%d %H:%M:%S");

    if (run->log != NULL) {
        fprintf(run->log, "%s %s: %s\n", time, run->job->id, line);
        fflush(run->log);
    }
    if (run->run->say != NULL) {
        run->run->say(line, run->run->data);
    }
}

void
run_sayf(Run *run, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    run_say(line, run);
}

static void
note_begin(ReplicationState *state, gpointer data)
{
    const Run *run = data;

    state->last_try_s = state->last_iteration_s = run->started_s;
    state->pid = getpid();
    state->pid_ticks = q_process_start_ticks(getpid());
    g_clear_pointer(&state->progress, g_free);
    state->reads_all = false;
}

typedef struct {
    const char *line;
    bool reads_all;
} Progress;

static void
note_progress(ReplicationState *state, gpointer data)
{
    const Progress *progress = data;

    g_free(state->progress);
    state->progress = g_strdup(progress->line);
    state->reads_all = progress->reads_all;
}

void
run_tell(const char *line, gpointer data)
{
    Run *run = data;

    if (!run_migrates(run)
        && q_clock_mono_ms() - MAX(run->told_ms, run->started_ms) >= TELL_EACH_MS) {
        replication_change_state(run->job->id, note_progress, &(Progress){ line, run->reads_all },
                                 NULL);
        run->told_ms = q_clock_mono_ms();
    }
}

static void
note_end(ReplicationState *state, gpointer data)
{
    const Run *run = data;

    state->pid = 0;
    state->fail_count = state->told = 0;
    g_clear_pointer(&state->error, g_free);
    state->last_sync_s = run->started_s;
    state->last_freeze_s = run->freeze != RUN_FREEZE_NONE ? run->started_s : state->last_freeze_s;
    state->duration_s = (double)(q_clock_mono_ms() - run->started_ms) / 1000;
    state->seq = run->seq;
    g_free(state->generation);
    state->generation = g_strdup(run->generation);
    state->changed_bytes = run->figures.changed_bytes;
    state->sent_bytes = replication_stream_sent(run->stream);
    state->frozen_ms = run->paused_ms;
    state->quiesced = run->freeze == RUN_FREEZE_DONE;
    g_free(state->method);
    state->method = g_strdup(run->method);
    g_free(state->unchanged);
    state->unchanged = g_strdup(run->marks);
}

static void
note_failure(ReplicationState *state, gpointer why)
{
    state->pid = 0;
    state->fail_count++;
    g_free(state->error);
    state->error = g_strdup(why);
}

/* Nothing is wrong with the job: it is due again, and nobody gets a mail. */
static void
note_disturbance(ReplicationState *state, gpointer why)
{
    state->pid = 0;
    state->last_try_s = 0;
    g_free(state->error);
    state->error = g_strdup(why);
}

/* ------------------------------------------------------------------ before anything is captured */

static bool
goes_as_file(const Run *run, const char *volid)
{
    return run->run->files != NULL && g_hash_table_contains(run->run->files, volid);
}

/* D3: a disk that still exists was not removed by a command, and its replica has to stay. */
static bool
check_none_dropped(const Run *run, GError **error)
{
    uint32_t vmid = run->job->vmid;
    g_autoptr(Replica) record = guest_running(vmid) ? NULL : own_record_read(vmid);
    g_autoptr(GPtrArray) named = guest_disks_owned(run->file->config, vmid);

    for (guint i = 0; record != NULL && i < record->now.volumes->len; i++) {
        const char *volid = record->now.volumes->pdata[i];
        g_autoptr(StorageVolume) found =
            g_ptr_array_find_with_equal_func(named, volid, g_str_equal, NULL)
                ? NULL
                : storage_volume_stat(run->set, volid, NULL);

        if (found != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "the configuration of VM %u lacks its replicated disk '%s'. Restore "
                               "that line, or keep the disk as unused: qm disk rescan --vmid %u",
                               vmid, volid, vmid);
        }
    }
    return true;
}

bool
run_find_volumes(Run *run, GError **error)
{
    GuestCall call = replication_call(run->run->cfs, run->job->vmid);

    if (!run_migrates(run) && !disk_faults_check(&call, DISK_USE_REPLICATION, error)) {
        return false;
    }
    run->set = storage_set_read(run->run->cfs, error);
    run->volumes = run->set != NULL ? replication_present_volumes(
                       run->set, run->file->config, run->job->vmid, run_migrates(run), error)
                                    : NULL;
    if (run->volumes == NULL || (!run_migrates(run) && !check_none_dropped(run, error))) {
        return false;
    }
    run->paths = g_ptr_array_new_with_free_func(g_free);
    run->formats = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < run->volumes->len; i++) {
        char *format = NULL;
        char *path = storage_open_path(run->set, run->volumes->pdata[i], &format, NULL, error);
        if (path == NULL) {
            return false;
        }
        if (goes_as_file(run, run->volumes->pdata[i])) {
            g_free(format);
            format = g_strdup("raw"); /* read as what it is: bytes */
        }
        g_ptr_array_add(run->paths, path);
        g_ptr_array_add(run->formats, format);
    }
    if (run->volumes->len == 0 && !run_migrates(run)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "No replicatable volumes found: VM %u has no local disk to replicate. "
                           "To remove the job, run: pvesr delete %s",
                           run->job->vmid, run->job->id);
    }
    return run->volumes->len > 0
           || q_set_error(error, Q_ERROR_INVALID, "No replicatable volumes found");
}

const char *
run_name_there(const Run *run, const char *volid)
{
    const char *name = run->run->names != NULL ? g_hash_table_lookup(run->run->names, volid) : NULL;

    return name != NULL ? name : volid;
}

static bool
check_response(const Run *run, GError **error)
{
    JsonArray *volumes = q_json_array(run->begun, "volumes");

    return (volumes != NULL && json_array_get_length(volumes) == run->volumes->len
            && q_json_object(run->begun, "snapshots") != NULL
            && (!run_resyncs(run) || q_json_object(run->begun, "twins") != NULL))
           || q_set_error(error, Q_ERROR_INVALID, "node '%s' has sent an incomplete response",
                          run->job->target);
}

/* What the target needs to know of volume @n. */
static JsonObject *
volume_row(const Run *run, guint n, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autoptr(StorageVolume) volume = storage_volume_stat(run->set, volid, error);
    JsonObject *row;

    if (volume == NULL) {
        return NULL;
    }
    row = json_object_new();
    json_object_set_string_member(row, "volid", run_name_there(run, volid));
    json_object_set_int_member(row, "size", (int64_t)volume->size_bytes);
    if (goes_as_file(run, volid)) {
        GStatBuf file;
        if (g_stat(run->paths->pdata[n], &file) != 0) {
            json_object_unref(row);
            q_set_error_errno(error, errno, "'%s'", (char *)run->paths->pdata[n]);
            return NULL;
        }
        json_object_set_int_member(row, "file", file.st_size);
    }
    return row;
}

/* Not on ZFS or btrfs, which nodes cannot share: after a change of its directory, ZFS cannot list
 * an image's changes. @sign: (nullable): NULL removes it */
static void
sign_folders(const Run *run, const char *sign)
{
    for (guint i = 0; i < run->paths->len; i++) {
        const char *image = run->paths->pdata[i];
        g_autofree char *path = replication_sign_path(image);

        if (sign == NULL) {
            g_unlink(path);
        } else if (g_file_test(image, G_FILE_TEST_IS_REGULAR)
                   && !storage_streams(run->set, run->volumes->pdata[i], NULL)) {
            g_file_set_contents_full(path, sign, -1, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
        }
    }
}

static JsonObject *
ask_with_sign(Run *run, JsonObject *request, GError **error)
{
    g_autofree char *sign = g_uuid_string_random();

    json_object_set_string_member(request, "sign", sign);
    sign_folders(run, sign);
    JsonObject *answer = replication_send_json(run->stream, REPLICATION_BEGIN, request, error)
                             ? replication_answer_json(run->stream, error)
                             : NULL;
    sign_folders(run, NULL);
    return answer;
}

static void
say_transmission(Run *run, GIOStream *stream)
{
    const char *network = run->run->network, *problem = tunnel_bypass_problem(stream);
    g_autofree char *rate = run->job->rate_mb_s > 0
                                ? g_strdup_printf("%g MByte/s", run->job->rate_mb_s)
                                : g_strdup("none");

    run_sayf(run, "using %s transmission, rate limit: %s%s%s",
             peer_stream_is_unencrypted(stream) ? "insecure" : "secure", rate,
             network != NULL ? " over " : "", network != NULL ? network : "");
    if (problem != NULL) {
        run_sayf(run, "sending through the API port, which is slower: %s", problem);
    }
}

bool
run_ask_target(Run *run, bool may_need_run, GError **error)
{
    g_autoptr(JsonObject) request = json_object_new();
    JsonArray *rows = json_array_new();
    g_autofree char *path = g_strdup_printf("/replication/%s", run->job->id);

    json_object_set_array_member(request, "volumes", rows);
    if (!run_offer_position(run, request, error) || !run_repair_offer(run, request, error)) {
        return false;
    }
    for (guint i = 0; i < run->volumes->len; i++) {
        JsonObject *row = volume_row(run, i, error);
        if (row == NULL) {
            return false;
        }
        json_array_add_object_element(rows, row);
        if ((run->chains != NULL && !run_offer_snapshots(run, i, row, error))
            || ((run_resyncs(run) || run->chains != NULL)
                && !run_offer_twins(run, i, row, error))) {
            return false;
        }
    }
    GIOStream *stream =
        run->run->open(run->job->target, run->run->network, path, run->run->data, error);
    if (stream == NULL) {
        return false;
    }
    say_transmission(run, stream);
    run->stream = replication_stream_of(stream);
    replication_stream_cancel_by(run->stream, run->run->cancel);
    json_object_set_int_member(request, "serial", run->serial);
    q_json_set_optional(request, "session", run->run->session);
    json_object_set_boolean_member(request, "resync",
                                   run_resyncs(run) || run->phase == RUN_PHASE_MIRROR);
    json_object_set_boolean_member(request, "may-need-run", may_need_run);
    run->begun = ask_with_sign(run, request, error);
    if (run->begun == NULL || json_object_has_member(run->begun, "needs-run")) {
        return run->begun != NULL;
    }
    if (q_json_string(run->begun, "diverged", NULL) != NULL) {
        run_sayf(run, "node '%s' had disks of its own: set aside there as %s", run->job->target,
                 q_json_string(run->begun, "diverged", ""));
    }
    if (!check_response(run, error) || !run_repair_agree(run, error)) {
        return false;
    }
    run->base = g_strdup(q_json_string(run->begun, "generation", NULL));
    run->seq = MAX(q_json_int(run->begun, "seq", 0), run->state.seq) + 1;
    replication_stream_limit(run->stream, (uint64_t)(run->job->rate_mb_s * 1e6));
    replication_stream_follow_limit(run->stream, run->run->rate_bytes_s);
    if (run->run->pace != NULL) {
        replication_stream_weigh_by(run->stream, guest_pace_disks, run->run->pace);
    }
    return run_prepare_position(run, error);
}

/* ------------------------------------------------------------------ the copy */

static ReplicationMethod
agree_on(const Run *run, guint n, ReplicationMethod proposed)
{
    const char *there = json_array_get_string_element(q_json_array(run->begun, "volumes"), n);

    return strcmp(there, "known") == 0       ? proposed
           : q_is_word_of("new file", there) ? REPLICATION_FULL
                                             : REPLICATION_COMPARE;
}

static const char *
worse(const char *method, const char *other)
{
    static const char *const order[] = { "unchanged", "increment", "compare", "full" };
    size_t a = 0, b = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(order); i++) {
        a = strcmp(order[i], method) == 0 ? i : a;
        b = strcmp(order[i], other) == 0 ? i : b;
    }
    return order[MAX(a, b)];
}

static const char *const method_names[] = { "increment", "compare", "full" };

/* A device does not show whether it was written, and would be compared in full by each run. A
 * template's is read-only on LVM-thin, and on ZFS still equals the snapshot of its clones. */
static bool
is_unchanged_template(const Run *run, guint n)
{
    const char *volid = run->volumes->pdata[n];

    if (!g_str_has_prefix(volume_own_name(volid), "base-") || run_damage(run, n) != NULL
        || !g_str_has_prefix(run->paths->pdata[n], "/dev/")) {
        return false;
    }
    g_autoptr(VolumeId) id = volume_id_parse(volid, NULL);
    const char *type = storage_type(storage_get(run->set, volume_id_storage(id), NULL));
    return strcmp(type, "lvmthin") == 0 || storage_is_unwritten(run->set, volid);
}

static bool
send_blocks(Run *run, ReplicationCapture *capture, guint n, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    ReplicationMethod method = REPLICATION_COMPARE;
    ReplicationFigures figures = { 0 };
    g_autoptr(GError) failed = NULL;
    bool has_base = run->counts_from != RUN_BASE_OTHER
                    && agree_on(run, n, REPLICATION_INCREMENT) == REPLICATION_INCREMENT;
    g_autofree char *use = guest_volume_use(run->file->config, volid);

    if (has_base && run->counts_from == RUN_BASE_ARRIVED
        && (use == NULL || guest_key_find(use, NULL) == NULL)) {
        return true;
    }
    if (has_base && run->base != NULL && is_unchanged_template(run, n)) {
        return true;
    }
    ReplicationImage *image = replication_capture_open(capture, n, has_base, &method, &failed);

    if (failed == NULL && !run_repair_blocks(run, capture, n, image, error)) {
        return false;
    }
    if (image == NULL) {
        if (failed != NULL) {
            g_propagate_error(error, g_steal_pointer(&failed));
            return false;
        }
        return true;
    }
    method = agree_on(run, n, method);
    if (!run_repair_check_method(run, n, method, error)) {
        return false;
    }
    bool scans = method == REPLICATION_COMPARE && run->run->mode == REPLICATION_MODE_SESSION
                 && run_twin_base(run, volid) != NULL;
    run_sayf(run, "%s '%s' (%s%s%s)",
             method == REPLICATION_INCREMENT ? "incremental sync"
             : scans                         ? "checking the changes of"
             : method == REPLICATION_COMPARE ? "comparing"
                                             : "full sync",
             volid, method == REPLICATION_INCREMENT ? run->base : "",
             method == REPLICATION_INCREMENT ? " => " : "", run->generation);
    g_autoptr(ReplicationProgress) progress = replication_progress_new(
        run->file->config, volid, run_migrates(run) ? run_say : run_tell, run);
    run->reads_all = method != REPLICATION_INCREMENT && run_twin_base(run, volid) == NULL;
    figures.progress = progress;
    g_autoptr(GArray) only = scans ? run_scan_twins(run, n, error) : NULL;
    if (scans && only == NULL) {
        return false;
    }
    if (!replication_transfer(run->stream, n, image, method, only, &figures, error)) {
        return q_prefix_error(error, "volume '%s': ", volid);
    }
    run->figures.changed_bytes += figures.changed_bytes;
    run->figures.looked_bytes += figures.looked_bytes;
    run->method = worse(run->method, method_names[scans ? REPLICATION_INCREMENT : method]);
    return true;
}

static bool
send_volume(Run *run, ReplicationCapture *capture, guint n, GError **error)
{
    ReplicationMethod method = REPLICATION_INCREMENT;

    if (run->chains == NULL || !g_hash_table_contains(run->chains, run->volumes->pdata[n])) {
        return send_blocks(run, capture, n, error);
    }
    if (!(run_twin_base(run, run->volumes->pdata[n]) != NULL
              ? run_send_twins(run, n, error)
              : run_send_snapshots(run, n, &method, error))) {
        return false;
    }
    run->method = worse(run->method, method_names[method]);
    return true;
}

bool
run_say_finished(Run *run, bool has_mirrored, GError **error)
{
    g_autoptr(JsonObject) request = json_object_new();

    json_object_set_int_member(request, "seq", run->seq);
    json_object_set_string_member(request, "generation", run->generation);
    json_object_set_string_member(request, "point", run->point);
    json_object_set_int_member(request, "time", run->time_s);
    json_object_set_boolean_member(request, "differed",
                                   run->figures.changed_bytes > 0 || has_mirrored);
    run_put_position(run->position, request);
    return replication_send_json(run->stream, REPLICATION_FINISH, request, error);
}

bool
run_is_finished(Run *run, GError **error)
{
    g_autoptr(JsonObject) answer = replication_answer_json(run->stream, error);
    return answer != NULL;
}

bool
run_send_volumes(Run *run, ReplicationCapture *capture, GError **error)
{
    for (guint i = 0; i < run->volumes->len; i++) {
        if (!send_volume(run, capture, i, error)) {
            return false;
        }
    }
    return true;
}

ReplicationAsk
run_capture_ask(Run *run)
{
    return (ReplicationAsk){ .vmid = run->job->vmid,
                             .job = run->job->id,
                             .set = run->set,
                             .config = guest_config_main(run->file->config),
                             .volumes = run->volumes,
                             .paths = run->paths,
                             .formats = run->formats,
                             .by_point = run->chains,
                             .point = run->point,
                             .base = run->base,
                             .generation = run->generation,
                             .say = run_say,
                             .data = run };
}

static void
note_request_to_repeat(Run *run)
{
    if (run->stream != NULL && replication_stream_asks_repeat(run->stream)) {
        run_note_failure(run, RUN_FAILURE_REPEATABLE);
    }
}

static bool
copy(Run *run, GError **error)
{
    bool same = run->base != NULL && g_strcmp0(run->base, run->state.generation) == 0;
    ReplicationAsk ask = run_capture_ask(run);

    ask.unchanged = same ? run->state.unchanged : NULL;
    ask.freeze = !run_migrates(run) && !run->job->sync && guest_agent_may_freeze(ask.config)
                 && replication_should_freeze(&run->state, run->started_s);
    ask.precedes_mirror = run->run->mode == REPLICATION_MODE_MIGRATE_AND_FREE;
    ask.copies_firmware = !ask.precedes_mirror;
    run->freeze = ask.freeze ? RUN_FREEZE_REQUESTED : RUN_FREEZE_NONE;
    bool shares = run_share_point(run, false);
    ReplicationCapture *capture = replication_capture(&ask, error);
    if (shares && capture != NULL) {
        run_share_point(run, true);
    }
    if (capture == NULL) {
        run_note_failure(run, RUN_FAILURE_CAPTURE);
        run_end_snapshots(run, false);
        return false;
    }
    run->time_s = replication_capture_time_s(capture);
    run->paused_ms = replication_capture_paused_ms(capture);
    run->freeze = replication_capture_was_frozen(capture) ? RUN_FREEZE_DONE : run->freeze;
    bool sent = run_advance_position(run, error) && run_send_volumes(run, capture, error)
                && replication_capture_check(capture, error) && run_confirm_position(run, error);
    if (sent && run->run->mode != REPLICATION_MODE_MIGRATE_AND_FREE) {
        replication_capture_count_from(capture);
    }
    bool done = sent && run_say_finished(run, false, error) && run_is_finished(run, error);
    run->marks = replication_capture_marks(capture);
    if (!done) {
        note_request_to_repeat(run);
        g_clear_pointer(&run->stream, replication_stream_free); /* both sides tidy up at once */
    }
    replication_capture_end(capture, done);
    if (done || !sent) { /* else the target may have either point: the next run hears which */
        run_end_snapshots(run, done);
    }
    return done;
}

static void
say_start(Run *run)
{
    g_autoptr(GString) list = g_string_new(NULL);
    GuestProcess process;

    if (guest_process(run->job->vmid, &process)) {
        run_sayf(run, "guest => VM %u, running => %d", run->job->vmid, process.pid);
    } else {
        run_sayf(run, "guest => VM %u, running => 0", run->job->vmid);
    }
    for (guint i = 0; i < run->volumes->len; i++) {
        g_string_append_printf(list, "%s%s", i > 0 ? "," : "", (char *)run->volumes->pdata[i]);
    }
    run_sayf(run, "volumes => %s", list->str);
}

static bool
work(Run *run, GError **error)
{
    if (run->run->mode != REPLICATION_MODE_MIGRATE_AND_FREE && run->job->remove_job == NULL
        && !guest_history_start(run->run->cfs, run->job->vmid, &run->serial, error)) {
        return false;
    }
    run->file = guest_file_read(run->run->cfs, NULL, run->job->vmid, error);
    if (run->file != NULL && run->job->remove_job != NULL) {
        return run_remove_job(run, error);
    }
    /* A run of an older release has no journal, and its nodes would be in the way. */
    if (guest_running(run->job->vmid)) {
        live_release_all(&(GuestCall){ run->run->cfs, run->job->vmid }, LIVE_REPLICATION, NULL);
    }
    if (run->file == NULL || !replica_settle_own(run->run->cfs, run->job->vmid, error)
        || !run_find_volumes(run, error)) {
        return false;
    }
    say_start(run);
    if (run->run->mode != REPLICATION_MODE_REPAIR) {
        run->chains =
            g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);
    }
    if (!run_ask_target(run, false, error)) {
        note_request_to_repeat(run);
        return false;
    }
    if ((run->chains != NULL && !run_agree_on_snapshots(run, error)) || !copy(run, error)) {
        return false;
    }
    run_repair_end(run);
    g_autofree char *sent =
        g_format_size_full(replication_stream_sent(run->stream), G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *changed =
        g_format_size_full(run->figures.changed_bytes, G_FORMAT_SIZE_IEC_UNITS);
    run_sayf(run, "sent %s for %s that had changed", sent, changed);
    return true;
}

/* ------------------------------------------------------------------ all of it */

void
run_clear(Run *run)
{
    replication_state_clear(&run->state);
    guest_file_free(run->file);
    storage_set_free(run->set);
    g_clear_pointer(&run->volumes, g_ptr_array_unref);
    g_clear_pointer(&run->paths, g_ptr_array_unref);
    g_clear_pointer(&run->formats, g_ptr_array_unref);
    replication_stream_free(run->stream);
    g_free(run->base);
    g_free(run->generation);
    g_clear_pointer(&run->begun, json_object_unref);
    g_free(run->marks);
    verification_free(run->verification);
    g_clear_pointer(&run->chains, g_hash_table_unref);
    g_free(run->point);
    if (run->log != NULL) {
        fclose(run->log);
    }
}

bool
run_record(Run *run, GError **error)
{
    return replication_change_state(run->job->id, note_end, run, error);
}

bool
run_begin(Run *run, GError **error)
{
    g_autofree char *path = replication_log_path(run->job->id), *id = g_uuid_string_random();

    run->generation = g_strndup(id, strcspn(id, "-"));
    replication_read_state(run->job->id, &run->state);
    if (!replication_change_state(run->job->id, note_begin, run, error)) {
        return false;
    }
    if (q_file_make_dir(REPLICATION_LOG_DIR, 0755, NULL)) {
        run->log = fopen(path, "ae"); /* a session appends to it meanwhile */
    }
    if (run->log != NULL && !run->run->continues && run->attempt == 0
        && ftruncate(fileno(run->log), 0) != 0) {
        g_clear_pointer(&run->log, fclose);
    }
    return true;
}

/* A migration has somebody who watches over it. */
static bool
work_watched(Run *run, GError **error)
{
    if (run->run->cancel != NULL || run_migrates(run)) {
        return work(run, error);
    }
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    g_autoptr(GError) failed = NULL;
    ReplicationRun watched = *run->run;
    const ReplicationRun *asked = run->run;

    watched.cancel = cancel;
    run->run = &watched;
    TargetWatch *watch = target_watch_new(run->job->target, run->job->vmid, cancel);
    if (!asked->unlimited) {
        target_watch_yield_to_shutdown(watch, run->job);
    }
    if (asked->rate_bytes_s != NULL && !asked->unlimited) {
        target_watch_follow_job(watch, run->job->id, asked->rate_bytes_s);
    }
    g_cancellable_push_current(cancel);
    zfs_cache_enable(true);
    bool done = work(run, &failed);
    zfs_cache_enable(false);
    g_cancellable_pop_current(cancel);
    bool has_yielded = !done && target_watch_has_yielded(watch);
    target_watch_free(watch);
    run->run = asked;
    if (has_yielded) {
        run_note_failure(run, RUN_FAILURE_OVERTAKEN);
        return q_set_error(error, Q_ERROR_BUSY, "interrupted for another operation on VM %u",
                           run->job->vmid);
    }
    if (!done && g_cancellable_is_cancelled(cancel)) {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "node '%s' has left the cluster",
                           run->job->target);
    }
    if (!done) {
        g_propagate_error(error, g_steal_pointer(&failed));
    }
    return done;
}

/* Has a failed run met the start or the end of its guest? @before: its process when the run began
 */
static bool
was_disturbed(const Run *run, const GuestProcess *before)
{
    GuestProcess now;
    bool runs = guest_process(run->job->vmid, &now);

    return now.pid != before->pid || run->failure == RUN_FAILURE_OVERTAKEN
           || (runs && run->failure == RUN_FAILURE_CAPTURE && now.uptime_s < STARTING_S);
}

/* @repeats: (out): it has failed without an error, and the next attempt follows */
static bool
run_once(const ReplicationRun *request, int attempt, bool *repeats, GError **error)
{
    g_auto(Run) run = run_init(request, RUN_PHASE_GENERATION);
    g_autoptr(GError) failed = NULL;
    GuestProcess before;

    run.attempt = attempt;
    *repeats = false;
    guest_process(request->job->vmid, &before);
    if (!run_begin(&run, error)) {
        return false;
    }
    run_sayf(&run, "start replication job");
    if (work_watched(&run, &failed)) {
        if (request->job->remove_job != NULL) {
            return true;
        }
        run_sayf(&run, "end replication job");
        return run_record(&run, error);
    }
    *repeats = run.failure == RUN_FAILURE_REPEATABLE && attempt < REPLICATION_LAST_ATTEMPT;
    if (*repeats) {
        run_sayf(&run, "repeating the run: %s", failed->message);
        return false;
    }
    run_sayf(&run, "end replication job with error: %s", failed->message);
    ReplicationChange note = was_disturbed(&run, &before) ? note_disturbance : note_failure;
    replication_change_state(request->job->id, note, failed->message, NULL);
    g_propagate_error(error, g_steal_pointer(&failed));
    return false;
}

bool
replication_run(const ReplicationRun *request, GError **error)
{
    GuestCall call = replication_call(request->cfs, request->job->vmid);
    bool migrates = replication_mode_migrates(request->mode);
    g_autoptr(Operation) operation =
        migrates ? NULL : operation_begin(&call, OPERATION_REPLICATE, error);
    bool done = false, repeats = operation != NULL || migrates;

    for (int attempt = 0; repeats; attempt++) {
        done = run_once(request, attempt, &repeats, error);
    }
    return done;
}
