#pragma once
#include "sys/process.h"

/*
 * Everything that writes in bulk (replicas, backups, disk copies, uploads) stops before the file
 * system is full: VMs, and perhaps the node itself, need the rest. The caller removes what it has
 * written. A ZFS volume is limited by its pool. Other devices and QEMU's network addresses are not.
 */

/** q_space_reserve_bytes: 5 % of a file system, at most 2 GiB */
uint64_t q_space_reserve_bytes(uint64_t total_bytes);

/**
 * q_space_check:
 * @path: a file or directory, which need not exist yet
 * @bytes: what is to be written next
 * @rest_bytes: the most that may follow; 0: unknown
 * @error: Q_ERROR_FULL, with the amount that is missing
 */
[[nodiscard]] bool q_space_check(const char *path, uint64_t bytes, uint64_t rest_bytes,
                                 GError **error);

/** q_space_check_is_slow: whether q_space_check() runs commands for @path */
[[nodiscard]] bool q_space_check_is_slow(const char *path);

/** q_space_check_fd: likewise; only a regular file is limited */
[[nodiscard]] bool q_space_check_fd(int fd, uint64_t bytes, uint64_t rest_bytes, GError **error);

/** q_space_check_counted: likewise, for a file system that only the caller can query */
[[nodiscard]] bool q_space_check_counted(const char *name, uint64_t total_bytes,
                                         uint64_t free_bytes, uint64_t bytes, uint64_t rest_bytes,
                                         GError **error);

/** q_space_is_due: for a loop of small writes, since each check may be a request to a file server.
 *  @unchecked_bytes: (inout): 0 at first. Returns: check before writing @bytes */
bool q_space_is_due(uint64_t *unchecked_bytes, uint64_t bytes);

/** q_space_run: as q_run_ok(), for a program that writes to @path. It is killed at the reserve.
 *  @size_bytes: the most that @path can grow to; 0: unknown */
bool q_space_run(const char *const *argv, const QRunOptions *options, const char *path,
                 uint64_t size_bytes, GError **error);

/* The two halves of q_space_run(), for a caller that starts the program in another way. */
typedef struct {
    QRunOptions options; /* the caller's */
    const char *path;
    uint64_t size_bytes;
    int64_t ticked_ms;
    GError *error;
} QSpaceWatch;

/** q_space_watch_begin: @options: (inout). After a success, call q_space_watch_end(). */
bool q_space_watch_begin(QSpaceWatch *watch, QRunOptions *options, const char *path,
                         uint64_t size_bytes, GError **error);
bool q_space_watch_end(QSpaceWatch *watch, GError **error);
