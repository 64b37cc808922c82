#pragma once

/** q_log_never_block: after q_log_init(), for daemons that must outlast a hung disk. A thread
 * writes the lines from now on; while the log blocks, 256 KiB are kept and the rest is counted and
 * dropped.
 */
void q_log_never_block(void);

/** q_log_queue_flush: waits until all is written, at most 1 s. Before abort(); exit() does it. */
void q_log_queue_flush(void);

/* Between sys/log.c and the thread. */

/** q_log_queue_start: from now on a thread writes to @fd. It never handles a signal. */
void q_log_queue_start(int fd);

/** q_log_queue_put: copies @line and never waits for the file; drops it if the queue is full.
 *  Returns: false if no thread runs in this process, so the caller has to write */
bool q_log_queue_put(const char *line);

unsigned q_log_queue_take_dropped(void); /* lines dropped since the last call, once there is room */
