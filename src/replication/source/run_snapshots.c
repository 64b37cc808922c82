#include <string.h>
#include "guest/core/volumes.h"
#include "replication/replica/points.h"
#include "replication/source/run_priv.h"
#include "replication/replica/twins.h"
#include "replication/state/volumes.h"
#include "storage/core/chain.h"

/*
 * The source's side of volumes on ZFS and btrfs. All their snapshots go, also the points of other
 * jobs: by these two targets have a base in common when the guest goes on at one of them.
 * The snapshots of other tools go too while they exist, but no run depends on them.
 */

#define TEMPLATE_SNAPSHOT "__base__"

/* Returns: (transfer full): the snapshots of @volid, with all that replication knows of them */
static GPtrArray *
list_snapshots(const Run *run, const char *volid, GError **error)
{
    GPtrArray *chain = twins_chain(run->set, run->job->vmid, volid, NULL, error);

    for (guint i = 0; chain != NULL && i < chain->len; i++) {
        StorageSnapshot *snapshot = chain->pdata[i];

        snapshot->is_foreign = !storage_is_point(snapshot->name)
                               && strcmp(snapshot->name, TEMPLATE_SNAPSHOT) != 0
                               && guest_config_snapshot(run->file->config, snapshot->name) == NULL;
    }
    return chain;
}

/* A migration without a job frees the disk, so its foreign snapshots have to go with it. */
static bool
frees_source(const Run *run)
{
    return run->run->mode == REPLICATION_MODE_MIGRATE_AND_FREE;
}

/* Returns: (nullable): NULL unless this is a first transfer that the target can resume */
static JsonObject *
unfinished_of(const Run *run, const char *volid)
{
    JsonObject *all = q_json_object(run->begun, "unfinished");

    return all != NULL ? q_json_object(all, run_name_there(run, volid)) : NULL;
}

static bool
is_unfinished(const Run *run, const char *volid, const StorageSnapshot *snapshot)
{
    JsonObject *unfinished = unfinished_of(run, volid);

    return unfinished != NULL && run->attempt < REPLICATION_LAST_ATTEMPT
           && strcmp(q_json_string(unfinished, "name", ""), snapshot->name) == 0
           && g_strcmp0(q_json_string(unfinished, "id", ""), snapshot->id) == 0;
}

/* ------------------------------------------------------------------ which volumes */

bool
run_offer_snapshots(const Run *run, guint n, JsonObject *row, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autofree char *kind = points_kind(run->set, volid, run->paths->pdata[n]);

    if (kind == NULL) {
        return true;
    }
    g_autoptr(GPtrArray) chain = list_snapshots(run, volid, error);
    /* A disk without any that moves gains nothing, and may have a copy there to go on from. */
    if (chain != NULL && (chain->len > 0 || !run_migrates(run))) {
        if (run_damage(run, n) != NULL) {
            g_ptr_array_set_size(chain, 0); /* the target then checks its space for a full stream */
        }
        json_object_set_string_member(row, "kind", kind);
        json_object_set_int_member(row, "attempt", run->attempt);
        json_object_set_array_member(row, "snapshots", chain_json(chain));
    }
    JsonObject *records =
        run_migrates(run)
            ? twins_export(run->job->vmid, volid, REPLICATION_PAYLOAD_MAX / 2 / run->volumes->len)
            : NULL;
    if (records != NULL) {
        json_object_set_object_member(row, "twin-records", records);
    }
    return chain != NULL;
}

/* An encrypted volume may have been sent before, and its last point would keep old blocks forever.
 */
static void
leave_streams(Run *run, const char *volid)
{
    g_autoptr(GError) fault = NULL;
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    if (storage_check_send(run->set, volid, &fault) || fault->code != Q_ERROR_UNSUPPORTED) {
        return;
    }
    run_sayf(run, "'%s' is copied as blocks: %s", volid, fault->message);
    g_ptr_array_add(volumes, (char *)volid);
    points_forget(run->set, volumes, run->job->id);
}

static bool
go_without(Run *run, const char *volid, const char *why, GError **error)
{
    if (!run_migrates(run)) {
        points_warn_if_any(run->file->config, volid, run_say, run);
    }
    if (!storage_streams(run->set, volid, NULL)) {
        leave_streams(run, volid);
        return true;
    }
    if (!run_migrates(run)) {
        run_sayf(run, "node '%s' receives '%s' as blocks, not as snapshots: %s", run->job->target,
                 volid, why);
        return true;
    }
    if (!frees_source(run) && !guest_volume_in_snapshots(run->file->config, volid)) {
        return true;
    }
    g_autoptr(GPtrArray) own = storage_snapshots(run->set, volid, error);
    return own != NULL
           && (own->len == 0
               || q_set_error(error, Q_ERROR_UNSUPPORTED,
                              "node '%s' cannot receive '%s' with its snapshots: %s",
                              run->job->target, volid, why));
}

/* A point of this job, or of one that is gone. */
static bool
may_remove(const Run *run, const char *snapshot)
{
    g_autofree char *job = storage_point_job(snapshot);

    if (job == NULL || strcmp(job, run->job->id) == 0) {
        return job != NULL;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(run->run->cfs, NULL);
    return jobs != NULL && replication_jobs_find(jobs, job) == NULL;
}

/* Its session replaces such a point every few minutes, so only a migration takes it along. */
bool
run_skips_point(const Run *run, const char *snapshot)
{
    g_autofree char *id = !run_migrates(run) ? storage_point_job(snapshot) : NULL;
    g_autoptr(GPtrArray) jobs = id != NULL ? replication_read_jobs(run->run->cfs, NULL) : NULL;
    const ReplicationJob *job = jobs != NULL ? replication_jobs_find(jobs, id) : NULL;

    return job != NULL && job->sync;
}

/* Points that never arrived. @theirs: NULL for twins. @taken: gets all snapshots that were here. */
static bool
remove_stale(Run *run, const char *volid, GPtrArray *theirs, GPtrArray *taken, GError **error)
{
    GPtrArray *ours = storage_snapshots_and_points(run->set, volid, error);

    if (ours == NULL) {
        return false;
    }
    for (guint i = 0; i < ours->len; i++) {
        const StorageSnapshot *snapshot = ours->pdata[i];
        bool has_arrived = theirs != NULL
                               ? chain_has(theirs, snapshot) || is_unfinished(run, volid, snapshot)
                               : strcmp(snapshot->name, run_twin_base(run, volid)) == 0;

        if (!has_arrived && may_remove(run, snapshot->name)
            && points_remove(run->set, volid, snapshot->name)) {
            run_sayf(run, "delete stale replication snapshot '%s' on %s", snapshot->name, volid);
        }
    }
    g_ptr_array_extend_and_steal(taken, ours);
    return true;
}

bool
run_agree_on_snapshots(Run *run, GError **error)
{
    JsonObject *answers = q_json_object(run->begun, "snapshots");
    g_autoptr(GPtrArray) taken = storage_snapshots_new();

    for (guint i = 0; i < run->volumes->len; i++) {
        char *volid = run->volumes->pdata[i];
        const char *there = run_name_there(run, volid);
        JsonArray *rows = q_json_array(answers, there);
        const char *why = q_json_string(answers, there, "");
        g_autoptr(GPtrArray) theirs = chain_parse(rows, error);
        const char *twin = run_twin_base(run, volid);

        if (twin != NULL) {
            g_hash_table_insert(run->chains, volid, g_steal_pointer(&theirs));
            if (!remove_stale(run, volid, NULL, taken, error)) {
                return false;
            }
            continue;
        }
        if (theirs == NULL
            || !(rows != NULL ? remove_stale(run, volid, theirs, taken, error)
                              : go_without(run, volid, why, error))) {
            return false;
        }
        if (rows != NULL) {
            g_hash_table_insert(run->chains, volid, g_steal_pointer(&theirs));
        }
    }
    /* Two runs may begin in one second, and clocks go back. */
    for (int64_t time_s = run->started_s;
         run->point == NULL || storage_snapshots_find(taken, run->point) != NULL; time_s++) {
        g_free(run->point);
        run->point = storage_point_name(run->job->id, time_s);
    }
    return true;
}

/* ------------------------------------------------------------------ sending */

static bool
is_wanted(const Run *run, guint n, const StorageSnapshot *snapshot)
{
    GPtrArray *theirs = g_hash_table_lookup(run->chains, run->volumes->pdata[n]);

    if (strcmp(snapshot->name, run->point) == 0) {
        return true;
    }
    if (snapshot->is_foreign) {
        bool has_namesake = storage_snapshots_find(theirs, snapshot->name) != NULL;

        return frees_source(run)
               || (run->attempt == 0 && (!has_namesake || chain_has(theirs, snapshot)));
    }
    return !run_skips_point(run, snapshot->name)
           && (run_damage(run, n) == NULL || !may_remove(run, snapshot->name));
}

/* Returns: false if its tool has pruned it */
static bool
hold_foreign(const Run *run, const char *volid, const StorageSnapshot *snapshot)
{
    if (!snapshot->is_foreign || storage_snapshot_hold(run->set, volid, snapshot->name)) {
        return true;
    }
    g_autoptr(GPtrArray) ours = storage_snapshots(run->set, volid, NULL);
    return ours == NULL || chain_has(ours, snapshot);
}

static void
release_foreign(const Run *run, const char *volid, const StorageSnapshot *snapshot)
{
    if (snapshot != NULL && snapshot->is_foreign) {
        storage_snapshot_release(run->set, volid, snapshot->name);
    }
}

/* Returns: the place in @ours of the snapshot whose stream on @base can be resumed, or -1 */
static int
find_unfinished(const Run *run, const char *volid, GPtrArray *ours, const StorageSnapshot *base)
{
    for (guint i = 0; i < ours->len; i++) {
        if (is_unfinished(run, volid, ours->pdata[i])) {
            const char *begun_on = q_json_string(unfinished_of(run, volid), "base", NULL);

            return g_strcmp0(begun_on, base != NULL ? base->name : NULL) == 0 ? (int)i : -1;
        }
    }
    return -1;
}

/* A foreign snapshot is held while it is sent, and while it is the base of the next stream. What
 * was taken after the point goes with the next run. */
static bool
send_after(Run *run, guint n, GPtrArray *ours, int start, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    const StorageSnapshot *base = start >= 0 ? ours->pdata[start] : NULL;
    int resumed = find_unfinished(run, volid, ours, base);

    if (base != NULL) {
        hold_foreign(run, volid, base);
    }
    for (int i = MAX(start + 1, resumed);
         i < (int)ours->len && (base == NULL || strcmp(base->name, run->point) != 0); i++) {
        const StorageSnapshot *snapshot = ours->pdata[i];
        RunStream stream = {
            .base = base != NULL ? base->name : NULL,
            .snapshot = snapshot,
            .unfinished = i == resumed ? unfinished_of(run, volid) : NULL,
            .is_optional = snapshot->is_foreign && !frees_source(run),
            .needs_foreign = snapshot->is_foreign || (base != NULL && base->is_foreign),
        };
        bool has_arrived = false;

        if ((i != resumed && !is_wanted(run, n, snapshot)) || !hold_foreign(run, volid, snapshot)) {
            continue;
        }
        if (i == resumed) {
            run_sayf(run, "resuming the transfer of '%s' (%s)", volid, snapshot->name);
        }
        run->keeps_point |=
            unfinished_of(run, volid) != NULL && strcmp(snapshot->name, run->point) == 0;
        if (!run_send_stream(run, n, &stream, &has_arrived, error)) {
            return false;
        }
        release_foreign(run, volid, has_arrived ? base : snapshot);
        base = has_arrived ? snapshot : base;
    }
    return true;
}

bool
run_send_snapshots(Run *run, guint n, ReplicationMethod *method, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autoptr(GPtrArray) ours = list_snapshots(run, volid, error);

    if (ours == NULL) {
        return false;
    }
    int base =
        run_damage(run, n) != NULL ? -1 : chain_base(ours, g_hash_table_lookup(run->chains, volid));
    bool is_first = unfinished_of(run, volid) != NULL;
    run->reads_all = base < 0 || is_first;
    if (base >= 0) {
        run_sayf(run, "incremental sync '%s' (%s => %s)", volid,
                 ((StorageSnapshot *)ours->pdata[base])->name, run->point);
    } else {
        run_sayf(run, "full sync '%s' (%s)", volid, run->point);
    }
    *method = base >= 0 ? REPLICATION_INCREMENT : REPLICATION_FULL;
    if (send_after(run, n, ours, base, error)) {
        points_release(run->set, volid, ours);
        return true;
    }
    if (!is_first) { /* else the holds keep what the next run resumes */
        storage_snapshot_release(run->set, volid, NULL);
    }
    return false;
}

/* ------------------------------------------------------------------ afterwards */

static void
remove_previous(Run *run, const char *volid)
{
    g_autoptr(GPtrArray) ours = storage_snapshots_and_points(run->set, volid, NULL);

    for (guint i = 0; ours != NULL && i < ours->len; i++) {
        const char *name = ((StorageSnapshot *)ours->pdata[i])->name;

        if (strcmp(name, run->point) != 0 && may_remove(run, name)
            && points_remove(run->set, volid, name)) {
            run_sayf(run, "delete previous replication snapshot '%s' on %s", name, volid);
        }
    }
}

/* On a disk that no longer goes as snapshots a point would keep old data as long as the job lives.
 */
static void
remove_unused(Run *run)
{
    g_autoptr(GPtrArray) others =
        replication_volumes(run->set, run->file->config, run->job->vmid, true, NULL);

    for (guint i = others != NULL ? others->len : 0; i-- > 0;) {
        if (g_hash_table_contains(run->chains, others->pdata[i])) {
            g_ptr_array_remove_index(others, i);
        }
    }
    points_forget(run->set, others, run->job->id);
}

void
run_end_snapshots(Run *run, bool complete)
{
    if (run->chains == NULL) {
        return;
    }
    if (complete && !run_migrates(run)) {
        remove_unused(run);
    }
    for (guint i = 0; i < run->volumes->len; i++) {
        const char *volid = run->volumes->pdata[i];

        if (!g_hash_table_contains(run->chains, volid)) {
            continue;
        }
        if (complete) {
            remove_previous(run, volid);
        } else if (!run->keeps_point) {
            points_remove(run->set, volid, run->point);
        }
    }
}
