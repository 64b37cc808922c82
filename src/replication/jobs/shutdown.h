#pragma once
#include "replication/core/job.h"

/* The shutdown of a host loses no write of its replicated VMs (G7 in
 * docs/internals/data-generations.md). The first two functions report on standard output, and
 * return also without quorum or quorate-cfsd. */

/** replication_shutdown_mark: before the VMs stop: sets the shutdown flag of their data histories.
 *  The LRM has done that already, if it runs, and clears the flag if the host stays up. */
void replication_shutdown_mark(void);

/** replication_shutdown_flush: after they have stopped: runs their jobs, and waits until the
 * targets have published the result, or until no run makes progress. */
void replication_shutdown_flush(void);
