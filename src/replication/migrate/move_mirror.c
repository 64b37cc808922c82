#include "replication/migrate/move_mirror.h"
#include <string.h>
#include "guest/core/volumes.h"
#include "guest/disk/copy.h"
#include "guest/qemu/mirror.h"
#include "guest/volume/disks.h"
#include "replication/source/run_priv.h"
#include "replication/sync/sync_mirror.h"
#include "replication/sync/sync_relay.h"
#include "sys/clock.h"

enum {
    SILENCE_MS = 10000, /* of the target while a write waits; guests give up on a disk after 30 s */
    POLL_MS = 2,
    SLEEP_MS = 10,
    BURST_MS = 100,  /* of the bandwidth limit, for a guest that has not written for a while */
    BLOCKED_MS = 30, /* QEMU responds sooner unless it waits for something */
    WRITE_OUT_MS = 500,
    /* QEMU's flash memory and swtpm use less than this, at the start of their volumes. */
    FIRMWARE_BYTES = REPLICATION_PAYLOAD_MAX,
    SECTOR_BYTES = 512,
};

struct MoveMirror {
    Run run;
    ReplicationRun request;
    char *session;
    GCancellable *cancel;      /* cancelled with the task, and when the writes are released */
    GCancellable *task_cancel; /* (nullable) */
    gulong task_handler;
    ReplicationStream *wire; /* the connection, once the run's stream is the relay's */
    SyncRelay *_Atomic relay;
    ReplicationCapture *capture; /* ends with the mirrors, because that drains the disks */
    GPtrArray *disks;            /* LiveDisk: those that migrate */
    GPtrArray *mirrored;         /* those of them that the guest can write to */
    GThread *write_out;
    DataPosition reserved; /* for the disks on the target, after the switchover */
    char *handed_over;     /* (nullable): the generation of the switchover */
    bool has_generation;   /* the target has confirmed that of the run */

    GMutex mutex;   /* for due_us */
    int64_t due_us; /* when the writes so far fit the bandwidth limit */
    _Atomic uint64_t written_bytes;
    _Atomic bool is_unlimited; /* the VM is paused until its writes have completed */

    /* Of the thread that limits the pause. */
    int64_t paused_ms;
    int64_t waited_ms; /* the part of that in which the relay has waited for the target */
};

static void
cancel_too(GCancellable *task, gpointer cancel)
{
    g_cancellable_cancel(cancel);
}

MoveMirror *
move_mirror_new(const ReplicationRun *run)
{
    MoveMirror *mirror = g_new0(MoveMirror, 1);

    mirror->request = *run;
    mirror->request.session = mirror->session = g_uuid_string_random();
    mirror->request.cancel = mirror->cancel = g_cancellable_new();
    mirror->run = run_init(&mirror->request, RUN_PHASE_MIRROR);
    mirror->mirrored = g_ptr_array_new();
    mirror->task_cancel = run->cancel;
    if (run->cancel != NULL) {
        mirror->task_handler =
            g_cancellable_connect(run->cancel, G_CALLBACK(cancel_too), mirror->cancel, NULL);
    }
    g_mutex_init(&mirror->mutex);
    return mirror;
}

static bool
has_job(const MoveMirror *mirror)
{
    return mirror->request.mode == REPLICATION_MODE_MIGRATE_TO_REPLICA;
}

static char *
new_generation(void)
{
    return g_strdup_printf("%08x", g_random_int());
}

/* ------------------------------------------------------------------ keeping the pause short */

static void
throttle_write(uint64_t bytes, gpointer data)
{
    MoveMirror *mirror = data;
    double rate_mb_s = mirror->request.job->rate_mb_s; /* which is bytes per microsecond */

    mirror->written_bytes += bytes;
    if (rate_mb_s <= 0) {
        return;
    }
    double weight = (double)guest_pace_writes(mirror->request.pace, bytes);
    if (mirror->is_unlimited) {
        return;
    }
    g_mutex_lock(&mirror->mutex);
    int64_t earliest_us = g_get_monotonic_time() - (BURST_MS * G_TIME_SPAN_MILLISECOND);
    int64_t due_us = MAX(mirror->due_us, earliest_us) + (int64_t)(weight / rate_mb_s);
    mirror->due_us = due_us;
    g_mutex_unlock(&mirror->mutex);

    for (int64_t left_us; (left_us = due_us - g_get_monotonic_time()) > 0;) {
        if (mirror->is_unlimited || g_cancellable_is_cancelled(mirror->cancel)) {
            return;
        }
        g_usleep((gulong)MIN(left_us, SLEEP_MS * G_TIME_SPAN_MILLISECOND));
    }
}

void
move_mirror_limit_pause(MoveMirror *mirror, const GuestDowntime *pause)
{
    if (mirror->relay == NULL) {
        return;
    }
    if (pause->paused_ms < mirror->paused_ms) {
        mirror->paused_ms = mirror->waited_ms = 0;
    }
    if (pause->paused_ms > 0 && sync_relay_status(mirror->relay).waits) {
        mirror->waited_ms += pause->paused_ms - mirror->paused_ms;
    }
    mirror->paused_ms = pause->paused_ms;
    mirror->is_unlimited =
        pause->paused_ms > (pause->is_expected ? BLOCKED_MS : pause->limit_ms / 4);
    if (mirror->waited_ms > pause->limit_ms) {
        g_autofree char *reason = g_strdup_printf(
            "node '%s' did not confirm the VM's writes within %" G_GINT64_FORMAT
            " ms of downtime; migrate when the VM writes less, or raise --max-downtime",
            mirror->request.job->target, pause->limit_ms);

        sync_relay_leave(mirror->relay, reason, false);
    }
}

/* A pause includes a flush of the disks, which must not find much in the page cache. */
static void
write_out(const MoveMirror *mirror)
{
    for (guint i = 0; i < mirror->mirrored->len; i++) {
        const LiveDisk *disk = mirror->mirrored->pdata[i];

        if (!q_json_bool(disk->cache, "direct", false)) {
            Q_BEST_EFFORT(replication_image_sync(disk->path, NULL));
        }
    }
}

static gpointer
keep_writing_out(gpointer data)
{
    MoveMirror *mirror = data;
    uint64_t bytes = 0;

    while (!sync_relay_wait(mirror->relay, WRITE_OUT_MS)) {
        if (bytes != mirror->written_bytes) {
            bytes = mirror->written_bytes;
            write_out(mirror);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ the EFI disk and the TPM */

/* All data is in one write, so that the target never has parts of two states. */
static bool
send_firmware_volume(MoveMirror *mirror, guint n, GError **error)
{
    const Run *run = &mirror->run;
    g_autoptr(ReplicationImage) image =
        replication_image_open(run->paths->pdata[n], run->formats->pdata[n], false, error);

    if (image == NULL) {
        return false;
    }
    uint64_t size = MIN(replication_image_size(image), FIRMWARE_BYTES), used = size;
    g_autofree char *bytes = g_malloc(size);
    if (!replication_image_read(image, bytes, size, 0, error)) {
        return false;
    }
    while (used > 0 && bytes[used - 1] == 0) {
        used--;
    }
    used = MIN((used + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES, size);
    ReplicationMessage data = { REPLICATION_DATA, n, 0, used };
    ReplicationMessage rest = { REPLICATION_ZERO, n, used, size - used };
    return (sync_relay_send(mirror->relay, &data, bytes)
            && sync_relay_send(mirror->relay, &rest, NULL))
           || q_set_error(error, Q_ERROR_IO, "cannot send '%s'", (char *)run->volumes->pdata[n]);
}

/* These have no mirror: swtpm writes the one, and QEMU stops the whole VM to write the other. */
static bool
send_firmware(MoveMirror *mirror, GError **error)
{
    static const char *const keys[] = { "efidisk0", "tpmstate0" };
    const Run *run = &mirror->run;

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_autofree char *volid = guest_volume_of(guest_config_main(run->file->config), keys[i]);
        guint n = 0;

        if (volid != NULL && g_ptr_array_find_with_equal_func(run->volumes, volid, g_str_equal, &n)
            && replication_capture_renew_mark(mirror->capture, n)
            && !send_firmware_volume(mirror, n, error)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ catching up */

static bool
find_disks(MoveMirror *mirror, GError **error)
{
    const Run *run = &mirror->run;
    const GuestSection *config = guest_config_main(run->file->config);

    if (!guest_disks_answer(run->set, config, error)) {
        return false;
    }
    g_autoptr(Qmp) qmp = qmp_connect(run->job->vmid, QMP_CONNECT_MS, error);
    mirror->disks = qmp != NULL ? live_disks(qmp, config, error) : NULL;
    for (guint i = mirror->disks != NULL ? mirror->disks->len : 0; i-- > 0;) {
        LiveDisk *disk = mirror->disks->pdata[i];

        if (!g_ptr_array_find_with_equal_func(run->volumes, disk->volid, g_str_equal, NULL)) {
            g_ptr_array_remove_index(mirror->disks, i);
        } else if (!q_property_bool(disk->drive->options, "ro", false)) {
            g_ptr_array_add(mirror->mirrored, disk);
        }
    }
    return mirror->disks != NULL;
}

static bool
connect_target(MoveMirror *mirror, GError **error)
{
    Run *run = &mirror->run;
    CfsClient *cfs = mirror->request.cfs;

    run->generation = new_generation();
    replication_read_state(run->job->id, &run->state);
    run->file = guest_file_read(cfs, NULL, run->job->vmid, error);
    if (run->file == NULL || !run_find_volumes(run, error) || !find_disks(mirror, error)
        || !run_ask_target(run, false, error) || !run_follow_position(run, error)) {
        return false;
    }
    mirror->reserved = run->position;
    return run->disks != RUN_DISKS_WRITTEN
           || replication_reserve_position(cfs, run->job->vmid, &mirror->reserved, error);
}

static bool
start_relay(MoveMirror *mirror, GError **error)
{
    Run *run = &mirror->run;
    g_autofree char *socket = sync_mirror_socket(run->job->vmid, SYNC_MIRROR_MIGRATION);
    SyncRelayOptions options = { .vmid = run->job->vmid,
                                 .socket = socket,
                                 .target = run->job->target,
                                 .timeout_ms = SILENCE_MS,
                                 .cancel = mirror->cancel,
                                 .begin = SYNC_BEGIN_BEHIND,
                                 .efi_disk = -1,
                                 .throttle = throttle_write,
                                 .throttle_data = mirror };

    if (!guest_process(run->job->vmid, &options.qemu)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the VM has stopped");
    }
    mirror->relay = sync_relay_new(&options, error);
    if (mirror->relay == NULL) {
        return false;
    }
    mirror->wire = run->stream;
    run->stream = sync_relay_connect(mirror->relay, mirror->wire);
    replication_stream_weigh_by(run->stream, guest_pace_disks, mirror->request.pace);
    mirror->write_out = g_thread_new("write out", keep_writing_out, mirror);
    return true;
}

static bool
add_mirrors(MoveMirror *mirror, GError **error)
{
    uint32_t vmid = mirror->run.job->vmid;

    if (!operation_record(vmid, &(Effect){ EFFECT_FILTER, .subject = MIRROR_MIGRATION }, error)
        || !operation_pause(vmid, error)) {
        return false;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    return qmp != NULL
           && sync_mirror_attach(qmp, vmid, SYNC_MIRROR_MIGRATION, mirror->mirrored,
                                 mirror->run.volumes, error);
}

/* The mirrors come before the capture, so each write is in the copy or passes the relay. The pause
 * covers the capture too: that drains the disks, and would wait for writes that cross the link. */
static bool
attach(MoveMirror *mirror, GError **error)
{
    Run *run = &mirror->run;
    ReplicationAsk ask = run_capture_ask(run);

    ask.unchanged = g_strcmp0(run->base, run->state.generation) == 0 ? run->state.unchanged : NULL;
    ask.live = true;
    write_out(mirror);
    int64_t began_ms = q_clock_mono_ms();
    if (mirror->mirrored->len == 0 || add_mirrors(mirror, error)) {
        mirror->capture = replication_capture(&ask, error);
    }
    if (!operation_resume(run->job->vmid, mirror->capture != NULL ? error : NULL)
        || mirror->capture == NULL) {
        return false;
    }
    if (mirror->mirrored->len > 0) {
        run_sayf(run, "the VM paused for %" G_GINT64_FORMAT " ms while its disks got a mirror",
                 q_clock_mono_ms() - began_ms);
    }
    return true;
}

static void
note_generation(MoveMirror *mirror)
{
    g_free(mirror->run.marks);
    mirror->run.marks = replication_capture_marks(mirror->capture);
    mirror->has_generation = true;
}

static bool
catch_up(MoveMirror *mirror, GError **error)
{
    Run *run = &mirror->run;

    if (!run_send_volumes(run, mirror->capture, error)) {
        return false;
    }
    if (has_job(mirror)) {
        replication_capture_count_from(mirror->capture);
    }
    run->time_s = q_clock_wall_s();
    replication_stream_limit(run->stream, 0);
    if (!run_say_finished(run, mirror->written_bytes > 0, error) || !run_is_finished(run, error)) {
        return false;
    }
    note_generation(mirror);
    sync_relay_caught_up(mirror->relay);
    while (!sync_relay_status(mirror->relay).in_sync && !sync_relay_wait(mirror->relay, POLL_MS)) {
    }
    return move_mirror_check(mirror, error) && send_firmware(mirror, error);
}

/* If the relay has given up, that has caused the failure. */
static bool
fail(MoveMirror *mirror, GError **cause, GError **error)
{
    if (mirror->relay == NULL) {
        return q_propagate_error(error, cause);
    }
    bool has_left = sync_relay_status(mirror->relay).reason != NULL;
    sync_relay_leave(mirror->relay, (*cause)->message, false);
    return has_left ? move_mirror_check(mirror, error) : q_propagate_error(error, cause);
}

bool
move_mirror_start(MoveMirror *mirror, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return (connect_target(mirror, &cause) && start_relay(mirror, &cause) && attach(mirror, &cause)
            && catch_up(mirror, &cause))
           || fail(mirror, &cause, error);
}

/* ------------------------------------------------------------------ the switchover */

bool
move_mirror_check(MoveMirror *mirror, GError **error)
{
    SyncRelayStatus status = sync_relay_status(mirror->relay);

    return (status.in_sync && status.reason == NULL)
           || q_set_error(error, status.has_timed_out ? Q_ERROR_TIMEOUT : Q_ERROR_IO, "%s",
                          status.reason != NULL ? status.reason : "the VM has stopped");
}

/* If the VM stays after all, the job continues from the generation of the handover. */
static bool
drain(MoveMirror *mirror, const char *generation, GError **error)
{
    const ReplicationJob *job = mirror->run.job;
    g_autofree char *bitmap = live_bitmap_name(job->id, generation);
    g_autoptr(Qmp) qmp = qmp_connect(job->vmid, QMP_CONNECT_MS, error);

    if (qmp == NULL) {
        return false;
    }
    for (guint i = 0; has_job(mirror) && i < mirror->disks->len; i++) {
        if (!live_bitmap_add(qmp, mirror->disks->pdata[i], bitmap, true, error)) {
            return false;
        }
    }
    int count =
        sync_mirror_drain(qmp, error) ? sync_mirror_count(qmp, SYNC_MIRROR_MIGRATION, error) : -1;
    return count >= 0
           && (count == (int)mirror->mirrored->len
               || q_set_error(error, Q_ERROR_IO, "a mirror job in QEMU has failed"));
}

static bool
finish(MoveMirror *mirror, GError **error)
{
    g_autofree char *generation = new_generation();
    g_autoptr(JsonObject) request = q_json_with_string("generation", generation);

    if (!move_mirror_check(mirror, error) || !drain(mirror, generation, error)
        || !send_firmware(mirror, error) || !replication_capture_check(mirror->capture, error)) {
        return false;
    }
    run_put_position(mirror->reserved, request);
    json_object_set_int_member(request, "time", q_clock_wall_s());
    g_autoptr(JsonObject) answer =
        sync_relay_ask(mirror->relay, REPLICATION_FINISH, request, error);
    if (answer == NULL) {
        return false;
    }
    mirror->handed_over = g_steal_pointer(&generation);
    note_generation(mirror);
    return true;
}

bool
move_mirror_hand_over(MoveMirror *mirror, GError **error)
{
    Run *run = &mirror->run;
    int64_t began_ms = q_clock_mono_ms();
    g_autoptr(GError) cause = NULL;

    if (!finish(mirror, &cause)) {
        return fail(mirror, &cause, error);
    }
    run->paused_ms = q_clock_mono_ms() - began_ms;
    g_autofree char *written = g_format_size_full(mirror->written_bytes, G_FORMAT_SIZE_IEC_UNITS);
    run_sayf(run,
             "disks: %s of writes mirrored, confirmed in %" G_GINT64_FORMAT
             " ms while the VM was paused",
             written, run->paused_ms);
    return true;
}

/* ------------------------------------------------------------------ afterwards */

void
move_mirror_release(MoveMirror *mirror)
{
    if (mirror->relay != NULL) {
        sync_relay_leave(mirror->relay, "the migration has ended", false);
        while (!sync_relay_wait(mirror->relay, SLEEP_MS)) {
        }
    }
}

/* Jobs that are ready end without a pause. The operation's end aborts what this leaves. */
static void
remove_mirrors(const MoveMirror *mirror)
{
    uint32_t vmid = mirror->run.job->vmid;
    g_autoptr(Qmp) qmp = guest_running(vmid) ? qmp_connect(vmid, QMP_CONNECT_MS, NULL) : NULL;
    bool are_ready =
        qmp != NULL
        && sync_mirror_count(qmp, SYNC_MIRROR_MIGRATION, NULL) == (int)mirror->mirrored->len;

    g_clear_pointer(&qmp, qmp_free);
    if (are_ready && sync_mirror_detach(vmid, SYNC_MIRROR_MIGRATION, NULL)) {
        operation_forget(vmid, EFFECT_FILTER, MIRROR_MIGRATION);
    }
}

void
move_mirror_detach(MoveMirror *mirror)
{
    g_autoptr(GError) error = NULL;

    move_mirror_release(mirror);
    if (mirror->capture != NULL) {
        replication_capture_end(g_steal_pointer(&mirror->capture),
                                mirror->has_generation && has_job(mirror));
    }
    if (mirror->relay != NULL) {
        remove_mirrors(mirror);
    }
    if (mirror->handed_over != NULL) {
        g_free(mirror->run.generation);
        mirror->run.generation = g_steal_pointer(&mirror->handed_over);
    }
    if (mirror->has_generation && !run_record(&mirror->run, &error)) {
        run_say(error->message, &mirror->run);
    }
}

void
move_mirror_free(MoveMirror *mirror)
{
    if (mirror == NULL) {
        return;
    }
    if (mirror->relay != NULL) {
        g_thread_join(mirror->write_out);
        sync_relay_free(mirror->relay);
    }
    run_clear(&mirror->run);
    replication_stream_free(mirror->wire);
    g_cancellable_disconnect(mirror->task_cancel, mirror->task_handler);
    g_object_unref(mirror->cancel);
    g_ptr_array_unref(mirror->mirrored);
    g_clear_pointer(&mirror->disks, g_ptr_array_unref);
    g_mutex_clear(&mirror->mutex);
    g_free(mirror->session);
    g_free(mirror);
}
