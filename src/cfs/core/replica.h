#pragma once
#include "base/format_version.h"
#include "cfs/core/lease.h"
#include "cfs/core/tree.h"

/*
 * The replicated tree of one node as a state machine: replica_step() takes one input and appends
 * effects, which the host carries out in their order. Deterministic: equal inputs, equal effects.
 * The protocol: docs/internals/cfs-protocol.md; its rules: safety.md sections 1 and 2.
 */
typedef struct Replica Replica;

#define REPLICA_MESSAGE_MAX (64 * 1024) /* bytes of any multicast, main or bulk (S15) */
#define REPLICA_IN_FLIGHT_MAX 64        /* updates of one node in the order, not yet answered */
#define REPLICA_WAITING_MAX 4096        /* requests that wait for their turn; more: OVERLOADED */

/* ------------------------------------------------------------------ what the store keeps */

/** A row of our own table: `quorate(key TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID`. */
typedef struct {
    char *key;
    GBytes *value; /* NULL: delete the row */
} StoreRow;

/** One transaction, all or nothing. Later ones only after it; none may overtake. */
typedef struct {
    GPtrArray *entries; /* TreeEntry *: rows of `tree` to replace. The root is never among them */
    GArray *removed;    /* uint64_t: inodes to delete from `tree`, before the entries are written */
    GArray *rows;       /* StoreRow: rows of our table */
    TreeFigures figures; /* version, writer, mtime of row 0 (`__version__`), always written */
    bool whole;          /* entries and rows are everything: replace both tables */
    bool new_file;   /* S16: write a new file, fsync, rename, fsync the folder; then believe it */
    bool keep_aside; /* keep a copy of the file as it is first: history is discarded (S10) */
} StoreWrite;
void store_write_free(StoreWrite *write);

/* ------------------------------------------------------------------ birth */

typedef struct {
    uint32_t node_id;     /* of corosync; 1 if alone */
    const char *node;     /* host name, short */
    const char *boot;     /* KERNELBOOTID-STARTTICKS */
    uint64_t incarnation; /* random, not 0: this process */
    uint64_t seed;        /* random: for nonces, plan ids, a database id if there is none */
    bool join;            /* fresh database, but the host has a corosync.conf: learn from others */
    bool suspect;    /* an earlier process of this boot met a write error and did not get over it */
    bool local_edit; /* `-l`: alone whatever corosync.conf says; the database gets a new id (S6) */
    Digest shown; /* the last replica_shown() of an earlier process of this boot; zero: unknown */
    bool check_all_invariants; /* false: only the cheap ones (invariants.h) */
    /* What the store loaded. Root and row 0 not among the entries. */
    GPtrArray *entries; /* TreeEntry *, any order; borrowed */
    uint64_t version;   /* of row 0 */
    uint32_t writer;
    int64_t mtime_s;
    GArray *rows; /* StoreRow of our table; borrowed */
} ReplicaSetup;

/**
 * replica_new:
 * @error: Q_ERROR_INVALID: the rows do not form a tree (which row, and what is wrong), a guest id
 *   stands twice, a row of ours cannot be read
 *
 * Needs the first input REPLICA_START before any other.
 */
Replica *replica_new(const ReplicaSetup *setup, GError **error);
void replica_free(Replica *replica);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Replica, replica_free)

/** replica_alone: no corosync.conf in the tree: no group to join; messages stay inside. */
bool replica_alone(const Replica *replica);

/* ------------------------------------------------------------------ inputs */

typedef enum {
    REPLICA_START,
    REPLICA_VIEW,      /* a confchg of the main group */
    REPLICA_MESSAGE,   /* delivered by the main group, own ones too */
    REPLICA_BULK,      /* delivered by the bulk group, own ones too */
    REPLICA_FLAG,      /* votequorum's flag; starts as "forbidden" in a cluster (S1) */
    REPLICA_REPLACED,  /* whether another host has taken this node's place: no quorum then */
    REPLICA_REQUEST,   /* an update */
    REPLICA_LEASE,     /* a call about a lease */
    REPLICA_CANCEL,    /* time is up, or interrupted: answered at once, UNKNOWN or CANCELLED */
    REPLICA_PERSISTED, /* a StoreWrite is on disk, or failed */
    REPLICA_WITNESS,   /* what became of an EFFECT_WITNESS (S3) */
    REPLICA_RECOVER,   /* forced recovery, unless replica_recover_refusal() says why not (S5) */
    REPLICA_TICK,      /* replica_wake_ms() has come; harmless at any time */
    REPLICA_IDLE,      /* no other input waits: what was held back for batching goes out now */
} ReplicaInputKind;

typedef struct {
    ReplicaInputKind kind;
    Clocks now;
    union {
        struct {
            const uint32_t *members; /* node ids, any order; empty: we are out of the group */
            size_t n_members;
        } view;
        struct {
            uint32_t node_id; /* as the group says */
            const void *data;
            size_t length;
        } message; /* MESSAGE, BULK */
        bool flag; /* FLAG: quorate; REPLACED: replaced */
        struct {
            uint64_t client; /* cookies of the host, returned with the answer */
            uint64_t id;
            Update *update;    /* REQUEST: (transfer full) */
            const LeaseOp *op; /* LEASE: borrowed */
        } request;             /* REQUEST, LEASE, CANCEL */
        struct {
            uint64_t token;
            bool failed;
        } persisted;
        struct {
            uint64_t serial;  /* of the effect */
            bool granted;     /* the register holds this plan now */
            bool others;      /* not granted: it has given its word to others */
            uint64_t epoch;   /* number that it holds; 0: not known */
            const char *text; /* why it was not granted */
        } witness;
        struct {
            const char *const *lost; /* names of nodes, NULL at the end */
        } recover;
    };
} ReplicaInput;

/* ------------------------------------------------------------------ effects */

typedef enum {
    EFFECT_PERSIST,   /* carry out, then REPLICA_PERSISTED(token); in order, one writer */
    EFFECT_MULTICAST, /* main group, agreed order */
    EFFECT_BULK,      /* bulk group; may be slow, may be lost */
    EFFECT_ANSWER,
    EFFECT_VISIBLE, /* the visible version moved on: tell watchers, invalidate the kernel */
    EFFECT_QUORUM,  /* replica_quorum() changed: tell watchers; write bits come and go */
    EFFECT_LEAVE,   /* leave the main group, then join again */
    EFFECT_WITNESS, /* set the register to this, then REPLICA_WITNESS; never waits for it */
    EFFECT_NOTICE,  /* for the log */
} ReplicaEffectKind;

typedef enum {
    NOTICE_EPOCH_OPEN,     /* number, text: members */
    NOTICE_EPOCH_CLOSED,   /* the view is over */
    NOTICE_NO_MAJORITY,    /* text: which voters are missing */
    NOTICE_LEARNER,        /* text: why this database does not count (S6) */
    NOTICE_SYNC_BEGIN,     /* node: from whom; text: by log or by digests */
    NOTICE_SYNC_DONE,      /* number: bytes received */
    NOTICE_TAIL_DISCARDED, /* number: sequence up to which history was kept */
    NOTICE_DIVERGED,       /* another order than the majority's: leaving, joining again */
    NOTICE_DISK_BAD,       /* writes fail: no durability announced; tried again each second */
    NOTICE_DISK_GOOD,
    NOTICE_CONFIG,       /* text: the voters that count from now on */
    NOTICE_BAD_MESSAGE,  /* node; text: why it was dropped */
    NOTICE_LOCK_EXPIRED, /* text: path of a lock folder removed after 120 s */
} NoticeKind;

typedef struct {
    char *path;
    uint64_t version; /* 0: gone */
} VisiblePath;

typedef struct {
    ReplicaEffectKind kind;
    union {
        struct {
            uint64_t token;
            StoreWrite *write;
        } persist;
        GBytes *message; /* MULTICAST, BULK */
        struct {
            uint64_t client;
            uint64_t id;
            UpdateResult result;
        } answer;
        struct {
            uint64_t serial;
            uint64_t witness; /* the register's id, as in witness.cfg */
            uint64_t cluster;
            Epoch plan;
            uint64_t installed; /* epoch of the winner's state */
            uint64_t others;    /* newest that it said to hold for others; 0: none */
            GArray *members;    /* uint64_t: databases, rising */
        } witness;
        struct {
            uint64_t sequence;
            bool all;          /* another state was installed: forget everything, read anew */
            GArray *paths;     /* VisiblePath, by change; both ends of a rename */
            GPtrArray *leases; /* char *: names */
            GArray *vmids;     /* uint32_t: run or migration records that changed; 0: of nodes */
        } visible;
        struct {
            NoticeKind kind;
            uint32_t node_id; /* 0: none */
            uint64_t number;
            char *text; /* "" if none */
        } notice;
    };
} ReplicaEffect;

/** replica_effects_new: (element-type ReplicaEffect): an array that clears its elements */
GArray *replica_effects_new(void);

void replica_step(Replica *replica, const ReplicaInput *input, GArray *effects);

/** replica_wake_ms: mono_ms at which REPLICA_TICK is wanted; INT64_MAX: not */
int64_t replica_wake_ms(const Replica *replica);

/* ------------------------------------------------------------------ reads: committed state */

const Tree *replica_tree(const Replica *replica); /* borrowed until the next step */
/** replica_shown: identifies the committed state that readers see, for ReplicaSetup.shown. */
Digest replica_shown(const Replica *replica);
/** replica_accepted_tree: with what nobody is known to have committed: to find a majority by */
const Tree *replica_accepted_tree(const Replica *replica);

typedef enum {
    QUORUM_YES,
    QUORUM_FORMING, /* a majority is forming an epoch: calls wait */
    QUORUM_NO,      /* calls are refused */
} QuorumState;

typedef struct {
    QuorumState state;
    Epoch epoch;       /* installed and open; else the last one installed */
    uint64_t sequence; /* of the visible version */
    const char *why;   /* "" if QUORUM_YES; borrowed until the next step */
} ReplicaQuorum;
ReplicaQuorum replica_quorum(const Replica *replica);

/** The grace after a time without a majority (S59). */
typedef struct {
    bool is_recent;   /* less than L has passed since that time: no node is powered off */
    uint64_t id;      /* of the wait for missing nodes; 0: there is none */
    int64_t left_ms;  /* of that wait */
    GPtrArray *nodes; /* const char *, borrowed: the missing nodes that hold an agent lease */
} ReplicaGrace;
/** replica_grace: the caller frees the container `nodes`. */
ReplicaGrace replica_grace(const Replica *replica, const Clocks *now);

/** replica_follows: this node has the state of an open epoch and sees its commits, if only in
 *  memory. Without its disk it still has no quorum, and acknowledges nothing (S12). */
bool replica_follows(const Replica *replica);
/** replica_disk_hangs: a write to the database has taken more than REPLICA_DISK_HUNG_MS. */
bool replica_disk_hangs(const Replica *replica);
#define REPLICA_DISK_HUNG_MS 5000
uint64_t replica_lineage(const Replica *replica); /* of the committed state (S5); 0: none */

int replica_cluster_version(const Replica *replica); /* committed */
/** replica_member_format: the format version of a node in the view, or FORMAT_VERSION_UNREPORTED
 * for every release that reports none. Returns: 0 if the node is not in the view, or has not spoken
 */
int replica_member_format(const Replica *replica, uint32_t node_id);

/** What the witness is for this cluster (S3). */
typedef struct {
    uint64_t id;      /* of the register in the committed configuration; 0: none */
    bool in_force;    /* false: it is still being agreed on, or being taken away */
    bool decides;     /* the open epoch exists by its word */
    uint64_t epoch;   /* number that the register is known to hold; 0: not known */
    const char *text; /* what it said last; "": nothing amiss */
} ReplicaWitness;
ReplicaWitness replica_witness(const Replica *replica);

/**
 * replica_recover_refusal:
 * @lost: names of nodes that are gone for good, NULL at the end
 *
 * Forced recovery (S5): this node alone becomes the cluster, in a new lineage; who else is in the
 * view learns from it. Runs on guests' nodes that are lost are nobody's proof of anything any more.
 *
 * Returns: (transfer full) (nullable): why it must not be done now; NULL: it may
 */
char *replica_recover_refusal(const Replica *replica, const char *const *lost);

const char *replica_cluster_id(const Replica *replica); /* hex; "" before there is one */
GArray *replica_members(const Replica *replica);        /* (transfer full) uint32_t: the view */

/** A voter of the committed configuration (S2, S6). */
typedef struct {
    uint32_t node_id;
    const char *node;
    uint32_t weight;
    uint64_t database; /* its disk (S6) */
    bool present;      /* in the view */
    bool installed;    /* has the open epoch */
} ReplicaVoter;
GArray *replica_voters(const Replica *replica); /* (transfer full) ReplicaVoter */
/** replica_listed_as: (nullable): the node whose disk this is, in the last configuration on it */
const char *replica_listed_as(const Replica *replica);

/** replica_lease: false if there never was one. @now for left_ms. */
bool replica_lease(const Replica *replica, const char *name, const Clocks *now, LeaseView *view);
GPtrArray *replica_lease_names(const Replica *replica); /* (transfer container) const char * */

typedef struct {
    uint32_t vmid;
    const char *node, *boot, *start_id;
    Generation guard; /* {0, 0}: unguarded */
    bool dead;        /* S34 holds for it */
    bool is_void;     /* for good: it cannot be resumed (S57) */
} RunView;
typedef struct {
    uint32_t vmid;
    const char *mig_id, *start_id, *target, *target_boot, *phase;
} MigView;
typedef struct {
    const char *node, *boot;
    Generation manager;
    int64_t deadline_s;
    OffState state;
} OffView;
GArray *replica_runs(const Replica *replica); /* (transfer full) RunView, by vmid */
bool replica_run(const Replica *replica, uint32_t vmid, RunView *view);
bool replica_mig(const Replica *replica, uint32_t vmid, MigView *view);
GArray *replica_migs(const Replica *replica); /* (transfer full) MigView, by vmid */
typedef struct {
    const char *node, *boot;
} BootView;
GArray *replica_boots(const Replica *replica); /* (transfer full) BootView: the last of each node */
GArray *replica_offs(const Replica *replica);  /* (transfer full) OffView, by node */
