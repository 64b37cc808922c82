#pragma once
#include "replication/core/calendar.h"
#include "replication/core/job.h"

/* When jobs run: on values alone. */

/**
 * replication_next:
 * @target_online: is the job's target a member now
 *
 * Errors grow the wait: 5, 10, 15, then 30 minutes; for schedules shorter than 5 minutes the
 * interval doubled with each failure, at most 5 minutes. A node that has come back is tried at the
 * next scheduled time. A job to be removed is due at once.
 *
 * Returns: epoch; 0: never, or not until the target is back
 */
int64_t replication_next(const ReplicationJob *job, const ReplicationState *state,
                         bool target_online, GTimeZone *zone);

/** replication_interval_s: from one event to the next, at @now_s; 0 if there are not two. */
int64_t replication_interval_s(const char *schedule, int64_t now_s, GTimeZone *zone);

/** replication_max_loss_s: what `max-loss auto` means for a copy of @copy_s: it is too old when a
 *  fourth scheduled run has passed it by; at least a minute. -1: there are not so many to come. */
int64_t replication_max_loss_s(const char *schedule, int64_t copy_s, GTimeZone *zone);

typedef struct {
    const ReplicationJob *job;
    int64_t last_iteration_s, next_s;
} ReplicationDue;

/** replication_due_compare: a GCompareFunc for an array of ReplicationDue: who runs first. */
int replication_due_compare(gconstpointer a, gconstpointer b);

/* A run that is under way, or asks to be. */
typedef struct {
    char *job;
    uint32_t vmid;
    char *target; /* NULL: it only tidies up */
    bool whole;   /* all of a disk is copied or compared: it may take hours */
} ReplicationSlot;

/** replication_has_room: for @run beside @running (element-type ReplicationSlot): one a guest, two
 * a target, @workers in all; besides one that is whole, so that it makes no other copy old. */
bool replication_has_room(const GPtrArray *running, const ReplicationSlot *run, int workers);

/** replication_make_room: @run of @running has turned out to be whole: it takes the place of such,
 *  if that is free. */
void replication_make_room(const GPtrArray *running, ReplicationSlot *run);

/** replication_should_freeze: the first run in each minute of the clock does: the guest's
 *  applications wait for it. */
bool replication_should_freeze(const ReplicationState *state, int64_t now_s);

/** replication_should_mail: failures that are told: the first three, then 48, 96, 192, … */
bool replication_should_mail(int fail_count);
