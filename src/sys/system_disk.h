#pragma once
#include "base/error.h"

/*
 * The disk that holds the daemons' records and logs may be full or may hang. quorate-cfsd watches
 * it (cfs/host/disk_watch.h), and these functions let the other processes get by.
 */

typedef enum { Q_DISK_WORKS, Q_DISK_HANGS, Q_DISK_FAILS } QDiskState; /* a full disk works */

void q_system_disk_set_state(QDiskState state); /* when it changes */

/** q_system_disk_check: for a log. Fails with Q_ERROR_IO if @path is one of our records or logs and
 *  the disk fails or hangs. A write would block in the kernel, where no signal interrupts it. */
[[nodiscard]] bool q_system_disk_check(const char *path, GError **error);

/** q_system_disk_wait: likewise, for a record. A disk that hangs may only be overloaded, so this
 *  waits for it until 15 s after the hang was noticed. */
bool q_system_disk_wait(const char *path, GError **error);

/** q_system_disk_record_path: (transfer full): @path, or a place in memory if q_system_disk_wait()
 *  would fail at once or the record is there already. Only for a record in Q_STATE_DIR that a VM
 *  needs in order to leave the node, and whose loss in a reboot is safe. */
char *q_system_disk_record_path(const char *path);

/*
 * Space for the records in Q_STATE_DIR is held by a file. The records are replaced by a rename, so
 * they cannot hold any themselves.
 */

/** q_system_disk_reserve: grows that file to its full size, if the file system has ample room. */
void q_system_disk_reserve(void);

/** q_system_disk_release: after ENOSPC, frees enough of the reserve to write @bytes to @path.
 *  Returns: false: @path is not a record, or the reserve is used up */
bool q_system_disk_release(const char *path, size_t bytes);
