#include "sys/background.h"

struct QBackground {
    GFunc run;
    gpointer data;
    GAsyncQueue *items;
    GThread *thread;
    gssize room_bytes; /* atomic; the last job that is accepted may make it negative */
};

typedef struct {
    gpointer job; /* NULL: the thread exits */
    size_t bytes;
} Item;

static gpointer
run_jobs(gpointer data)
{
    QBackground *background = data;

    for (;;) {
        g_autofree Item *item = g_async_queue_pop(background->items);

        if (item->job == NULL) {
            return NULL;
        }
        background->run(item->job, background->data);
        g_atomic_pointer_add(&background->room_bytes, (gssize)item->bytes);
    }
}

QBackground *
q_background_new(GFunc run, gpointer data, size_t queue_max_bytes)
{
    QBackground *background = g_new0(QBackground, 1);

    *background = (QBackground){ run, data, g_async_queue_new(), NULL, (gssize)queue_max_bytes };
    background->thread = g_thread_new("background", run_jobs, background);
    return background;
}

bool
q_background_push(QBackground *background, gpointer job, size_t bytes)
{
    const Item item = { job, bytes };

    if (g_atomic_pointer_add(&background->room_bytes, 0) <= 0) {
        return false;
    }
    g_atomic_pointer_add(&background->room_bytes, -(gssize)bytes);
    g_async_queue_push(background->items, g_memdup2(&item, sizeof item));
    return true;
}

void
q_background_free(QBackground *background)
{
    if (background != NULL) {
        g_async_queue_push(background->items, g_new0(Item, 1));
        g_thread_join(background->thread);
        g_async_queue_unref(background->items);
        g_free(background);
    }
}
