#include <syslog.h>
#include "guest/config/branches.h"
#include "guest/config/sync.h"
#include "guest/core/volumes.h"
#include "guest/fault/disk_list.h"
#include "guest/migrate/migrate_priv.h"
#include "storage/volume/claims.h"

/* The records of a migration: what is committed, and the two updates that end it (S47). */

static bool
is_stopped(const Migration *migration)
{
    return *migration->source_start == '\0';
}

/* Of a stopped guest no run tells whose it is, but the place of its configuration. */
static MigrationFate
fate_of_stopped(const Migration *migration)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *node = guest_find_node(migration->cfs, migration->vmid, &error);

    return error != NULL                             ? MIGRATION_UNKNOWN
           : g_strcmp0(node, migration->target) == 0 ? MIGRATION_TARGET
           : g_strcmp0(node, migration->source) == 0 ? MIGRATION_SOURCE
                                                     : MIGRATION_NOBODY;
}

MigrationFate
migrate_fate(const Migration *migration)
{
    g_autoptr(GPtrArray) runs = NULL;
    g_autoptr(GPtrArray) migs = NULL;
    const char *run_start = NULL, *mig_now = NULL;

    /* Quorum first: what is read after it is committed in an open epoch. */
    if (!cfs_quorate(migration->cfs, NULL)) {
        return MIGRATION_UNKNOWN;
    }
    migs = cfs_migs(migration->cfs, migration->vmid, &runs, NULL);
    if (migs == NULL) {
        return MIGRATION_UNKNOWN;
    }
    for (guint i = 0; i < runs->len; i++) {
        run_start = ((CfsRun *)runs->pdata[i])->start_id;
    }
    for (guint i = 0; i < migs->len; i++) {
        mig_now = ((CfsMig *)migs->pdata[i])->id;
    }
    if (is_stopped(migration) && g_strcmp0(mig_now, migration->id) != 0) {
        return fate_of_stopped(migration);
    }
    return migration_fate(migration->id, migration->source_start, run_start, mig_now);
}

/* The configuration without the lock that PREPARE wrote. @volumes: (nullable): with these names.
 * NULL: it is not there. */
static char *
unlocked_text(const Migration *migration, const char *volumes, char **path, uint64_t *version)
{
    g_autoptr(GuestFile) file =
        guest_file_read(migration->cfs, migration->source, migration->vmid, NULL);

    *path = guest_file_path(migration->source, migration->vmid);
    if (file == NULL) {
        return NULL;
    }
    GuestSection *section = guest_config_main(file->config);
    *version = file->version;
    if (g_strcmp0(guest_get(section, "lock"), "migrate") == 0) {
        guest_set(section, "lock", NULL);
    }
    guest_volumes_renamed(file->config, volumes);
    return guest_config_text(file->config);
}

bool
migrate_commit(const Migration *migration, bool if_dead, GError **error)
{
    g_autofree char *from = NULL;
    g_autofree char *to = guest_file_path(migration->target, migration->vmid);
    g_autofree char *lease = g_strdup_printf("ha_agent_%s_lock", migration->target);
    uint64_t version;
    g_autofree char *text = unlocked_text(migration, migration->volumes, &from, &version);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (text == NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "'%s' cannot be read", from);
    }
    cfs_txn_if_mig(txn, migration->vmid, migration->id);
    cfs_txn_if_version(txn, from, version);
    if (migrate_is_guarded(migration->generation)) {
        cfs_txn_if_lease(txn, lease, migration->generation);
    }
    if (if_dead) {
        cfs_txn_if_dead(txn, migration->vmid);
    }
    if (!guest_sync_end_in(txn, migration->cfs, migration->vmid, "the VM was migrated", error)
        || !guest_branches_migrate_in(txn, migration->cfs, migration->vmid, migration->id,
                                      migration->target, migration->target_boot, error)) {
        return false;
    }
    if (!is_stopped(migration)
        && !volume_claims_migrate_in(txn, migration->cfs, migration->vmid, migration->source_start,
                                     migration->id, migration->volumes, error)) {
        return false;
    }
    cfs_txn_rename(txn, from, to);
    cfs_txn_write(txn, to, text);
    if (migration->volumes != NULL) {
        if (!disk_list_amend(migration->cfs, txn, migration->vmid, text, error)) {
            return false;
        }
        /* The proof without which the source keeps its disks. */
        g_autofree char *moved = guest_moved_path(migration->source, migration->vmid);
        cfs_txn_write(txn, moved, migration->id);
    }
    if (is_stopped(migration)) {
        cfs_txn_if_dead(txn, migration->vmid);
    } else {
        /* Before the migration record goes: it is what lets this run replace the source's. */
        cfs_txn_run(txn, migration->vmid, migration->target, migration->target_boot, migration->id,
                    migration->generation);
    }
    cfs_txn_mig_clear(txn, migration->vmid);
    return cfs_txn_commit(migration->cfs, g_steal_pointer(&txn), NULL, error);
}

bool
migrate_abort(const Migration *migration, GError **error)
{
    g_autofree char *path = NULL;
    uint64_t version;
    g_autofree char *text = unlocked_text(migration, NULL, &path, &version);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    cfs_txn_if_mig(txn, migration->vmid, migration->id);
    if (text != NULL) {
        cfs_txn_if_version(txn, path, version);
        cfs_txn_write(txn, path, text);
    }
    cfs_txn_mig_clear(txn, migration->vmid);
    return cfs_txn_commit(migration->cfs, g_steal_pointer(&txn), NULL, error);
}

void
migrate_tell_cluster(const Migration *migration, const char *how, const char *why)
{
    g_autofree char *line =
        g_strdup_printf("the migration of VM %u from node '%s' to node '%s' was %s: %s",
                        migration->vmid, migration->source, migration->target, how, why);

    cfs_log(migration->cfs, LOG_WARNING, "migration", "root@pam", line);
}
