#pragma once
#include "guest/migrate/migrate.h"
#include "replication/source/run.h"

/*
 * The disks of a VM during its live migration, once the target has a generation of them. Each write
 * of the guest waits until the target has it on disk, so a fast writer is slowed, and the
 * switchover has only the writes in flight to wait for.
 *
 * QEMU's mirrors, the relay and the target's side are those of a synchronous session
 * (sync/sync_relay.h). Unlike a session, this promises nothing to the cluster: after any failure,
 * the death of this process included, the writes complete at once, and the migration fails.
 */
typedef struct MoveMirror MoveMirror;

/** move_mirror_new: @run has the mode of a migration. */
MoveMirror *move_mirror_new(const ReplicationRun *run);

/** move_mirror_start: pauses the VM briefly to attach the mirrors, and returns when the target has
 *  caught up. Call move_mirror_detach() after a failure too. */
bool move_mirror_start(MoveMirror *mirror, GError **error);

[[nodiscard]] bool move_mirror_check(MoveMirror *mirror,
                                     GError **error); /* the target still gets each write */

/** move_mirror_limit_pause: from another thread, also during the other calls. */
void move_mirror_limit_pause(MoveMirror *mirror, const GuestDowntime *pause);

/** move_mirror_hand_over: the VM is paused. Afterwards the target's disks are complete. */
bool move_mirror_hand_over(MoveMirror *mirror, GError **error);

void move_mirror_release(MoveMirror *mirror); /* writes no longer wait for the target */

/** move_mirror_detach: within the migration's operation. Leaves nothing in QEMU but dirty bitmaps,
 *  and stores the target's generation in the job's state. */
void move_mirror_detach(MoveMirror *mirror);

void move_mirror_free(MoveMirror *mirror); /* NULL is fine */
