#pragma once
#include "base/json.h"

/*
 * Node conditions: the faults of a node that is still a cluster member. Placement, status,
 * notifications, /metrics and `pvecm doctor` all read this one list.
 *
 * A node finds its own conditions. Each source on it (a daemon or a check) publishes its part with
 * cfs_conditions_publish() (cfs/client/conditions.h), and quorate-cfsd merges the parts into the
 * status key NODE_CONDITIONS_KEY. Status keys are kept in memory and need neither a disk nor
 * quorum. A node of an older version has no such key, and therefore no conditions.
 */
#define NODE_CONDITIONS_KEY "conditions"
#define NODE_CONDITIONS_SOURCE_PREFIX "conditions/"

/* A status key that is absent until the node's conditions include those of its host checks. It has
 * the value below after the checking process has exited, and its conditions with it. */
#define NODE_HOST_CHECKS_KEY "host-checks"
#define NODE_HOST_CHECKS_STOPPED "stopped"

typedef enum {
    NODE_CANNOT_WRITE,  /* subject: none. Its system disk is full, read-only or hung */
    NODE_ROOT_SPACE,    /* subject: a mount point. Used above NODE_SPACE_WARN_PERCENT */
    NODE_STORAGE_SPACE, /* subject: a storage ID. Likewise */
    NODE_CLOCK,         /* subject: none */
    NODE_LINK,          /* subject: the number of a Corosync link */
    NODE_UPLINK,        /* subject: a bridge */
    NODE_ZFS_DEGRADED,  /* subject: a pool */
    NODE_NO_KVM,        /* subject: none */
    NODE_PORT,          /* subject: the tap of a running VM */
    NODE_CONDITION_KINDS,
} NodeConditionKind;

enum { NODE_SPACE_WARN_PERCENT = 85 };

/* What the nodes publish with each condition. It is that of the kind's row in the catalogue of
 * findings (monitor/core). */
typedef struct {
    const char *name;
    bool is_fault; /* false: a warning */
} NodeConditionType;

const NodeConditionType *node_condition_type(NodeConditionKind kind);

typedef struct {
    NodeConditionKind kind;
    char *subject; /* "": none. Kind and subject identify a condition on its node */
    char *text;    /* the cause, without the node's name: "bridge 'vmbr0' has no uplink" */
} NodeCondition;

/** node_conditions_new: (transfer full) (element-type NodeCondition): an empty list */
GPtrArray *node_conditions_new(void);

/** node_conditions_add: does nothing if @conditions has that kind and @subject (nullable) already.
 *  Every change of the text is sent to all nodes, so round the numbers in it. */
void node_conditions_add(GPtrArray *conditions, NodeConditionKind kind, const char *subject,
                         const char *format, ...) G_GNUC_PRINTF(4, 5);

/** node_conditions_find: (nullable). @conditions: (nullable). @subject: NULL matches any. */
const NodeCondition *node_conditions_find(const GPtrArray *conditions, NodeConditionKind kind,
                                          const char *subject);

/** node_conditions_parse: appends those in @text (nullable), a result of node_conditions_text().
 *  Kinds of a newer version and malformed text are ignored. */
void node_conditions_parse(GPtrArray *conditions, const char *text);

/** node_conditions_json: (transfer full): [{"kind", "severity", "subject", "text"}], sorted by kind
 *  and subject. "severity" is "fault" or "warning"; an empty subject is left out. */
JsonArray *node_conditions_json(const GPtrArray *conditions);

/** node_conditions_text: (transfer full): that array as text that fits a status key. If there are
 *  too many, the later ones are left out. */
char *node_conditions_text(const GPtrArray *conditions);
