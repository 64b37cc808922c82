#pragma once
#include "base/random.h"
#include "replication/core/sync.h"

/*
 * One VM with a synchronous job on two nodes. The record, the session and HA's choice are those of
 * replication/core/sync and ha/core/copies; QEMU, the stream, the receiver and the cluster
 * filesystem are models. Each step is one random event, so anything may be late by any amount.
 * A block holds the number of the write that it got last. The invariants:
 *
 *   in-sync     a replica that the record calls in sync has every completed write, on disk
 *   consistent  the replica, after its undo, holds a state that the VM's disks have had
 *   age         that state is not older than the replica's time says
 *   no-loss     a migration, or a recovery that reports no loss, has lost nothing, and only such a
 *               recovery happens with max-loss 0
 *   exclusive   no receiver writes to the disk of a running VM
 *   protected   after a start, snapshot or migration in sync, no write completes out of sync until
 *               there is a fault, or an operation asks the session to leave
 *   snapshot    a snapshot is the same on both nodes
 */

enum { BLOCKS = 6, STEPS = 2500, UPDATES_MAX = 8, TIMEOUT_STEPS = 200, NEVER = STEPS + 1 };

typedef struct {
    int block[BLOCKS];
} Image;

typedef struct {
    int issued, replaced; /* the step in which it began, and in which the next on its block ended */
} Write;

typedef struct {
    Image disk, cache;
    bool is_replica;
    int session;    /* that the replica was written by */
    int generation; /* names the replica's state for the source's dirty bitmaps */
    int time;       /* the replica has the writes that were completed before this step */
    /* Durable: the blocks as they were before a resynchronization. */
    Image undo;
    bool is_saved[BLOCKS];
} Node;

typedef enum { IDLE, ISSUED, WRITTEN, IN_RELAY } Progress;

typedef struct {
    Progress progress;
    int write;
    uint64_t number; /* from sync_source_send() */
    int since;       /* the step from which it waits in the relay */
} Request;

typedef struct {
    int generation; /* 0: unused */
    bool dirty[BLOCKS];
} Bitmap;

typedef enum { RUNS, STARTING, SNAPSHOTTING, SNAPSHOT_TAKEN, MIGRATING, HANDED_OVER } RunState;

typedef struct {
    int id; /* 0: it does not run */
    RunState state;
    int operation;        /* the ID of its snapshot or migration */
    int session;          /* that serves that operation */
    uint64_t mark_number; /* of the message for which it waits */
    Request requests[BLOCKS];
    Bitmap bitmaps[2]; /* the older one first */
    bool mirrored;
} Qemu;

typedef struct {
    bool dirty[BLOCKS]; /* what is left */
    Image stopped;      /* the disks of a stopped VM, which the run keeps from changing */
    int generation, time;
    bool has_read;
    int block, write;     /* that it has read */
    bool written[BLOCKS]; /* the writes that were queued since before that read */
    enum { SENDING, FINISH_SENT, COPIED } progress;
    int finish_step;
} Copy;

typedef enum { NONE, WITHDRAWING, RUNNING, MIRRORING } Stage;

typedef struct {
    Stage stage;
    int id, start_id; /* start_id 0: of a stopped VM */
    uint64_t version; /* of the record that it has withdrawn */
    SyncSource source;
    int hold_steps;
    bool must_leave, awaits_update, is_committed, is_handed_over;
    Copy copy;
    enum { NO_CHECKPOINT, BITMAP_ADDED, DRAINED, MARK_SENT } checkpoint;
    bool in_flight[BLOCKS]; /* when the bitmap was added */
    uint64_t mark_number;
} Session;

typedef struct {
    enum { DATA, FINISH, MARK, SNAPSHOT } kind;
    uint64_t number;
    int block, write;     /* DATA */
    int generation, time; /* FINISH, MARK */
    Image snapshot;       /* SNAPSHOT: as the source has it, for the check */
} Message;

typedef struct {
    int session; /* 0: there is none */
    int node;
    GQueue stream; /* Message */
    uint64_t applied, flushed;
    bool is_finished;
} Receiver;

typedef struct {
    enum { FREE, WITHDRAW, BEGIN, RECOVER, MIGRATE } kind;
    int session, start_id, owner, operation;
    uint64_t version; /* its condition; RECOVER: 0 if the replica was not in sync */
} Update;

typedef enum { AFTER_NOTHING, AFTER_START, AFTER_SNAPSHOT, AFTER_MIGRATION, AFTER_COUNT } Promise;

typedef struct {
    int64_t in_sync_steps, lossless, lossy;
    int64_t protected_writes[AFTER_COUNT];
} Counts;

typedef struct {
    QRandom random;
    int step, ids;
    GArray *writes;
    Image completed, issued; /* as the guest knows its disks, in its last run */
    bool went_back;          /* a power cut or a recovery has set the disks back since */
    Promise promise;         /* why writes must be protected */
    bool undo_is_snapshot;   /* else each block is saved before it is overwritten */
    int relay_delay;         /* a write to block 0 takes so many times longer to reach the relay */
    Node nodes[2];
    Qemu qemu;
    Session session;
    Receiver receiver;
    Update updates[UPDATES_MAX];
    /* Committed. */
    SyncRecord *record;
    uint64_t version;
    int owner, run_id; /* run_id 0: no run record */
    int64_t max_loss_s;
    const char *violation;
    Counts *counts;
} World;

static inline int
pick(World *world, int count)
{
    return (int)q_random_below(&world->random, (uint64_t)count);
}

static inline const char *
node_name(int node)
{
    return node == 0 ? "a" : "b";
}

static inline char *
id_text(int id)
{
    return id != 0 ? g_strdup_printf("%d", id) : NULL;
}

/* check.c */
bool model_is_in_sync(const World *world);
bool model_has_completed(const World *world, const Image *image);
void model_check_state(World *world, const Image *image, int time);
void model_check(World *world);

/* target.c */
Image model_replica_image(const Node *node); /* after a power cut and the undo */
void model_undo(Node *node);
void model_begin_receiver(World *world);
void model_end_receiver(World *world);
void model_receive(World *world);
void model_flush(World *world);
void model_write_back(World *world);
void model_clean_up(World *world);

/* vm.c */
void model_advance_write(World *world);
void model_drain(World *world);
void model_take_disks(World *world);
void model_start_vm(World *world);
void model_change_stopped_vm(World *world);
void model_exit_vm(World *world);
void model_begin_snapshot(World *world);
void model_begin_migration(World *world);
void model_advance_operation(World *world);
void model_abort_migration(World *world);
void model_commit_migration(World *world, const Update *update);

/* cluster.c */
bool model_submit(World *world, Update update);
void model_submit_record(World *world, bool in_sync);
void model_commit(World *world);
void model_lose_response(World *world);
void model_decide_recovery(World *world);

/* session.c */
uint64_t model_send(World *world, Message message); /* Returns: its number */
void model_add_bitmap(World *world);
uint64_t model_send_mark(World *world);
void model_advance_session(World *world);
void model_advance_copy(World *world);
void model_acknowledge(World *world);
void model_advance_checkpoint(World *world);
