#pragma once
#include "replication/source/run.h"
#include "replication/wire/stream.h"

/*
 * The disks of a guest that moves, after the target has a whole copy: what the guest writes goes
 * there again and again, over one connection, and the little that is left when it stands still. The
 * guest waits for no network: changes are read from its disks beside it.
 */
typedef struct ReplicationFollow ReplicationFollow;

/** replication_follow_new: @run has the mode of a migration. */
ReplicationFollow *replication_follow_new(const ReplicationRun *run, GError **error);

/** replication_follow_pass: what was written since the last one. */
bool replication_follow_pass(ReplicationFollow *follow, GError **error);

/** replication_follow_rest: the guest stands still: the target's copy is complete after it. */
bool replication_follow_rest(ReplicationFollow *follow, GError **error);

/** replication_follow_free: NULL is fine. What was completed is in the job's state from now on. */
void replication_follow_free(ReplicationFollow *follow);
