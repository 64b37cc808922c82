#pragma once
#include "storage/restic/inventory.h"

/* Whether the backups of a repository have all their blobs. This loads their trees, but no data. */

/** restic_check_complete: Errors: Q_ERROR_INVALID if it is not; any other code is an outage */
[[nodiscard]] bool restic_check_complete(const ResticInventory *inventory,
                                         const ResticSnapshot *snapshot, GError **error);

typedef enum : uint8_t {
    RESTIC_EXAMINE_NEWEST, /* as many as take a few seconds; after a loss, the others are in doubt
                            */
    RESTIC_EXAMINE_ALL,
} ResticExamine;

/**
 * restic_find_incomplete:
 * @snapshots: oldest first, and listed before @inventory was taken
 * @incomplete: (inout): as in ResticVerification
 *
 * Finds the backups that lack data.
 * Errors: Q_ERROR_INVALID if a pack has wrong content; any other code is an outage
 */
[[nodiscard]] bool restic_find_incomplete(const ResticInventory *inventory,
                                          const GPtrArray *snapshots, ResticExamine which,
                                          ResticPeriod *incomplete, GError **error);

/** restic_examine_backups: the same, and updates the cluster's record. @incomplete: (out) */
[[nodiscard]] bool restic_examine_backups(const ResticInventory *inventory,
                                          const GPtrArray *snapshots, ResticExamine which,
                                          ResticPeriod *incomplete, GError **error);

/** restic_examine_repository: locks it for @holder, takes its inventory, and examines the newest
 *  backups. Returns: (transfer full) */
ResticInventory *restic_examine_repository(const ResticRepository *repository, pid_t holder,
                                           ResticPeriod *incomplete, GError **error);
