#pragma once
#include <gio/gio.h>
#include "cfs/host/host.h"
#include "cfs/host/host_shown.h"
#include "cluster/cpg.h"
#include "cluster/partial_partition.h"
#include "cluster/votequorum.h"

#define CFS_HOST_COROSYNC_CONF "/etc/corosync/corosync.conf"
#define CFS_TREE_COROSYNC_CONF "corosync.conf" /* in the tree */

typedef struct {
    uint64_t number;
    CfsOutcomeFunc done;
    gpointer data;
    int64_t deadline_ms; /* CLOCK_MONOTONIC */
    bool is_update;
    bool timed_out;
    bool interrupted; /* the caller does not wait any longer */
    GList *link;      /* in by_age */
} Call;

struct CfsHost {
    uint64_t unknown_call; /* newest update that may still take effect unannounced; 0: none */
    char *node;
    char *boot;
    char *folder;
    char *suspect_path;     /* nullable */
    int shown_fd;           /* -1: none */
    char noted_cluster[17]; /* the id that this node's records are bound to; "": not set yet */
    int64_t note_retry_ms;
    uint32_t node_id;
    bool local;
    bool check_all_invariants;
    bool corosync;
    bool ending;
    int call_ms;
    Replica *replica;
    CfsStore *store;
    CfsHostEvents events;
    bool disk_bad;
    char *disk_error; /* as last told; NULL: it works */
    /* Corosync; NULL while alone. */
    ClusterCpg *main_group;
    ClusterCpg *bulk_group;
    ClusterVotequorum *votequorum;
    LinkGuard *link_guard;
    PartialPartition *partial_partition;
    guint follow_source;
    bool is_replaced;           /* by another host */
    GBytes *judged_hosts;       /* (nullable): the list of hosts that is_replaced follows from */
    GCancellable *witness_task; /* of all questions to the witness; NULL: none was asked */
    char *witness_said;         /* as last told; NULL: nothing amiss */
    int witness_ms;             /* how long its last response took; 0: there was none */
    /* Inputs. */
    bool stepping;
    GQueue waiting; /* Waiting: inputs that came meanwhile */
    unsigned inputs_since_idle;
    bool idle_wanted;
    int64_t wake_ms; /* CLOCK_MONOTONIC: when the core wants to be looked at */
    GSource *clock;
    GSource *idle;
    /* Calls under way. */
    uint64_t last_call;
    GHashTable *calls; /* number → Call */
    GQueue by_age;
};

/* host_open.c */
/** cfs_host_open_core: on failure there may be a store without a core; see cfs_host_free(). */
bool cfs_host_open_core(CfsHost *host, CfsPersistedFunc persisted, GError **error);

void cfs_host_feed(CfsHost *host, const ReplicaInput *input);
void cfs_host_carry_out(CfsHost *host, ReplicaEffect *effect);
void cfs_host_answer(CfsHost *host, uint64_t number, const UpdateResult *result);

/** cfs_host_begin_anew: as if the daemon were started again; what is under way is answered UNKNOWN.
 */
void cfs_host_begin_anew(CfsHost *host);

/** cfs_host_note_cluster: binds this node's records to the cluster of its database. */
void cfs_host_note_cluster(CfsHost *host);

/* host_corosync.c */
/** cfs_host_follow_config: joins the groups; begins anew when the tree has got its corosync.conf.
 */
void cfs_host_follow_config(CfsHost *host);
/** cfs_host_follow_hosts: denies quorum while the tree says that this host has been replaced. */
void cfs_host_follow_hosts(CfsHost *host);
void cfs_host_leave_corosync(CfsHost *host);
/** cfs_host_keep_name: a member whose host was given another name stays who it was: to the others,
 * and in all that the tree has of it. True: it was renamed, and @host is called as before. */
bool cfs_host_keep_name(CfsHost *host, GPtrArray *entries);
/** cfs_host_is_member: whether @conf lists @node at an address that others could reach. */
bool cfs_host_is_member(const char *conf, const char *node);
/** cfs_host_find_id: from corosync.conf among @entries, else from @own_conf (nullable); else 1. */
uint32_t cfs_host_find_id(GPtrArray *entries, const char *own_conf, const char *node);

/* host_witness.c */
void cfs_host_ask_witness(CfsHost *host, const ReplicaEffect *effect);
void cfs_host_drop_witness(CfsHost *host); /* what is asked is of no interest any more */
