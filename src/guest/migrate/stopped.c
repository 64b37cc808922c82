#include "guest/migrate/source_priv.h"
#include "guest/core/volumes.h"
#include "guest/volume/image_writers.h"
#include "sys/clock.h"

/*
 * A guest that does not run: its configuration moves. If disks have to go before, that is on record
 * like any migration, so that whoever comes after a dead task knows what to undo, and the target
 * removes no copy that may become the guest's own.
 */

#define RETRY_MS 100
#define KNOWN_MS 30000 /* until the cluster can be asked again */

static bool
rename_only(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    g_autofree char *to = guest_file_path(source->job->target, call->vmid);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    cfs_txn_if_version(txn, source->file->path, source->file->version);
    cfs_txn_if_dead(txn, call->vmid); /* none, or of a node that is proven lost */
    cfs_txn_if_mig(txn, call->vmid, NULL);
    cfs_txn_rename(txn, source->file->path, to);
    if (!cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    migrate_bitmaps_send(source, false);
    migrate_say_duration(source, true);
    return true;
}

/* The copy would be inconsistent, and the program's later writes would go to a deleted disk. */
bool
guest_migrate_check_no_writers(CfsClient *cfs, const GuestFile *file, bool is_running,
                               GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    g_autoptr(GPtrArray) volumes = guest_disks_owned(file->config, file->vmid);

    for (guint i = 0; set != NULL && i < volumes->len; i++) {
        const char *volume = volumes->pdata[i];
        g_autofree char *path = storage_volume_is_local(set, volume)
                                    ? storage_path(set, volume, NULL, NULL, NULL, NULL)
                                    : NULL;

        if (path != NULL && !image_check_no_writer(path, volume, file->vmid, is_running, error)) {
            return false;
        }
    }
    return set != NULL;
}

/* COMMIT or ABORT, until the records say which. */
static bool
decide(Source *source, bool copied, GError **error)
{
    int64_t known_by_ms = q_clock_mono_ms() + KNOWN_MS;

    source->view.qemu = copied ? MIGRATION_QEMU_COMPLETED : MIGRATION_QEMU_FAILED;
    for (;;) {
        source->view.fate = migrate_fate(&source->migration);
        MigrationAction action = migration_source_next(&source->view);

        if (action == MIGRATION_RESUME || action == MIGRATION_END) {
            break;
        }
        if (q_clock_mono_ms() > known_by_ms) {
            return q_set_error(
                error, Q_ERROR_UNKNOWN,
                "cannot determine whether VM %u has migrated: its disks are kept on both nodes",
                source->job->call.vmid);
        }
        if (action == MIGRATION_WAIT) {
            g_usleep(RETRY_MS * 1000);
        } else {
            migrate_decide(source, action == MIGRATION_COMMIT);
        }
    }
    bool moved = source->view.fate == MIGRATION_TARGET;
    if (moved) {
        migrate_bitmaps_send(source, false);
    }
    migrate_say_duration(source, moved);
    return moved
           || q_set_error(error, Q_ERROR_CONFLICT, "%s",
                          source->why != NULL ? source->why : "it was aborted");
}

bool
migrate_stopped(Source *source, GError **error)
{
    const GuestMigrate *job = source->job;
    g_autoptr(GError) failed = NULL;

    if (job->online) {
        migrate_stamp(&job->call, "VM %u is not running: moving its configuration", job->call.vmid);
    }
    /* A record of a QEMU that has ended here is ours to clear. */
    if (!guest_finish(&job->call, error)) {
        return false;
    }
    if (job->copy_disks == NULL) {
        migrate_bitmaps_read_saved(source);
        return rename_only(source, error);
    }
    if (!guest_migrate_check_no_writers(job->call.cfs, source->file, false, error)
        || !migrate_reserve(source, error)) {
        return false;
    }
    g_atomic_int_set(&source->ahead, 1);
    bool copied = migrate_copy_all(source, &failed)
                  && guest_migrate_check_no_writers(job->call.cfs, source->file, false, &failed);
    if (copied) {
        migrate_bitmaps_read_saved(source);
    }
    g_atomic_int_set(&source->ahead, 0);
    if (!copied) {
        migrate_give_reason(source, "%s", failed->message);
    }
    return decide(source, copied, error);
}
