#include "replication/sync_session.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "cfs/queries.h"
#include "guest/changes.h"
#include "guest/copy.h"
#include "guest/core/volumes.h"
#include "guest/file.h"
#include "guest/operation/operation.h"
#include "guest/record.h"
#include "replication/files.h"
#include "replication/follow.h"
#include "replication/own_check.h"
#include "replication/report.h"
#include "replication/sync_mirror.h"
#include "replication/sync_record.h"
#include "replication/sync_relay.h"
#include "replication/volumes.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

enum {
    ROUNDS_MAX = 8,
    REST_BYTES = 16 * 1024 * 1024, /* a run that sends less is the last before the pause */
    TICK_MS = 50,
    CHECK_MS = 1000,
    /* A checkpoint limits what a resynchronization sends again, and drains the disks. */
    CHECKPOINT_MS = 5000,
    CHECKPOINT_BLOCKS = 64,
    IDLE_CHECKPOINT_MS = 30000,
    SYNC_POINT_MS = 30000,  /* storing a position makes ZFS commit a transaction group */
    TPM_BYTES = 512 * 1024, /* swtpm uses less, at the start of the volume */
    START_ID_MAX_BYTES = 256,
};

typedef struct {
    ReplicationRun run;
    uint32_t vmid;
    GuestProcess qemu;
    SyncRecord *record; /* as it is committed once the replica is in sync */
    uint64_t version;   /* of the committed record, which says that it is not */
    int fail_count;     /* before this session */
    char *key;          /* snapshot_key() of the VM */

    GCancellable *cancel;
    ReplicationFollow *follow;
    SyncRelay *relay;
    GPtrArray *disks;     /* LiveDisk: mirrored */
    GPtrArray *bitmaps;   /* char *: of this job, that these may have */
    char *volumes;        /* volumes_key() when the session began */
    char *tpm, *tpm_mark; /* the path of its state, and what that was at the last copy */
    char *generation;     /* of the last checkpoint */
    int64_t checkpoint_ms;
    uint64_t checkpoint_blocks;
    DataPosition point; /* the last sync point that the target was given */
    int64_t point_ms;
    uint64_t point_blocks;
} Session;

static void
session_clear(Session *session)
{
    replication_follow_free(session->follow);
    sync_record_free(session->record);
    g_clear_object(&session->cancel);
    g_clear_pointer(&session->disks, g_ptr_array_unref);
    g_clear_pointer(&session->bitmaps, g_ptr_array_unref);
    g_free(session->key);
    g_free(session->volumes);
    g_free(session->tpm);
    g_free(session->tpm_mark);
    g_free(session->generation);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Session, session_clear)

static bool
vm_lives(const Session *session)
{
    return session->qemu.pid != 0 && q_process_alive(session->qemu.pid, session->qemu.start_ticks);
}

static void
log_event(const Session *session, const char *text)
{
    q_notice("VM %u: %s", session->vmid, text);
    if (session->run.job != NULL) {
        replication_log_append(session->run.job->id, text);
    }
}

/* ------------------------------------------------------------------ what must not change */

static char *
volumes_key(StorageSet *set, const GuestFile *file)
{
    g_autoptr(GPtrArray) volumes = replication_volumes(set, file->config, file->vmid, false, NULL);
    GString *key = g_string_new(NULL);

    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        g_string_append_printf(key, "%s ", (char *)volumes->pdata[i]);
    }
    return g_string_free(key, FALSE);
}

/* While this stays the same, the target has the VM's snapshots, and QEMU has a dirty bitmap. */
static char *
snapshot_key(const Session *session, const GuestFile *file)
{
    const char *snapshots = strstr(file->text, "\n[");
    g_autofree char *all = g_strjoin(" ", session->record->start_id, session->record->target,
                                     session->volumes, snapshots, NULL);

    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
}

/* A device has no modification time. */
static char *
tpm_mark(const char *path)
{
    char *mark = path != NULL ? guest_changes_mark(path) : NULL;
    int fd = path != NULL && mark == NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    if (fd < 0) {
        return mark;
    }
    g_autofree guchar *bytes = g_malloc(TPM_BYTES);
    ssize_t length = read(fd, bytes, TPM_BYTES);
    close(fd);
    return g_compute_checksum_for_data(G_CHECKSUM_MD5, bytes, (gsize)MAX(length, 0));
}

/* Without quorum nothing is known to have changed, and the session continues: a cfsd that has just
 * started can show an older state than the session knows. */
static const char *
find_change(Session *session)
{
    g_autofree char *mark = tpm_mark(session->tpm);

    if (g_strcmp0(mark, session->tpm_mark) != 0) {
        return "the TPM state has changed";
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", NULL);
    g_autoptr(GPtrArray) jobs =
        cfs != NULL && cfs_quorate(cfs, NULL) ? replication_read_jobs(cfs, NULL) : NULL;
    if (jobs == NULL) {
        return NULL;
    }
    const ReplicationJob *job = replication_jobs_find(jobs, session->record->job);
    if (!sync_job_is_active(job) || strcmp(job->target, session->record->target) != 0) {
        return "the job was changed";
    }
    sync_relay_set_timeout(session->relay, job->sync_timeout_s * (int64_t)1000);
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, session->vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autofree char *volumes = set != NULL ? volumes_key(set, file) : NULL;
    if (volumes != NULL && strcmp(volumes, session->volumes) != 0) {
        return "the VM's disks have changed";
    }
    g_autoptr(SyncRecord) record = guest_sync_read(cfs, session->vmid, NULL, NULL);
    return record != NULL && !record->in_sync ? "the cluster's record has changed" : NULL;
}

/* ------------------------------------------------------------------ checkpoints */

static void
note_checkpoint(ReplicationState *state, gpointer data)
{
    const Session *session = data;

    state->last_try_s = state->last_sync_s = q_clock_wall_s();
    g_free(state->generation);
    state->generation = g_strdup(session->generation);
}

/* In this order: after the drain, a write that the new bitmap lacks is on the target. */
static bool
begin_bitmaps(Session *session, const char *name)
{
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, CHECK_MS, NULL);
    bool done = qmp != NULL;

    if (done) {
        g_ptr_array_add(session->bitmaps, g_strdup(name));
    }
    for (guint i = 0; done && i < session->disks->len; i++) {
        done = live_bitmap_add(qmp, session->disks->pdata[i], name, true, NULL);
    }
    int count = done && sync_mirror_drain(qmp, NULL) ? sync_mirror_count(qmp, NULL) : -1;
    if (count >= 0 && count != (int)session->disks->len) {
        sync_relay_leave(session->relay, "a mirror job in QEMU has exited", true);
    }
    return count == (int)session->disks->len;
}

static void
remove_bitmaps(Session *session, const char *keep)
{
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, CHECK_MS, NULL);

    for (guint n = session->bitmaps->len; qmp != NULL && n-- > 0;) {
        if (strcmp(session->bitmaps->pdata[n], keep) == 0) {
            continue;
        }
        for (guint i = 0; i < session->disks->len; i++) {
            live_bitmap_remove(qmp, session->disks->pdata[i], session->bitmaps->pdata[n]);
        }
        g_ptr_array_remove_index(session->bitmaps, n);
    }
}

/* G2: an image of this node from before now must compare as older than the replica. */
static void
advance_if_due(Session *session, uint64_t blocks)
{
    if (blocks == session->point_blocks || q_clock_mono_ms() - session->point_ms < SYNC_POINT_MS) {
        return;
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", NULL);
    session->point_ms = q_clock_mono_ms();
    if (cfs != NULL
        && own_disks_advance(cfs, session->vmid, replication_follow_branch(session->follow), true,
                             &session->point, NULL)) {
        session->point_blocks = blocks;
    }
}

/* The replica gets a new generation, and QEMU counts changes from there. */
static void
checkpoint_if_due(Session *session, uint64_t blocks)
{
    bool busy = blocks - session->checkpoint_blocks >= CHECKPOINT_BLOCKS;

    if (q_clock_mono_ms() - session->checkpoint_ms < (busy ? CHECKPOINT_MS : IDLE_CHECKPOINT_MS)) {
        return;
    }
    g_autofree char *generation = g_strdup_printf("%08x", g_random_int());
    g_autofree char *name = live_bitmap_name(session->record->job, generation);
    session->checkpoint_ms = q_clock_mono_ms();
    advance_if_due(session, blocks);
    if (!begin_bitmaps(session, name)
        || !sync_relay_mark(session->relay, generation, session->point.tick)) {
        return;
    }
    session->checkpoint_blocks = blocks;
    g_free(session->generation);
    session->generation = g_steal_pointer(&generation);
    replication_change_state(session->record->job, note_checkpoint, session, NULL);
    remove_bitmaps(session, name);
}

/* ------------------------------------------------------------------ in sync */

static void
check(Session *session, uint64_t blocks)
{
    const char *change = find_change(session);

    if (change != NULL) {
        sync_relay_leave(session->relay, change, false);
        return;
    }
    sync_relay_mark(session->relay, NULL, 0);
    checkpoint_if_due(session, blocks);
}

static void
stay_in_sync(Session *session)
{
    int64_t checked_ms = session->checkpoint_ms = q_clock_mono_ms();
    bool logged = false;

    while (!sync_relay_wait(session->relay, TICK_MS)) {
        SyncRelayStatus status = sync_relay_status(session->relay);
        g_autofree char *operation = NULL;

        if (!status.in_sync) {
            continue;
        }
        if (!logged) {
            log_event(session, "the replica is in sync");
            logged = true;
            session->fail_count = 0;
        }
        q_file_unlock(guest_sync_lock(session->vmid, &operation));
        if (operation != NULL) {
            sync_relay_leave(session->relay, operation, false);
        } else if (q_clock_mono_ms() - checked_ms >= CHECK_MS) {
            check(session, status.blocks);
            checked_ms = q_clock_mono_ms();
        }
    }
}

/* The relay completes all writes until the mirrors are gone. */
static bool
detach(Session *session, GError **error)
{
    g_autofree char *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);

    while (!sync_relay_wait(session->relay, CHECK_MS)) {
    }
    for (bool warned = false; vm_lives(session); warned = true) {
        g_autoptr(GError) cause = NULL;

        if (sync_mirror_detach(session->vmid, &cause)) {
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
        log_event(session, text);
    }
    return !status.is_fault || q_set_error(error, Q_ERROR_IO, "%s", text);
}

static bool
start_relay(Session *session, bool inherited, GError **error)
{
    SyncRelayOptions options = {
        .vmid = session->vmid,
        .qemu = session->qemu,
        .record = session->record,
        .version = session->version,
        .timeout_ms = inherited ? G_MAXINT : session->run.job->sync_timeout_s * (int64_t)1000,
        .cancel = session->cancel,
        .inherited = inherited,
    };

    session->relay = sync_relay_new(&options, error);
    return session->relay != NULL;
}

/* ------------------------------------------------------------------ getting there */

static void
note_key(ReplicationState *state, gpointer key)
{
    g_free(state->sync_key);
    state->sync_key = g_strdup(key);
}

/* Ordinary runs keep the previous replica until the new one is complete (Y6). */
static bool
catch_up(Session *session, GError **error)
{
    g_auto(ReplicationState) state = { 0 };
    uint64_t changed_bytes = G_MAXUINT64;
    ReplicationRun run = session->run;

    replication_read_state(run.job->id, &state);
    run.changed_bytes = &changed_bytes;
    run.as_blocks = g_strcmp0(state.sync_key, session->key) == 0;
    for (int round = 0; round < ROUNDS_MAX && changed_bytes >= REST_BYTES; round++) {
        if (!replication_run(&run, error)
            || (!run.as_blocks
                && !replication_change_state(run.job->id, note_key, session->key, error))) {
            return false;
        }
        run.as_blocks = run.continues = true;
    }
    return true;
}

/* From here on an operation waits for us, and a successor knows that there may be mirrors. */
static bool
set_marker(const Session *session, GError **error)
{
    g_autofree char *reason = NULL, *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);
    g_autoptr(QFileLock) lock = guest_sync_lock(session->vmid, &reason);
    const char *start_id = session->record->start_id;

    return lock != NULL ? q_file_write_atomic(marker, start_id, strlen(start_id), 0600, error)
                        : q_set_error(error, Q_ERROR_BUSY, "%s", reason);
}

/* The disks as the target was told, which the marker now keeps from changing. */
static bool
read_vm(Session *session, GuestFile **file, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(session->run.cfs, error);

    *file = set != NULL ? guest_file_read(session->run.cfs, NULL, session->vmid, error) : NULL;
    if (*file == NULL) {
        return false;
    }
    const GuestSection *main = guest_config_main((*file)->config);
    g_autofree char *volumes = volumes_key(set, *file), *key = snapshot_key(session, *file);
    g_autofree char *tpm = guest_volume_of(main, "tpmstate0");
    if (strcmp(volumes, session->volumes) != 0 || strcmp(key, session->key) != 0) {
        return q_set_error(error, Q_ERROR_BUSY, "the VM's disks have changed");
    }
    if (tpm != NULL && strstr(volumes, tpm) != NULL) {
        session->tpm = storage_path(set, tpm, NULL, NULL, NULL, NULL);
    }
    return guest_disks_answer(set, main, error);
}

static bool
attach(Session *session, const GuestFile *file, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, QMP_CONNECT_MS, error);
    GPtrArray *volumes = replication_follow_volumes(session->follow);

    session->disks = qmp != NULL
                         ? sync_mirror_disks(qmp, guest_config_main(file->config), volumes, error)
                         : NULL;
    g_clear_pointer(&qmp, qmp_free);
    qmp = session->disks != NULL && operation_pause(session->vmid, error)
              ? qmp_connect(session->vmid, QMP_CONNECT_MS, error)
              : NULL;
    return qmp != NULL
           && (vm_lives(session) || q_set_error(error, Q_ERROR_BUSY, "the VM was restarted"))
           && sync_mirror_attach(qmp, session->vmid, session->disks, volumes, error);
}

/* The mirrors come before the last copy, so each write is in that copy or waits in the relay, even
 * if the VM is resumed meanwhile. The relay's timeout limits the pause. */
static bool
copy_rest(Session *session, const GuestFile *file, GError **error)
{
    bool done = attach(session, file, error);

    session->tpm_mark = tpm_mark(session->tpm);
    done = done && replication_follow_rest(session->follow, error);
    if (done) {
        session->record->target_boot = g_strdup(replication_follow_boot(session->follow));
        session->bitmaps = replication_follow_bitmaps(session->follow);
        sync_relay_caught_up(session->relay, replication_follow_stream(session->follow));
    }
    operation_resume(session->vmid, NULL);
    return done && replication_follow_record(session->follow, error);
}

/* If this has started the relay, the caller must call detach(). */
static bool
enter(Session *session, GError **error)
{
    GuestCall call = replication_call(session->run.cfs, session->vmid);
    g_autoptr(Operation) moving = operation_begin(&call, OPERATION_REPLICATE, error);
    g_autofree char *marker = guest_sync_path(session->vmid, GUEST_SYNC_MIRRORED);
    g_autoptr(GuestFile) file = NULL;
    ReplicationRun run = session->run;

    run.cancel = session->cancel;
    run.session = session->record->session;
    if (moving == NULL || !set_marker(session, error)) {
        return false;
    }
    session->follow =
        read_vm(session, &file, error) ? replication_follow_new(&run, false, error) : NULL;
    if (session->follow == NULL || !replication_follow_pass(session->follow, error)
        || !start_relay(session, false, error)) {
        unlink(marker);
        return false;
    }
    return copy_rest(session, file, error);
}

static bool
mirror_running(Session *session, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(session->run.cfs, error);
    g_autoptr(GuestFile) file =
        set != NULL ? guest_file_read(session->run.cfs, NULL, session->vmid, error) : NULL;
    g_autoptr(GError) cause = NULL;

    if (file == NULL) {
        return false;
    }
    session->volumes = volumes_key(set, file);
    session->key = snapshot_key(session, file);
    if (!catch_up(session, error)) {
        return false;
    }
    if (enter(session, &cause)) {
        stay_in_sync(session);
    } else if (session->relay != NULL) {
        sync_relay_leave(session->relay, cause->message, cause->code != Q_ERROR_BUSY);
    } else {
        return q_propagate_error(error, &cause);
    }
    bool done = detach(session, error);
    g_autoptr(CfsClient) cfs = vm_lives(session) ? NULL : cfs_client_connect("quorate-sync", NULL);
    if (cfs != NULL) {
        own_disks_finish(cfs, session->vmid, replication_follow_branch(session->follow));
    }
    return done;
}

/* Whatever writes to the disks takes a run record first, and so changes the record's version. */
static bool
copy_stopped(Session *session, GError **error)
{
    g_auto(ReplicationState) state = { 0 };

    if (!replication_run(&session->run, error)) {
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
prepare_record(Session *session, const char *start_id)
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
synchronize(Session *session, GError **error)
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
    prepare_record(session, run.start_id);
    if (!sync_record_withdraw(cfs, session->vmid, session->record, NULL, &session->version,
                              &cause)) {
        return cause->code == Q_ERROR_CONFLICT || q_propagate_error(error, &cause);
    }
    return running ? mirror_running(session, error) : copy_stopped(session, error);
}

/* The record may say that the replica is in sync, and writes may be waiting. */
static bool
take_over(Session *session, GError **error)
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
    return start_relay(session, true, error) && detach(session, error);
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
is_failure(const Session *session, const GError *error)
{
    GuestProcess now;

    guest_process(session->vmid, &now);
    return error->code != Q_ERROR_BUSY && now.pid == session->qemu.pid;
}

static QFileLock *
lock_session(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = guest_sync_path(vmid, ".session");

    return q_file_make_dir(GUEST_SYNC_DIR, 0700, error) ? q_file_lock(path, wait_ms, error) : NULL;
}

bool
sync_session_exists(uint32_t vmid)
{
    g_autoptr(QFileLock) lock = lock_session(vmid, 0, NULL);

    return lock == NULL;
}

bool
sync_session_run(const ReplicationRun *run, uint32_t vmid, GError **error)
{
    g_autoptr(QFileLock) lock = lock_session(vmid, CHECK_MS, error);
    g_auto(Session) session = { .run = *run, .vmid = vmid, .cancel = g_cancellable_new() };
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) cause = NULL;
    const ReplicationJob *job = run->job;
    GuestCall call = replication_call(run->cfs, vmid);
    g_autoptr(Operation) operation =
        lock != NULL ? operation_begin(&call, OPERATION_SYNC, error) : NULL;
    if (operation == NULL) {
        return false;
    }
    operation_wait_for_start(vmid, QMP_CONNECT_MS);
    guest_process(vmid, &session.qemu);
    if (job != NULL) {
        replication_read_state(job->id, &state);
        session.fail_count = state.fail_count;
    }
    if (guest_sync_is_mirrored(vmid) ? take_over(&session, &cause)
                                     : !sync_job_is_active(job)
                                           || (replication_check_here(run->cfs, job, &cause)
                                               && synchronize(&session, &cause))) {
        return true;
    }
    if (job != NULL && is_failure(&session, cause)) {
        replication_change_state(job->id, note_failure,
                                 &(Failure){ session.fail_count + 1, cause->message }, NULL);
        replication_report_failure(job);
    }
    return q_propagate_error(error, &cause);
}
