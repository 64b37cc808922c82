#pragma once

/**
 * zfs_cache_enable:
 *
 * While the cache is on, this process reads the properties and snapshots of a ZFS volume with one
 * command, and again only after it has changed something itself. Turn it on only while holding a
 * lock that keeps other processes from changing the volumes.
 */
void zfs_cache_enable(bool enabled);

/** zfs_cache_flush: to see what another program has done since. */
void zfs_cache_flush(void);
