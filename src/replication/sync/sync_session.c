#include "replication/sync/sync_session.h"
#include <string.h>
#include <unistd.h>
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "guest/disk/copy.h"
#include "guest/volume/disks.h"
#include "replication/state/call.h"
#include "replication/source/capture.h"
#include "replication/state/files.h"
#include "replication/state/flush_lock.h"
#include "replication/state/job_source.h"
#include "replication/replica/own_check.h"
#include "replication/state/report.h"
#include "replication/replica/store.h"
#include "replication/sync/sync_mirror.h"
#include "replication/sync/sync_queue.h"
#include "replication/state/sync_record.h"
#include "replication/sync/sync_session_priv.h"
#include "replication/sync/sync_start.h"
#include "replication/source/target_watch.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "guest/config/record.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

/* More is not sent or compared while writes can wait. */
#define HELD_BYTES_MAX ((uint64_t)4 << 30)

enum {
    CHECK_MS = SYNC_CHECK_MS,
    POLL_MS = 50,
    COPIES_AT_ONCE = 4, /* on this node, unless datacenter.cfg has max_workers */
    /* For a target that has accepted the copy. Guests give up on a disk after 30 s. */
    HOLD_MS = 15000,
    START_ID_MAX_BYTES = 256,
};

/* A start that waits for the mirrors. */
typedef struct {
    int client; /* of the control socket; -1: it has its answer */
    bool incoming;
    bool reverses; /* the job still names this node as its target */
} Start;

static void
session_clear(SyncSession *session)
{
    sync_control_close(session);
    sync_copy_free(session->copy);
    sync_record_free(session->record);
    g_clear_object(&session->cancel);
    g_clear_pointer(&session->disks, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SyncSession, session_clear)

static bool
vm_lives(const SyncSession *session)
{
    return session->qemu.pid != 0 && q_process_alive(session->qemu.pid, session->qemu.start_ticks);
}

void
sync_session_log(const SyncSession *session, const char *text)
{
    q_notice("VM %u: %s", session->vmid, text);
    if (session->run.job != NULL) {
        replication_log_append(session->run.job->id, text);
    }
}

/* The memory of a snapshot that is being taken is sent at the end of that. */
static void
omit_unsent_memory(const GuestConfig *config, GPtrArray *sent, GPtrArray *volumes)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    for (guint i = 0, place = 0; i < names->len; i++) {
        const GuestSection *section = guest_config_snapshot(config, names->pdata[i]);
        const char *volid = guest_get(section, "vmstate");

        if (volid != NULL && g_strcmp0(guest_get(section, "snapstate"), "prepare") == 0
            && !g_ptr_array_find_with_equal_func(sent, volid, g_str_equal, NULL)
            && g_ptr_array_find_with_equal_func(volumes, volid, g_str_equal, &place)) {
            g_ptr_array_remove_index(volumes, place);
        }
    }
}

bool
sync_session_has_volumes(const SyncSession *session, StorageSet *set, const GuestFile *file)
{
    const GuestFile *before = sync_copy_file(session->copy);
    g_autoptr(GPtrArray) had = replication_volumes(set, before->config, file->vmid, false, NULL);
    g_autoptr(GPtrArray) has = replication_volumes(set, file->config, file->vmid, false, NULL);

    if (had == NULL || has == NULL) {
        return false;
    }
    omit_unsent_memory(file->config, had, has);
    bool same = had->len == has->len;
    for (guint i = 0; same && i < has->len; i++) {
        same = strcmp(had->pdata[i], has->pdata[i]) == 0;
    }
    return same;
}

/* ------------------------------------------------------------------ the mirrors */

/* The relay completes all writes until the mirrors are gone. */
static bool
detach(SyncSession *session, GError **error)
{
    g_autofree char *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);

    while (!sync_relay_wait(session->relay, CHECK_MS)) {
    }
    for (bool warned = false; vm_lives(session); warned = true) {
        g_autoptr(GError) cause = NULL;

        if (sync_mirror_detach(session->vmid, SYNC_MIRROR_SESSION, &cause)) {
            break;
        }
        if (!warned) {
            q_warn("VM %u: cannot remove its mirrors, retrying: %s", session->vmid, cause->message);
        }
        g_usleep((gulong)CHECK_MS * 1000);
    }
    unlink(marker);
    SyncRelayStatus status = sync_relay_status(session->relay);
    g_autofree char *text = status.reason != NULL
                                ? g_strconcat("the replica is out of sync: ", status.reason, NULL)
                                : NULL;
    sync_relay_free(g_steal_pointer(&session->relay));
    if (text != NULL) {
        sync_session_log(session, text);
    }
    return !status.is_fault || q_set_error(error, Q_ERROR_IO, "%s", text);
}

static bool
start_relay(SyncSession *session, SyncBegin begin, GError **error)
{
    bool inherited = begin == SYNC_BEGIN_INHERITED;
    g_autofree char *socket = sync_mirror_socket(session->vmid, SYNC_MIRROR_SESSION);
    SyncRelayOptions options = {
        .vmid = session->vmid,
        .socket = socket,
        .target = session->record->target,
        .qemu = session->qemu,
        .record = session->record,
        .version = session->version,
        .timeout_ms = inherited ? G_MAXINT : session->run.job->sync_timeout_s * (int64_t)1000,
        .cancel = session->cancel,
        .begin = begin,
        .efi_disk = inherited ? -1 : sync_copy_efi_disk(session->copy),
    };

    session->relay = sync_relay_new(&options, error);
    return session->relay != NULL;
}

/* From here on an operation waits for us, and a successor knows that there may be mirrors. */
static bool
set_marker(const SyncSession *session, GError **error)
{
    g_autofree char *reason = NULL, *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);
    g_autoptr(QFileLock) lock = guest_sync_lock(session->vmid, &reason);
    const char *start_id = session->record->start_id;

    return lock != NULL ? q_file_write_atomic(marker, start_id, strlen(start_id), 0600, error)
                        : q_set_error(error, Q_ERROR_BUSY, "%s", reason);
}

/* The disks as the target was told, which the marker now keeps from changing. */
static bool
check_vm(const SyncSession *session, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(session->run.cfs, error);
    g_autoptr(GuestFile) file =
        set != NULL ? guest_file_read(session->run.cfs, NULL, session->vmid, error) : NULL;

    return file != NULL
           && (sync_session_has_volumes(session, set, file)
               || q_set_error(error, Q_ERROR_BUSY, "the VM's disks have changed"))
           && guest_disks_answer(set, guest_config_main(file->config), error);
}

/* Leaves little for the flush that a pause includes. */
static void
write_out(const SyncSession *session)
{
    for (guint i = 0; i < session->disks->len; i++) {
        Q_BEST_EFFORT(
            replication_image_sync(((const LiveDisk *)session->disks->pdata[i])->path, NULL));
    }
}

/* The guest has not run since the migration made both copies the generation @base. */
static void
count_from_arrival(const SyncSession *session, Qmp *qmp, const char *base)
{
    g_autofree char *name = live_bitmap_name(session->record->job, base);

    for (guint i = 0; i < session->disks->len; i++) {
        live_bitmap_add(qmp, session->disks->pdata[i], name, true, NULL); /* an image file has it */
    }
}

static bool
add_mirrors(SyncSession *session, const Start *start, const char *base, GError **error)
{
    const GuestSection *config = guest_config_main(sync_copy_file(session->copy)->config);
    GPtrArray *volumes = sync_copy_volumes(session->copy);
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, QMP_CONNECT_MS, error);

    session->disks = qmp != NULL ? sync_mirror_disks(qmp, config, volumes, error) : NULL;
    if (session->disks == NULL) {
        return false;
    }
    if (start == NULL) {
        g_clear_pointer(&qmp, qmp_free);
        write_out(session);
        qmp = operation_pause(session->vmid, error)
                  ? qmp_connect(session->vmid, QMP_CONNECT_MS, error)
                  : NULL;
    }
    bool incoming = start != NULL && start->incoming;
    if (qmp == NULL
        || !(vm_lives(session) || q_set_error(error, Q_ERROR_BUSY, "the VM was restarted"))
        || (incoming && !sync_mirror_activate(qmp, session->vmid, session->disks, error))
        || !sync_mirror_attach(qmp, session->vmid, SYNC_MIRROR_SESSION, session->disks, volumes,
                               error)) {
        return false;
    }
    if (incoming && base != NULL) {
        count_from_arrival(session, qmp, base);
    }
    return true;
}

/* (transfer full) (nullable): what the target should have: a generation that QEMU counts from */
static char *
expected_base(const SyncSession *session)
{
    const LiveDisk *disk = session->disks->len > 0 ? session->disks->pdata[0] : NULL;
    g_autofree char *prefix = live_bitmap_name(session->record->job, "");
    g_auto(ReplicationState) state = { 0 };
    const char *base = NULL;

    replication_read_state(session->record->job, &state);
    for (guint i = 0; disk != NULL && i < disk->bitmaps->len; i++) {
        const char *name = disk->bitmaps->pdata[i];

        if (g_str_has_prefix(name, prefix)
            && (base == NULL || g_strcmp0(base, state.generation) != 0)) {
            base = name + strlen(prefix);
        }
    }
    return g_strdup(base != NULL ? base : state.generation);
}

/* The mirrors come before the copy, so each write is in that copy or passes the relay.
 * @start: (nullable). If this has started the relay, the caller must call detach(). */
static bool
attach(SyncSession *session, const Start *start, GError **error)
{
    g_autofree char *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);
    g_autoptr(Replica) arrived =
        start != NULL && start->incoming ? replica_read(session->vmid, session->record->job) : NULL;
    g_autofree char *base = arrived != NULL ? g_strdup(arrived->now.id) : NULL;

    if (!set_marker(session, error)) {
        return false;
    }
    if (!check_vm(session, error)
        || !start_relay(session, start != NULL ? SYNC_BEGIN_HOLDING : SYNC_BEGIN_BEHIND, error)) {
        unlink(marker);
        return false;
    }
    bool added = add_mirrors(session, start, base, error);
    if (start == NULL) {
        operation_resume(session->vmid, NULL);
    } else if (added && arrived == NULL) {
        base = expected_base(session);
    }
    return added && sync_copy_capture(session->copy, base, error);
}

/* ------------------------------------------------------------------ getting in sync */

/* A node that the VM has just left refuses until it has seen that. */
static bool
connect_after_start(SyncSession *session, const Start *start, bool *needs_run, GError **error)
{
    int64_t timeout_ms = session->run.job->sync_timeout_s * (int64_t)1000;
    int64_t end_ms = q_clock_mono_ms() + (start->reverses ? timeout_ms : 0);
    g_autoptr(GError) cause = NULL;

    if (!replication_turn_jobs(session->run.cfs, session->vmid, error)) {
        return false;
    }
    while (!sync_copy_connect(session->copy, needs_run, &cause)) {
        if (q_clock_mono_ms() >= end_ms || g_cancellable_is_cancelled(session->cancel)) {
            return q_propagate_error(error, &cause);
        }
        g_clear_error(&cause);
        g_usleep((gulong)POLL_MS * 1000);
    }
    /* The next session waits for its turn. */
    if (*needs_run || sync_copy_is_first(session->copy)) {
        return q_set_error(error, Q_ERROR_BUSY, "the replica needs a longer copy");
    }
    sync_relay_set_hold(session->relay, MAX(timeout_ms, HOLD_MS));
    return true;
}

static bool
copy_mirrored(SyncSession *session, Start *start, bool *needs_run, GError **error)
{
    if (start != NULL) {
        if (!attach(session, start, error)) {
            return false;
        }
        sync_control_answer(&start->client, NULL);
    }
    if (start != NULL ? !connect_after_start(session, start, needs_run, error)
                      : !sync_copy_connect(session->copy, needs_run, error)) {
        return false;
    }
    if (needs_run != NULL && *needs_run) {
        return true;
    }
    session->record->target_boot = g_strdup(sync_copy_boot(session->copy));
    return (start != NULL || attach(session, NULL, error))
           && sync_copy_send(session->copy, session->relay, start != NULL && start->incoming, error)
           && sync_control_listen(session, error)
           && sync_copy_finish(session->copy, session->relay, error);
}

/* Ending the copy drains the disks, which would stop the whole VM while a write waits. */
static void
wait_for_writes(const SyncSession *session, bool is_start, const GError *failure)
{
    if (failure != NULL) {
        sync_relay_leave(session->relay, failure->message, failure->code != Q_ERROR_BUSY);
    }
    while (!sync_relay_status(session->relay).in_sync
           && !sync_relay_wait(session->relay, POLL_MS)) {
    }
    SyncRelayStatus status = sync_relay_status(session->relay);
    if (is_start && (status.has_given_up || (!status.in_sync && vm_lives(session)))) {
        sync_session_log(session,
                         "the VM's first writes could not wait until the replica was in sync");
    }
}

/* @start: (nullable). @needs_run: (out) (optional): set instead of starting the relay */
static bool
enter(SyncSession *session, Start *start, bool *needs_run, GError **error)
{
    GuestCall call = replication_call(session->run.cfs, session->vmid);
    g_autoptr(Operation) operation = operation_begin(&call, OPERATION_REPLICATE, error);
    g_autoptr(GError) cause = NULL;
    ReplicationRun run = session->run;

    run.cancel = session->cancel;
    run.session = session->record->session;
    g_clear_pointer(&session->copy, sync_copy_free);
    session->copy = operation != NULL ? sync_copy_new(&run, start != NULL, error) : NULL;
    if (session->copy == NULL) {
        return false;
    }
    TargetWatch *watch = target_watch_new(run.job->target, session->vmid, session->cancel);
    target_watch_follow_job(watch, run.job->id, run.rate_bytes_s);
    g_cancellable_push_current(session->cancel);
    bool done = copy_mirrored(session, start, needs_run, &cause);
    g_cancellable_pop_current(session->cancel);
    if (!done && target_watch_has_yielded(watch)) {
        g_clear_error(&cause);
        q_set_error(&cause, Q_ERROR_BUSY, "interrupted for another operation");
    }
    target_watch_free(watch);
    if (session->relay != NULL) {
        wait_for_writes(session, start != NULL, cause);
    }
    sync_copy_end(session->copy);
    if (start != NULL) {
        sync_control_answer(&start->client, cause);
    }
    return done || q_propagate_error(error, &cause);
}

/* A queued session would block that of a start, and the last run of a shutdown. */
static bool
stays_stopped(const SyncSession *session)
{
    return !guest_running(session->vmid) && !sync_start_is_expected(session->vmid)
           && !replication_shutdown_is_flushing()
           && replication_check_here(session->run.cfs, session->run.job, NULL);
}

static bool
is_wanted(gpointer data)
{
    const SyncSession *session = data;
    g_autoptr(GPtrArray) jobs = replication_read_jobs(session->run.cfs, NULL);

    return (session->qemu.pid != 0 ? vm_lives(session) : stays_stopped(session)) && jobs != NULL
           && sync_job_is_active(replication_jobs_find(jobs, session->record->job));
}

/* @streams: (out): a volume is on ZFS or btrfs */
static uint64_t
estimate_bytes(const SyncSession *session, bool *streams)
{
    g_autoptr(StorageSet) set = storage_set_read(session->run.cfs, NULL);
    g_autoptr(GuestFile) file =
        set != NULL ? guest_file_read(session->run.cfs, NULL, session->vmid, NULL) : NULL;
    g_autoptr(GPtrArray) volumes =
        file != NULL ? replication_volumes(set, file->config, session->vmid, false, NULL) : NULL;
    g_auto(ReplicationState) state = { 0 };
    uint64_t bytes = 0;

    replication_read_state(session->record->job, &state);
    g_autoptr(Replica) arrived = replica_read(session->vmid, session->record->job);
    const char *bases[] = { state.generation, arrived->now.id };
    bool is_counted = false;
    for (size_t i = 0; volumes != NULL && !is_counted && i < G_N_ELEMENTS(bases); i++) {
        is_counted = bases[i] != NULL
                     && replication_capture_lag(session->vmid, set, guest_config_main(file->config),
                                                session->record->job, bases[i], &bytes);
    }
    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        g_autoptr(StorageVolume) volume =
            is_counted ? NULL : storage_volume_stat(set, volumes->pdata[i], NULL);

        bytes += volume != NULL ? volume->used_bytes : 0;
        *streams = *streams || storage_streams(set, volumes->pdata[i], NULL);
    }
    return bytes;
}

bool
sync_session_needs_repair(const SyncSession *session, CfsClient *cfs)
{
    return verify_record_repair_is_due(cfs, session->run.job);
}

/* An ordinary run brings what the mirrors cannot: snapshots, repairs, the removal of a disk. */
static bool
run_first(SyncSession *session, ReplicationMode mode, GError **error)
{
    ReplicationRun run = session->run;

    run.mode = mode;
    session->run.continues = true;
    return replication_run(&run, error);
}

static char *
snapshots_text(const SyncSession *session)
{
    g_autoptr(GuestFile) file = guest_file_read(session->run.cfs, NULL, session->vmid, NULL);
    const char *sections = file != NULL ? strstr(file->text, "\n[") : NULL;

    return g_strdup(sections != NULL ? sections : "");
}

static bool
resynchronize(SyncSession *session, GError **error)
{
    CfsClient *cfs = session->run.cfs;
    bool streams = false, needs_run = false;
    uint64_t bytes = estimate_bytes(session, &streams);
    g_autoptr(SyncTurn) turn =
        sync_turn_wait(session->vmid, bytes, datacenter_max_workers(cfs, COPIES_AT_ONCE), is_wanted,
                       session, error);

    if (turn == NULL) {
        return false;
    }
    sync_wait_for_boot(cfs, session->record->target);
    if (sync_session_needs_repair(session, cfs)
        && !run_first(session, REPLICATION_MODE_REPAIR, error)) {
        return false;
    }
    /* The VM may get a snapshot during a run. Else a second one would bring nothing more. */
    for (g_autofree char *sent = NULL;; needs_run = false) {
        g_autofree char *snapshots = snapshots_text(session);
        bool may_need_run = g_strcmp0(snapshots, sent) != 0;

        if (!enter(session, NULL, may_need_run ? &needs_run : NULL, error)) {
            return false;
        }
        if (!needs_run || !run_first(session, REPLICATION_MODE_JOB, error)) {
            return !needs_run;
        }
        g_free(sent);
        sent = g_steal_pointer(&snapshots);
    }
}

static bool
can_hold_writes(const SyncSession *session)
{
    CfsClient *cfs = session->run.cfs;
    bool streams = false;
    uint64_t bytes = estimate_bytes(session, &streams);

    return !sync_session_needs_repair(session, cfs) && (bytes <= HELD_BYTES_MAX || streams);
}

/* @start: (nullable) */
static bool
mirror_running(SyncSession *session, Start *start, GError **error)
{
    g_autoptr(GError) cause = NULL;
    bool needs_run = false;

    if (start != NULL && !start->incoming && !can_hold_writes(session)) {
        g_autoptr(GError) refusal = g_error_new_literal(
            Q_ERROR, Q_ERROR_BUSY, "the replica needs a long resynchronization");

        sync_control_answer(&start->client, refusal);
        operation_wait_for_start(session->vmid, QMP_CONNECT_MS);
        start = NULL;
    }
    if (start != NULL ? enter(session, start, &needs_run, &cause)
                      : resynchronize(session, &cause)) {
        sync_steady_run(session);
    } else if (session->relay == NULL) {
        return q_propagate_error(error, &cause);
    }
    sync_control_close(session);
    bool done = detach(session, error);
    g_autoptr(CfsClient) cfs = vm_lives(session) ? NULL : cfs_client_connect("quorate-sync", NULL);
    if (cfs != NULL) {
        own_disks_finish(cfs, session->vmid, sync_copy_branch(session->copy));
    }
    return done;
}

/* (transfer full). On ZFS and btrfs, only the first copy reads whole disks. */
static SyncTurn *
queue_stopped(SyncSession *session, GError **error)
{
    g_auto(ReplicationState) state = { 0 };
    bool streams = false;
    uint64_t bytes = estimate_bytes(session, &streams);

    replication_read_state(session->record->job, &state);
    g_autoptr(SyncTurn) turn = sync_turn_wait(
        session->vmid, streams && state.generation != NULL ? 0 : bytes,
        datacenter_max_workers(session->run.cfs, COPIES_AT_ONCE), is_wanted, session, error);
    if (turn != NULL && !is_wanted(session)) {
        q_set_error(error, Q_ERROR_BUSY, "interrupted for another operation");
        return NULL;
    }
    return g_steal_pointer(&turn);
}

/* Whatever writes to the disks takes a run record first, and so changes the record's version. */
static bool
copy_stopped(SyncSession *session, bool is_urgent, GError **error)
{
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(SyncTurn) turn = is_urgent ? NULL : queue_stopped(session, error);

    if ((turn == NULL && !is_urgent) || !replication_run(&session->run, error)) {
        return false;
    }
    replication_read_state(session->record->job, &state);
    g_free(session->record->session);
    session->record->session = g_strdup(state.generation);
    g_autoptr(GError) cause = NULL;
    return sync_record_begin(session->run.cfs, session->vmid, session->record, session->version,
                             &cause)
           || cause->code == Q_ERROR_CONFLICT || q_propagate_error(error, &cause);
}

/* @start_id: (nullable) */
static void
prepare_record(SyncSession *session, const char *start_id)
{
    const ReplicationJob *job = session->run.job;

    session->record = sync_record_parse(NULL);
    session->record->job = g_strdup(job != NULL ? job->id : NULL);
    session->record->source = g_strdup(cfs_client_node(session->run.cfs));
    session->record->target = g_strdup(job != NULL ? job->target : NULL);
    session->record->start_id = g_strdup(start_id);
    session->record->session = g_uuid_string_random();
}

static bool
synchronize(SyncSession *session, Start *start, GError **error)
{
    CfsClient *cfs = session->run.cfs;
    g_auto(GuestRecord) run = { 0 };
    g_autoptr(GError) cause = NULL;

    if (!guest_record_read(cfs, session->vmid, &run, error)) {
        return false;
    }
    bool running = session->qemu.pid != 0;
    if (run.migrating || run.kind != (running ? GUEST_RECORD_OURS : GUEST_RECORD_NONE)) {
        return true; /* the VM is starting or stopping, or a task has its disks */
    }
    /* G8: a replica stays in sync if the disks here are lost. */
    if (!running && !own_disks_check_source(cfs, session->vmid, error)) {
        return false;
    }
    /* The start that requested this session may have failed already. */
    if (!running && !session->run.unlimited && !sync_job_needs_run(cfs, session->run.job)) {
        return true;
    }
    session->rate_bytes_s = (uint64_t)(session->run.job->rate_mb_s * 1e6);
    session->run.rate_bytes_s = &session->rate_bytes_s;
    prepare_record(session, run.start_id);
    /* A replica that leaves sync only for this run must not wait behind long copies. */
    g_autoptr(SyncRecord) before = running ? NULL : sync_job_status(cfs, session->run.job);
    bool is_urgent = session->run.unlimited || (before != NULL && before->in_sync);
    if (!sync_record_withdraw(cfs, session->vmid, session->record, NULL, &session->version,
                              &cause)) {
        return cause->code == Q_ERROR_CONFLICT || q_propagate_error(error, &cause);
    }
    return running ? mirror_running(session, start, error)
                   : copy_stopped(session, is_urgent, error);
}

/* The record may say that the replica is in sync, and writes may be waiting. */
static bool
take_over(SyncSession *session, GError **error)
{
    g_autofree char *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);
    g_autofree char *start_id = q_file_read(marker, START_ID_MAX_BYTES, NULL, error);
    g_auto(GuestRecord) run = { 0 };

    if (start_id == NULL || !guest_record_read(session->run.cfs, session->vmid, &run, error)) {
        return false;
    }
    if (!vm_lives(session) || g_strcmp0(run.start_id, start_id) != 0) {
        unlink(marker); /* that QEMU has exited, or will be killed with its writes waiting */
        return true;
    }
    prepare_record(session, start_id);
    return start_relay(session, SYNC_BEGIN_INHERITED, error) && detach(session, error);
}

/* ------------------------------------------------------------------ the process */

typedef struct {
    int count;
    const char *message;
} Failure;

/* Successful runs have reset the count, although the replica did not get in sync. */
static void
note_failure(ReplicationState *state, gpointer data)
{
    const Failure *failure = data;

    state->last_try_s = q_clock_wall_s();
    state->fail_count = failure->count;
    g_free(state->error);
    state->error = g_strdup(failure->message);
}

static bool
is_failure(const SyncSession *session, const GError *error)
{
    GuestProcess now;

    guest_process(session->vmid, &now);
    return error->code != Q_ERROR_BUSY && now.pid == session->qemu.pid;
}

/* @reversed: room for the job as it will be. Returns: false without an error: there is no start */
static bool
wait_for_start(SyncSession *session, Start *start, ReplicationJob *reversed, GError **error)
{
    const ReplicationJob *job = session->run.job;
    g_autoptr(JsonObject) request = NULL;

    if (!sync_control_listen(session, error)) {
        return false;
    }
    while (request == NULL && sync_start_is_expected(session->vmid)) {
        request = sync_control_wait(session, POLL_MS, &start->client);
    }
    sync_control_close(session);
    if (request == NULL || !json_object_has_member(request, "incoming")) {
        return false;
    }
    start->incoming = q_json_int(request, "incoming", 0) != 0;
    start->reverses = strcmp(job->target, cfs_client_node(session->run.cfs)) == 0;
    if (start->reverses && job->source != NULL) {
        *reversed = *job;
        reversed->source = job->target;
        reversed->target = job->source;
        session->run.job = reversed;
    }
    return true;
}

bool
sync_session_run(const ReplicationRun *run, uint32_t vmid, GError **error)
{
    g_autoptr(QFileLock) lock = sync_session_lock(vmid, CHECK_MS, error);
    ReplicationJob reversed;
    g_auto(SyncSession)
        session = { .run = *run, .vmid = vmid, .control = -1, .cancel = g_cancellable_new() };
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) cause = NULL;
    const ReplicationJob *job = run->job;
    GuestCall call = replication_call(run->cfs, vmid);
    g_autoptr(Operation) operation =
        lock != NULL ? operation_begin(&call, OPERATION_SYNC, error) : NULL;
    if (operation == NULL) {
        return false;
    }
    Start start = { .client = -1 };
    bool is_starting = sync_job_is_active(job) && sync_start_is_expected(vmid);
    if (is_starting && !wait_for_start(&session, &start, &reversed, &cause)) {
        return cause == NULL || q_propagate_error(error, &cause);
    }
    operation_wait_for_start(vmid, is_starting ? 0 : QMP_CONNECT_MS);
    guest_process(vmid, &session.qemu);
    if (job != NULL) {
        replication_read_state(job->id, &state);
        session.fail_count = state.fail_count;
    }
    bool done = !is_starting && guest_sync_is_mirrored(vmid)
                    ? take_over(&session, &cause)
                    : !sync_job_is_active(job)
                          || (replication_check_here(run->cfs, session.run.job, &cause)
                              && synchronize(&session, is_starting ? &start : NULL, &cause));
    if (start.client >= 0) {
        g_autoptr(GError) refusal = g_error_new_literal(
            Q_ERROR, Q_ERROR_BUSY, done ? "the VM is not recorded as running" : cause->message);

        sync_control_answer(&start.client, refusal);
    }
    if (done) {
        return true;
    }
    if (job != NULL && is_failure(&session, cause)) {
        replication_change_state(job->id, note_failure,
                                 &(Failure){ session.fail_count + 1, cause->message }, NULL);
        replication_report_failure(job);
    }
    return q_propagate_error(error, &cause);
}
