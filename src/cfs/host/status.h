#pragma once
#include "base/json.h"
#include "cfs/client/constants.h"

/*
 * What is replicated in memory only: status keys of each node, and the cluster log. In a process
 * group of its own; no order with the tree, no disk. Only a node sets its own keys. It loses them
 * when its daemon restarts; the other nodes keep each value until it is set or removed again.
 */
typedef struct CfsStatus CfsStatus;

#define CFS_STATUS_KEY_MAX 255
#define CFS_LOG_ENTRY_MAX 4096
#define CFS_LOG_BYTES_MAX (128 * 1024)

typedef struct {
    /* A key changed; @value NULL: removed. */
    void (*changed)(const char *node, const char *key, const char *value, gpointer data);
    void (*members)(gpointer data);                       /* who is there changed */
    const char *(*name)(uint32_t node_id, gpointer data); /* borrowed; NULL: not in the cluster */
    unsigned (*count_nodes)(gpointer data); /* configured; for cfs_status_keep_time() */
    /* (nullable): a message of another node from cfs_status_send() */
    void (*message)(const char *node, JsonObject *message, gpointer data);
    gpointer data;
} CfsStatusEvents;

/** cfs_status_new: @node: this node's name. @events: copied. */
CfsStatus *cfs_status_new(const char *node, const CfsStatusEvents *events);
void cfs_status_free(CfsStatus *status); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsStatus, cfs_status_free)

/** cfs_status_keep_time: starts measuring the nodes' clocks and publishing cluster time. */
void cfs_status_keep_time(CfsStatus *status, const char *boot);
/** cfs_status_clock: @node_id: 0 for this node. Returns: as cfs_timekeeper_describe() */
JsonObject *cfs_status_clock(const CfsStatus *status, uint32_t node_id);

/** cfs_status_follow: @clustered: join the group, or be alone. */
void cfs_status_follow(CfsStatus *status, bool clustered);
/** cfs_status_receive: a message of the group. Keys and log entries of a sender without a name
 *  wait for cfs_status_names_changed(). */
void cfs_status_receive(CfsStatus *status, uint32_t sender, const void *bytes, size_t length);
void cfs_status_names_changed(CfsStatus *status);                  /* cheap if nothing waits */
bool cfs_status_online(const CfsStatus *status, uint32_t node_id); /* its daemon is in the group */
/** cfs_status_left_s: when it left the group, unix time; 0: it is there, or was not seen to go */
int64_t cfs_status_left_s(const CfsStatus *status, uint32_t node_id);
/** cfs_status_is_restarting: its daemon has left the group in the last ten seconds, while the node
 *  itself was alive */
bool cfs_status_is_restarting(const CfsStatus *status, uint32_t node_id);

/** cfs_status_set: a key of this node; @value "" removes it. Errors: Q_ERROR_INVALID, Q_ERROR_FULL
 */
bool cfs_status_set_own(CfsStatus *status, const char *key, const char *value, GError **error);
/** cfs_status_set_final: @key, which was just set, gets @value after cfs_status_owner_gone() for
 *  @owner, unless it is set again first. */
void cfs_status_set_final(CfsStatus *status, const char *key, const char *value,
                          gconstpointer owner);
void cfs_status_owner_gone(CfsStatus *status, gconstpointer owner);
void cfs_status_forget_finals(CfsStatus *status); /* before a shutdown; NULL is fine */
/** cfs_status_send: to the nodes that are online now; it may be lost. @message: (transfer full):
 *  has the member "to", and neither "key" nor "log" */
void cfs_status_send(CfsStatus *status, JsonObject *message);
const char *cfs_status_value(const CfsStatus *status, const char *node,
                             const char *key); /* or NULL; borrowed */
/** cfs_status_age_ms: since the key was last set, on this node's clock; -1: no such key */
int64_t cfs_status_age_ms(const CfsStatus *status, const char *node, const char *key);
JsonObject *cfs_status_counters(const CfsStatus *status); /* (transfer full): node → key → number */

typedef struct {
    int priority; /* as syslog: 0..7 */
    const char *tag;
    const char *user;
    const char *message;
    int64_t pid;
} CfsLogEntry;

/** cfs_status_log: into the log of all nodes. Errors: Q_ERROR_INVALID */
bool cfs_status_log(CfsStatus *status, const CfsLogEntry *entry, GError **error);
/** cfs_status_log_text: (transfer full): {"data":[…]}, newest first. @user: (nullable): only theirs
 */
char *cfs_status_log_text(const CfsStatus *status, unsigned max, const char *user);
/** cfs_status_rrd_text: (transfer full): the keys "rrd/KEY" of the last 300 s, a line "KEY:VALUE"
 * each */
char *cfs_status_rrd_text(const CfsStatus *status);
