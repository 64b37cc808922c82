#pragma once
#include "base/random.h"
#include "cfs/core/config.h"
#include "cfs/core/replica.h"
#include "cfs/core/state.h"
#include "cfs/core/wire.h"

/* The insides of a replica, for the files of this folder: each owns the part named after it. */

/* Times in ms; the rules that they come from are in safety.md. */
/* Who need not say it at once says it by then: so many times as long as a message takes, */
#define SAY_TRIPS 4
#define SAY_MIN_MS 2     /* at least so long, */
#define SAY_BUSY_MS 10   /* if there is more to say soon so long, */
#define SAY_MAX_MS 50    /* and never longer */
#define UNDER_WAY_MS 100 /* a message of ours that is not back holds back the next so long */
#define ROUND_MS 3       /* so long a write waits for updates that are on their way, */
/* and for all of them together so long: four messages as far apart as that. A disk syncs in less,
 * so that waiting longer would cost callers more than a second sync. */
#define ROUND_MAX_MS 12
/* Who was just answered often comes again, after as long as a busy machine lets him wait. The
 * others wait for him up to twice as long as their round took, at least and at most so long: each
 * round that carries more saves all nodes messages and a sync. */
#define GATHER_ROUNDS 2
#define GATHER_MIN_MS 3
#define GATHER_MAX_MS 15
#define PLAN_WAIT_MS 300    /* S8: for STATEs; and each next lowest id waits this much longer */
#define STATE_AGAIN_MS 1000 /* without a plan: the STATE may have been lost */
#define LEFT_OUT_MS 50      /* a plan was made without us: so long until we say so */
#define STALL_MS 1000       /* an epoch that does not open, an update that nobody confirms */
#define STALL_MAX_MS (1024 * STALL_MS) /* STALL_MS doubles with each plan that stalls */
#define BUSY_REPORT_MS 300    /* a member reports this often that a plan waits for its disk, */
#define BUSY_STALLS 12        /* which gives that plan up to this many times as long */
#define FORMING_MS 3000       /* so long calls wait for an epoch that a majority could form */
#define FORMING_SLOW_MS 10000 /* or this long, while it waits for a disk or the witness */
#define GIVE_UP_MS 500        /* without a majority: then sent updates are answered UNKNOWN */
#define RESEND_MS 1500        /* an update of ours that is not accepted */
#define HEARD_BATCH_MS 30     /* S19: at most 100 */
#define RENEW_AGAIN_MS 400    /* a renewal that is not heard */
#define TAKE_WAIT_MS 2000     /* a take that waits for votes */
#define QUERY_WAIT_MS 300     /* for the votes of one query */
#define QUERY_AGAIN_MS 20     /* at the earliest, after a vote against */
#define FETCH_AGAIN_MS 300
#define FETCH_STALL_MS 3000
#define LOOK_MS 50           /* for the end of a renewal by the clock that counts */
#define LOOK_AGAIN_MS 1000   /* whether a node may go by now (S4) */
#define WITNESS_WAIT_MS 4000 /* at least, for an answer of the register (S3) */
#define WITNESS_AGAIN_MS 1000
#define WITNESS_LOOK_MS 30000 /* how often it is told of an epoch, and */
#define WITNESS_TELL_MS 10000 /* of one that exists by its word */
#define DISK_AGAIN_MS 1000    /* S16: next try to write a new database */
#define UNLOCK_AGE_MS 120000  /* safety.md S25 */
#define UNLOCK_ASK_MS 1000
#define FETCH_SLICE (192 * 1024)      /* bulk bytes in flight to one node (S15: 256 KiB) */
#define STREAM_MAX (64 * 1024 * 1024) /* what a learner holds back while it fetches */
#define LOG_ITEMS_MAX 8192
#define LOG_BYTES_MAX (8 * 1024 * 1024)

/** A node of the present view, and what it said in it. */
typedef struct {
    uint32_t node_id;
    bool has_state;
    bool considered; /* for the plan that is just being computed */
    uint64_t incarnation, nonce, cluster, lineage, database;
    Epoch promised, installed;
    uint64_t installed_on_disk; /* number: its word to the witness's register (S3) */
    uint64_t sequence;
    Digest history;
    uint64_t register_epoch; /* highest that it knows of the witness's register (S3) */
    Config *config;          /* theirs; NULL: none */
    bool other_version;      /* it speaks another version of the protocol, and we have said so */
    int format;              /* its format version; 0: it has reported none */
    uint64_t format_incarnation; /* of the process that has reported it */
    bool is_refused;             /* its format version is below the cluster version */
    /* In the plan: */
    bool in_plan, joined, is_installed;
    uint64_t confirm; /* position up to which its order is ours (S11) */
    bool mismatch;    /* its last CONFIRM was of another order */
    uint64_t durable; /* sequence up to which it has our history on disk (S12) */
    Digest durable_history;
    bool durable_checked; /* durable_history was compared with ours */
} Member;

/** A message of the order that waits for its confirmation. */
typedef struct {
    uint64_t position;
    Digest chain;
    uint32_t node_id;
    uint64_t incarnation;
    int64_t since_ms;
    GArray *parts; /* ItemPart */
} Item;

typedef struct {
    uint64_t number;
    uint32_t offset, total;
    GArray *yes; /* a take: who had voted for it when it was delivered; NULL: nobody */
    GBytes *bytes;
} ItemPart;

/** An update that is accepted and not yet committed, or the begin of an epoch. */
typedef struct {
    Delta *delta;
    uint32_t node_id; /* who waits for it; 0: nobody */
    Config *config;   /* in force after it */
    bool is_mark;     /* the begin of an epoch: committed when it opens */
    bool written;     /* its row of undo was given to the store */
} Pending;

/** What the log remembers (version.h says where): enough to do it again elsewhere. */
typedef struct {
    bool is_mark;
    Epoch epoch;       /* mark */
    UpdatePlace place; /* update */
    GBytes *body;      /* update */
    uint64_t sequence; /* after it */
    Digest history;    /* after it */
} LogItem;

typedef struct {
    uint32_t node_id;
    uint64_t incarnation;
    uint64_t number;
    GByteArray *bytes;
} Partial;

/** A vote on the lapse of a lease, as every member sees it (S21). */
typedef struct {
    uint32_t taker;
    uint64_t id; /* of the taker */
    char *name;
    Generation generation;
    Digest chain; /* of the order at the query: a vote counts with the same one */
    bool spoiled; /* the holder renewed since */
    GArray *yes;  /* uint64_t: databases */
} Query;

typedef struct {
    Epoch epoch;
    uint32_t winner;
    Config *config;  /* the winner's */
    GArray *half;    /* uint64_t: S3: the databases of which all are its majority; NULL: more */
    uint64_t base;   /* its sequence */
    bool installing; /* a majority promised */
    bool installed;  /* in memory; on disk: durable.installed */
    bool open;
    bool said_joined, said_installed;
    bool have_opening;
    Digest opening;     /* history of those that installed, as the first of them said */
    Digest own_opening; /* ours */
    uint64_t position;
    Digest chain;
    uint64_t item;         /* position of the last message with updates, and */
    Digest item_chain;     /* the order up to it: what we can confirm */
    uint64_t confirmed;    /* last position accepted */
    uint64_t confirm_said; /* last position confirmed by us */
    uint64_t durable_said; /* last sequence announced */
    uint64_t changed_position, changed_sequence; /* of the last change of voters */
    int64_t news_ms;      /* since when we hold back what we could say; 0: nothing */
    int64_t sent_ms;      /* our last DATA, until it comes back; else 0 */
    int64_t trip_ms;      /* how long that took last time */
    int64_t progress_ms;  /* when something last went forward */
    int64_t busy_ms;      /* when a member last reported that it is still writing; 0: never */
    int64_t busy_sent_ms; /* when this node did */
    size_t held_bytes;    /* of items */
    GQueue items;         /* Item */
    GPtrArray *queries;   /* Query */
    State *snapshot;      /* the winner's: its state as of the begin, for who still fetches */
} Plan;

typedef enum { REQUEST_WAITING, REQUEST_FLIGHT } RequestStage;

/** A call of a client, or of ourselves. */
typedef struct {
    uint64_t client, id;
    bool internal;  /* nobody to answer */
    bool abandoned; /* answered UNKNOWN: sent again only as an empty update of its number */
    RequestStage stage;
    uint64_t number;
    int64_t sent_ms;
    GBytes *update; /* encoded */
    GBytes *newer;  /* (nullable): sent instead if all members of the plan have @format */
    int format;
    bool uses_newer; /* @body has that form */
    GBytes *body;    /* the envelope as sent */
    size_t from;     /* where in it to begin when it is sent: the order has what is before */
    /* A take: */
    char *take;
    uint64_t query;  /* the vote that allows it; 0: none */
    uint64_t serial; /* of the Take it belongs to; 0: none */
} Request;

/** A call for a lease that needs more than one step. */
typedef struct {
    uint64_t client, id, serial;
    char *name, *process;
    int64_t hold_ms, lapse_ms;
    int64_t until_ms; /* then it is answered HELD */
    uint64_t query;   /* under way; 0: none */
    Generation from;
    int64_t again_ms; /* when the query is repeated */
    int64_t wait_ms;  /* for its votes */
    bool has_vote;
    int64_t left_ms; /* longest that a voter named */
    bool requested;  /* the update is sent */
    size_t no;       /* votes against */
} Take;

/** What this voter knows of a lease in time (S21), and of its own holding of it (S20). */
typedef struct {
    Generation generation;
    Clocks since; /* latest of: renewal delivered, learned, started, entered after a gap */
    int64_t renewed_mono_ms;
    Generation taken;   /* a valid take of it was delivered since the last install (S19) */
    Generation dropped; /* a grant that an install has undone, and our disk may still have */
    LeaseHold hold;     /* of `generation`, if it is ours */
    int64_t heard_sent_ms;
} LeaseClock;

typedef struct {
    uint64_t client, id, serial;
    char *name;
    LeaseClock *clock; /* of its lease */
    Generation generation;
    int64_t sent_ms; /* the holder's reading */
    Clocks asked;    /* ours, when it asked */
    int64_t again_ms;
    int64_t hold_ms;
    GArray *heard; /* uint64_t: databases */
} Renewal;

/** A renewal that is heard, until we say so. */
typedef struct {
    uint32_t node_id;
    uint64_t serial;
    Generation generation;
    const LeaseClock *clock; /* of its lease */
} HeardNote;

typedef struct {
    uint64_t version;
    Clocks since;
    int64_t asked_ms, unlock_ms;
} LockAge;

typedef struct Fetch Fetch; /* sync.c */
typedef struct {
    uint32_t node_id;
    uint64_t serial;
    GBytes *bytes;
} Reply;

/** What we ask of the witness's register, and what we know of it (S3). */
typedef struct {
    uint64_t serial;       /* of the question under way; 0: none */
    uint64_t first_serial; /* of the first one about this plan: a late grant counts; 0: none */
    bool is_note;          /* it only tells of an open epoch */
    bool granted;
    Epoch plan;
    GArray *members; /* uint64_t: databases, rising */
    int64_t first_ms, asked_ms, again_ms;
    int64_t took_ms;            /* until the last response, from the first question */
    uint64_t epoch;             /* highest that it is known to hold */
    uint64_t others, others_of; /* newest that it said to hold for others; which register */
    char *why;                  /* what it said last; NULL: nothing in this round */
} WitnessAsk;

/** What is on disk. */
typedef struct {
    Epoch promised, installed;
    uint64_t sequence;
    Digest history;
} Durable;

/* S59: the wait for the nodes that are missing since an outage. */
typedef struct {
    uint64_t id;      /* the plan that opened after the outage; 0: there is no wait */
    int64_t began_ms; /* at that OPEN */
    size_t n_nodes;
    uint32_t nodes[CONFIG_VOTERS_MAX];
} GraceWait;

/* What one process knows of outages. The members of a view exchange it. */
typedef struct {
    uint32_t node_id;
    uint64_t epoch;  /* the last that opened in this process; 0: none has */
    int64_t lost_ms; /* for how long it has been without a majority since */
    GraceWait wait;
} GraceReport;

typedef struct {
    GraceReport own;
    GArray *reports;   /* GraceReport: of this view */
    int64_t opened_ms; /* the last OPEN */
    int64_t view_ms;   /* when this view began */
    bool view_opened;  /* an epoch has opened in it */
    bool has_restarted;
    Clocks restarted; /* when L last began again for all leases */
} Grace;

struct Replica {
    uint32_t node_id;
    char *node, *boot;
    uint64_t incarnation, database;
    bool alone, local_edit, stale;
    QRandom random;
    Clocks now;
    GArray *effects; /* of the present step */
    bool started;
    bool check_all_invariants;
    uint64_t steps;

    /* state */
    State *accepted, *visible;
    bool visible_known; /* false: what we have of it may not be committed */
    bool adopt;         /* visible becomes accepted when the epoch opens */
    Config *config;     /* of the accepted state; NULL: none */
    Config *override;   /* `-l`: just us */
    Epoch promised, installed;
    GQueue pending; /* Pending */
    GQueue log;     /* LogItem */
    size_t log_bytes;

    /* disk */
    Durable durable, writing;
    uint64_t token;     /* of the write under way; 0: none */
    int64_t writing_ms; /* when it began */
    uint64_t last_token;
    bool tip_dirty, whole, keep_aside;
    int64_t dirty_ms; /* since when something waits to be written; 0: nothing does */
    bool disk_bad;
    bool disk_hangs; /* the write under way has taken REPLICA_DISK_HUNG_MS */
    int64_t disk_again_ms;
    GArray *dirty_entries;     /* uint64_t */
    GHashTable *dirty_records; /* char * */
    GQueue undo_written;       /* uint64_t boxed: rows of undo on disk */
    GArray *undo_stale;        /* uint64_t: rows of undo on disk of a history given up */

    /* view and epoch */
    GArray *members; /* Member, by node id */
    WitnessAsk witness;
    uint64_t nonce;
    bool in_view;
    int64_t round_ms;     /* when the view, or its last new round, began */
    int64_t forming_ms;   /* when the view began, or its last open epoch ended */
    int64_t stall_ms;     /* how long a plan may make no progress */
    int64_t state_ms;     /* when our STATE was last sent */
    int64_t state_due_ms; /* when it is repeated, if there is no plan */
    int64_t plan_sent_ms; /* when we last proposed; 0: not in this round */
    int64_t late_ms;      /* since when a member is left out; 0: none is */
    int64_t reform_ms;    /* when we last asked for another plan */
    Plan *plan;
    bool flag; /* votequorum's */
    bool is_replaced;
    QuorumState quorum;
    char *why;
    int64_t no_majority_ms; /* since when; 0: there is one */
    Fetch *fetch;
    GPtrArray *replies; /* Reply */

    /* order */
    GPtrArray *partials; /* Partial */

    /* own calls */
    GQueue waiting, flight; /* Request */
    uint64_t last_number;
    bool resend;         /* the order may lack some of what is in flight */
    int64_t resend_ms;   /* when we last looked for that */
    guint answered;      /* callers since our last updates, who may come again, */
    guint returned;      /* and how many came since */
    int64_t gather_ms;   /* until when those that wait now wait for them */
    GPtrArray *takes;    /* Take */
    GPtrArray *renewals; /* Renewal */
    uint64_t serial;

    /* leases */
    GHashTable *clocks;   /* lease name → LeaseClock */
    GArray *heard;        /* HeardNote */
    int64_t heard_due_ms; /* 0: nothing to say */
    Grace grace;

    /* locks, configuration */
    GHashTable *lock_ages;                  /* name → LockAge */
    Digest wanted_tree;                     /* when it was last looked at what is wanted */
    uint64_t wanted_version;                /* of corosync.conf when `wanted` was read */
    GArray *wanted;                         /* ConfigVoter */
    uint64_t witness_version;               /* of witness.cfg then */
    uint64_t wanted_witness;                /* the register that it names; 0: none */
    uint64_t settled_config, settled_epoch; /* with these, and so many installed members, */
    size_t settled_members;                 /* the configuration was last compared with it, */
    int64_t settled_ms;                     /* then */
    bool config_asked;                      /* a change of ours is under way */
    uint64_t joined_said; /* epoch whose joiners we had recorded; count in joined_count */
    size_t joined_count;
    bool hello_said;

    /* becoming visible in this step */
    GArray *visible_paths;
    GPtrArray *visible_leases;
    GArray *visible_vmids;
    bool visible_all, visible_moved;
    GQueue loop;          /* alone: GBytes, messages to ourselves */
    int format;           /* FORMAT_VERSION, except in tests */
    int reported_version; /* the highest cluster version that a member of this view has reported */

    GStringChunk *texts; /* what readers borrow until the next step */
};

/* replica.c */
void replica_multicast(Replica *r, GByteArray *message);
void replica_bulk(Replica *r, GByteArray *message);
GByteArray *replica_message(Replica *r, MessageType type, bool of_plan);
void replica_notice(Replica *r, NoticeKind kind, uint32_t node_id, uint64_t number,
                    const char *format, ...) G_GNUC_PRINTF(5, 6);
void replica_answer(Replica *r, uint64_t client, uint64_t id, const UpdateResult *result);
void replica_answer_code(Replica *r, uint64_t client, uint64_t id, UpdateCode code);
void replica_leave(Replica *r);
Config *replica_config(const Replica *r); /* in force; NULL: none */
bool replica_is_ready(const Replica *r);  /* open epoch, installed on disk: announces and sends */
Member *replica_member(const Replica *r, uint32_t node_id);
size_t replica_rank(const Replica *r); /* how many members have a lower id */

/* epoch.c */
void epoch_view(Replica *r, const uint32_t *members, size_t n);
void epoch_message(Replica *r, const MessageHeader *header, QReader *reader);
void epoch_tick(Replica *r);
void epoch_reform(Replica *r);
void epoch_progress(Replica *r);
int64_t epoch_wake(const Replica *r);
bool member_counts(const Replica *r, const Config *config, const Member *member);
bool epoch_majority(const Replica *r, const Config *config,
                    bool (*counts)(const Member *, uint64_t), uint64_t at);
void plan_free(Plan *plan);
void epoch_members_free(Replica *r);
bool epoch_self_is_voter(const Replica *r, const Config *config);
ConfigWeight epoch_weigh(const Replica *r, const Config *config,
                         bool (*counts)(const Member *, uint64_t), uint64_t at);
void epoch_consider(Replica *r);
void epoch_again(Replica *r); /* another round in the same view */

/* cluster_version.c */
void cluster_version_put_report(const Replica *r, GByteArray *message);
void cluster_version_read_report(Replica *r, const MessageHeader *header, QReader *reader);
/** cluster_version_admits: whether that process of @member may be in a plan; sets is_refused. */
bool cluster_version_admits(Replica *r, Member *member, uint64_t incarnation);
bool cluster_version_plan_has(const Replica *r, int format); /* all members of the plan have it */
/** cluster_version_obstacle: (transfer full) (nullable): how versions keep a plan from forming */
char *cluster_version_obstacle(const Replica *r);

/* epoch_install.c */
void epoch_joined(Replica *r, const MessageHeader *header);
void epoch_installed(Replica *r, const MessageHeader *header, QReader *reader);
void epoch_persisted(Replica *r);
void epoch_install(Replica *r, State *state, GPtrArray *deltas, bool keep_aside);

/* order.c */
/** How far the order has this node's updates without a gap, accepted or not yet (S15). */
typedef struct {
    uint64_t number; /* all before this one, and */
    size_t offset;   /* so many bytes of it */
} OrderReach;
OrderReach order_reach(Replica *r);
void order_position(Replica *r, const MessageHeader *header, uint64_t seal);
void order_data(Replica *r, const MessageHeader *header, QReader *reader);
void order_accept(Replica *r);
void order_commit(Replica *r);
void order_adopt(Replica *r); /* visible := accepted, as a whole */
void order_opened(Replica *r);
void order_own_durable(Replica *r);
void order_item_free(gpointer item);
void pending_free(gpointer pending);
void order_log(Replica *r, LogItem item); /* (transfer full) its body; notes the history */
void order_log_clear(Replica *r);
bool order_reload_config(Replica *r);
[[nodiscard]] bool
order_may_say(const Replica *r); /* with the open epoch on disk, and a vote now or just now */
bool order_owes(const Replica *r,
                bool durable); /* our word on what was before a change of voters */
bool order_has_confirmed(const Member *member, uint64_t position);
bool order_has_durable(const Member *member, uint64_t sequence);

/* order_say.c */
GByteArray *order_message(Replica *r); /* DATA, with what we confirm and have on disk */
bool order_under_way(const Replica *r);
void order_idle(Replica *r);
int64_t order_wake(const Replica *r);

/* disk.c */
bool disk_load(Replica *r, const ReplicaSetup *setup, GError **error);
void disk_idle(Replica *r);
void disk_tick(Replica *r);
void disk_persisted(Replica *r, uint64_t token, bool failed);
void disk_dirty_delta(Replica *r, const Delta *delta);
void disk_dirty_states(Replica *r, const State *before, const State *after);
void disk_forget_undo(Replica *r);
int64_t disk_wake(const Replica *r);

/* sender.c */
void sender_request(Replica *r, uint64_t client, uint64_t id, Update *update);
/* Sent once, also without a disk. Nobody gets its result. Returns: false: too many are under way */
bool sender_send_unanswered(Replica *r, Update *update);
void sender_internal(Replica *r, Update *update);
Request *sender_add(Replica *r, uint64_t client, uint64_t id, Update *update);
void sender_cancel(Replica *r, uint64_t client, uint64_t id);
void sender_settle(Replica *r);
void sender_idle(Replica *r);
void sender_refuse(Replica *r);
void sender_give_up(Replica *r);
bool sender_asked(const Replica *r);
int64_t sender_wake(const Replica *r);
void request_free(gpointer request);

/* lease_vote.c, lease_hold.c */
void lease_request(Replica *r, uint64_t client, uint64_t id, const LeaseOp *op);
void lease_message(Replica *r, const MessageHeader *header, QReader *reader);
void lease_view(Replica *r);
void lease_learned(Replica *r, const char *name);
void lease_committed(Replica *r, const char *name);
void lease_learn_all(Replica *r, bool anew);
/* L counts from @age_ms ago at the earliest, for the leases of @node_id; 0: for all */
void lease_restart_clocks(Replica *r, uint32_t node_id, int64_t age_ms);
void lease_install_durable(Replica *r);
GArray *lease_take_votes(const Replica *r, uint32_t taker, uint64_t query);
bool lease_votes_suffice(const Replica *r, const GArray *yes);
void lease_take_delivered(Replica *r, uint32_t taker, uint64_t query);
void lease_take_done(Replica *r, Request *request, UpdateResult *result);
bool lease_cancel(Replica *r, uint64_t client, uint64_t id);
void lease_refuse(Replica *r);
void lease_idle(Replica *r);
int64_t lease_wake(const Replica *r);
void query_free(gpointer query);
void take_free(gpointer take);
void renewal_free(gpointer renewal);
int64_t lease_left(const Replica *r, const char *name, const LeaseRecord *lease);

/* sync.c */
void sync_begin(Replica *r);
void sync_end(Replica *r);
void sync_message(Replica *r, const MessageHeader *header, QReader *reader);
void sync_tick(Replica *r);
int64_t sync_wake(const Replica *r);
void reply_free(gpointer reply);

/* lock_dir.c */
bool lock_request(Replica *r, uint64_t client, uint64_t id, const Update *update);
void lock_message(Replica *r, const MessageHeader *header, QReader *reader);
void lock_seen(Replica *r, const Delta *delta);
void lock_seen_all(Replica *r);

/* quorum.c */
void epoch_quorum(Replica *r);
int64_t epoch_forming_end_ms(const Replica *r); /* calls wait for an epoch until then */

/* witness.c */
bool witness_majority(const Replica *r, const Config *config, ConfigCounts counts,
                      gconstpointer data);
bool witness_lease_majority(const Replica *r, const Config *config, const GArray *databases);
GArray *witness_members(const Replica *r, const Config *config,
                        bool (*counts)(const Member *, uint64_t), uint64_t at);
void witness_ask(Replica *r, const Member *winner, GArray *members, uint64_t number);
void witness_answer(Replica *r, const ReplicaInput *input);
bool witness_granted(Replica *r, const GArray *members, uint64_t number, Epoch *plan);
uint64_t witness_spent_epoch(const Replica *r);
bool witness_is_awaited(const Replica *r); /* for a plan, and it has not failed in this round */
void witness_round(Replica *r);
void witness_idle(Replica *r);
void witness_tick(Replica *r);
int64_t witness_wake(const Replica *r);

/* recover.c */
void recover_begin(Replica *r, const char *const *lost);

/* voters.c */
void voters_idle(Replica *r);
const GArray *voters_wanted(Replica *r); /* ConfigVoter, as the visible corosync.conf names them */

/* adopt.c */
/* For a database without a tip, whose tree had @version. false: it may found a cluster alone */
bool adopt_database(Replica *r, uint64_t version);
[[nodiscard]] bool adopt_hold_vms(Replica *r, GError **error); /* adopt_hold.c; before that */
uint64_t adopt_cluster_of(const Replica *r); /* what a database without a configuration is for */
bool adopt_take_vote(Replica *r);            /* true: this empty database has a voter's id now */
char *adopt_waits_for(const Replica *r);     /* (transfer full) (nullable): why no epoch forms */
char *adopt_split_refusal(Replica *r);       /* (transfer full) (nullable): why it must not count */

/* grace.c */
void grace_leave_view(Replica *r, const uint32_t *members, size_t n); /* of the next view */
void grace_witness_failed(Replica *r);
void grace_send_report(Replica *r);
void grace_read_report(Replica *r, uint32_t node_id, QReader *reader);
void grace_open(Replica *r);
int64_t grace_left_ms(const Replica *r, const char *name, const LeaseRecord *lease,
                      const Clocks *now); /* of that lease */
