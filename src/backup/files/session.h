#pragma once

#define FILE_SESSION_COMMAND "file-restore-session"

/* Descriptors that the command inherits: the non-blocking socket for its clients, and the lock of
 * its slot. */
constexpr int FILE_SESSION_LISTENER_FD = 3;
constexpr int FILE_SESSION_SLOT_FD = 4;

/** file_session_main: `quorate file-restore-session SLOT VOLUME`. It reads the backup as root, and
 *  exports its disks to a confined child, which runs server.h. Returns: the exit status */
int file_session_main(const char *number, const char *volid);
