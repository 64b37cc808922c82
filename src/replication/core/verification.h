#pragma once
#include "replication/core/job.h"

/*
 * The result of a job's last verification, and the differences that still await their repair.
 *
 * A block that one side cannot read is damaged on that side: this is how ZFS and btrfs report a
 * wrong checksum. A block that both sides read, with different content, is disputed. Either side
 * may then have the only intact data, so the target keeps a copy of the replica before the repair.
 */

enum { VERIFICATION_RANGES_MAX = 128 }; /* for each volume; the closest ones are merged */

typedef struct {
    uint64_t offset, length;
} ByteRange;

/* A volume whose replica differs. The entry stays, without ranges, while the replica's storage
 * snapshots may still have the wrong data: an incremental stream would bring that back. */
typedef struct {
    char *volid;
    GArray *ranges; /* ByteRange: sorted and disjoint */
} DamagedVolume;

typedef struct {
    char *target;
    char *source;        /* (nullable): release 0.4.0 does not record it */
    int64_t started_s;   /* of the last verification; 0: there was none */
    int64_t scheduled_s; /* `verify-schedule` counts from here; 0: it has not begun to */
    uint64_t differing_bytes;
    char *error;               /* (nullable): why it is incomplete */
    GPtrArray *damaged;        /* DamagedVolume: where the replica differs */
    bool disputed;             /* both sides can read some of those blocks */
    bool replica_unreadable;   /* the replica cannot read some of them */
    GPtrArray *source_damaged; /* DamagedVolume: where the source cannot be read */
    char *waits;               /* (nullable): why the last run could not repair the replica */
    bool forced;               /* the administrator allows a repair that keeps no copy */
    bool is_lost;              /* the record was damaged, and no verification has completed since */
} Verification;

/** verification_parse: (transfer full): without a result if @text is NULL or damaged, or is
 *  about the replica on another node than @target (nullable: any). */
Verification *verification_parse(const char *text, const char *target);

/** verification_parse_for: (transfer full): the same for @job. If @job has a source and has
 * reversed since, because the VM has moved to the recorded target, the two sides have changed
 * places, and what is unresolved still counts. */
Verification *verification_parse_for(const char *text, const ReplicationJob *job);
char *verification_text(const Verification *record); /* (transfer full) */
void verification_free(Verification *record);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Verification, verification_free)

DamagedVolume *verification_find(const Verification *record, const char *volid); /* (nullable) */
void verification_add(Verification *record, const char *volid, ByteRange range);
bool verification_needs_repair(const Verification *record);

void verification_add_source_damage(Verification *record, const char *volid, ByteRange range);
void verification_set_source_damage(Verification *record, const Verification *found);
bool verification_source_is_damaged(const Verification *record);

/** verification_suspects: whether the copy on @node is damaged, or differs from its source. */
bool verification_suspects(const Verification *record, const char *node);

/** verification_protects_replica: the replica may have the only intact version of some blocks. */
bool verification_protects_replica(const Verification *record);

typedef enum {
    REPAIR_NONE,
    REPAIR_OVERWRITE,  /* the replica is known to be the damaged side, or the repair is forced */
    REPAIR_KEEP_FIRST, /* the target keeps a copy of the replica, or else the repair waits */
    REPAIR_WAIT,       /* the replica is protected, and damage prevents a copy of either side */
} RepairStep;
RepairStep verification_repair_step(const Verification *record);

/** verification_repair_is_due: a repair is needed, and no run has found that it has to wait. */
bool verification_repair_is_due(const Verification *record);

/** verification_end_repair: forgets the state of the repair once no range is left. */
void verification_end_repair(Verification *record);

/** verification_remedy: (transfer full) (nullable): a problem that no run solves, and the command
 *  that does. */
char *verification_remedy(const Verification *record, const ReplicationJob *job);

/** verification_state: (nullable): "differs", "failed", "repaired" or "ok" */
const char *verification_state(const Verification *record);

typedef enum {
    VERIFICATION_NOT_DUE,
    VERIFICATION_RESTART_SCHEDULE, /* set scheduled_s: it is new, or the clock was set back */
    VERIFICATION_DUE,
} VerificationDue;
VerificationDue verification_due(const Verification *record, const char *schedule, int64_t now_s,
                                 GTimeZone *zone);

/* What decides when a job without a `verify-schedule` is verified. */
typedef struct {
    const char *job;
    int64_t now_s;
    int64_t awake_s;      /* how long the node's scheduler has run */
    unsigned jobs;        /* of the node, without a schedule; at least 1 */
    int64_t last_start_s; /* the latest scheduled_s among them */
} VerificationWeek;

/**
 * verification_due_weekly:
 *
 * Each job has its own time of the week, which follows from its ID. A verification that has missed
 * that time or has failed is made up for, but those of one node are spread over half a week. None
 * begins in the first hour after a boot, or within a day of the last.
 */
VerificationDue verification_due_weekly(const Verification *record, const VerificationWeek *week);

/** verification_repair_name: (transfer full): identifies the differences, so that the target keeps
 *  one copy however often the run is retried. */
char *verification_repair_name(const Verification *record, const char *job);
