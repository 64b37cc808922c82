#pragma once
#include <stdbool.h>

/*
 * Work that undoes what it has begun when it is stopped.
 *
 * From q_stop_hold() until as many q_stop_release(), SIGTERM and SIGINT do not end this process,
 * but one step of its work: the child that q_run() waits for (Q_ERROR_BUSY "interrupted by
 * signal"), or what asks by q_stop_take(). For tasks and commands: one thread.
 */
void q_stop_hold(void);
void q_stop_release(void);
bool q_stop_is_held(void);
bool q_stop_take(void); /* there was a signal since: true once */

/** q_stop_count: rises with each deferred signal. Any thread may read it. */
int q_stop_count(void);
