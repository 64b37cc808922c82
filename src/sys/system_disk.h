#pragma once
#include "base/error.h"

/*
 * The disk that holds the daemons' records and logs may be full or may hang. quorate-cfsd watches
 * it (cfs/disk_watch.h), and these functions let the other processes get by.
 */

/** q_system_disk_check: fails with Q_ERROR_IO if @path is one of our records or logs and the disk
 *  is known to hang. A write would block in the kernel, where no signal interrupts it. */
bool q_system_disk_check(const char *path, GError **error);
void q_system_disk_set_hung(bool hung);

/*
 * Space for the records in Q_STATE_DIR is held by a file. The records are replaced by a rename, so
 * they cannot hold any themselves.
 */

/** q_system_disk_reserve: grows that file to its full size, if the file system has ample room. */
void q_system_disk_reserve(void);

/** q_system_disk_release: after ENOSPC, frees enough of the reserve to write @bytes to @path.
 *  Returns: false: @path is not a record, or the reserve is used up */
bool q_system_disk_release(const char *path, size_t bytes);
