#include "sys/log_queue.h"
#include <glib.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { QUEUE_MAX_BYTES = 256 * 1024, FLUSH_WAIT_MS = 1000, FLUSH_POLL_MS = 2 };

static struct {
    pid_t pid; /* of the process that has the thread; a forked child does not */
    int fd;
    bool realtime;
    pthread_mutex_t lock; /* never held during a write */
    pthread_cond_t filled;
    GQueue lines;
    size_t bytes; /* queued or being written */
    unsigned dropped;
} queue = { .filled = PTHREAD_COND_INITIALIZER };

static gpointer
write_lines(gpointer data)
{
    /* On a busy host the last lines before a reset must still reach the log. */
    if (queue.realtime) {
        sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK,
                           &(struct sched_param){ .sched_priority = 1 });
    }
    pthread_mutex_lock(&queue.lock);
    for (;;) {
        g_autofree char *line = g_queue_pop_head(&queue.lines);

        if (line == NULL) {
            pthread_cond_wait(&queue.filled, &queue.lock);
            continue;
        }
        pthread_mutex_unlock(&queue.lock);
        (void)!write(queue.fd, line, strlen(line)); /* a failure has nowhere to be reported */
        pthread_mutex_lock(&queue.lock);
        queue.bytes -= strlen(line);
    }
    return NULL;
}

void
q_log_queue_start(int fd)
{
    pthread_mutexattr_t attributes;
    sigset_t all;
    sigset_t before;

    if (queue.pid != 0) {
        return;
    }
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
    pthread_mutex_init(&queue.lock, &attributes);
    pthread_mutexattr_destroy(&attributes);
    queue.fd = fd;
    queue.realtime = (sched_getscheduler(0) & ~SCHED_RESET_ON_FORK) == SCHED_RR;
    queue.pid = getpid();
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    g_thread_unref(g_thread_new("log", write_lines, NULL));
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)atexit(q_log_queue_flush);
}

bool
q_log_queue_put(const char *line)
{
    if (queue.pid != getpid()) {
        return false;
    }
    pthread_mutex_lock(&queue.lock);
    if (queue.dropped > 0 || queue.bytes + strlen(line) > QUEUE_MAX_BYTES) {
        queue.dropped++;
    } else {
        queue.bytes += strlen(line);
        g_queue_push_tail(&queue.lines, g_strdup(line));
        pthread_cond_signal(&queue.filled);
    }
    pthread_mutex_unlock(&queue.lock);
    return true;
}

unsigned
q_log_queue_take_dropped(void)
{
    unsigned dropped = 0;

    if (queue.pid == getpid()) {
        pthread_mutex_lock(&queue.lock);
        if (queue.bytes < QUEUE_MAX_BYTES / 2) {
            dropped = queue.dropped;
            queue.dropped = 0;
        }
        pthread_mutex_unlock(&queue.lock);
    }
    return dropped;
}

void
q_log_queue_flush(void)
{
    for (int ms = 0; queue.pid == getpid() && ms < FLUSH_WAIT_MS; ms += FLUSH_POLL_MS) {
        pthread_mutex_lock(&queue.lock);
        bool empty = queue.bytes == 0;
        pthread_mutex_unlock(&queue.lock);
        if (empty) {
            return;
        }
        g_usleep(FLUSH_POLL_MS * G_TIME_SPAN_MILLISECOND);
    }
}
