#include "backup/queue.h"
#include <signal.h>

enum { BUFFERS = 4 };

struct BackupQueue {
    GMutex lock;
    GCond changed;
    uint8_t *memory;
    size_t lengths[BUFFERS];
    uint64_t sent, received, released; /* numbers of buffers so far */
    bool ended;
    GError *failure;
};

BackupQueue *
backup_queue_new(void)
{
    BackupQueue *queue = g_new0(BackupQueue, 1);

    g_mutex_init(&queue->lock);
    g_cond_init(&queue->changed);
    queue->memory = g_malloc((size_t)BUFFERS * BACKUP_BUFFER_BYTES);
    return queue;
}

void
backup_queue_free(BackupQueue *queue)
{
    if (queue != NULL) {
        g_mutex_clear(&queue->lock);
        g_cond_clear(&queue->changed);
        g_clear_error(&queue->failure);
        g_free(queue->memory);
        g_free(queue);
    }
}

static uint8_t *
buffer_at(const BackupQueue *queue, uint64_t number)
{
    return queue->memory + number % BUFFERS * BACKUP_BUFFER_BYTES;
}

uint8_t *
backup_queue_buffer(BackupQueue *queue, GError **error)
{
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&queue->lock);

    while (queue->failure == NULL && queue->sent - queue->released == BUFFERS) {
        g_cond_wait(&queue->changed, &queue->lock);
    }
    if (queue->failure != NULL) {
        g_propagate_error(error, g_error_copy(queue->failure));
        return NULL;
    }
    return buffer_at(queue, queue->sent);
}

void
backup_queue_send(BackupQueue *queue, size_t length)
{
    g_mutex_lock(&queue->lock);
    if (length > 0) {
        queue->lengths[queue->sent++ % BUFFERS] = length;
    }
    queue->ended = length == 0;
    g_cond_broadcast(&queue->changed);
    g_mutex_unlock(&queue->lock);
}

bool
backup_queue_receive(BackupQueue *queue, int wait_ms, const uint8_t **bytes, size_t *length,
                     GError **error)
{
    G_GNUC_UNUSED g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&queue->lock);
    gint64 deadline_us = g_get_monotonic_time() + (gint64)wait_ms * 1000;

    queue->released = queue->received;
    g_cond_broadcast(&queue->changed);
    while (queue->received == queue->sent && !queue->ended && queue->failure == NULL) {
        if (wait_ms == 0) {
            g_cond_wait(&queue->changed, &queue->lock);
        } else if (!g_cond_wait_until(&queue->changed, &queue->lock, deadline_us)) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "no data yet");
        }
    }
    if (queue->received < queue->sent) {
        *bytes = buffer_at(queue, queue->received);
        *length = queue->lengths[queue->received++ % BUFFERS];
        return true;
    }
    if (queue->failure != NULL) {
        g_propagate_error(error, g_error_copy(queue->failure));
        return false;
    }
    *length = 0;
    return true;
}

void
backup_queue_fail(BackupQueue *queue, const GError *error)
{
    g_mutex_lock(&queue->lock);
    if (queue->failure == NULL) {
        /* Q_ERROR_TIMEOUT is reserved for "call again". */
        queue->failure = error == NULL
                             ? g_error_new_literal(Q_ERROR, Q_ERROR_BUSY, "cancelled")
                             : g_error_new_literal(
                                 Q_ERROR, error->code == Q_ERROR_TIMEOUT ? Q_ERROR_IO : error->code,
                                 error->message);
    }
    g_cond_broadcast(&queue->changed);
    g_mutex_unlock(&queue->lock);
}

GThread *
backup_thread_new(const char *name, GThreadFunc run, gpointer data)
{
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    GThread *thread = g_thread_new(name, run, data);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return thread;
}
