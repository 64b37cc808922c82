#include "replication/replica/diverged.h"
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "storage/node/raw_ranges.h"
#include "storage/volume/changes.h"
#include "storage/volume/volume.h"
#include "sys/log.h"

/*
 * A set that a run has made is discarded at the run's end if the VM's disks have all of its writes.
 * A run that compares blocks knows that. A run that sends snapshots does not, so the target reads
 * the ranges that were written since the common snapshot. In any doubt the set is kept.
 */

/* More changes are not read: their holes alone may cover terabytes. */
#define COMPARE_MAX_BYTES ((uint64_t)16 << 30)

/* Returns: (transfer full) (nullable) */
static GArray *
changes_between(const Receiver *receiver, const char *volid, const char *base, const char *snapshot)
{
    g_autoptr(GArray) written = NULL, holes = NULL;

    return storage_changes(receiver->set, volid, base, snapshot, &written, &holes, NULL)
               ? q_ranges_union(written, holes)
               : NULL;
}

void
receive_note_aside_changes(const Receiver *receiver, Volume *volume, const char *kept)
{
    g_autofree char *now = twins_scan_name(receiver->job);

    if (!receiver->aside_is_more && storage_snapshot_remove(receiver->set, kept, now, NULL)
        && storage_snapshot(receiver->set, kept, now, NULL)) {
        volume->aside_changes = changes_between(receiver, kept, volume->aside_base, now);
        points_remove(receiver->set, kept, now);
    }
}

static bool
reads_alike(const Receiver *receiver, const Volume *volume, const GArray *ranges)
{
    g_autofree char *kept = diverged_kept(receiver->aside, volume->volid);
    g_autofree char *path = kept != NULL && storage_open(receiver->set, kept, NULL)
                                ? storage_path(receiver->set, kept, NULL, NULL, NULL, NULL)
                                : NULL;
    bool equal = false;

    return path != NULL && raw_ranges_equal(path, volume->path, ranges, &equal, NULL) && equal;
}

static bool
has_changes_of(const Receiver *receiver, const Volume *volume, const GArray *changes)
{
    return changes != NULL && q_ranges_bytes(changes) <= COMPARE_MAX_BYTES
           && (changes->len == 0 || reads_alike(receiver, volume, changes));
}

static bool
replica_has_all_of(const Receiver *receiver, const Volume *volume)
{
    if (volume->aside_base == NULL) {
        g_autoptr(GArray) all = q_ranges_new();

        q_ranges_add(all, 0, G_MAXUINT64);
        return reads_alike(receiver, volume, all);
    }
    if (!has_changes_of(receiver, volume, volume->aside_changes)) {
        return false;
    }
    if (receiver->aside_has_diverged) {
        return true;
    }
    /* The source may have been overwritten by hand, so its changes must not have replaced data. */
    g_autoptr(GArray) received = changes_between(receiver, volume->volid, volume->aside_base,
                                                 q_json_string(receiver->request, "point", ""));
    return has_changes_of(receiver, volume, received);
}

static bool
is_redundant(const Receiver *receiver)
{
    bool differed = q_json_bool(receiver->request, "differed", true);

    for (guint i = 0; !receiver->aside_is_more && i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        g_autofree char *kept = diverged_kept(receiver->aside, volume->volid);

        if (kept != NULL
            && (volume->aside_has_stream ? !replica_has_all_of(receiver, volume) : differed)) {
            return false;
        }
    }
    return !receiver->aside_is_more;
}

void
receive_drop_equal_aside(Receiver *receiver)
{
    g_autoptr(GError) error = NULL;

    if (receiver->aside == NULL) {
        return;
    }
    if (is_redundant(receiver)
        && diverged_discard(receiver->set, receiver->cfs, receiver->aside, NULL)) {
        q_info("VM %u: discarded '%s', as the VM's disks have all of its data", receiver->vmid,
               receiver->aside);
    } else if (!diverged_finish(receiver->set, receiver->aside, &error)) {
        q_warn("cannot update '%s', the next run retries: %s", receiver->aside, error->message);
    }
}
