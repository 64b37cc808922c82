#pragma once
#include <stdio.h>
#include "base/data_position.h"
#include "guest/config/file.h"
#include "replication/source/capture.h"
#include "replication/core/verification.h"
#include "replication/state/files.h"
#include "replication/source/run.h"
#include "storage/core/snapshot.h"
#include "storage/storage.h"

/* The pieces of a run: run.c puts them together for one generation, move_mirror.c for the
 * mirror of a live migration. */

typedef enum {
    RUN_PHASE_GENERATION, /* one capture makes a whole generation */
    RUN_PHASE_MIRROR, /* of a live migration: the changes since its generation, then each write */
} RunPhase;

/* The generation from which the capture counts changes. */
typedef enum {
    RUN_BASE_SHARED,  /* the one that the target has reported */
    RUN_BASE_ARRIVED, /* likewise, just after a migration: unattached volumes are equal too */
    RUN_BASE_OTHER,
} RunBase;

typedef enum { RUN_FREEZE_NONE, RUN_FREEZE_REQUESTED, RUN_FREEZE_DONE } RunFreeze;

typedef enum {
    RUN_DISKS_UNTRACKED, /* the VM has no positions */
    RUN_DISKS_IDLE,
    RUN_DISKS_WRITTEN, /* the VM runs, or a task has its disks */
} RunDisks;

/* Why a run has failed. A later value takes precedence. */
typedef enum {
    RUN_FAILURE_OTHER,
    RUN_FAILURE_CAPTURE,    /* the disks could not be captured */
    RUN_FAILURE_REPEATABLE, /* another attempt avoids the cause */
    RUN_FAILURE_OVERTAKEN,  /* a branch began or ended, or another operation needs the VM */
} RunFailure;

typedef struct {
    const ReplicationRun *run;
    RunPhase phase;
    const ReplicationJob *job;
    ReplicationState state; /* as it was before */
    ReplicationFigures figures;
    GuestFile *file;
    StorageSet *set;
    GPtrArray *volumes, *paths, *formats;
    ReplicationStream *stream;
    char *base;        /* generation that the target has, or NULL */
    char *generation;  /* that this run makes */
    JsonObject *begun; /* the target's answer */
    int64_t seq, started_s, started_ms, time_s, paused_ms;
    int64_t serial; /* position in the VM's disk history, read before its configuration; or 0 */
    char *marks;
    const char *method;
    GHashTable *chains; /* volumes that go as snapshots → those that the target has. NULL: all go as
                         * blocks, and the target's snapshots stay as they are */
    char *point;        /* the snapshot that this run makes of them */
    Verification *verification; /* (nullable): the job's record */
    bool repairs;               /* it repairs what that record lists */
    FILE *log;
    int64_t told_ms;  /* monotonic: when its progress was noted last; 0: never */
    bool reads_all;   /* of the volume that goes now */
    RunFreeze freeze; /* of the file systems, by the guest agent */
    RunBase counts_from;
    RunFailure failure;
    int attempt;      /* see REPLICATION_LAST_ATTEMPT */
    bool keeps_point; /* after a failure, since the target can resume its transfer */
    /* run_position.c */
    DataPosition position; /* of the source; after the capture, the one that the replica gets */
    RunDisks disks;
    bool is_mirrored; /* by the session of another job */
} Run;

Run run_init(const ReplicationRun *request, RunPhase phase); /* borrows @request */
void run_clear(Run *run);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

bool run_migrates(const Run *run);
bool run_resyncs(const Run *run); /* the target writes in place with an undo, and takes twins */
void run_note_failure(Run *run, RunFailure failure);

void run_say(const char *line, gpointer run); /* to its log, and to who asked for it */
void run_sayf(Run *run, const char *format, ...) G_GNUC_PRINTF(2, 3);
/** run_tell: how far it has come, for its status; most calls do nothing. */
void run_tell(const char *line, gpointer run);
const char *run_name_there(const Run *run, const char *volid);

/** run_begin: names its generation, notes it in the job's state, and opens the log. */
bool run_begin(Run *run, GError **error);
bool run_find_volumes(Run *run, GError **error);
/** run_ask_target: opens the stream. @may_need_run: a session's target may ask for a run first */
bool run_ask_target(Run *run, bool may_need_run, GError **error);
ReplicationAsk run_capture_ask(Run *run);
bool run_send_volumes(Run *run, ReplicationCapture *capture, GError **error);
/** run_say_finished: asks the target to put what it has got into place, which takes a while.
 *  @has_mirrored: writes of the VM may have hidden differences from the comparison */
bool run_say_finished(Run *run, bool has_mirrored, GError **error);
bool run_is_finished(Run *run, GError **error); /* waits: the target has a generation more */
bool run_record(Run *run, GError **error);      /* in the job's state */

bool run_remove_job(Run *run, GError **error); /* run_remove.c */

/* run_position.c, in the order of a run */
bool run_offer_position(Run *run, JsonObject *request, GError **error);
bool run_prepare_position(Run *run, GError **error); /* when the target has accepted */
bool run_advance_position(Run *run, GError **error); /* after the capture */
bool run_confirm_position(Run *run, GError **error); /* when all is sent */
bool run_follow_position(Run *run, GError **error);  /* a mirror: in place of the last two */
void run_put_position(DataPosition position, JsonObject *request);
/** run_describe_source: for the removal of a job: its position, and the volumes that it lacks. */
void run_describe_source(const Run *run, JsonObject *request);

/* run_repair.c. A damaged volume that goes as snapshots is sent without a base. */
bool run_repair_offer(Run *run, JsonObject *request, GError **error);
/** run_repair_agree: by the target's response. While a repair waits, runs send the VM's changes.
 *  Errors: Q_ERROR_CONFLICT: this run cannot, because it migrates the VM or sends snapshots */
bool run_repair_agree(Run *run, GError **error);
/** run_repair_check_method: a comparison would overwrite the blocks whose repair waits. */
[[nodiscard]] bool run_repair_check_method(const Run *run, guint n, ReplicationMethod method,
                                           GError **error);
const DamagedVolume *run_damage(const Run *run, guint n); /* (nullable) */
/** run_repair_blocks: @image: (nullable): as replication_capture_open() has returned it */
bool run_repair_blocks(Run *run, ReplicationCapture *capture, guint n, ReplicationImage *image,
                       GError **error);
void run_repair_end(Run *run); /* when the target has the new generation */

/* run_twins.c */
bool run_offer_twins(const Run *run, guint n, JsonObject *row, GError **error);
const char *run_twin_base(const Run *run, const char *volid); /* (nullable): by the answer */
/** run_share_point: the target of the VM's synchronous job takes a twin of this run's point, on
 *  which this job continues if the VM moves there. Before it is taken, and then with @is_taken. */
bool run_share_point(const Run *run, bool is_taken);
/** run_scan_twins: (transfer full): where volume @n may differ from its replica by now. */
GArray *run_scan_twins(Run *run, guint n, GError **error);
bool run_send_twins(Run *run, guint n, GError **error); /* the snapshots up to the run's point */

/* run_streams.c */
typedef struct {
    const char *base; /* (nullable) */
    const StorageSnapshot *snapshot;
    JsonObject *unfinished; /* (nullable): what the target has of this stream (receive_first.h) */
    bool is_optional;       /* the target may decline it */
    bool needs_foreign;     /* another tool may remove the snapshot or the base */
} RunStream;
bool run_send_stream(Run *run, guint n, const RunStream *stream, bool *has_arrived, GError **error);

/* run_snapshots.c: volumes that go as the snapshots of their storage, in the order of a run */
bool run_offer_snapshots(const Run *run, guint n, JsonObject *row, GError **error);
/** run_skips_point: whether @snapshot is a point that this run does not bring to its target. */
bool run_skips_point(const Run *run, const char *snapshot);
bool run_agree_on_snapshots(Run *run, GError **error); /* by the target's answer */
bool run_send_snapshots(Run *run, guint n, ReplicationMethod *method, GError **error);
/** run_end_snapshots: @complete: the target has the new point: the job's older ones go; else that
 */
void run_end_snapshots(Run *run, bool complete);
