#include "replication/migrate/move.h"
#include <string.h>
#include "guest/qemu/changes.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/power/lifecycle.h"
#include "guest/migrate/migrate.h"
#include "guest/volume/release.h"
#include "guest/config/sync.h"
#include "replication/state/files.h"
#include "replication/state/job_source.h"
#include "replication/migrate/left.h"
#include "replication/migrate/move_mirror.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/points.h"
#include "replication/replica/stale.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "replication/verify/verify_pass.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"

#define NO_RECORD "left" /* a generation with which no record of changes has begun */

enum {
    ATTEMPTS = 5,
    REPLICA_MS = 10000,
    CHECK_RUNNING_MS = 20000, /* for the metadata of the replica */
    CHECK_STOPPED_MS = 2000,  /* the same, while HA may be relocating the VM */
    BEFORE_MS = 20000,        /* an earlier move still cleans up */
};

struct ReplicationMove {
    QFileLock *lock;
    QFileLock *suspended; /* synchronous replication is; NULL: its session carries the disks */
    ReplicationRun run;
    ReplicationJob *job;
    StorageSet *set;
    GPtrArray *volumes;
    MoveMirror *_Atomic mirror; /* (nullable): once there is a whole copy */
    _Atomic bool uses_session;  /* it has taken the place of the mirror */
    QFileLock *interruption; /* (nullable): of that session, by the thread that limits the pause */
    GHashTable *names;       /* volume id -> on the target, where it is another */
    GHashTable *files;       /* volume ids: these go with the snapshots in them */
    char *names_text;
    char *compared; /* (nullable): the TPM's volume, if the way back always compares it */
    int64_t serial; /* position in the VM's disk history before the migration */
    bool own;       /* no job copies there: ours ends with the move */
    bool begun;
    bool silent; /* the target did not answer any more */
};

static void
move_free(ReplicationMove *move)
{
    replication_job_free(move->job);
    storage_set_free(move->set);
    g_clear_pointer(&move->volumes, g_ptr_array_unref);
    g_clear_pointer(&move->names, g_hash_table_unref);
    g_clear_pointer(&move->files, g_hash_table_unref);
    g_free(move->names_text);
    g_free(move->compared);
    q_file_unlock(move->interruption);
    q_file_unlock(move->suspended);
    q_file_unlock(move->lock);
    g_free(move);
}

static ReplicationJob *
take_job(GPtrArray *jobs, uint32_t vmid, const char *target)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        if (job->vmid == vmid && strcmp(job->target, target) == 0 && job->remove_job == NULL) {
            return g_ptr_array_steal_index(jobs, i);
        }
    }
    return NULL;
}

static ReplicationJob *
own_job(uint32_t vmid, const char *target)
{
    ReplicationJob *job = g_new0(ReplicationJob, 1);

    job->id = replication_migration_id(vmid);
    job->vmid = vmid;
    job->target = g_strdup(target);
    job->schedule = g_strdup(REPLICATION_SCHEDULE);
    return job;
}

/* Why the snapshots of @volid cannot go along; NULL: they can, inside the image file. */
static const char *
why_snapshots_stay(const ReplicationMove *move, uint32_t vmid, const char *volid, const char *pairs)
{
    g_autoptr(StorageVolume) volume = storage_volume_stat(move->set, volid, NULL);

    if (guest_running(vmid)) {
        return GUEST_SNAPSHOTS_ONLINE;
    }
    if (!move->own) {
        return "the replica on the target lacks them: remove the replication job first";
    }
    if (volume == NULL || volume->parent != NULL) {
        return "the image has a backing file";
    }
    return guest_snapshots_go(move->set, volid, pairs) ? NULL : "they would be lost";
}

/* Snapshots, also those that no configuration names: they are freed here with the disk in the end.
 */
static bool
check_snapshots(ReplicationMove *move, const GuestConfig *config, uint32_t vmid, const char *pairs,
                GError **error)
{
    move->files = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < move->volumes->len; i++) {
        const char *volid = move->volumes->pdata[i];
        g_autoptr(GPtrArray) own = storage_snapshots(move->set, volid, error);

        if (own == NULL) {
            return q_prefix_error(error, "can't migrate local disk '%s': ", volid);
        }
        /* A disk that a job copies stays here, as the copy for the way back. */
        if (own->len == 0 || (!move->own && !guest_volume_in_snapshots(config, volid))) {
            continue;
        }
        if (guest_snapshots_stream(move->set, volid, pairs)) {
            continue;
        }
        const char *why = why_snapshots_stay(move, vmid, volid, pairs);
        if (why != NULL) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "can't migrate local disk '%s' with its snapshots ('%s'): %s; or "
                               "delete them",
                               volid, ((StorageSnapshot *)own->pdata[0])->name, why);
        }
        g_hash_table_add(move->files, (gpointer)volid);
    }
    return true;
}

static bool
check_no_other_user(const ReplicationMove *move, CfsClient *cfs, uint32_t vmid, GError **error)
{
    return volume_release_check_migration(move->set, cfs, move->volumes, error)
           || q_prefix_error(error, "cannot migrate VM %u%s: ", vmid,
                             move->own ? "" : " to its replica");
}

/* ------------------------------------------------------------------ names on other storages */

/* Does @volid have number @number of @vmid on @storage, in whatever format? */
static bool
has_number(const char *volid, const char *storage, uint32_t vmid, int number)
{
    g_autofree char *pattern =
        g_strdup_printf("%s:([0-9]+/)?(vm|base)-%u-disk-%d(\\.[a-z0-9]+)?", storage, vmid, number);

    return q_matches(pattern, volid);
}

static bool
is_taken(const ReplicationMove *move, GPtrArray *owned, const char *storage, uint32_t vmid,
         int number)
{
    Storage *here = storage_get(move->set, storage, NULL);
    g_autoptr(GPtrArray) there =
        here != NULL && storage_is_shared(here) ? storage_list(here, "images", vmid, NULL) : NULL;
    GHashTableIter iter;
    gpointer name;
    bool taken = false;

    for (guint i = 0; i < owned->len; i++) {
        taken = taken || has_number(owned->pdata[i], storage, vmid, number);
    }
    for (guint i = 0; there != NULL && i < there->len; i++) {
        taken =
            taken || has_number(((StorageVolume *)there->pdata[i])->volid, storage, vmid, number);
    }
    g_hash_table_iter_init(&iter, move->names);
    while (g_hash_table_iter_next(&iter, NULL, &name)) {
        taken = taken || has_number(name, storage, vmid, number);
    }
    return taken;
}

/* A free name for @volid on @storage, whose type says how names look there. */
static char *
name_on(const ReplicationMove *move, GPtrArray *owned, const char *volid, const char *storage,
        uint32_t vmid, GError **error)
{
    const QSection *section = storage_set_section(move->set, storage, error);
    int number = 0;

    if (section == NULL) {
        return NULL;
    }
    while (is_taken(move, owned, storage, vmid, number)) {
        number++;
    }
    if (storage_type_of(section)->layout != STORAGE_LAYOUT_FILES) {
        return g_strdup_printf("%s:vm-%u-disk-%d", storage, vmid, number);
    }
    const char *dot = strrchr(volid, '.');
    bool keeps = dot != NULL && storage_type_has_image_files(storage_type_of(section));
    return g_strdup_printf("%s:%u/vm-%u-disk-%d%s", storage, vmid, vmid, number,
                           keeps ? dot : ".raw");
}

static bool
choose_names(ReplicationMove *move, const GuestConfig *config, uint32_t vmid, const char *pairs,
             GError **error)
{
    g_autoptr(GPtrArray) owned = guest_disks_owned(config, vmid);
    g_autoptr(GString) text = g_string_new(NULL);

    move->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    for (guint i = 0; i < move->volumes->len; i++) {
        const char *volid = move->volumes->pdata[i];
        g_autofree char *here = g_strndup(volid, strcspn(volid, ":"));
        g_autofree char *there = guest_storage_there(pairs, here);

        /* Whole, the disk of a linked clone needs no template there, and is not called after it. */
        g_autofree char *whole = move->own ? volume_without_base(volid) : g_strdup(volid);
        bool is_there = strcmp(here, there) == 0, stays = is_there && strcmp(whole, volid) == 0;
        char *name = stays      ? NULL
                     : is_there ? g_steal_pointer(&whole)
                                : name_on(move, owned, volid, there, vmid, error);
        if (!stays && name == NULL) {
            return false;
        }
        g_string_append_printf(text, "%s%s=%s", i > 0 ? " " : "", volid, stays ? volid : name);
        if (!stays) {
            g_hash_table_insert(move->names, g_strdup(volid), name);
        }
    }
    move->names_text = g_string_free(g_steal_pointer(&text), FALSE);
    return true;
}

const char *
replication_move_names(const ReplicationMove *move)
{
    return move->names_text;
}

/* ------------------------------------------------------------------ the copy */

/* Looks, and changes nothing. */
static ReplicationMove *
plan_move(const ReplicationRun *run, uint32_t vmid, const char *target, const char *targetstorage,
          int64_t kib_s, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(run->cfs, NULL, vmid, error);
    g_autoptr(GPtrArray) jobs = file != NULL ? replication_read_jobs(run->cfs, error) : NULL;
    ReplicationMove *move = g_new0(ReplicationMove, 1);

    move->set = jobs != NULL ? storage_set_read(run->cfs, error) : NULL;
    move->volumes = move->set != NULL
                        ? replication_present_volumes(move->set, file->config, vmid, true, error)
                        : NULL;
    move->job = jobs != NULL ? take_job(jobs, vmid, target) : NULL;
    move->own = move->job == NULL;
    if (move->volumes == NULL || move->volumes->len == 0
        || !check_snapshots(move, file->config, vmid, targetstorage, error)
        || !check_no_other_user(move, run->cfs, vmid, error)
        || !choose_names(move, file->config, vmid, targetstorage, error)) {
        move_free(move);
        return NULL;
    }
    if (!move->own && g_hash_table_size(move->names) > 0) {
        q_set_error(error, Q_ERROR_CONFLICT,
                    "job %s already replicates the disks to node '%s', where the VM uses that "
                    "replica: migrate without targetstorage, or remove the job",
                    move->job->id, target);
        move_free(move);
        return NULL;
    }
    move->job = move->own ? own_job(vmid, target) : move->job;
    if (move->job->sync && guest_running(vmid)) {
        move->compared = guest_volume_of(guest_config_main(file->config), "tpmstate0");
    }
    move->job->rate_mb_s = (double)kib_s * 1024 / 1e6;
    move->run = *run;
    move->run.job = move->job;
    move->run.mode =
        move->own ? REPLICATION_MODE_MIGRATE_AND_FREE : REPLICATION_MODE_MIGRATE_TO_REPLICA;
    move->run.names = move->names;
    move->run.files = move->files;
    return move;
}

/* @step: as sync_steady.c knows them */
static bool
ask_session(const ReplicationMove *move, const char *step, GError **error)
{
    JsonObject *request = q_json_with_string("migration", step);
    JsonArray *volumes = json_array_new();
    bool is_paused = strcmp(step, "hand-over") == 0;

    for (guint i = 0; i < move->volumes->len; i++) {
        json_array_add_string_element(volumes, move->volumes->pdata[i]);
    }
    json_object_set_array_member(request, "volumes", volumes);
    json_object_set_string_member(request, "job", move->job->id);
    return guest_sync_ask(move->job->vmid, request,
                          is_paused ? GUEST_SYNC_PAUSED_MS : GUEST_SYNC_ANSWER_MS, error);
}

static bool
suspend_sync(ReplicationMove *move, GError **error)
{
    move->suspended = guest_sync_suspend(move->job->vmid, "a migration", error);
    return move->suspended != NULL;
}

/* The VM would lose its disk on a replica with a bad qcow2 table. The target sets such an image
 * aside. Returns: whether the disks have to be copied for that reason */
static bool
finds_damaged_replica(const ReplicationMove *move)
{
    int limit_ms = guest_running(move->job->vmid) ? CHECK_RUNNING_MS : CHECK_STOPPED_MS;
    g_autoptr(GError) damage = NULL;
    bool has_qcow2 = false;

    for (guint i = 0; i < move->volumes->len; i++) {
        has_qcow2 = has_qcow2 || g_str_has_suffix(move->volumes->pdata[i], ".qcow2");
    }
    if (move->own || !has_qcow2 || verify_metadata(&move->run, limit_ms, &damage)) {
        return false;
    }
    move->run.say(damage->message, move->run.data);
    return true;
}

ReplicationMove *
replication_move_new(const ReplicationRun *run, uint32_t vmid, const char *target,
                     const char *targetstorage, int64_t kib_s, bool may_stay_in_sync,
                     GError **error)
{
    ReplicationMove *move = replication_turn_jobs_if_here(run->cfs, vmid, error)
                                ? plan_move(run, vmid, target, targetstorage, kib_s, error)
                                : NULL;

    if (move != NULL
        && ((move->lock = left_lock(vmid, BEFORE_MS, error)) == NULL
            || !((!finds_damaged_replica(move) && may_stay_in_sync
                  && ask_session(move, "check", NULL))
                 || suspend_sync(move, error)))) {
        g_clear_pointer(&move, move_free);
    }
    return move;
}

char *
replication_move_obstacle(CfsClient *cfs, uint32_t vmid, const char *target,
                          const char *targetstorage)
{
    g_autoptr(GError) error = NULL;
    ReplicationRun run = { .cfs = cfs };
    ReplicationMove *move = plan_move(&run, vmid, target, targetstorage, 0, &error);

    g_clear_pointer(&move, move_free);
    return error != NULL ? g_strdup(error->message) : NULL;
}

/* One generation. A job's run fails if the VM writes its TPM state meanwhile. */
static bool
copy_all(ReplicationMove *move, GError **error)
{
    bool may_retry = !move->own && guest_running(move->job->vmid);

    for (int attempt = 1;; attempt++) {
        g_autoptr(GError) failure = NULL;

        if (replication_run(&move->run, &failure)) {
            return true;
        }
        if (!may_retry || failure->code != Q_ERROR_CONFLICT || attempt == ATTEMPTS) {
            return q_propagate_error(error, &failure);
        }
    }
}

/* Before the memory is sent. Returns: false if the disks have to be copied instead */
static bool
begin_by_session(ReplicationMove *move, GuestCopyPhase phase)
{
    g_autoptr(GError) error = NULL;
    bool done = ask_session(move, phase == GUEST_COPY_ALL ? "check" : "reserve", &error);
    g_autofree char *line =
        !done ? g_strconcat("disks: ", error->message, NULL)
              : g_strdup("disks: the replica is in sync, so nothing needs to be sent");

    if (!done || phase == GUEST_COPY_ALL) {
        move->run.say(line, move->run.data);
    }
    move->uses_session = done && phase == GUEST_COPY_MIRROR;
    return done;
}

static bool
begin_copy(ReplicationMove *move, GuestCopyPhase phase, GError **error)
{
    bool had_session = move->suspended == NULL;

    if (had_session && begin_by_session(move, phase)) {
        return true;
    }
    if ((had_session && !suspend_sync(move, error))
        || ((had_session || phase == GUEST_COPY_ALL) && !copy_all(move, error))) {
        return false;
    }
    if (phase == GUEST_COPY_ALL) {
        return true;
    }
    move->mirror = move_mirror_new(&move->run);
    return move_mirror_start(move->mirror, error);
}

static bool
copy(ReplicationMove *move, GuestCopyPhase phase, GError **error)
{
    bool is_paused = phase == GUEST_COPY_REST;

    if (phase == GUEST_COPY_ALL || phase == GUEST_COPY_MIRROR) {
        return begin_copy(move, phase, error);
    }
    if (!move->uses_session) {
        return (is_paused ? move_mirror_hand_over : move_mirror_check)(move->mirror, error);
    }
    /* No mirror can take over now: QEMU might pause the VM before that has caught up. */
    return ask_session(move, is_paused ? "hand-over" : "reserve", error)
           || q_prefix_error(error, "the replica has left sync during the %s: ",
                             is_paused ? "switchover" : "memory transfer");
}

bool
replication_move_copy(GuestCopyPhase phase, gpointer data, GError **error)
{
    ReplicationMove *move = data;
    g_autoptr(GError) failed = NULL;

    if (phase == GUEST_COPY_RELEASE || phase == GUEST_COPY_END) {
        if (move->mirror != NULL) {
            (phase == GUEST_COPY_END ? move_mirror_detach : move_mirror_release)(move->mirror);
        }
        return true;
    }
    if (!move->begun && !left_note(move->run.cfs, move->job->vmid, move->volumes, error)) {
        return false;
    }
    if (!move->begun && !move->own
        && !guest_history_start(move->run.cfs, move->job->vmid, &move->serial, error)) {
        left_forget(move->run.cfs, move->job->vmid);
        return false;
    }
    move->begun = true;
    if (copy(move, phase, &failed)) {
        return true;
    }
    move->silent = failed->code == Q_ERROR_TIMEOUT;
    g_propagate_error(error, g_steal_pointer(&failed));
    return false;
}

/* A session releases its writes once it has left sync. Nothing shows here whether any of them
 * wait, so a QEMU that is only busy gets more time. */
void
replication_move_limit_pause(const GuestDowntime *pause, gpointer data)
{
    ReplicationMove *move = data;

    if (move->mirror != NULL) {
        move_mirror_limit_pause(move->mirror, pause);
    } else if (move->uses_session && pause->paused_ms > MAX(pause->limit_ms, GUEST_CONFIRM_MS)
               && move->interruption == NULL) {
        move->interruption =
            guest_sync_suspend(move->job->vmid, "a migration that paused the VM too long", NULL);
    }
}

/* ------------------------------------------------------------------ afterwards */

/* Images that the guest's QEMU did not have open may have been written since they were sent: that
 * of a TPM is. */
static bool
is_as_sent(const ReplicationMove *move, const ReplicationState *state)
{
    g_autoptr(JsonObject) marks =
        state->unchanged != NULL ? q_json_parse_object(state->unchanged, -1, NULL) : NULL;
    bool same = true;

    for (guint i = 0; marks != NULL && same && i < move->volumes->len; i++) {
        const char *volid = move->volumes->pdata[i], *sent = q_json_string(marks, volid, NULL);
        g_autofree char *path = storage_path(move->set, volid, NULL, NULL, NULL, NULL);
        g_autofree char *mark = path != NULL ? guest_changes_mark(path) : NULL;

        same = sent == NULL || g_strcmp0(sent, mark) == 0 || g_strcmp0(volid, move->compared) == 0;
    }
    return same;
}

/* The disks here are as the guest left them: the first copy for the way back. */
static void
keep_as_copy(ReplicationMove *move)
{
    g_autoptr(Replica) replica = replica_record_new(move->job->id, move->job->vmid);
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) error = NULL;
    g_autoptr(QFileLock) lock = replica_lock(move->job->vmid, REPLICA_MS, &error);
    g_auto(ReplicaContext) context = { 0 };

    if (lock == NULL
        || !replica_context_read(move->run.cfs, move->job->vmid, NULL, &context, &error)) {
        move->run.say(error->message, move->run.data);
        return;
    }
    g_autoptr(Replica) own = replica_is_unclaimed(move->job->vmid)
                                 ? replica_read(move->job->vmid, move->job->id)
                                 : own_record_read(move->job->vmid);
    replication_read_state(move->job->id, &state);
    replica_begin(replica, move->job->target, move->volumes);
    replica_identify(replica, move->serial, context.created_s);
    replica_complete(replica, state.seq, is_as_sent(move, &state) ? state.generation : NO_RECORD,
                     state.last_sync_s);
    replica_applied(replica);
    replica_mark(replica, move->set);
    if (own != NULL) {
        replica->now.position = own->now.position;
        json_object_unref(replica->labels);
        replica->labels = json_object_ref(own->labels);
        json_object_unref(replica->uuids);
        replica->uuids = json_object_ref(own->uuids);
    }
    if (!replica_write(replica, &error)) {
        move->run.say(error->message, move->run.data);
        return;
    }
    own_record_forget(move->job->vmid);
}

static bool
leave(ReplicationMove *move, GError **error)
{
    if (move->own) {
        return left_settle(&move->run, move->job->vmid, error);
    }
    keep_as_copy(move);
    return left_confirm(&move->run, move->job->id, move->job->target, error);
}

static void
undo(ReplicationMove *move)
{
    g_autoptr(GError) error = NULL;

    move->job->remove_job = g_strdup("full");
    /* Who was waited for in vain is not waited for again: it removes by itself what nobody wants.
     */
    if (move->silent || !replication_run(&move->run, &error)) {
        g_autofree char *line = g_strdup_printf(
            "WARN: the disks copied to node '%s' are removed there later: %s", move->job->target,
            move->silent ? "it does not respond" : error->message);
        move->run.say(line, move->run.data);
        points_forget(move->set, move->volumes, move->job->id);
    }
}

void
replication_move_end(ReplicationMove *move, bool moved, bool unknown)
{
    g_autoptr(GError) error = NULL;

    move_mirror_free(move->mirror);
    move->run.cancel = NULL; /* what is left to do is done even if the task is to end */
    move->begun = move->begun && !unknown;
    if (move->begun && moved && !leave(move, &error)) {
        const char *what = move->own ? "disks stay on this node for now, and are removed later"
                                     : "the target has not confirmed the disks yet: retrying later";
        g_autofree char *line = g_strdup_printf("WARN: %s (%s)", what, error->message);
        move->run.say(line, move->run.data);
    } else if (move->begun) {
        left_forget(move->run.cfs, move->job->vmid);
    }
    if (move->begun && !moved && move->own) {
        undo(move);
    }
    if (move->begun && (moved || move->own)) {
        replication_forget_state(move->job->id);
    }
    move_free(move);
}
