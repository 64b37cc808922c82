#pragma once
#include "base/error.h"

/*
 * Whether the backups of another cluster still arrive. Clusters cannot fence each other, so a
 * recovery waits until a backup is overdue (B12).
 *
 * The dates of backups and locks come from the other cluster, whose clock may be wrong and whose
 * dates may be forged. This cluster therefore also notes, by its own clock, when the set of backups
 * changes. No date can delay a recovery for longer than the quiet time after that.
 */

enum {
    ARRIVALS_SKEW_S = 5 * 60, /* a date that is further ahead is wrong */
    ARRIVALS_PERIOD_MAX_S = 15 * 60,
    ARRIVALS_QUIET_MIN_S = 60,
    ARRIVALS_LOCK_S = 6 * 60, /* a lock that is older was not renewed */
};

/* A backup, as far as a recovery's decisions need it. */
typedef struct {
    const char *series; /* one VM; another VM with the same ID has another series */
    uint32_t vmid;
    int64_t time_s;
    int64_t written_s;   /* 0: unknown */
    int64_t period_s;    /* of its job; 0: none */
    int64_t destroyed_s; /* when its cluster found the VM destroyed; 0: it has not */
    const void *data;    /* the caller's */
} SiteBackup;

/* What this cluster has observed. Zero it at first. */
typedef struct {
    int64_t mark, count; /* a hash of the set of snapshots, and its size */
    int64_t seen_s;      /* when the last addition was first seen */
    int64_t after_s;     /* it was not made before this time; 0: unknown */
} ArrivalsWatch;

/** arrivals_observe: @previous_s: the caller's previous observation; 0: none.
 *  Returns: whether @watch has changed */
bool arrivals_observe(ArrivalsWatch *watch, int64_t mark, int64_t count, int64_t previous_s,
                      int64_t now_s);

typedef struct {
    int64_t last_s;     /* the last sign of life */
    int64_t quiet_s;    /* the time without one that is required */
    int64_t allowed_s;  /* a recovery is allowed from then on */
    bool is_locked;     /* that sign is the lock of a running backup */
    bool has_bad_dates; /* a backup is dated in the future */
} ArrivalsVerdict;

/** arrivals_judge: @backups: (element-type SiteBackup): each series oldest first.
 *  @locks: (element-type int64_t): the dates of the repositories' shared locks */
ArrivalsVerdict arrivals_judge(const GArray *backups, const GArray *locks,
                               const ArrivalsWatch *watch, int64_t now_s);
