#include "guest/migrate/patience.h"
#include "cfs/client/client.h"
#include "sys/wait.h"

enum { POLL_MS = 50 };

struct MigratePatience {
    const char *target;
    int limit_ms;
    GCancellable *over;
    GThread *watch;
};

static gpointer
watch_target(gpointer data)
{
    const MigratePatience *patience = data;
    QWait wait = q_wait_begin(patience->limit_ms, POLL_MS);
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-migrate", NULL);

    while (!g_cancellable_is_cancelled(patience->over)
           && (cfs == NULL || !cfs_node_is_away(cfs, patience->target, CFS_TIMEOUT_MS))
           && q_wait_pause(&wait, NULL)) {
    }
    g_cancellable_cancel(patience->over);
    return NULL;
}

MigratePatience *
migrate_patience_begin(const char *target, int limit_ms)
{
    MigratePatience *patience = g_new(MigratePatience, 1);

    *patience = (MigratePatience){ target, limit_ms, g_cancellable_new() };
    patience->watch = g_thread_new("target", watch_target, patience);
    g_cancellable_push_current(patience->over);
    return patience;
}

bool
migrate_patience_is_over(const MigratePatience *patience)
{
    return g_cancellable_is_cancelled(patience->over);
}

void
migrate_patience_end(MigratePatience *patience)
{
    g_cancellable_pop_current(patience->over);
    g_cancellable_cancel(patience->over);
    g_thread_join(patience->watch);
    g_object_unref(patience->over);
    g_free(patience);
}
