#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "replication/points.h"
#include "replication/run_priv.h"
#include "replication/twins.h"
#include "replication/volumes.h"
#include "storage/core/chain.h"
#include "storage/pump.h"

/*
 * The source's side of volumes on ZFS and btrfs. All their snapshots go, also the points of other
 * jobs: by these two targets have a base in common when the guest goes on at one of them.
 */

enum { PIECE_BYTES = 256 * 1024, WAIT_EACH_MS = 3000 };

/* ------------------------------------------------------------------ which volumes */

bool
run_offer_snapshots(const Run *run, guint n, JsonObject *row, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autofree char *kind = points_kind(run->set, volid, run->paths->pdata[n]);

    if (kind == NULL) {
        return true;
    }
    g_autoptr(GPtrArray) chain = twins_chain(run->set, run->job->vmid, volid, NULL, error);
    /* A disk without any that moves gains nothing, and may have a copy there to go on from. */
    if (chain != NULL && (chain->len > 0 || !run->run->moving)) {
        if (run_damage(run, n) != NULL) {
            g_ptr_array_set_size(chain, 0); /* the target then checks its space for a full stream */
        }
        json_object_set_string_member(row, "kind", kind);
        json_object_set_array_member(row, "snapshots", chain_json(chain));
    }
    JsonObject *records =
        run->run->moving
            ? twins_export(run->job->vmid, volid, REPLICATION_PAYLOAD_MAX / 2 / run->volumes->len)
            : NULL;
    if (records != NULL) {
        json_object_set_object_member(row, "twin-records", records);
    }
    return chain != NULL;
}

static bool
go_without(Run *run, const char *volid, const char *why, GError **error)
{
    if (!run->run->moving) {
        points_warn_if_any(run->file->config, volid, run_say, run);
    }
    if (!storage_streams(run->set, volid, NULL)) {
        return true;
    }
    if (!run->run->moving) {
        run_sayf(run, "node '%s' receives '%s' as blocks, not as snapshots: %s", run->job->target,
                 volid, why);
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
static bool
is_of_sync_job(const Run *run, const char *snapshot)
{
    g_autofree char *id = storage_point_job(snapshot);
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
        bool has_arrived = theirs != NULL ? chain_has(theirs, snapshot)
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
        JsonArray *rows = answers != NULL ? q_json_array(answers, there) : NULL;
        const char *why = answers != NULL ? q_json_string(answers, there, "") : "upgrade it";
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

typedef struct {
    Run *run;
    guint n;
    const char *base, *snapshot;
} Sending;

static bool
send_into(int fd, gpointer data, GError **error)
{
    const Sending *sending = data;

    return storage_send(sending->run->set, sending->run->volumes->pdata[sending->n], sending->base,
                        sending->snapshot, fd, error);
}

static bool
forward(Run *run, guint n, int fd, GError **error)
{
    g_autofree char *piece = g_malloc(PIECE_BYTES);

    for (;;) {
        if (poll(&(struct pollfd){ fd, POLLIN }, 1, WAIT_EACH_MS) <= 0) {
            if (!replication_send(run->stream, REPLICATION_WAIT, n, 0, 0, NULL, error)) {
                return false;
            }
            continue;
        }
        ssize_t got = read(fd, piece, PIECE_BYTES);
        if (got <= 0) {
            return got == 0 || q_set_error_errno(error, errno, "reading a snapshot");
        }
        run->figures.changed_bytes += (uint64_t)got;
        g_autofree char *sent =
            g_format_size_full(run->figures.changed_bytes, G_FORMAT_SIZE_IEC_UNITS);
        g_autofree char *line =
            g_strdup_printf("%s: transferred %s in all", (char *)run->volumes->pdata[n], sent);
        run_tell(line, run);
        if (!replication_send(run->stream, REPLICATION_DATA, n, 0, (uint64_t)got, piece, error)) {
            return false;
        }
    }
}

static bool
is_agreed(Run *run, GError **error)
{
    g_autoptr(JsonObject) answer = replication_answer_json(run->stream, error);

    return answer != NULL;
}

static bool
send_snapshot(Sending *sending, GError **error)
{
    Run *run = sending->run;
    g_autoptr(JsonObject) request = json_object_new();

    json_object_set_int_member(request, "volume", sending->n);
    json_object_set_string_member(request, "name", sending->snapshot);
    json_object_set_string_member(request, "base", sending->base);
    if (!replication_send_json(run->stream, REPLICATION_SNAPSHOT, request, error)
        || !is_agreed(run, error)) {
        return false;
    }
    StoragePump *pump = storage_pump_new(STORAGE_PUMP_WRITES, send_into, sending, error);
    if (pump == NULL) {
        return false;
    }
    bool sent = forward(run, sending->n, storage_pump_fd(pump), error);
    return storage_pump_end(pump, sent ? error : NULL) && sent
           && replication_send(run->stream, REPLICATION_DATA, sending->n, 0, 0, NULL, error)
           && is_agreed(run, error);
}

bool
run_send_snapshots(Run *run, guint n, ReplicationMethod *method, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autoptr(GPtrArray) ours = storage_snapshots_and_points(run->set, volid, error);
    Sending sending = { run, n };

    if (ours == NULL) {
        return false;
    }
    int base =
        run_damage(run, n) != NULL ? -1 : chain_base(ours, g_hash_table_lookup(run->chains, volid));
    run->reads_all = base < 0;
    if (base >= 0) {
        sending.base = ((StorageSnapshot *)ours->pdata[base])->name;
        run_sayf(run, "incremental sync '%s' (%s => %s)", volid, sending.base, run->point);
    } else {
        run_sayf(run, "full sync '%s' (%s)", volid, run->point);
    }
    /* What was taken after the point goes with the next run. */
    for (guint i = (guint)(base + 1); i < ours->len && g_strcmp0(sending.base, run->point) != 0;
         i++) {
        sending.snapshot = ((StorageSnapshot *)ours->pdata[i])->name;
        if (strcmp(sending.snapshot, run->point) != 0
            && ((!run->run->moving && is_of_sync_job(run, sending.snapshot))
                || (run_damage(run, n) != NULL && may_remove(run, sending.snapshot)))) {
            continue;
        }
        if (!send_snapshot(&sending, error)) {
            return false;
        }
        sending.base = sending.snapshot;
    }
    *method = base >= 0 ? REPLICATION_INCREMENT : REPLICATION_FULL;
    return true;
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
    if (complete && !run->run->moving) {
        remove_unused(run);
    }
    for (guint i = 0; i < run->volumes->len; i++) {
        const char *volid = run->volumes->pdata[i];

        if (!g_hash_table_contains(run->chains, volid)) {
            continue;
        }
        if (complete) {
            remove_previous(run, volid);
        } else {
            points_remove(run->set, volid, run->point);
        }
    }
}
