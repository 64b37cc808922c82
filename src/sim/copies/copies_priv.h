#pragma once
#include "base/presence.h"
#include "base/random.h"
#include "ha/core/model/disks.h"
#include "replication/core/newest.h"

/*
 * One HA VM on three nodes, with a synchronous and a scheduled job. The decisions are those of
 * base/data_history, replication/core and ha/core/disks. The disks, the transfers and the order of
 * the steps are models. docs/internals/data-generations.md lists the checks and their exemptions.
 */

enum { NODES = 3, FAULT_STEPS = 1500, QUIET_STEPS = 4000, ID_SIZE = 12, LAPSE_STEPS = 8 };

enum { RECORD_SIZE = 256 };

/* The completed writes form a tree. The data of a copy is one of them, and all its ancestors. */
typedef struct {
    int parent, step;
} Write;

typedef struct {
    bool present, is_replica, modified;
    bool replaced; /* by hand, with a volume that has no position */
    enum { UNUSED_NONE, UNUSED_PRESENT, UNUSED_REMOVED } unused; /* a volume, and its storage */
    DataPosition position;
    char session[ID_SIZE];
    int time;                  /* the step of its last sync point */
    const struct Node *source; /* of its last run */
    bool repairs;              /* that run is a repair */
    /* For the checks only. */
    int data;
    bool damaged;
    bool restored; /* from an image, and no branch has begun since */
} Disk;

/* What a node has published. */
typedef struct {
    Disk disk;
    uint64_t fault_version; /* of the history by which its own disks are not usable; 0: they are */
    bool replaced;
} Row;

typedef struct Node {
    const char *name;
    char boot[ID_SIZE];
    bool online, shutting_down, maintenance;
    bool barred;  /* a lasting obstacle, such as a strict rule */
    bool has_job; /* whose target it is */
    Disk disk;
    Disk incoming; /* of a run that the target has not finished */
    Row row;
    char verification[RECORD_SIZE]; /* the record of the job whose target it is */
    Presence *presence;
    int noted; /* the step of its last entry */
} Node;

typedef struct World World;
typedef enum { STEP_DONE, STEP_WAITS, STEP_FAILED } StepResult;
typedef StepResult (*Step)(World *world);
typedef enum { BY_HA, BY_HAND, BY_CONSENT } Requester;

/* The operation that holds the VM's lock. Any other event may come between two of its steps. */
typedef struct {
    const Step *next; /* NULL: there is none */
    Requester by;
    Node *target;
    bool keeps_branch; /* it skips the steps that begin one */
    DataPosition branch;
    char migration[ID_SIZE];
    bool has_capture, beside_session, repairs;
    Disk capture;
} Task;

/* Of a synchronous session or of a live migration. */
typedef struct {
    Node *target; /* NULL: there is none */
    char session[ID_SIZE];
    bool flowing;      /* if not, the guest's writes wait */
    DataPosition mark; /* a checkpoint that the target has not stored */
} Mirror;

typedef struct {
    Node *node; /* NULL: there is none */
    Disk disk;
    bool in_last_tick; /* of a mirror, so that it cannot be told from the original */
} Image;

/* The checks' own account. No decision reads it. */
typedef struct {
    Write writes[FAULT_STEPS + QUIET_STEPS + 2];
    int count;
    int latest;        /* the data that the VM had last */
    int allowed;       /* a recovery was allowed to go back to this write */
    unsigned weighed;  /* the nodes, as bits, whose copies the last recovery was checked against */
    bool planned_stop; /* for a shutdown */
    bool knows_replaced; /* the owner has reported that its disk was replaced */
    int run_ended;       /* the step at which the node of the last run lost its power; 0: not yet */
    bool knows_damage; /* a verification has found it, and no intact copy was kept or lost since */
    const char *violation;
} Account;

typedef struct {
    int64_t starts, lossless, lossy, migrations, overwritten, set_aside, restores, commands;
    int64_t repairs;
} Totals;

struct World {
    QRandom random;
    int step, ids;    /* the step is the clock, which a blackout advances */
    int quiet_since;  /* the step after the last fault; 0: not yet */
    int quorum_until; /* the last step before a loss of the quorum */
    Node *stays_off;  /* NULL: every node returns */
    bool has_unused;  /* the VM has an unused disk on a second storage */
    Node nodes[NODES];
    Task task;
    Mirror mirror;
    Image image;
    bool running, wanted;
    int waits_since; /* the step since which HA waits for a newer copy; 0: it does not */
    /* Committed. */
    Node *owner, *sync_target;
    char start_id[ID_SIZE];
    char run_boot[ID_SIZE]; /* of its run record, which is guarded; "": there is none */
    DataHistory *history;
    uint64_t version; /* of the history */
    SyncRecord *record;
    int64_t max_loss_s; /* a step is a second */
    Account account;
    Totals *totals;
};

/* check.c */
int copies_new_write(World *world, int parent);
void copies_set_latest(World *world, int data);
void copies_check_positions(World *world);
void copies_check_overwrite(World *world, const Disk *old, const Disk *source);
void copies_check_intact(World *world);
void copies_check_recovery(World *world, const Node *chosen, bool accepted);
void copies_check_start(World *world, Requester by);
void copies_check_refusal(World *world, Requester by);
void copies_check_hold(World *world, const Node *node, HaHold hold);
bool copies_have_converged(const World *world);

/* members.c */
bool copies_has_quorum(const World *world);
[[nodiscard]] bool copies_may_write(const World *world);
void copies_note_members(World *world);
void copies_leave_cluster(World *world, Node *node);
GPtrArray *copies_presence_reports(const World *world);

/* vm.c */
void copies_record_run(World *world);
bool copies_is_sound(const Disk *disk);
void copies_new_id(World *world, char id[ID_SIZE]);
OwnDisks copies_own_disks(const World *world);
OwnVerdict copies_judge(World *world);
void copies_begin_task(World *world, Task task);
void copies_advance_task(World *world);
void copies_abort_task(World *world);
StepResult copies_reserve_branch(World *world);
StepResult copies_store_branch(World *world);
StepResult copies_activate_branch(World *world);
void copies_start(World *world, Requester by);
void copies_change_stopped_vm(World *world);
void copies_accept_copy(World *world);
void copies_write(World *world);
void copies_stop(World *world);
void copies_move(World *world, Node *to);

/* jobs.c */
void copies_run(World *world, Node *target);
void copies_finish_run(World *world, Node *target);
void copies_advance_session(World *world);
void copies_leave_sync(World *world);
void copies_migrate(World *world, Node *target);
void copies_remove_orphan(World *world, Node *node);

/* damage.c */
void copies_damage(World *world, Node *node);
void copies_verify(World *world, Node *node);
bool copies_is_suspect(const World *world, const Node *node);
bool copies_are_disputed(const World *world);
bool copies_doubts_new_source(const World *world, const Node *node);
void copies_note_kept(World *world, const Disk *disk);
void copies_note_move(World *world, const Node *to);
bool copies_begin_repair(World *world, Node *target); /* false: it waits for space */
void copies_transfer_damage(World *world, Disk *sent);
void copies_end_repair(World *world, Node *target);

/* recovery.c */
void copies_publish(World *world, Node *node);
bool copies_is_offered(const World *world, const Node *node);
bool copies_is_in_sync(const World *world, const Node *node);
void copies_recover(World *world, bool accepted);
void copies_run_remedy(World *world); /* the command that HA prints for its wait, if any */

/* events.c: draws and runs one. Returns: its name */
const char *copies_next_event(World *world, uint64_t enabled_faults);
