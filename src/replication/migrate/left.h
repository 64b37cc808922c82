#pragma once
#include "replication/state/left_note.h"
#include "replication/source/run.h"

/*
 * Disks that a guest leaves behind when it moves. They are superfluous only when this very
 * migration was committed (otherwise the guest may have gone on from something older) and the node
 * that has the guest has said that it has them all, as the guest's own: what it takes for a copy it
 * may remove. From before the first byte is copied there is a note of them; when the task that
 * moves the guest dies, the scheduler finds the note and begins a successor.
 */

/** left_confirm: asks @node, which has the guest, whether it has all of its disks, and makes them
 * its own there. @job: under which they were copied */
bool left_confirm(const ReplicationRun *run, const char *job, const char *node, GError **error);

/** left_settle: removes what is noted and superfluous, and then the note. What is not proven to be
 *  superfluous stays for good. The caller has the lock.
 *  @run: cfs, open, data, say */
bool left_settle(const ReplicationRun *run, uint32_t vmid, GError **error);
