#pragma once
#include "base/error.h"

/** q_write_all: writes all of @bytes to the blocking @fd. Returns: false with errno set */
bool q_write_all(int fd, const void *bytes, size_t length);

/** q_sync_path: fsync of the file or directory @path. @flags: for open(), beside O_RDONLY */
bool q_sync_path(const char *path, int flags, GError **error) Q_MUST_CHECK;

/** q_raise_file_limit: raises the soft limit of open files, usually 1024, to the hard limit. For
 *  programs that hold descriptors for each VM or client. */
void q_raise_file_limit(void);

/* A Unix socket, close-on-exec. Returns: its descriptor, or -1 with errno set */
int q_unix_connect(const char *path, int type);
int q_unix_listen(const char *path); /* a stream, for one client */
int q_unix_listen_for_packets(const char *path);
