#include "replication/replica/undo.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "block/image_seal.h"
#include "replication/replica/points.h"
#include "replication/replica/store.h"
#include "replication/replica/twins.h"
#include "storage/volume/lvm_undo.h"
#include "sys/log.h"

static bool
is_on_lvm(StorageSet *set, const char *volid)
{
    g_autofree char *path = lvm_undo_path(set, volid);

    return path != NULL;
}

bool
undo_uses_snapshot(StorageSet *set, const char *volid)
{
    return storage_can(set, volid, STORAGE_CAN_SNAPSHOT, NULL)
           && !storage_snapshot_by_qemu(set, volid);
}

char *
undo_path(StorageSet *set, const char *volid, GError **error)
{
    if (is_on_lvm(set, volid)) {
        return lvm_undo_path(set, volid);
    }
    g_autofree char *changes = NULL;
    g_autofree char *path = replica_image(set, volid, &changes, NULL, error);

    return path != NULL
               ? g_strdup_printf("%.*s.undo", (int)(strrchr(changes, '.') - changes), changes)
               : NULL;
}

/* ------------------------------------------------------------------ after an interruption */

static bool
roll_back(StorageSet *set, const Replica *replica, const char *volid, bool *restored,
          GError **error)
{
    g_autofree char *name = twins_undo_name(replica->job);
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, volid, error);
    const StorageSnapshot *undo = chain != NULL ? storage_snapshots_find(chain, name) : NULL;

    *restored = undo != NULL;
    if (undo == NULL) {
        return chain != NULL;
    }
    /* Twins of the interrupted run. LVM-thin has none, and lists its snapshots in no order. */
    twins_assign(replica->vmid, volid, chain);
    for (guint i = chain->len; storage_streams(set, volid, NULL) && chain->pdata[--i] != undo;) {
        const StorageSnapshot *snapshot = chain->pdata[i];

        if (storage_is_point(snapshot->name) || snapshot->twin != NULL) {
            points_remove(set, volid, snapshot->name);
        }
    }
    return storage_restore(set, volid, name, error);
}

static bool
write_back(const char *file, const char *path, const char *format, GError **error)
{
    ReplicationImage *disk = replication_image_open(path, format, true, error);
    bool done = disk != NULL && undo_file_apply(file, disk, error);

    replication_image_close(disk);
    return done && replication_image_seal(path, error);
}

bool
undo_apply(const Replica *replica, StorageSet *set, const char *volid, bool *restored,
           GError **error)
{
    g_autofree char *file = undo_path(set, volid, error);
    g_autofree char *format = NULL;

    /* First the storage: while it is not mounted, nothing tells what is there. */
    if (file == NULL || !replica_find(set, volid, restored, error)) {
        return false;
    }
    g_autofree char *path = storage_path(set, volid, &format, NULL, NULL, error);
    /* On LVM-thin, an interrupted rollback may have left only the snapshot. */
    bool needs_image = !undo_uses_snapshot(set, volid) || storage_streams(set, volid, NULL);
    if (path == NULL || (!*restored && needs_image)) {
        return path != NULL;
    }
    if (undo_uses_snapshot(set, volid)) {
        return roll_back(set, replica, volid, restored, error)
               && (!*restored || storage_open(set, volid, error));
    }
    if (is_on_lvm(set, volid) && !lvm_undo_activate(set, volid, error)) {
        return false;
    }
    bool has_file = access(file, F_OK) == 0;
    if (!has_file && errno != ENOENT) {
        return q_set_error_errno(error, errno, "cannot access '%s'", file);
    }
    ReplicaImage image = replica_image_now(replica, volid, path);
    if (image == REPLICA_IMAGE_GONE) { /* although it was just found */
        return q_set_error(error, Q_ERROR_TIMEOUT, "the storage of '%s' does not respond", volid);
    }
    *restored = has_file && image == REPLICA_IMAGE_AS_LEFT;
    return !*restored || write_back(file, path, format, error)
           || q_prefix_error(error, "restoring the previous replica of '%s': ", volid);
}

void
undo_discard(StorageSet *set, const char *job, const char *volid)
{
    g_autofree char *file = undo_path(set, volid, NULL), *name = twins_undo_name(job);
    g_autoptr(GError) error = NULL;

    if (undo_uses_snapshot(set, volid)) {
        points_remove(set, volid, name);
    } else if (is_on_lvm(set, volid)) {
        if (!lvm_undo_remove(set, volid, &error)) {
            q_warn("cannot remove '%s', the next resynchronization retries: %s", file,
                   error->message);
        }
    } else if (file != NULL) {
        unlink(file);
    }
}
