#pragma once
#include "storage/restic/core/comparison.h"
#include "storage/restic/store.h"

/* Records the damage that any step sees, for listings, retention, the next backup and the verdict.
 * Only a verification clears it. A failure to record is logged. */

/**
 * restic_damage_record:
 * @backup_s: the time of a backup that lacks data; 0 if the repository is unfit for further backups
 *
 * Does nothing if the storage is not present, because an outage proves no damage.
 */
void restic_damage_record(ResticStore *store, const char *repository, int64_t backup_s);

/** restic_damage_incomplete: as in ResticVerification; none if the record cannot be read */
ResticPeriod restic_damage_incomplete(const ResticStore *store, const char *repository);

/** restic_damage_set_incomplete: replaces that period, after the backups were examined. */
void restic_damage_set_incomplete(const ResticStore *store, const char *repository,
                                  ResticPeriod period);

/** restic_period_extend: so that it contains @time_s. A @period that ends at 0 is empty. */
void restic_period_extend(ResticPeriod *period, int64_t time_s);
