#pragma once
#include <glib.h>

/* A thread that writes logs in order, so that a disk that hangs does not block a main loop. */
typedef struct QBackground QBackground;

/** q_background_new: @run is called in the thread with each job, which it owns, and with @data. */
QBackground *q_background_new(GFunc run, gpointer data, size_t queue_max_bytes);

/** q_background_push: @bytes: the size of @job.
 *  Returns: false: the queue is full, and the caller still owns @job */
bool q_background_push(QBackground *background, gpointer job, size_t bytes);

void q_background_free(QBackground *background); /* waits for all jobs; NULL is fine */
