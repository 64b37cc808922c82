#pragma once
#include "replication/core/replica.h"
#include "replication/replica/undo_file.h"

/*
 * Y6: a resynchronization writes the replica in place, and keeps its previous state on the same
 * storage: as a snapshot, or else in a log beside the image (".NAME.undo"), which gets each
 * block before it is overwritten. On thick LVM that file is a logical volume, which grows as
 * needed. The replica's record lists these volumes in `undo`.
 */

bool undo_uses_snapshot(StorageSet *set, const char *volid);
char *undo_path(StorageSet *set, const char *volid, GError **error); /* (transfer full) */

/** undo_apply: @volid reads as before the resynchronization. Interrupted, it is called again.
 *  @restored: (out): false if the image or its previous state has been deleted */
bool undo_apply(const Replica *replica, StorageSet *set, const char *volid, bool *restored,
                GError **error);

/** undo_discard: once no record needs it. A failure only costs space until the next time. */
void undo_discard(StorageSet *set, const char *job, const char *volid);
