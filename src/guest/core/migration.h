#pragma once
#include "base/json.h"

/*
 * Live migration as decisions on values (safety.md S46 to S49): what each side does next, from the
 * newest committed records, the state of its own QEMU, and what was asked. Nothing here guesses:
 * while the records say "moving" neither side lets a paused guest run.
 *
 * One rule is narrower than S46: the source commits only after its own QEMU has said "completed".
 * A QEMU whose stream fails in the last moment lets its guest run on by itself, and only a
 * completed one never does. With the return path on, "completed" also means that the target has
 * loaded everything.
 *
 * Post-copy (S50) turns that round: the guest is handed over where it pauses, before
 * migrate-continue, and most of its memory follows while it runs on the target. It was stopped by
 * `stop` before, so that no QEMU lets it run by itself. From the COMMIT on the source's QEMU is
 * needed, and nothing else than memory for the guest: if it is lost, so is the guest's run.
 */

/** What the committed records say of migration m of the run that the source had. */
typedef enum {
    MIGRATION_MOVING,  /* not decided */
    MIGRATION_SOURCE,  /* aborted: the source's run is on record, and no migration of it */
    MIGRATION_TARGET,  /* committed: the run on record is the target's */
    MIGRATION_NOBODY,  /* neither: recovered elsewhere, stopped, or long past */
    MIGRATION_UNKNOWN, /* no committed state of an open epoch could be read */
} MigrationFate;

/**
 * migration_fate:
 * @id: of the migration; also the start id of the target's run
 * @source_start: start id of the source's run
 * @run_start: (nullable): of the run record now
 * @mig_now: (nullable): id of the migration record now; both as of one moment
 */
MigrationFate migration_fate(const char *id, const char *source_start, const char *run_start,
                             const char *mig_now);

/** The state of one side's QEMU; the words of query-migrate. */
typedef enum {
    MIGRATION_QEMU_GONE, /* no process, or it does not answer */
    MIGRATION_QEMU_NONE, /* no migration begun in it */
    MIGRATION_QEMU_ACTIVE,
    MIGRATION_QEMU_PRE_SWITCHOVER,
    MIGRATION_QEMU_DEVICE,      /* after migrate-continue */
    MIGRATION_QEMU_POSTCOPY,    /* the target may run, memory follows */
    MIGRATION_QEMU_INTERRUPTED, /* that stream has broken, and can go on over another */
    MIGRATION_QEMU_COMPLETED,
    MIGRATION_QEMU_FAILED, /* or cancelled */
} MigrationQemu;

MigrationQemu migration_qemu(const char *status); /* NULL: MIGRATION_QEMU_NONE */

typedef struct {
    MigrationFate fate;
    MigrationQemu qemu;
    bool continued;      /* source: migrate-continue was sent */
    bool cancel;         /* somebody wants it to end */
    bool cancelled;      /* source: migrate_cancel was sent: the stream ends soon */
    bool stalled;        /* no progress for as long as we bear it */
    bool peer_lost;      /* the other node is no member, or its part has failed */
    bool refused;        /* a COMMIT was refused while the migration is still on record */
    bool peer_completed; /* target: the source's QEMU is known to be completed, or dead */
    bool early;          /* post-copy: handed over at the pause */
    bool asked;          /* source: such a COMMIT was sent, and may still come */
} MigrationView;

typedef enum {
    MIGRATION_WAIT,
    MIGRATION_CANCEL,   /* migrate_cancel; the guest goes on by itself */
    MIGRATION_CONTINUE, /* last disk round, then migrate-continue */
    MIGRATION_COMMIT,
    MIGRATION_ABORT,   /* commit the ABORT */
    MIGRATION_RESUME,  /* source: `cont`, it is over and the guest is here */
    MIGRATION_RECOVER, /* post-copy: over a new stream */
    MIGRATION_RUN,     /* target: `cont` */
    MIGRATION_END,     /* this side's QEMU goes */
} MigrationAction;

MigrationAction migration_source_next(const MigrationView *view);
MigrationAction migration_target_next(const MigrationView *view);

/* ------------------------------------------------------------------ progress */

/** One answer of query-migrate, in bytes and ms; 0 where QEMU does not say. */
typedef struct {
    MigrationQemu qemu;
    uint64_t transferred_bytes, remaining_bytes, total_bytes;
    uint64_t dirty_bytes_s; /* what the guest writes */
    uint64_t zero_bytes;    /* memory that was sent as zero pages, which take no bandwidth */
    double mbit_s;
    int64_t passes;
    int throttle_percent;
    int64_t expected_downtime_ms, downtime_ms, total_ms;
    char *error; /* QEMU's own words, or NULL */
} MigrationProgress;

void migration_progress_read(JsonObject *answer, MigrationProgress *progress);
void migration_progress_clear(MigrationProgress *progress);

/** migration_progress_text: (transfer full): "migration active, transferred 200.0 MiB of 1.0 GiB
 *  VM-state, 110.0 MiB/s[, remaining …][, downtime expected …]" */
char *migration_progress_text(const MigrationProgress *progress);

/** migration_time_left_text: (transfer full): "00:01:30" at the average rate so far, or "unknown"
 * while the VM writes as fast as it is sent. */
char *migration_time_left_text(const MigrationProgress *progress);

/** migration_stops_soon: within @ms the guest may stand still for the last of its memory. */
bool migration_stops_soon(const MigrationProgress *progress, int64_t ms);

char *migration_size_text(uint64_t bytes); /* (transfer full): "349.0 MiB" */

/*
 * A guest that writes faster than the link carries: after PASSES without less to send, twice the
 * downtime, up to the cap; QEMU throttles the guest meanwhile (auto-converge), up to a cap too. At
 * both caps and still no less, it will not end.
 */
typedef struct {
    int64_t downtime_ms, cap_ms;
    int64_t last_pass;
    uint64_t least_bytes;
    int idle_passes;
} MigrationConvergence;

#define MIGRATION_PASSES 5
#define MIGRATION_HOPELESS_PASSES 20
#define MIGRATION_THROTTLE_PERCENT 80

typedef enum {
    MIGRATION_CONVERGES,
    MIGRATION_MORE_DOWNTIME, /* @downtime_ms has been raised */
    MIGRATION_HOPELESS,
} MigrationVerdict;

MigrationVerdict migration_converges(MigrationConvergence *state,
                                     const MigrationProgress *progress);
