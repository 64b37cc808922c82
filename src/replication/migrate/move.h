#pragma once
#include "guest/migrate/migrate.h"
#include "replication/source/run.h"

/*
 * Disks of a guest that moves to another node, where they are on no storage that both reach: the
 * same copies as replication makes, of a job that copies there anyway or of one for this alone.
 * A running VM's disks are then kept equal by a mirror (move_mirror.h), or by the session of a
 * synchronous job to the target.
 */
typedef struct ReplicationMove ReplicationMove;

/** replication_move_new: @run: cfs, open, data, say, pace and cancel; nothing else is used.
 *  @targetstorage: (nullable): as `qm migrate` takes it
 *  @may_stay_in_sync: a synchronous job to the target may continue until the switchover
 *  Returns: NULL without an error: the target reaches all disks, nothing has to be copied */
ReplicationMove *replication_move_new(const ReplicationRun *run, uint32_t vmid, const char *target,
                                      const char *targetstorage, int64_t kib_s,
                                      bool may_stay_in_sync, GError **error);

/** replication_move_obstacle: (transfer full): why replication_move_new() would refuse, or NULL */
char *replication_move_obstacle(CfsClient *cfs, uint32_t vmid, const char *target,
                                const char *targetstorage);

/** replication_move_names: (nullable): a GuestMigrate's volumes */
const char *replication_move_names(const ReplicationMove *move);

/** replication_move_copy: a GuestMigrate's copy_disks, @move as its data. */
bool replication_move_copy(GuestCopyPhase phase, gpointer move, GError **error);

/** replication_move_limit_pause: a GuestMigrate's limit_pause, likewise. */
void replication_move_limit_pause(const GuestDowntime *pause, gpointer move);

/** replication_move_end: @moved: the guest is there: disks here go, or are its copy from now on;
 *  else the target's go. @unknown: it may be either: all stay */
void replication_move_end(ReplicationMove *move, bool moved, bool unknown);
