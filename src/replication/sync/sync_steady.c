#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/core/snapshot.h"
#include "guest/fault/disk_faults.h"
#include "replication/state/call.h"
#include "replication/state/files.h"
#include "replication/replica/own_check.h"
#include "replication/replica/points.h"
#include "replication/sync/sync_mirror.h"
#include "replication/state/sync_record.h"
#include "replication/sync/sync_session_priv.h"
#include "replication/replica/twins.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"
#include "sys/log.h"

/* A session that is in sync: its checkpoints and twin snapshots, and the requests of operations. */

enum {
    TICK_MS = 50,
    /* A checkpoint limits what a resynchronization sends again, and drains the disks. */
    CHECKPOINT_MS = 5000,
    CHECKPOINT_BLOCKS = 64,
    IDLE_CHECKPOINT_MS = 30000,
    SYNC_POINT_MS = 30000, /* storing a position makes ZFS commit a transaction group */
    /* A twin limits what is compared without a dirty bitmap, and frees the previous one's space. */
    FIRST_TWIN_MS = 3000,
    TWIN_MS = 30000,
    TWIN_BLOCKS = 512,
    /* More scattered changes than can be listed would merge into most of a large disk. */
    BUSY_TWIN_MS = 5000,
    BUSY_TWIN_BLOCKS = TWINS_RANGES_MAX / 2,
    IDLE_TWIN_MS = 15 * 60 * 1000,
};

/* When something was last done, and the relay's count of blocks then. */
typedef struct {
    int64_t ms;
    uint64_t blocks;
} Last;

typedef struct {
    SyncSession *session;
    GPtrArray *bitmaps; /* char *: of this job, that the disks may have */
    char *generation;   /* of the last checkpoint */
    int64_t checked_ms;
    int client; /* whose request is being served */
    Last checkpoint, sync_point, twin;
    DataPosition point; /* the last sync point that the target was given */

    GHashTable *snapshots; /* name -> time: those of the VM that the target has */
    char *twin_name;       /* (nullable): this session's point on both nodes */
    int64_t twin_due_ms;   /* 0: only for new writes */
    bool expects_point;    /* of another job: the relay notes all writes */
    bool is_locked;        /* the configuration, at the last check */

    DataPosition reserved; /* for the target of a migration */
    bool is_handed_over;
} Steady;

static void
steady_clear(Steady *steady)
{
    g_ptr_array_unref(steady->bitmaps);
    g_free(steady->generation);
    g_hash_table_unref(steady->snapshots);
    g_free(steady->twin_name);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Steady, steady_clear)

static bool
has_twins(const SyncSession *session)
{
    return json_object_get_size(sync_copy_twins(session->copy)) > 0;
}

static bool
can_twin(const SyncSession *session, const char *volid)
{
    return json_object_has_member(sync_copy_twins(session->copy), volid);
}

/* ------------------------------------------------------------------ what must not change */

/* @also: (nullable): counts although it is not complete yet */
static GHashTable *
snapshots_of(const GuestConfig *config, const char *also)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    GHashTable *snapshots = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (guint i = 0; i < names->len; i++) {
        const GuestSection *section = guest_config_snapshot(config, names->pdata[i]);

        if (g_strcmp0(guest_get(section, "snapstate"), "prepare") != 0
            || g_strcmp0(names->pdata[i], also) == 0) {
            g_hash_table_insert(snapshots, g_strdup(names->pdata[i]),
                                g_strdup(guest_get(section, "snaptime")));
        }
    }
    return snapshots;
}

/* Returns: whether the target has all snapshots of @config. Deleted ones go with the next twin. */
static bool
follow_snapshots(Steady *steady, const GuestConfig *config, const char *taken)
{
    g_autoptr(GHashTable) now = snapshots_of(config, taken);
    GHashTableIter iter;
    gpointer name, time;

    g_hash_table_iter_init(&iter, now);
    while (g_hash_table_iter_next(&iter, &name, &time)) {
        if (g_strcmp0(name, taken) != 0
            && (!g_hash_table_contains(steady->snapshots, name)
                || g_strcmp0(g_hash_table_lookup(steady->snapshots, name), time) != 0)) {
            return false;
        }
    }
    if (g_hash_table_size(now) < g_hash_table_size(steady->snapshots)) {
        steady->twin_due_ms = q_clock_mono_ms();
    }
    g_hash_table_unref(steady->snapshots);
    steady->snapshots = g_steal_pointer(&now);
    return true;
}

static bool
streams_any(const SyncSession *session, StorageSet *set)
{
    GPtrArray *volumes = sync_copy_volumes(session->copy);

    for (guint i = 0; i < volumes->len; i++) {
        if (storage_streams(set, volumes->pdata[i], NULL)) {
            return true;
        }
    }
    return false;
}

static const char *
find_vm_change(Steady *steady, CfsClient *cfs)
{
    const SyncSession *session = steady->session;
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, session->vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set == NULL) {
        return NULL;
    }
    if (!sync_session_has_volumes(session, set, file)) {
        GuestCall call = replication_call(cfs, session->vmid);

        /* A faulty file changes nothing in QEMU, so the replica still gets every write. */
        return disk_faults_check(&call, DISK_USE_REPLICATION, NULL) ? "the VM's disks have changed"
                                                                    : NULL;
    }
    const char *lock = guest_get(guest_config_main(file->config), "lock");
    steady->is_locked = lock != NULL && strcmp(lock, "backup") != 0;
    return !steady->is_locked && !follow_snapshots(steady, file->config, NULL)
                   && streams_any(session, set)
               ? "the VM has a new snapshot"
               : NULL;
}

/* swtpm writes its volume when QEMU saves the VM's memory. */
static bool
sends_tpm_for_snapshot(const SyncSession *session, CfsClient *cfs)
{
    g_autoptr(GuestFile) file =
        cfs != NULL ? guest_file_read(cfs, NULL, session->vmid, NULL) : NULL;

    return file != NULL
           && g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "snapshot") == 0
           && sync_copy_send_tpm(session->copy, session->relay);
}

/* Without quorum nothing is known to have changed, and the session continues: a cfsd that has just
 * started can show an older state than the session knows. */
static const char *
find_change(Steady *steady)
{
    const SyncSession *session = steady->session;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", NULL);

    if (sync_copy_tpm_has_changed(session->copy) && !sends_tpm_for_snapshot(session, cfs)) {
        return "the TPM state has changed";
    }
    g_autoptr(GPtrArray) jobs =
        cfs != NULL && cfs_quorate(cfs, NULL) ? replication_read_jobs(cfs, NULL) : NULL;
    if (jobs == NULL) {
        return NULL;
    }
    const ReplicationJob *job = replication_jobs_find(jobs, session->record->job);
    if (!sync_job_is_active(job) || strcmp(job->target, session->record->target) != 0) {
        return "the job was changed";
    }
    if (sync_session_needs_repair(session, cfs)) {
        return "a repair of the replica";
    }
    sync_relay_set_timeout(session->relay, job->sync_timeout_s * (int64_t)1000);
    const char *change = find_vm_change(steady, cfs);
    g_autoptr(SyncRecord) record = guest_sync_read(cfs, session->vmid, NULL, NULL);
    return change != NULL                       ? change
           : record != NULL && !record->in_sync ? "the cluster's record has changed"
                                                : NULL;
}

/* ------------------------------------------------------------------ checkpoints */

static void
note_checkpoint(ReplicationState *state, gpointer data)
{
    const Steady *steady = data;

    state->last_try_s = state->last_sync_s = q_clock_wall_s();
    g_free(state->generation);
    state->generation = g_strdup(steady->generation);
}

/* Afterwards the relay has seen every write that the disks had before. */
static bool
drain(const SyncSession *session, Qmp *qmp)
{
    int count = qmp != NULL && sync_mirror_drain(qmp, NULL)
                    ? sync_mirror_count(qmp, SYNC_MIRROR_SESSION, NULL)
                    : -1;

    if (count >= 0 && count != (int)session->disks->len) {
        sync_relay_leave(session->relay, "a mirror job in QEMU has exited", true);
    }
    return count == (int)session->disks->len;
}

/* In this order: after the drain, a write that the new bitmap lacks is on the target.
 * Returns: (transfer full) (nullable): the name of the new generation */
static char *
begin_bitmaps(Steady *steady, int connect_ms)
{
    const SyncSession *session = steady->session;
    g_autofree char *generation = g_strdup_printf("%08x", g_random_int());
    g_autofree char *name = live_bitmap_name(session->record->job, generation);
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, connect_ms, NULL);
    bool done = qmp != NULL;

    if (done) {
        g_ptr_array_add(steady->bitmaps, g_strdup(name));
    }
    for (guint i = 0; done && i < session->disks->len; i++) {
        done = live_bitmap_add(qmp, session->disks->pdata[i], name, true, NULL);
    }
    return done && drain(session, qmp) ? g_steal_pointer(&generation) : NULL;
}

static void
remove_old_bitmaps(Steady *steady)
{
    const SyncSession *session = steady->session;
    g_autofree char *keep = live_bitmap_name(session->record->job, steady->generation);
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, SYNC_CHECK_MS, NULL);

    for (guint n = steady->bitmaps->len; qmp != NULL && n-- > 0;) {
        if (strcmp(steady->bitmaps->pdata[n], keep) == 0) {
            continue;
        }
        for (guint i = 0; i < session->disks->len; i++) {
            live_bitmap_remove(qmp, session->disks->pdata[i], steady->bitmaps->pdata[n]);
        }
        g_ptr_array_remove_index(steady->bitmaps, n);
    }
}

/* @generation: (transfer full): the target has stored it */
static bool
note_generation(Steady *steady, char *generation, GError **error)
{
    g_free(steady->generation);
    steady->generation = generation;
    return replication_change_state(steady->session->record->job, note_checkpoint, steady, error);
}

static bool
advance(Steady *steady, CfsClient *cfs, GError **error)
{
    const SyncSession *session = steady->session;

    return own_disks_advance(cfs, session->vmid, sync_copy_branch(session->copy), true,
                             &steady->point, error);
}

/* G2: an image of this node from before now must compare as older than the replica. */
static void
advance_if_due(Steady *steady, uint64_t blocks)
{
    if (blocks == steady->sync_point.blocks
        || q_clock_mono_ms() - steady->sync_point.ms < SYNC_POINT_MS) {
        return;
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", NULL);
    steady->sync_point.ms = q_clock_mono_ms();
    if (cfs != NULL && advance(steady, cfs, NULL)) {
        steady->sync_point.blocks = blocks;
    }
}

/* @request: (transfer full) */
static bool
ask(const SyncSession *session, ReplicationKind kind, JsonObject *request, GError **error)
{
    g_autoptr(JsonObject) answer = sync_relay_ask(session->relay, kind, request, error);

    json_object_unref(request);
    return answer != NULL;
}

static bool
store_mark(const Steady *steady, const char *generation)
{
    const SyncSession *session = steady->session;
    g_autoptr(GError) error = NULL;

    if (!sync_relay_mark(session->relay, generation, steady->point.tick)) {
        return false;
    }
    if (!ask(session, REPLICATION_TWIN, q_json_with_string("step", "store"), &error)) {
        sync_relay_leave(session->relay, error->message, true);
    }
    return error == NULL;
}

/* The replica gets a new generation, and QEMU counts changes from there. */
static void
checkpoint_if_due(Steady *steady, uint64_t blocks)
{
    bool busy = blocks - steady->checkpoint.blocks >= CHECKPOINT_BLOCKS;

    if (q_clock_mono_ms() - steady->checkpoint.ms < (busy ? CHECKPOINT_MS : IDLE_CHECKPOINT_MS)) {
        return;
    }
    steady->checkpoint.ms = q_clock_mono_ms();
    advance_if_due(steady, blocks);
    g_autofree char *generation = begin_bitmaps(steady, SYNC_CHECK_MS);
    if (generation != NULL && store_mark(steady, generation)) {
        steady->checkpoint.blocks = blocks;
        note_generation(steady, g_steal_pointer(&generation), NULL);
        remove_old_bitmaps(steady);
    }
}

/* ------------------------------------------------------------------ twin snapshots */

/* Of the volumes that have the snapshot @name. @takes: it is taken first */
static JsonObject *
snapshot_ids(const SyncSession *session, StorageSet *set, const char *name, bool takes,
             GError **error)
{
    GPtrArray *volumes = sync_copy_volumes(session->copy);
    g_autoptr(JsonObject) ids = json_object_new();

    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];

        if (!can_twin(session, volid)) {
            continue;
        }
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
        bool exists = path != NULL
                      && (!takes
                          || (replication_image_sync(path, error)
                              && storage_snapshot(set, volid, name, error)));
        g_autoptr(GPtrArray) chain =
            exists ? storage_snapshots_and_points(set, volid, error) : NULL;
        if (chain == NULL) {
            return NULL;
        }
        const StorageSnapshot *snapshot = storage_snapshots_find(chain, name);
        q_json_set_optional(ids, volid, snapshot != NULL ? snapshot->id : NULL);
    }
    return g_steal_pointer(&ids);
}

static JsonObject *
twin_request(const char *step, const char *name, JsonObject *ids)
{
    JsonObject *request = q_json_with_string("step", step);

    json_object_set_string_member(request, "name", name);
    json_object_set_object_member(request, "ids", json_object_ref(ids));
    return request;
}

/* (transfer full) (nullable): NULL also for a volume without twins */
static GPtrArray *
twin_snapshots(const SyncSession *session, StorageSet *set, const char *volid)
{
    return can_twin(session, volid) ? storage_snapshots_and_points(set, volid, NULL) : NULL;
}

/* All that the source has, but for the points of this job that @name replaces. */
static char *
snapshots_to_keep(const Steady *steady, StorageSet *set, const char *name)
{
    const SyncSession *session = steady->session;
    GPtrArray *volumes = sync_copy_volumes(session->copy);
    g_autofree char *own = storage_point_job(name);
    GString *keep = g_string_new(name);

    for (guint i = 0; i < volumes->len; i++) {
        g_autoptr(GPtrArray) chain = twin_snapshots(session, set, volumes->pdata[i]);

        for (guint k = 0; chain != NULL && k < chain->len; k++) {
            const char *other = ((StorageSnapshot *)chain->pdata[k])->name;
            g_autofree char *job = storage_point_job(other);

            if (g_strcmp0(job, session->record->job) != 0 || g_strcmp0(own, job) != 0) {
                g_string_append_printf(keep, " %s", other);
            }
        }
    }
    return g_string_free(keep, FALSE);
}

/* @blocks: the relay's count when the source had its snapshot */
static bool
confirm_twin(const Steady *steady, StorageSet *set, uint64_t blocks, const char *name,
             JsonObject *ids, GError **error)
{
    const SyncSession *session = steady->session;
    GPtrArray *volumes = sync_copy_volumes(session->copy);
    g_autoptr(Qmp) qmp = qmp_connect(session->vmid, QMP_CONNECT_MS, error);

    if (qmp == NULL || !drain(session, qmp)) {
        return qmp != NULL && q_set_error(error, Q_ERROR_IO, "cannot drain the VM's disks");
    }
    g_clear_pointer(&qmp, qmp_free);
    if (!storage_is_point(name) && sync_relay_status(session->relay).blocks != blocks) {
        return q_set_error(error, Q_ERROR_TIMEOUT,
                           "the VM was resumed before the target's snapshot");
    }
    JsonObject *request = twin_request("confirm", name, ids), *uncertain = json_object_new();
    for (guint i = 0; i < volumes->len; i++) {
        g_autoptr(GArray) ranges = sync_relay_ranges(session->relay, i);

        q_ranges_coarsen(ranges, REPLICATION_BLOCK_BYTES, TWINS_RANGES_MAX / volumes->len);
        q_ranges_put(uncertain, volumes->pdata[i], ranges);
    }
    g_autofree char *keep = snapshots_to_keep(steady, set, name);
    json_object_set_object_member(request, "uncertain", uncertain);
    json_object_set_string_member(request, "keep", keep);
    return ask(session, REPLICATION_TWIN, request, error);
}

/* Returns: (transfer full): as snapshot_ids() */
static JsonObject *
take_both(const SyncSession *session, StorageSet *set, const char *name, bool takes, GError **error)
{
    GPtrArray *volumes = sync_copy_volumes(session->copy);
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonObject) ids = snapshot_ids(session, set, name, takes, &cause);

    if (ids != NULL && sync_copy_tpm_has_changed(session->copy)) {
        q_set_error(&cause, Q_ERROR_BUSY, "the TPM state has changed");
    } else if (ids != NULL
               && ask(session, REPLICATION_TWIN, twin_request("take", name, ids), &cause)) {
        return g_steal_pointer(&ids);
    }
    for (guint i = 0; takes && cause->code != Q_ERROR_EXISTS && i < volumes->len; i++) {
        if (can_twin(session, volumes->pdata[i])) {
            points_remove(set, volumes->pdata[i], name);
        }
    }
    q_propagate_error(error, &cause);
    return NULL;
}

/* The two snapshots differ only in what the guest writes from before the first until after the
 * second. @takes: else the source has its snapshot; the VM was paused since, or its writes noted */
static bool
make_twin(const Steady *steady, StorageSet *set, const char *name, bool takes, GError **error)
{
    const SyncSession *session = steady->session;
    uint64_t blocks = sync_relay_status(session->relay).blocks;

    sync_relay_begin_ranges(session->relay);
    g_autoptr(JsonObject) ids = take_both(session, set, name, takes, error);
    bool done = ids != NULL && confirm_twin(steady, set, blocks, name, ids, error);
    sync_relay_end_ranges(session->relay);
    return done;
}

static void
remove_old_points(const Steady *steady, StorageSet *set)
{
    const SyncSession *session = steady->session;
    GPtrArray *volumes = sync_copy_volumes(session->copy);

    for (guint i = 0; i < volumes->len; i++) {
        g_autoptr(GPtrArray) chain = twin_snapshots(session, set, volumes->pdata[i]);

        for (guint k = 0; chain != NULL && k < chain->len; k++) {
            const char *name = ((StorageSnapshot *)chain->pdata[k])->name;
            g_autofree char *job = storage_point_job(name);

            if (g_strcmp0(job, session->record->job) == 0 && strcmp(name, steady->twin_name) != 0) {
                points_remove(set, volumes->pdata[i], name);
            }
        }
    }
}

static bool
twin_is_due(const Steady *steady, uint64_t blocks)
{
    int64_t now_ms = q_clock_mono_ms();
    uint64_t written = blocks - steady->twin.blocks;
    int64_t interval_ms = written >= BUSY_TWIN_BLOCKS ? BUSY_TWIN_MS
                          : written >= TWIN_BLOCKS    ? TWIN_MS
                                                      : IDLE_TWIN_MS;

    return has_twins(steady->session) && !steady->is_locked
           && (steady->twin_due_ms != 0 ? now_ms >= steady->twin_due_ms
                                        : written > 0 && now_ms - steady->twin.ms >= interval_ms);
}

/* After a failed confirmation the new point stays, because the target may count on it. */
static void
rotate_twin(Steady *steady, uint64_t blocks)
{
    const SyncSession *session = steady->session;
    g_autofree char *name = storage_point_name(session->record->job, q_clock_wall_s());
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", &error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, &error) : NULL;

    if (set == NULL || !make_twin(steady, set, name, true, &error)) {
        q_notice("VM %u: cannot snapshot both copies, will retry: %s", session->vmid,
                 error->message);
        steady->twin_due_ms =
            q_clock_mono_ms() + (error->code == Q_ERROR_EXISTS ? SYNC_CHECK_MS : IDLE_TWIN_MS);
        return;
    }
    g_free(steady->twin_name);
    steady->twin_name = g_steal_pointer(&name);
    remove_old_points(steady, set);
    steady->twin = (Last){ q_clock_mono_ms(), blocks };
    steady->twin_due_ms = 0;
}

/* ------------------------------------------------------------------ requests of operations */

static bool
serve_snapshot(Steady *steady, CfsClient *cfs, const char *name, GError **error)
{
    const SyncSession *session = steady->session;
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, session->vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;

    sync_copy_send_tpm(session->copy, session->relay); /* the next check notices a failure */
    if (set == NULL || !streams_any(session, set)) {
        return set != NULL;
    }
    if (!has_twins(session) || !follow_snapshots(steady, file->config, name)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the target cannot take the snapshot");
    }
    if (!make_twin(steady, set, name, false, error)) {
        sync_relay_leave(session->relay, "the target lacks a snapshot", false);
        return false;
    }
    return true;
}

/* @name: empty before another job's run takes its point */
static bool
serve_point(Steady *steady, CfsClient *cfs, const char *name, GError **error)
{
    const SyncSession *session = steady->session;
    bool was_expected = steady->expects_point, is_taken = *name != '\0';

    if (!has_twins(session) || (is_taken && !was_expected)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the target cannot take the snapshot");
    }
    g_autoptr(StorageSet) set = is_taken ? storage_set_read(cfs, error) : NULL;
    bool done = !is_taken || (set != NULL && make_twin(steady, set, name, false, error));
    if (was_expected) {
        sync_relay_end_ranges(session->relay);
    }
    if (!is_taken) {
        sync_relay_begin_ranges(session->relay);
    }
    steady->expects_point = !is_taken;
    return done;
}

static bool
carries(const SyncSession *session, JsonObject *request)
{
    GPtrArray *ours = sync_copy_volumes(session->copy);
    JsonArray *volumes = q_json_array(request, "volumes");
    bool all =
        volumes != NULL && strcmp(q_json_string(request, "job", ""), session->record->job) == 0;

    for (guint i = 0; all && i < json_array_get_length(volumes); i++) {
        all =
            g_ptr_array_find_with_equal_func(ours, q_json_string_at(volumes, i), g_str_equal, NULL);
    }
    return all;
}

static bool
reserve(Steady *steady, CfsClient *cfs, GError **error)
{
    if (steady->reserved.branch != 0) {
        return true;
    }
    if (!advance(steady, cfs, error)) {
        return false;
    }
    DataPosition position = steady->point;
    position.extent = DATA_MIRROR;
    if (!replication_reserve_position(cfs, steady->session->vmid, &position, error)) {
        return false;
    }
    steady->reserved = position;
    return true;
}

/* The VM is paused for its switchover. The record stays, until the migration's commit ends it. */
static bool
hand_over(Steady *steady, GError **error)
{
    const SyncSession *session = steady->session;
    g_autofree char *generation =
        sync_copy_tpm_has_changed(session->copy) ? NULL : begin_bitmaps(steady, QMP_CONNECT_MS);
    g_autofree char *position = data_position_text(steady->reserved);

    if (generation == NULL) {
        return q_set_error(error, Q_ERROR_IO, "the replica lacks the VM's last changes");
    }
    JsonObject *request = q_json_with_string("generation", generation);
    json_object_set_string_member(request, "position", position);
    json_object_set_int_member(request, "time", q_clock_wall_s());
    steady->is_handed_over = true;
    return ask(session, REPLICATION_FINISH, request, error)
           && note_generation(steady, g_steal_pointer(&generation), error);
}

/* @step: "check" at the start of a migration, "reserve" once it is recorded, then "hand-over" */
static bool
serve_migration(Steady *steady, CfsClient *cfs, const char *step, JsonObject *request,
                GError **error)
{
    if (!carries(steady->session, request)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the job does not replicate these disks");
    }
    g_autoptr(Verification) verification = verify_record_read(cfs, steady->session->run.job, NULL);
    if (verification != NULL && verification_needs_repair(verification)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the replica needs a repair");
    }
    if (strcmp(step, "check") == 0) {
        steady->reserved = (DataPosition){ 0 };
        return true;
    }
    return reserve(steady, cfs, error)
           && (strcmp(step, "hand-over") != 0 || hand_over(steady, error));
}

static void check_if_due(Steady *steady);

static bool
keep_serving(gpointer data)
{
    Steady *steady = data;

    check_if_due(steady);
    return sync_relay_status(steady->session->relay).in_sync
           && !sync_control_has_hung_up(steady->client);
}

static bool
serve_memory(Steady *steady, CfsClient *cfs, JsonObject *request, GError **error)
{
    g_autoptr(GError) cause = NULL;

    /* The record of this node's disks gets the volume too, for its return after a failover. */
    if (!advance(steady, cfs, &cause)
        || !sync_memory_send(steady->session, cfs, request, (SyncTick){ keep_serving, steady },
                             &cause)) {
        q_prefix_error(&cause, "the target lacks the memory of a snapshot: ");
        sync_relay_leave(steady->session->relay, cause->message, false);
        return q_propagate_error(error, &cause);
    }
    steady->twin_due_ms = q_clock_mono_ms(); /* else the next session would compare all of it */
    return true;
}

static bool
serve(Steady *steady, JsonObject *request, GError **error)
{
    const char *snapshot = q_json_string(request, "snapshot", NULL);
    const char *point = q_json_string(request, "point", NULL);
    const char *memory = q_json_string(request, "memory", NULL);
    const char *step = q_json_string(request, "migration", "");

    if (!sync_relay_status(steady->session->relay).in_sync || steady->is_handed_over) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the replica is not in sync");
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", error);
    return cfs != NULL
           && (snapshot != NULL ? serve_snapshot(steady, cfs, snapshot, error)
               : memory != NULL ? serve_memory(steady, cfs, request, error)
               : point != NULL  ? serve_point(steady, cfs, point, error)
                                : serve_migration(steady, cfs, step, request, error));
}

/* ------------------------------------------------------------------ the loop */

static bool
has_stayed(uint32_t vmid)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", NULL);
    g_autoptr(GPtrArray) migs = cfs != NULL ? cfs_migs(cfs, vmid, NULL, NULL) : NULL;
    g_autoptr(GuestFile) file =
        migs != NULL && migs->len == 0 ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;

    return file != NULL;
}

static void
check(Steady *steady, uint64_t blocks)
{
    const SyncSession *session = steady->session;
    const char *change = !steady->is_handed_over     ? find_change(steady)
                         : has_stayed(session->vmid) ? "the migration was aborted"
                                                     : NULL;

    if (change != NULL) {
        sync_relay_leave(session->relay, change, false);
    }
    if (change != NULL || steady->is_handed_over) {
        return;
    }
    sync_relay_mark(session->relay, NULL, 0);
    checkpoint_if_due(steady, blocks);
    if (twin_is_due(steady, blocks)) {
        rotate_twin(steady, blocks);
    }
}

static void
check_if_due(Steady *steady)
{
    SyncRelayStatus status = sync_relay_status(steady->session->relay);

    if (status.in_sync && q_clock_mono_ms() - steady->checked_ms >= SYNC_CHECK_MS) {
        check(steady, status.blocks);
        steady->checked_ms = q_clock_mono_ms();
    }
}

void
sync_steady_run(SyncSession *session)
{
    int64_t checked_ms = q_clock_mono_ms();
    g_auto(Steady) steady = {
        .session = session,
        .bitmaps = sync_copy_bitmaps(session->copy),
        .checked_ms = checked_ms,
        .checkpoint.ms = checked_ms,
        .snapshots = snapshots_of(sync_copy_file(session->copy)->config, NULL),
        .twin_due_ms = checked_ms + FIRST_TWIN_MS,
    };
    bool logged = false;

    while (!sync_relay_wait(session->relay, 0)) {
        int client = -1;
        g_autoptr(JsonObject) request = sync_control_wait(session, TICK_MS, &client);
        SyncRelayStatus status = sync_relay_status(session->relay);
        g_autoptr(GError) error = NULL;

        if (status.in_sync && !logged) {
            sync_session_log(session, "the replica is in sync");
            logged = true;
            session->fail_count = 0;
        }
        if (request != NULL && json_object_has_member(request, "incoming")) {
            close(client); /* that start asks again, and finds the next session */
        } else if (request != NULL) {
            steady.client = client;
            serve(&steady, request, &error);
            sync_control_answer(&client, error);
        }
        check_if_due(&steady);
    }
    /* Y8: a guest writes to its TPM as it shuts down, and a stopped VM stays in sync. */
    if (sync_copy_tpm_has_changed(session->copy)) {
        replication_request_now(session->record->job, NULL);
    }
}
