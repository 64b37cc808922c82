#pragma once
#include "replication/source/run.h"

/*
 * A synchronous job on the source: one process for each attempt. It brings the replica up to date
 * by ordinary runs, attaches the mirrors during a last copy, and stays until the VM leaves sync.
 * sync_schedule.h starts the next one.
 */

/** sync_session_run: @run->job: (nullable): without an active job it only removes the mirrors that
 *  a killed session has left. */
bool sync_session_run(const ReplicationRun *run, uint32_t vmid, GError **error);
