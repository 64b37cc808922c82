#pragma once
#include "replication/run.h"
#include "sys/file.h"

/*
 * Disks that a guest leaves behind when it moves. They are superfluous only when this very
 * migration was committed (otherwise the guest may have gone on from something older) and the node
 * that has the guest has said that it has them all, as the guest's own: what it takes for a copy it
 * may remove. From before the first byte is copied there is a note of them; when the task that
 * moves the guest dies, the scheduler finds the note and begins a successor.
 */

/** left_lock: held by whoever moves the guest, from its note to its end. */
QFileLock *left_lock(uint32_t vmid, int wait_ms, GError **error);

/** left_note: of the guest's migration that is on record now. */
bool left_note(CfsClient *cfs, uint32_t vmid, GPtrArray *volumes, GError **error);
bool left_is_noted(uint32_t vmid);
void left_forget(CfsClient *cfs, uint32_t vmid);

/** left_confirm: asks @node, which has the guest, whether it has all of its disks, and makes them
 * its own there. @job: under which they were copied */
bool left_confirm(const ReplicationRun *run, const char *job, const char *node, GError **error);

/** left_settle: removes what is noted and superfluous, and then the note. What is not proven to be
 *  superfluous stays for good. The caller has the lock.
 *  @run: cfs, open, data, say */
bool left_settle(const ReplicationRun *run, uint32_t vmid, GError **error);

/** left_orphans: (transfer full) (element-type uint32_t): guests with a note and nobody at work on
 *  it, that were not looked at lately */
GArray *left_orphans(void);
