#pragma once
#include "guest/config/call.h"
#include "guest/qemu/filter.h"
#include "guest/qemu/mirror.h"

/* Removes mirror jobs and filters from the block graph of a running VM, within an operation. */

/**
 * mirror_end:
 * @pivot: the drive continues on the target of a job that is ready
 * @failure: (out) (optional) (transfer full): why a target is not complete
 *
 * Ends the jobs that match @pattern, if there are any. Their targets stay open. Pauses the VM if a
 * job is not ready or has failed. Call it without a connection to the monitor. Returns: false if
 * one may still run
 */
bool mirror_end(uint32_t vmid, const char *pattern, bool pivot, char **failure, GError **error);

/** mirror_abort: ends the jobs whose IDs begin with @prefix in any state, and closes the NBD nodes
 *  whose names do. Pauses the VM for that, if there is a job. */
bool mirror_abort(uint32_t vmid, const char *prefix, GError **error);

/** live_release_all: live_release() for all disks of the running VM, with its own connection. */
bool live_release_all(const GuestCall *call, LiveOwner owner, GError **error);
