#pragma once
#include "base/json.h"

/*
 * The cluster as people look at it: guests, nodes, storages, pools, as rows of JSON text, each with
 * the privilege that it takes to see it. Lives in the default main loop; view_text() may be called
 * from any thread.
 */
typedef struct ClusterView ClusterView;

ClusterView *view_new(const char *program);
void view_free(ClusterView *view);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClusterView, view_free)

/** view_wait: until everything was read once. From the main loop's own thread it runs the loop.
 *  Errors: Q_ERROR_UNREACHABLE: quorate-cfsd does not answer */
bool view_wait(ClusterView *view, int timeout_ms, GError **error);

/** view_sync: from another thread than the main loop's: waits until the view has all that was
 *  committed before the call, a few milliseconds; so that who has changed something finds it. */
void view_sync(ClusterView *view);

/**
 * view_text:
 * @user: "ada@pve", or a token of hers
 * @type: (nullable): "vm", "node", "storage", "pool", "sdn"; NULL: all
 *
 * Returns: (transfer full): a JSON array of the rows that @user may see. Callers with the same
 * rights share one text as long as nothing changes.
 */
GBytes *view_text(ClusterView *view, const char *user, const char *type);

/* ------------------------------------------------------------------ what changes */

/**
 * ViewTell:
 * @data_text: a JSON list in one line
 *
 * Called from the main loop. Returns: false: nobody listens any more
 */
typedef bool (*ViewTell)(const char *event, const char *id, const char *data_text, gpointer data);

/**
 * view_listen:
 * @user: (nullable): who listens, until he is disabled or deleted; NULL: a command of root
 * @types: (nullable): %NULL-terminated names of events; NULL: all
 * @since: (nullable): the id of the last event that the listener had
 * @done: (nullable): frees @data when nobody listens any more
 *
 * Events: docs/internals/events.md. The first one comes at once. Main loop only.
 */
void view_listen(ClusterView *view, const char *user, const char *const *types, const char *since,
                 ViewTell tell, gpointer data, GDestroyNotify done);

/** view_announce_logs: from now on tells all nodes when the log of a task of this one has grown.
 *  For one view of a node, right after view_new(). */
void view_announce_logs(ClusterView *view);

extern const char *const view_event_types[]; /* NULL at the end */
