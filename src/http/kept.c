#include "http/kept.h"
#include <string.h>
#include "sys/clock.h"

enum {
    KEPT_MAX = 64,
    IDLE_MS = 20 * 1000, /* the other side ends it after 30 s */
};

typedef struct {
    char *node;
    GIOStream *stream;
    int64_t since_ms;
} Idle;

struct HttpKept {
    GMutex mutex;
    GQueue idle; /* Idle, the newest first */
};

HttpKept *
http_kept_new(void)
{
    HttpKept *kept = g_new0(HttpKept, 1);

    g_mutex_init(&kept->mutex);
    return kept;
}

static void
idle_free(gpointer data)
{
    Idle *idle = data;

    g_clear_object(&idle->stream);
    g_free(idle->node);
    g_free(idle);
}

void
http_kept_free(HttpKept *kept)
{
    g_queue_clear_full(&kept->idle, idle_free);
    g_mutex_clear(&kept->mutex);
    g_free(kept);
}

/* Closing says good-bye: that is not done under the lock. */
static void
drop_old(HttpKept *kept)
{
    GQueue old = G_QUEUE_INIT;
    const Idle *last;

    g_mutex_lock(&kept->mutex);
    while ((last = g_queue_peek_tail(&kept->idle)) != NULL
           && (kept->idle.length > KEPT_MAX || q_clock_mono_ms() - last->since_ms > IDLE_MS)) {
        g_queue_push_tail(&old, g_queue_pop_tail(&kept->idle));
    }
    g_mutex_unlock(&kept->mutex);
    g_queue_clear_full(&old, idle_free);
}

GIOStream *
http_kept_take(HttpKept *kept, const char *node)
{
    drop_old(kept);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&kept->mutex);

    for (GList *link = kept->idle.head; link != NULL; link = link->next) {
        Idle *idle = link->data;

        if (strcmp(idle->node, node) == 0) {
            GIOStream *stream = g_steal_pointer(&idle->stream);
            g_queue_delete_link(&kept->idle, link);
            idle_free(idle);
            return stream;
        }
    }
    return NULL;
}

void
http_kept_put(HttpKept *kept, const char *node, GIOStream *stream)
{
    Idle *idle = g_new(Idle, 1);

    *idle = (Idle){ g_strdup(node), stream, q_clock_mono_ms() };
    g_mutex_lock(&kept->mutex);
    g_queue_push_head(&kept->idle, idle);
    g_mutex_unlock(&kept->mutex);
    drop_old(kept);
}
