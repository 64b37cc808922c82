#pragma once
#include "storage/restic/core/snapshot.h"

/*
 * B4: a backup that trusts a dirty bitmap is only as good as that bitmap. So a backup compares all
 * data every 30 days. If it finds a change that the bitmap lacked, the backups since the previous
 * comparison are suspect. Later snapshots carry that finding, because an append-only storage
 * cannot change the tags of earlier ones.
 */

#define RESTIC_TAG_COMPARED "compared" /* of an incremental backup: the last comparison's time */
#define RESTIC_TAG_SUSPECT "suspect"   /* "FIRST-LAST FIRST-LAST": times of suspect backups */

enum { RESTIC_COMPARISON_DAYS = 30, RESTIC_COMPARISON_S = RESTIC_COMPARISON_DAYS * 24 * 3600 };

typedef struct {
    int64_t first_s, last_s; /* both included */
} ResticPeriod;

/** restic_compared_s: the time of the last backup, up to @snapshot, that has read all data */
int64_t restic_compared_s(const ResticSnapshot *snapshot);
bool restic_comparison_is_due(int64_t compared_s, int64_t now_s);

/** restic_suspect_periods: (transfer full) (element-type ResticPeriod): those in the tags of
 *  @snapshots, which are all of one repository, each once */
GArray *restic_suspect_periods(const GPtrArray *snapshots);
bool restic_periods_contain(const GArray *periods, int64_t time_s);

/** restic_suspect_tag: gives @snapshot those of @periods that contain one of @snapshots. */
void restic_suspect_tag(ResticSnapshot *snapshot, const GArray *periods,
                        const GPtrArray *snapshots);
