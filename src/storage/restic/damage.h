#pragma once
#include "storage/restic/state.h"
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

/** restic_damage_recorded: in this cluster's state; nothing if that cannot be read */
ResticVerification restic_damage_recorded(const ResticStore *store, const char *repository);

/** restic_damage_set_incomplete: replaces its "incomplete", after the backups were examined. */
void restic_damage_set_incomplete(const ResticStore *store, const char *repository,
                                  ResticPeriod period);

/** restic_period_extend: so that it contains @time_s. A @period that ends at 0 is empty. */
void restic_period_extend(ResticPeriod *period, int64_t time_s);
