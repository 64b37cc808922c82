#pragma once
#include "base/data_position.h"
#include "base/json.h"

/*
 * What a node knows of the copies that it keeps for another: one record for each job. A copy counts
 * only when it is complete on all volumes; the last complete one stays usable while the next comes.
 *
 *   state      is there                          after a crash, or when the guest is to start here
 *   empty      nothing that counts               it cannot start here
 *   idle       generation g                      start
 *   receive    g, and parts of g+1 beside it     throw the parts away, start from g
 *   resync     g+1 in part, and the undo of it   undo, start from g (receive, with `undo`)
 *   apply      all of g+1, being put into place  go on with that (it can be repeated), start
 *   promoted   the guest runs here: its disks are no copy any more
 */
typedef enum {
    REPLICA_EMPTY,
    REPLICA_IDLE,
    REPLICA_RECEIVE,
    REPLICA_APPLY,
    REPLICA_PROMOTED,
} ReplicaState;

typedef struct {
    int64_t seq;        /* counts the generations of a job */
    char *id;           /* names this generation and no other */
    int64_t time_s;     /* the guest's disks are as they were then, by the source's clock */
    int64_t serial;     /* position in the VM's disk history; 0: not recorded */
    GPtrArray *volumes; /* char *: volume ids, sorted */
    JsonObject *staged; /* (nullable): volumes that come as snapshots → the last that has come */
    DataPosition position;
} ReplicaGeneration;

#define REPLICA_FAULT_MISSING "missing"
#define REPLICA_FAULT_DAMAGED "damaged" /* its qcow2 header */
#define REPLICA_FAULT_FOREIGN "foreign" /* replaced, or modified by a tool */

typedef struct {
    char *job;
    uint32_t vmid;
    char *source; /* node */
    ReplicaState state;
    ReplicaGeneration now;  /* the newest complete one; seq 0: none */
    ReplicaGeneration next; /* in receive and apply */
    int64_t changed_s;      /* when this was written; 0: never */
    int missed;             /* looks in a row that found no job for it */
    GPtrArray *partial;     /* char *: volumes that are ours, but not in the complete generation */
    JsonObject *marks;      /* by volume: what its complete image looks like; NULL: not known */
    bool accepted;          /* somebody has looked at the images, and takes them as they are */
    /* What the images are of (validity.h); 0: not recorded. */
    int64_t serial;           /* they were valid at this position in the VM's disk history */
    int64_t vm_created_s;     /* creation time of the VM */
    int64_t snapshots_serial; /* deleted snapshots up to this position have been handled */
    /* Of a synchronous job. */
    char *session;   /* (nullable): has written to the complete generation in place */
    bool in_session; /* and has not closed the images: they may be newer than their marks */
    GPtrArray *undo; /* (nullable): in receive: the volumes that are being written in place */
    /* G2 */
    JsonObject *labels; /* volume ID -> the position that is stored with that volume */
    JsonObject *uuids;  /* volume ID -> its storage_volume_uuid(), if that is known */
    JsonObject *faults; /* volume ID -> REPLICA_FAULT_…, as the last check has found */
    bool found;         /* no run has made the images: they were the VM's disks, or had no record */
} Replica;

Replica *replica_record_new(const char *job, uint32_t vmid);
void replica_record_free(Replica *replica);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Replica, replica_record_free)

/** replica_parse: Errors: Q_ERROR_INVALID: it says nothing that can be trusted */
Replica *replica_parse(const char *text, GError **error);
char *replica_text(const Replica *replica); /* (transfer full) */

/* What has become of an image since its mark was taken: "INODE:SIZE:SECONDS.NANOSECONDS". */
typedef enum {
    REPLICA_IMAGE_AS_LEFT, /* or never marked */
    REPLICA_IMAGE_GONE,
    REPLICA_IMAGE_OLDER, /* another one, last written before: a file system was mounted late */
    REPLICA_IMAGE_CHANGED,
} ReplicaImage;

/** replica_image_since: @mark, @found: (nullable). An inode alone says nothing: some file systems
 *  number anew with each mount. */
ReplicaImage replica_image_since(const char *mark, const char *found);
int64_t replica_mark_s(const char *mark); /* when it was last written, by this node's clock */

/** replica_note_edit: another program has written to the image of @volid during a session. It
 *  counts as changed until it is marked again. Returns: false if there is no mark to show that */
bool replica_note_edit(Replica *replica, const char *volid);
bool replica_mark_shows_edit(const char *mark); /* @mark: (nullable) */

/* What has to be done before anything else, because somebody was interrupted. */
typedef enum {
    REPLICA_NOTHING_TO_DO,
    REPLICA_DROP_PARTS,   /* then replica_dropped() */
    REPLICA_FINISH_APPLY, /* then replica_applied() */
} ReplicaDuty;
ReplicaDuty replica_duty(const Replica *replica);

/** replica_has: does the newest complete generation have @volid? */
bool replica_has(const Replica *replica, const char *volid);

/** replica_is_partial: it can be gone on with, but nothing may start from it. */
bool replica_is_partial(const Replica *replica, const char *volid);

/** replica_add_partial: @volid is here now, but in no complete generation. */
void replica_add_partial(Replica *replica, const char *volid);

/** replica_lose: the image of @volid is gone: nothing starts from it until it has come again. */
void replica_lose(Replica *replica, const char *volid);

/** replica_regain: it is there again, as it was. */
void replica_regain(Replica *replica, const char *volid);

/** replica_inherit: what another job has copied here is this one's now: its complete generation
 * stays what a guest can start from, parts are gone on with. What the guest had as its own, when it
 * was here, is no copy of anything. Only without a duty of @old. */
void replica_inherit(Replica *replica, const Replica *old);

/** replica_begin: a new generation comes. Only without a duty, and not while promoted. @volumes
 * (transfer none) */
void replica_begin(Replica *replica, const char *source, GPtrArray *volumes);
void replica_dropped(Replica *replica); /* receive → what there was */

/** replica_identify: the record, and the generation that is being received, are of the VM created
 * at
 *  @vm_created_s, at position @serial of its disk history. Stale images must have been dropped. */
void replica_identify(Replica *replica, int64_t serial, int64_t vm_created_s);

/** replica_stage: in receive: @volid comes as snapshots, into the stage that its storage has.
 *  @snapshot: the last that is there; "": none yet */
void replica_stage(Replica *replica, const char *volid, const char *snapshot);
const char *replica_staged(const Replica *replica,
                           const char *volid); /* NULL: it comes as blocks */

/** replica_begin_undo: in receive: @volids can return to the complete generation, and are written
 *  in place from now on. */
void replica_begin_undo(Replica *replica, GPtrArray *volids);
bool replica_needs_undo(const Replica *replica, const char *volid);

/** replica_complete: all parts are on disk: receive → apply. */
void replica_complete(Replica *replica, int64_t seq, const char *id, int64_t time_s);
/** replica_applied: apply → idle. Volumes that are in the new generation no more are partial. */
void replica_applied(Replica *replica);

/** replica_begin_session: idle: writes of the guest go to the images from now on. */
void replica_begin_session(Replica *replica, const char *session);
/** replica_advance: the images have all writes completed until @time_s.
 *  @id: (nullable): the generation's new name */
void replica_advance(Replica *replica, const char *id, int64_t time_s);
void replica_end_session(Replica *replica); /* then mark the images */

/** replica_session: (nullable): what a record in sync (sync.h) names this replica by. For a stopped
 *  VM that is the generation. */
const char *replica_session(const Replica *replica);

/** replica_promote: the guest runs here now. Only without a duty, and from a complete generation.
 */
void replica_promote(Replica *replica);

/** replica_accept: the images of @volumes, last written at @time_s, are what a guest starts from,
 *  whatever they are. No record of changes fits them. Only without a duty. */
void replica_accept(Replica *replica, GPtrArray *volumes, int64_t time_s);

/** replica_open: idle → empty: its images are written to as they are, so nothing may start from
 *  them until the next generation is complete. */
void replica_open(Replica *replica);

/** replica_change_position: without a run, so no dirty bitmap and no session fits the images. */
void replica_change_position(Replica *replica, DataPosition position, int64_t time_s);
void replica_set_mark(Replica *replica, const char *volid,
                      const char *mark); /* @mark: (nullable) */

/** replica_void: Y5: the images may have lost their last writes. No session and no dirty bitmap
 *  fits them, and they count as REPLICA_VOID_S older. */
void replica_void(Replica *replica);
enum { REPLICA_VOID_S = 60 };

/** replica_keep_only: the record gives up all volumes but @volids; they stay on their storage. */
void replica_keep_only(Replica *replica, GPtrArray *volids);

/** replica_yield: idle or promoted → empty: gives up all volumes, so a run sets them aside. */
void replica_yield(Replica *replica);

/** replica_usable: can a guest with @volumes start from it? @missing (out) (optional): the first
 *  volume that is not in it (borrowed) */
bool replica_usable(const Replica *replica, GPtrArray *volumes, const char **missing);

/** replica_half: the first of @volumes (borrowed) that is here, but in no complete generation: a
 *  guest that names it must not start. NULL: none */
const char *replica_half(const Replica *replica, GPtrArray *volumes);

/** replica_newest: the generation from which a guest would start: the next one in apply. */
const ReplicaGeneration *replica_newest(const Replica *replica);

/* ------------------------------------------------------------------ who may write? */

/* A node wants to change the copies here; the rest is by this node's committed state. */
typedef struct {
    const char *here, *sender; /* nodes */
    bool quorate;
    const char *owner; /* the node that has the guest; NULL: there is no such guest */
    bool runs_here;    /* a process of the guest lives on this node */
    bool expected;     /* a migration to this node is on record */
} ReplicaRequest;

typedef enum {
    REPLICA_ADMITTED,
    REPLICA_NO_QUORUM,
    REPLICA_ARRIVED,   /* the guest is this node's: these are its disks */
    REPLICA_NOT_OWNER, /* nor is it the sender's */
    REPLICA_RUNS_HERE,
} ReplicaAdmission;

/** replica_admit: only the node that has the guest may (safety.md S51). */
ReplicaAdmission replica_admit(const ReplicaRequest *request);

/* ------------------------------------------------------------------ does anybody want it? */

/** replica_look: once every REPLICA_LOOK_S, while quorate. @wanted: a job copies here. Looks are
 *  counted, and not hours, because clocks jump. Returns: the record has changed */
bool replica_look(Replica *replica, bool wanted);

enum {
    REPLICA_LOOK_S = 600,
    REPLICA_LOOKS = 7,  /* without a job for an hour, it is nobody's */
    REPLICA_MOVE_S = 5, /* that of a migration: its record is gone, and its task had time to undo */
};

/* What the cluster says of a copy; only while quorate. */
typedef struct {
    bool of_move;   /* made by a migration, not by a job */
    bool wanted;    /* a job copies here */
    bool destroyed; /* the VM that it is of has been destroyed */
    bool moving;    /* a migration of the guest is on record, or may be */
    bool lost; /* the node that has the guest is not there: this may be all that is left of it */
    bool own;  /* the guest is, or may be, on this node: these are its disks */
    int64_t now_s;
} ReplicaWorld;

/** replica_is_nobodys: its images can be deleted. */
bool replica_is_nobodys(const Replica *replica, const ReplicaWorld *world);
