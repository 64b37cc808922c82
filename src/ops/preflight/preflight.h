#pragma once
#include "base/json.h"
#include "ops/ops.h"

/* What an action would stop, remove or leave unprotected. Nothing here changes anything. */

typedef enum {
    PREFLIGHT_REBOOT,             /* node */
    PREFLIGHT_SHUTDOWN,           /* node */
    PREFLIGHT_MAINTENANCE,        /* node, all_vms, allow_shutdown */
    PREFLIGHT_END_MAINTENANCE,    /* node */
    PREFLIGHT_UPDATE,             /* plan or nodes; allow_shutdown, stays_up */
    PREFLIGHT_JOIN,               /* this node joins a cluster */
    PREFLIGHT_ADD_NODE,           /* node, votes: it joins this cluster */
    PREFLIGHT_LEAVE,              /* node: it leaves, or is deleted */
    PREFLIGHT_REMOVE_STORAGE,     /* id */
    PREFLIGHT_REMOVE_REPLICATION, /* id */
    PREFLIGHT_REMOVE_BACKUP,      /* id */
    PREFLIGHT_CHANGE,             /* files: a rule, or a revert */
} PreflightAction;

/* Every pointer is nullable unless the action names it. */
typedef struct {
    PreflightAction action;
    const char *node, *id;
    char **nodes;
    JsonArray *plan;   /* of update_plan() */
    JsonObject *files; /* path in /etc/pve -> its new text; "" for a file that is removed */
    bool all_vms, allow_shutdown, stays_up;
    int64_t votes;
} PreflightRequest;

/** preflight_request_copy: (transfer full): it shares nothing with @request */
PreflightRequest *preflight_request_copy(const PreflightRequest *request);
void preflight_request_free(PreflightRequest *copy);

/**
 * preflight_run:
 *
 * May wait for quorate-crmd, and for other nodes if it needs an evacuation plan. What it cannot
 * find out is a consequence of the kind "unknown".
 *
 * Returns: (transfer full): for consequences_report()
 */
JsonArray *preflight_run(Ops *ops, const PreflightRequest *request);

GHashTable *preflight_outage_cache_new(void); /* (transfer full): node -> its outage_risks_read() */

/** preflight_why_killed: (nullable): why a loss of quorum kills the VM instead of suspending it;
 *  borrowed from @cache */
const char *preflight_why_killed(CfsClient *cfs, GHashTable *cache, const char *node,
                                 uint32_t vmid);
