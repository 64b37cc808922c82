#include <string.h>
#include "guest/core/volumes.h"
#include "guest/config/sync.h"
#include "replication/replica/points.h"
#include "replication/source/run_priv.h"
#include "replication/replica/twins.h"
#include "storage/core/chain.h"

/* The source's side of volumes on ZFS and btrfs that have twins (twins.h). Both nodes ask their
 * storage what has changed since the newest twins, and compare only that. */

enum { POLL_MS = 5 };

bool
run_offer_twins(const Run *run, guint n, JsonObject *row, GError **error)
{
    const char *volid = run->volumes->pdata[n];

    if (!storage_streams(run->set, volid, NULL)
        || (run->chains != NULL && run_damage(run, n) != NULL)) {
        return true;
    }
    g_autoptr(GPtrArray) chain =
        twins_chain(run->set, run->job->vmid, volid, run->file->config, error);
    JsonArray *all = q_json_array(row, "snapshots");
    /* Only streams carry the snapshots of other tools, which a migration without a job frees. */
    bool is_enough = all != NULL && chain != NULL
                     && (run->run->mode != REPLICATION_MODE_MIGRATE_AND_FREE
                         || json_array_get_length(all) == chain->len);
    if (chain != NULL && (run_resyncs(run) || is_enough)) {
        json_object_set_array_member(row, "twins", chain_json(chain));
    }
    return chain != NULL;
}

const char *
run_twin_base(const Run *run, const char *volid)
{
    JsonObject *bases = q_json_object(run->begun, "twins");
    const char *base = bases != NULL ? q_json_string(bases, volid, "") : "";

    return *base != '\0' ? base : NULL;
}

bool
run_share_point(const Run *run, bool is_taken)
{
    return run->chains != NULL && g_hash_table_size(run->chains) > 0
           && guest_sync_is_mirrored(run->job->vmid)
           && guest_sync_ask(run->job->vmid,
                             q_json_with_string("point", is_taken ? run->point : ""),
                             GUEST_SYNC_ANSWER_MS, NULL);
}

static bool
ask(Run *run, guint n, const StorageSnapshot *snapshot, GError **error)
{
    g_autoptr(JsonObject) request = q_json_with_int("volume", n);

    if (snapshot != NULL) {
        json_object_set_string_member(request, "name", snapshot->name);
        json_object_set_string_member(request, "id", snapshot->id);
    }
    return replication_send_json(run->stream, REPLICATION_TWIN, request, error);
}

/* @reason: (nullable) */
static GArray *
everything(Run *run, guint n, const char *reason)
{
    GArray *all = q_ranges_new();

    if (reason != NULL) {
        run_sayf(run, "comparing all of '%s', as its changes are unknown: %s",
                 (char *)run->volumes->pdata[n], reason);
    }
    q_ranges_add(all, 0, G_MAXUINT64);
    return all;
}

typedef struct {
    const Run *run;
    const char *volid, *base, *snapshot;
    JsonObject *changes;
    GError *error;
    int is_done; /* atomic */
} Scan;

static gpointer
scan_in_thread(gpointer data)
{
    Scan *scan = data;
    const Run *run = scan->run;
    g_autoptr(GCancellable) cancel =
        run->run->cancel != NULL ? g_object_ref(run->run->cancel) : g_cancellable_new();

    g_cancellable_push_current(cancel);
    scan->changes = twins_changes(run->set, run->job->vmid, scan->volid, scan->base, scan->snapshot,
                                  &scan->error);
    g_cancellable_pop_current(cancel);
    g_atomic_int_set(&scan->is_done, 1);
    return NULL;
}

/* Either node may take hours for its changes. @theirs: (inout): asked for if it is NULL */
static GArray *
find_candidates(Run *run, guint n, const char *base, const char *snapshot, JsonObject **theirs,
                GError **error)
{
    g_autofree char *tpm = guest_volume_of(guest_config_main(run->file->config), "tpmstate0");

    if (g_strcmp0(tpm, run->volumes->pdata[n]) == 0) {
        return everything(run, n, NULL); /* it is small, and no mirror keeps its twins equal */
    }
    if (strcmp(base, TWINS_NO_BASE) == 0) {
        return everything(run, n, "it shares no snapshot with its replica");
    }
    Scan scan = { run, run->volumes->pdata[n], base, snapshot };
    GThread *thread = g_thread_new("scan", scan_in_thread, &scan);

    if (*theirs == NULL && ask(run, n, NULL, error)) {
        *theirs = replication_answer_json(run->stream, error);
    }
    bool is_connected = *theirs != NULL;
    while (is_connected && !g_atomic_int_get(&scan.is_done)) {
        is_connected = replication_keep_alive(run->stream, n, error);
        g_usleep((gulong)POLL_MS * 1000);
    }
    g_thread_join(thread);
    g_autoptr(JsonObject) ours = scan.changes;
    g_autoptr(GError) cause = scan.error;
    if (!is_connected) {
        return NULL;
    }
    const char *failure = cause != NULL ? cause->message : q_json_string(*theirs, "error", NULL);
    return failure != NULL ? everything(run, n, failure) : twins_candidates(ours, *theirs, error);
}

GArray *
run_scan_twins(Run *run, guint n, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autofree char *name = twins_scan_name(run->job->id);
    g_autoptr(JsonObject) theirs = NULL;

    if (!replication_image_sync(run->paths->pdata[n], error)
        || !storage_snapshot_discard(run->set, volid, name, error)
        || !storage_snapshot(run->set, volid, name, error)) {
        return NULL;
    }
    GArray *candidates = find_candidates(run, n, run_twin_base(run, volid), name, &theirs, error);
    points_remove(run->set, volid, name);
    return candidates;
}

/* The replica equals @previous up to that one's end, so the disk is compared in full only once. */
static GArray *
changes_since(Run *run, guint n, const char *previous, uint64_t previous_bytes,
              const char *snapshot, GError **error)
{
    g_autoptr(JsonObject) unchanged = json_object_new();
    g_autoptr(GArray) none = q_ranges_new(), beyond = q_ranges_new();
    uint64_t end = previous_bytes / REPLICATION_BLOCK_BYTES * REPLICATION_BLOCK_BYTES;

    q_ranges_put(unchanged, "written", none);
    q_ranges_put(unchanged, "holes", none);
    q_ranges_add(beyond, end, G_MAXUINT64);
    g_autoptr(GArray) changes = find_candidates(run, n, previous, snapshot, &unchanged, error);
    return changes != NULL ? q_ranges_union(changes, beyond) : NULL;
}

/* @size_bytes: (out): of the disk in @snapshot, if there are @candidates */
static bool
send_snapshot(Run *run, guint n, const StorageSnapshot *snapshot, const GArray *candidates,
              uint64_t *size_bytes, GError **error)
{
    const char *volid = run->volumes->pdata[n];
    g_autofree char *path =
        candidates->len > 0 ? storage_snapshot_open(run->set, volid, snapshot->name, error) : NULL;
    ReplicationImage *image =
        path != NULL ? replication_image_open(path, "raw", false, error) : NULL;
    bool sent = candidates->len == 0
                || (image != NULL
                    && replication_transfer(run->stream, n, image, REPLICATION_COMPARE, candidates,
                                            &run->figures, error));

    *size_bytes = image != NULL ? replication_image_size(image) : 0;
    replication_image_close(image);
    if (path != NULL) {
        storage_snapshot_close(run->set, volid, snapshot->name);
    }
    g_autoptr(JsonObject) answer =
        sent && ask(run, n, snapshot, error) ? replication_answer_json(run->stream, error) : NULL;
    return answer != NULL;
}

bool
run_send_twins(Run *run, guint n, GError **error)
{
    const char *volid = run->volumes->pdata[n], *base = run_twin_base(run, volid);
    g_autoptr(GPtrArray) chain =
        twins_chain(run->set, run->job->vmid, volid, run->file->config, error);
    g_autoptr(JsonObject) theirs = NULL;
    g_autoptr(GArray) candidates = q_ranges_new();
    bool has_no_base = strcmp(base, TWINS_NO_BASE) == 0, is_behind_base = has_no_base;
    const char *previous = NULL;
    uint64_t previous_bytes = 0;

    if (!is_behind_base) {
        run_sayf(run, "incremental sync '%s' (%s => %s)", volid, base, run->point);
    }
    for (guint i = 0; chain != NULL && i < chain->len; i++) {
        const StorageSnapshot *snapshot = chain->pdata[i];
        bool is_last = strcmp(snapshot->name, run->point) == 0;
        g_autofree char *job = storage_point_job(snapshot->name);

        if (!is_behind_base
            || (!is_last && job != NULL
                && (strcmp(job, run->job->id) == 0
                    || (!run_resyncs(run) && run_skips_point(run, snapshot->name))))) {
            is_behind_base = is_behind_base || strcmp(snapshot->name, base) == 0;
            continue;
        }
        g_autoptr(GArray) earlier = g_steal_pointer(&candidates);
        if (has_no_base && previous != NULL) {
            candidates = changes_since(run, n, previous, previous_bytes, snapshot->name, error);
        } else {
            /* What was sent for an earlier snapshot is a change on the target too. */
            g_autoptr(GArray) own = find_candidates(run, n, base, snapshot->name, &theirs, error);

            candidates = own != NULL ? q_ranges_union(earlier, own) : NULL;
        }
        previous = snapshot->name;
        if (candidates == NULL
            || !send_snapshot(run, n, snapshot, candidates, &previous_bytes, error)) {
            return q_prefix_error(error, "snapshot '%s' of '%s': ", snapshot->name, volid);
        }
        if (is_last) {
            return true;
        }
    }
    return chain != NULL
           && q_set_error(error, Q_ERROR_CONFLICT, "a snapshot of '%s' was removed", volid);
}
