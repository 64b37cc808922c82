#pragma once
#include "cfs/client/client.h"

/*
 * Facts about the cluster that both conditions and metrics need. They come from this node's
 * quorate-cfsd alone: no other node is asked, and no quorum is needed.
 */

typedef struct {
    const char *name;
    uint32_t id; /* 0: the node is in no cluster */
    bool online;
} MonitorNode;

typedef struct {
    CfsClient *cfs;
    JsonObject *members;
    JsonObject *cluster; /* of @members: name, version, nodes, quorate; NULL: a single node */
    GArray *nodes;       /* MonitorNode, by name */
    int64_t now_s;
} MonitorCluster;

MonitorCluster *monitor_cluster_read(CfsClient *cfs, GError **error);
void monitor_cluster_free(MonitorCluster *cluster);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(MonitorCluster, monitor_cluster_free)

/* Runs its statement for each member, as `const MonitorNode *name`. */
// NOLINTBEGIN(bugprone-macro-parentheses): a declaration
#define MONITOR_EACH_NODE(cluster, name)                                                           \
    for (const MonitorNode *name = (const MonitorNode *)(void *)(cluster)->nodes->data;            \
         name < (const MonitorNode *)(void *)(cluster)->nodes->data + (cluster)->nodes->len;       \
         name++)
// NOLINTEND(bugprone-macro-parentheses)

const MonitorNode *monitor_node(const MonitorCluster *cluster, const char *name); /* (nullable) */
bool monitor_is_online(const MonitorCluster *cluster, const char *name);
bool monitor_is_quorate(const MonitorCluster *cluster);

/** monitor_status: (transfer full) (nullable): the status key @key of @node, parsed. The keys of an
 *  offline node are as it last published them. */
JsonNode *monitor_status(const MonitorCluster *cluster, const char *node, const char *key);

/** monitor_report_age_ms: of the status key @key of @node; -1: the node has no such key */
int64_t monitor_report_age_ms(const MonitorCluster *cluster, const char *node, const char *key);

/* One direction of a Corosync link, as an online node reports it. */
typedef struct {
    const MonitorNode *node, *peer;
    int link;
    bool up;
    bool flapping; /* the link of @node, to whichever peer */
} MonitorLink;

GArray *monitor_links(const MonitorCluster *cluster); /* (element-type MonitorLink) */

typedef struct {
    const char *node;     /* NULL: the cluster's CA */
    const char *filename; /* static */
    int64_t expires_s;
} MonitorCertificate;

/** monitor_certificates: (element-type MonitorCertificate): NULL if quorate-cfsd does not respond
 */
GArray *monitor_certificates(const MonitorCluster *cluster);

/* A replication job, with its state on the source and its replica on the target. */
typedef struct {
    char *id, *target;
    uint32_t vmid;
    char *source; /* NULL: no node reports the job; the next five are then unknown */
    int64_t last_sync_s, last_try_s, next_sync_s; /* 0: none */
    int64_t fail_count;
    int64_t duration_ms; /* -1: unknown */
    int64_t replica_s;   /* the time that the replica is of; 0: there is none */
    int64_t max_loss_s;  /* of the VM; 0: unlimited or unknown */
    int64_t late_s;      /* the age of the replica after three missed runs; 0: unknown */
    int64_t verified_s;  /* when its last verification began, if that has passed; else 0 */
    bool has_verify_schedule;
    bool sync, in_sync;    /* it is an enabled synchronous job; its replica is in sync */
    char *sync_reason;     /* (nullable): why it is not */
    char *problem;         /* (nullable): why HA would not use its replica */
    char *damage;          /* (nullable): verification_remedy() */
    char *not_durable;     /* (nullable): why its target may lose acknowledged writes */
    bool has_own_max_loss; /* the VM has one in seconds, not `auto` */
    bool enabled;
    bool disabled; /* and not being removed */
} MonitorJob;

/** monitor_jobs: (transfer full) (element-type MonitorJob): sorted by VMID */
GPtrArray *monitor_jobs(const MonitorCluster *cluster, GError **error);

/* The sender publishes how many nodes may fail: {"time": Unix time, "failures": 0, 1 or 2}. */
#define MONITOR_TOLERANCE_KEY "ha-tolerance"
