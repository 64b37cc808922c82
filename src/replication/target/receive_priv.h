#pragma once
#include <sys/stat.h>
#include "base/data_history.h"
#include "replication/core/begin.h"
#include "replication/core/validity.h"
#include "block/foreign_writes.h"
#include "block/image.h"
#include "block/write_stamp.h"
#include "replication/target/receive_first.h"
#include "replication/target/receive_write.h"
#include "replication/replica/store.h"
#include "replication/wire/stream.h"
#include "replication/replica/undo.h"

/* The target's side of a run: receive.c talks with the source, receive_images.c prepares what the
 * volumes are written to, receive_snapshots.c takes those that come as snapshots. */

/* One volume that comes. */
typedef struct {
    char *volid, *path, *changes, *format;
    uint64_t size;
    uint64_t file_bytes;      /* not 0: the image file itself comes, so long, with its snapshots */
    bool known;               /* there is a complete copy: changes go beside it */
    bool is_new;              /* made just now: reads as zero */
    ReplicationImage *image;  /* open when something was written */
    GPtrArray *offered;       /* the source's snapshots; NULL: it comes as blocks */
    GPtrArray *had;           /* those that were here when the run began */
    const char *declined;     /* why it comes as blocks though snapshots were offered */
    uint64_t unchecked_bytes; /* see q_space_is_due() */
    bool is_written;          /* in this run, and in place: there was no complete replica */
    bool matched_mark;        /* when the run began */
    /* Of a volume that this run has set aside. */
    char *aside_base;      /* (nullable): the newest snapshot that it shares with the source */
    GArray *aside_changes; /* (nullable): where it differs from that snapshot (base/ranges.h) */
    bool aside_has_stream; /* it is replaced by streams, so no comparison of blocks sees it */
    /* Of a volume whose snapshots were offered. */
    GPtrArray *on_source;   /* (nullable): `offered`, also if it comes as blocks */
    GPtrArray *spare_twins; /* (nullable): `twins` while streams serve as well */
    GPtrArray *arrived;     /* (element-type utf8): the snapshots that this run has brought */
    FirstTransfer *first;   /* (nullable): the volume does not exist yet */
    StorageStageMode mode;  /* of its stage */
    int attempt;            /* see REPLICATION_LAST_ATTEMPT */
    int resends;
    /* Of a synchronous job. */
    GPtrArray *twins;   /* (nullable): the source's snapshots that a replica must have */
    const char *base;   /* (nullable): the newest of them that has its twin here */
    bool has_shrunk;    /* on the source, which cannot be done in place */
    bool has_snapshots; /* all of the VM's */
    struct stat noted;  /* its file before it was written; else all zero */
    WriteStamp *stamp;  /* (nullable) */
    UndoFile *undo;     /* (nullable) */
    bool has_lock;      /* @lock_fd excludes other writers while @image is open */
    int lock_fd;
} Volume;
void receive_volume_close(Volume *volume); /* its image */
void receive_volume_free(Volume *volume);

typedef struct {
    CfsClient *cfs;
    ReplicationStream *stream;
    StorageSet *set;
    QFileLock *lock;
    Replica *replica;
    ReplicaContext context;
    int64_t serial; /* position in the VM's disk history that this run replicates */
    GPtrArray *volumes;
    const char *job, *source;
    char *aside;        /* name of what was set aside for this run, or NULL */
    bool aside_is_more; /* it holds what no comparison of blocks sees */
    BeginRequest begin;
    ReceiveMode mode;
    JsonObject *request; /* the message that is being handled */
    struct Scan *scan;   /* (nullable): for the changes that a TWIN has asked for */
    GQueue batch;        /* ReplicationMessage: read ahead */

    ReplicaWriter *writer;         /* (nullable): of a session */
    Volume *added;                 /* (nullable): see receive_memory.c */
    ForeignWrites *foreign_writes; /* (nullable): to the images that are written in place */
    DataHistory *history;
    DataPosition aside_position;
    int64_t aside_time_s;
    bool aside_has_diverged; /* the VM's former disks, which may have later writes */
    int64_t waited_ms;       /* when zeroing last sent a WAIT */
    uint32_t vmid;
    bool is_migration; /* without a job */
    bool arrived;      /* the guest is on this node already */
    bool is_other;     /* the complete copy is not as it was left: no record of changes fits it */
    bool asks_repeat;  /* the run has failed for a reason that the next attempt avoids */
    struct Arrival *arrival; /* the snapshot that comes right now */
} Receiver;

enum { RECEIVE_WAIT_EACH_MS = 3000 }; /* between WAIT messages to the source */

/** receive_work_long: tells the source meanwhile that we are still at it. */
typedef bool (*ReceiveWork)(Receiver *receiver, GError **error);
bool receive_work_long(Receiver *receiver, ReceiveWork work, GError **error);

/** receive_set_aside: what was here before this node got copies is its own data: never written
 *  over. */
bool receive_set_aside(Receiver *receiver, GError **error);

/** receive_check_unlocked: no other program writes to a synchronous replica.
 *  @vm_follows: it migrates here, so no lock may keep its QEMU from writing */
[[nodiscard]] bool receive_check_unlocked(const Receiver *receiver, bool vm_follows,
                                          GError **error);

/** receive_prepare_images: for each volume an image of its size and form; a complete copy stays as
 *  it is. */
bool receive_prepare_images(Receiver *receiver, GError **error);
bool receive_make_image(Receiver *receiver, Volume *volume, GError **error);

/** receive_is_staged: whether its blocks are written beside the complete copy. */
bool receive_is_staged(const Receiver *receiver, const Volume *volume);

/** receive_open_image: what to write @volume to: its image, or the changes beside a complete copy.
 *  Returns: (transfer none) */
ReplicationImage *receive_open_image(const Receiver *receiver, Volume *volume, GError **error);

/** receive_mirrors_move: it is the mirror of a migration without a job. No failover needs the
 *  generation that this overwrites, so it has no undo. */
bool receive_mirrors_move(const Receiver *receiver);
bool receive_is_expected(const Receiver *receiver); /* a migration to this node is recorded */
[[nodiscard]] bool receive_check_source(Receiver *receiver, bool arrived, GError **error);

/* receive_edits.c */
void receive_note_marks(Receiver *receiver); /* before the copy that is there is judged */
bool receive_watches_unstamped(const Receiver *receiver); /* a kill would hide an edit of one */
void receive_watch_images(Receiver *receiver);            /* when they are ready to be written */
void receive_stamp_images(Receiver *receiver); /* when only a session's writer has them */
/** receive_untouched: (transfer container): IDs of the volumes whose marks would show an edit */
GPtrArray *receive_untouched(const Receiver *receiver);
/** receive_check_images: G2, G9: no other program has edited or replaced them. */
[[nodiscard]] bool receive_check_images(Receiver *receiver, GError **error);

/* receive_finish.c */
bool receive_settle(Receiver *receiver, GError **error);
bool receive_finish(Receiver *receiver, const ReplicationMessage *message, GError **error);
/** receive_shed_before_session: removes the replicas of deleted volumes, if all others are here. */
bool receive_shed_before_session(Receiver *receiver, GError **error);
/** receive_count_changes: if the VM moves here, the node that it leaves has this generation too:
 *  only changes go back. */
void receive_count_changes(Receiver *receiver);

/* receive_equal.c */
/** receive_note_aside_changes: of @kept, the set-aside @volume, while it still has its aside_base.
 */
void receive_note_aside_changes(const Receiver *receiver, Volume *volume, const char *kept);
/** receive_drop_equal_aside: when the new replica is complete: discards a set that has nothing
 * which the VM's disks lack. */
void receive_drop_equal_aside(Receiver *receiver);

/* receive_position.c, in the order of a run */
/** receive_check_position: before anything is changed. Errors: Q_ERROR_CONFLICT: the copy on this
 *  node is newer than the source */
[[nodiscard]] bool receive_check_position(Receiver *receiver, GError **error);
[[nodiscard]] bool
receive_may_overwrite(const Receiver *receiver); /* the complete copy, if there is one */
/** receive_weigh_copy: the record gives up a copy that may not be overwritten.
 *  Returns: (transfer full) (nullable) (element-type utf8): its volumes that this run does not send
 */
GPtrArray *receive_weigh_copy(Receiver *receiver);
/** receive_owns: whether the image of @volume belongs to the replica, and may be written. */
bool receive_owns(const Receiver *receiver, const Volume *volume);
/** receive_keep_absent: when a job is removed: sets aside the volumes that the source has lost. */
bool receive_keep_absent(Receiver *receiver, bool *kept, GError **error);
void receive_note_arrival(Receiver *receiver); /* the VM has migrated to this node */

/* receive_snapshots.c, in the order of a run */
bool receive_read_offer(const Receiver *receiver, Volume *volume, JsonObject *row, GError **error);
/** receive_weigh_offer: @there: it has an image. It may still come as blocks after this. */
bool receive_weigh_offer(const Receiver *receiver, Volume *volume, bool there, GError **error);
/** receive_answer_offers: (transfer full): by volume its snapshots here, or why it takes none */
JsonObject *receive_answer_offers(const Receiver *receiver);
/** receive_snapshot: @message, and the stream that follows it. */
bool receive_snapshot(Receiver *receiver, const ReplicationMessage *message, GError **error);
/** receive_answer_unfinished: (transfer full): first_transfer_offer() by volume */
JsonObject *receive_answer_unfinished(const Receiver *receiver);
[[nodiscard]] bool receive_check_point(Receiver *receiver, const char *point,
                                       GError **error); /* all have it */
/** receive_stage_point: from now on, the record's next generation has all stages. */
void receive_stage_point(Receiver *receiver, const char *point);

/* receive_foreign.c, in the order of a run */
/** receive_keep_foreign: gives a complete replica a twin base if streams would harm the snapshots
 *  that a tool has taken of it. */
void receive_keep_foreign(const Receiver *receiver, Volume *volume);
bool receive_has_foreign(const Receiver *receiver, const Volume *volume); /* of such a tool */
/** receive_check_foreign: before the commit: the tool has taken none that would be lost. */
[[nodiscard]] bool receive_check_foreign(Receiver *receiver, const Volume *volume, GError **error);
/** receive_prune: when the new generation is in place: snapshots that the source has no more. */
void receive_prune(Receiver *receiver);

/* receive_resync.c, in the order of a run */
bool receive_read_twins(const Receiver *receiver, Volume *volume, JsonObject *row, GError **error);
/** receive_needs_run: a session cannot begin before a run has brought the source's snapshots,
 *  or removed a disk. */
bool receive_needs_run(const Receiver *receiver);
/** receive_twin_base: (nullable): the newest snapshot of @ours that has a twin on the source, if no
 *  stream could begin there. Borrowed from @volume. */
const char *receive_twin_base(const Volume *volume, GPtrArray *ours);
void receive_choose_twins(Receiver *receiver); /* volumes with a base come as blocks */
/* Whether @volume can come as blocks and twins, although it shares no snapshot with the source. */
bool receive_can_begin_twins(const Receiver *receiver, const Volume *volume);
bool receive_keep_previous(Receiver *receiver, GError **error);
/** receive_answer_twins: (transfer full): by volume, the name of its base, or "" */
JsonObject *receive_answer_twins(const Receiver *receiver);
/** receive_next: the next message. What a write replaces has been saved. */
bool receive_next(Receiver *receiver, ReplicationMessage *message, GError **error);
bool receive_flush_images(Receiver *receiver, GError **error) Q_MUST_CHECK;
bool receive_twin(Receiver *receiver, const ReplicationMessage *message, GError **error);
/** receive_end_scan: (transfer full) (nullable): its answer. Cancels one that still runs. */
JsonObject *receive_end_scan(Receiver *receiver);
bool receive_take_twin(StorageSet *set, const Volume *volume, const char *name, GError **error);
/** receive_prune_twins: removes the points and the deleted snapshots of the VM, except @keep. */
void receive_prune_twins(Receiver *receiver, const Volume *volume, const char *const *keep);
/** receive_end_resync: the record has the new generation. @point: (nullable): its snapshot */
void receive_end_resync(Receiver *receiver, const char *point);

/* receive_memory.c. A step begins in the thread that writes, after a flush. It ends in the second
 * one, when that has stored @record. */
bool receive_memory_begin_step(Receiver *receiver, ReplicaWriter *writer, JsonObject *request,
                               GError **error);
bool receive_memory_end_step(Receiver *receiver, Replica *record, JsonObject *request,
                             JsonObject *answer, GError **error);

/* receive_sync.c */
bool receive_sync_serve(Receiver *receiver, GError **error); /* until the session ends */
