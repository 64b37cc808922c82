#pragma once
#include "guest/migrate/migrate.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/migration.h"

#define MIGRATE_OBJECT "migration-tls"

/* Who moves from where to where. */
typedef struct {
    CfsClient *cfs;
    uint32_t vmid;
    const char *id;
    const char *source_start; /* "": the guest does not run */
    const char *source, *target;
    const char *target_boot;
    const char *volumes;      /* (nullable): as in GuestMigrate */
    CfsGeneration generation; /* of the target's lease; {0,0}: unguarded */
} Migration;

static inline bool
migrate_is_guarded(CfsGeneration generation)
{
    return generation.epoch != 0 || generation.sequence != 0;
}

/** migrate_fate: from committed state; MIGRATION_UNKNOWN without quorum. */
MigrationFate migrate_fate(const Migration *migration);

/** migrate_commit: COMMIT. @if_dead: on condition that the source's run is proven dead (S34) */
bool migrate_commit(const Migration *migration, bool if_dead, GError **error) Q_MUST_CHECK;
bool migrate_abort(const Migration *migration, GError **error);

/** migrate_tell_cluster: how it has ended without the source's task, whose log cannot say it.
 *  @how: "given up", "completed by its target" */
void migrate_tell_cluster(const Migration *migration, const char *how, const char *why);

/** migrate_count_leaving: migrations from this node that are on record. @count: (out): untouched if
 *  the cluster cannot be asked */
void migrate_count_leaving(CfsClient *cfs, int *count);

/** migrate_tls_add_key: TLS with a pre-shared @key, in hexadecimal. With the node's own key, a QEMU
 *  could call the other nodes as this node. */
bool migrate_tls_add_key(Qmp *qmp, uint32_t vmid, const char *key, bool server, GError **error);
void migrate_tls_remove(Qmp *qmp, uint32_t vmid); /* @qmp (nullable) */
/** migrate_tls_stop: the stream goes on as it is; a next one comes by a tunnel, without TLS of
 *  QEMU's own. */
bool migrate_tls_stop(Qmp *qmp, GError **error);

/** migrate_set_channels: switches multifd on, or with 0 off. QEMU remembers it from its last
 *  migration. */
bool migrate_set_channels(Qmp *qmp, int channels, GError **error);

/** migrate_query_source: as migrate_query(), where the guest goes from. A guest that once came by a
 *  migration says "completed" of that until it leaves: here that is MIGRATION_QEMU_NONE. */
bool migrate_query_source(Qmp *qmp, MigrationProgress *progress, GError **error);
char *migrate_state_path(uint32_t vmid);

/** migrate_stopped_path: (transfer full): a file that exists while a guest stands still for
 *  post-copy, and not because its user has paused it: whoever gives the migration up lets it run.
 */
char *migrate_stopped_path(uint32_t vmid);

/** migrate_tell_broken: writes into that file whether the stream to the guest is broken: whoever
 *  asks for it need not wait until the task lets him speak with QEMU. */
void migrate_tell_broken(uint32_t vmid, bool broken);
bool migrate_is_broken(uint32_t vmid);

/** migrate_serves: the guest runs on another node, and this QEMU still has memory of it: it must
 * not be ended. One whose task died before it could say so is told to go on. */
bool migrate_serves(uint32_t vmid);

bool migrate_continue(Qmp *qmp, GError **error); /* from the pause before the switch-over */

/** migrate_paused_path: (transfer full): a file that exists while the memory of a guest leaves that
 *  its user has paused: QEMU forgets that at the switch-over. */
char *migrate_paused_path(uint32_t vmid);

/**
 * migrate_let_run: `cont`, and tells the network where the guest is.
 * @paused: it is stopped again at once. Only `cont` makes QEMU before 10.0 take its disks (S48);
 *   without them it aborts at the next snapshot or migration.
 */
bool migrate_let_run(Qmp *qmp, bool paused, GError **error);
