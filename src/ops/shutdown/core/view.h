#pragma once
#include "ops/shutdown/core/state.h"

/* The cluster at one moment, as one node sees it. Without quorate-cfsd it is empty. */
typedef struct {
    const char *node; /* this one; "" without quorate-cfsd */
    bool quorate;
    int64_t now_s;       /* cluster time */
    int64_t off_s;       /* the latest power-off by a cluster shutdown from which a node has
                            returned; 0: none */
    GPtrArray *online;   /* names, sorted, with this node */
    GHashTable *boots;   /* node -> boot ID */
    GHashTable *reports; /* online node -> ShutdownReport of its present boot */
    ShutdownRecord *record;
} ShutdownView;

/** shutdown_view_new: its containers own what is put into them. @record: (transfer full) */
ShutdownView *shutdown_view_new(ShutdownRecord *record);
void shutdown_view_free(ShutdownView *view);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ShutdownView, shutdown_view_free)

/** shutdown_view_add_online: after @quorate and @boots are set. @report: (nullable): its text */
void shutdown_view_add_online(ShutdownView *view, const char *node, const char *report);

const ShutdownReport *shutdown_report_of(const ShutdownView *view,
                                         const char *node); /* (nullable) */
const char *shutdown_boot_of(const ShutdownView *view, const char *node, const char *fallback);
bool shutdown_is_online(const ShutdownView *view, const char *node);
bool shutdown_has_rebooted(const ShutdownView *view, const char *node); /* since the record */

/** shutdown_is_over: since @request (nullable), a node has returned from its power-off, or the
 * startup has begun. A node that was cut off may still be carrying it out. */
bool shutdown_is_over(const ShutdownView *view, const ShutdownRequest *request);

/** shutdown_recorded_off_s: when the recorded shutdown has powered off, for the beginning of its
 *  startup. Returns: the present time if that is not known, as after a power cut */
int64_t shutdown_recorded_off_s(const ShutdownView *view);

/** shutdown_replaces: a node that follows the request @known (nullable) must switch to @request. */
bool shutdown_replaces(const ShutdownView *view, const ShutdownRequest *request,
                       const ShutdownRequest *known);

/** shutdown_in_progress: (nullable): the request with the earliest deadline among those that the
 *  online nodes are carrying out; borrowed */
ShutdownRequest *shutdown_in_progress(const ShutdownView *view);

/** shutdown_request_for: (transfer full): a new request, with the ID of one that is in progress */
ShutdownRequest *shutdown_request_for(const ShutdownView *view, const char *new_id,
                                      const char *user, int64_t now_s, int64_t timeout_s,
                                      int64_t wait_s);

/** shutdown_allows_startup: there is quorum, and no node may still be going down. */
[[nodiscard]] bool shutdown_allows_startup(const ShutdownView *view);

/* ------------------------------------------------------------------ the record of a shutdown */

/** shutdown_is_recorded: a node has committed the record of @request, or of one that it joins. */
bool shutdown_is_recorded(const ShutdownView *view, const ShutdownRequest *request);

typedef struct {
    const char *disarm_mode; /* NULL: it is armed */
    bool is_for_shutdown;    /* that mode is the one of a cluster shutdown */
    bool is_disarmed;        /* the CRM has finished disarming */
    bool arming_is_queued;   /* as the last command for the CRM */
    bool has_resources;
} ShutdownHaFacts;

/**
 * shutdown_record_begin:
 * @vms: those that run on the online nodes
 * @plain: the names of the online nodes that take no part
 *
 * Returns: (transfer full): the record to commit. HA must be disarmed with it if it has `ha`.
 */
ShutdownRecord *shutdown_record_begin(const ShutdownView *view, ShutdownRequest *request,
                                      const GPtrArray *vms, GPtrArray *plain,
                                      const ShutdownHaFacts *ha);
