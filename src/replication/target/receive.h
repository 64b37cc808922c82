#pragma once
#include <gio/gio.h>

/**
 * replication_receive_main:
 * @job: "100-0", as the stream names it
 * @source: the member whose certificate the stream came with
 *
 * The target's side of a run, on @connection, as a process of its own: when it is
 * killed, or the stream ends, the last complete copy is there as before.
 *
 * Returns: the exit status
 */
int replication_receive_main(const char *job, const char *source, GIOStream *connection);
