#pragma once
#include <sys/types.h>
#include "base/error.h"
#include "storage/files/trust.h"

/*
 * Opens the files of a storage. On an untrusted one (core/trust.h), a user other than root decides
 * what each name is, and can change that at any moment. So the kernel resolves the name beneath the
 * storage's directory, and all later work uses the descriptor.
 *
 * @root is the result of storage_untrusted_root(). With NULL these are the plain system calls.
 */

/**
 * storage_open_beneath:
 * @path: absolute, and beginning with @root
 * @flags: as for open(); O_CLOEXEC is added. O_CREAT needs O_EXCL.
 *
 * Follows only relative links that stay beneath @root, on its file system. Opens only regular files
 * and directories: a device node would be a disk of the host. The links that root has approved are
 * followed too (approvals.h).
 *
 * Returns: a descriptor, or -1 with errno: EXDEV if @path leads outside, ELOOP if @root has a link
 *   that root has not made, ENODEV for a special file
 */
int storage_open_beneath(const char *root, const char *path, int flags, mode_t mode);

/** storage_open_strictly: the same without approvals */
int storage_open_strictly(const char *root, const char *path, int flags, mode_t mode);

/** storage_open_error: as q_set_error_errno() for "'@name'", and explains those three errors, which
 *  are Q_ERROR_INVALID */
bool storage_open_error(GError **error, int errnum, const char *name);

/** storage_make_directories: creates @path with its parents; @path may be @root.
 *  Returns: 0 or an errno */
int storage_make_directories(const char *root, const char *path);

/* A name that keeps its meaning whatever happens on the storage, also for child processes. It is a
 * path through /proc, valid until storage_pin_clear(). */
typedef struct {
    char *path;
    int fd; /* -1: @path is the name as it was given */
} StoragePin;
void storage_pin_clear(StoragePin *pin); /* a zeroed one is fine */
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StoragePin, storage_pin_clear)

/** storage_pin: for the file or directory @path. Returns: 0 or an errno */
int storage_pin(const char *root, const char *path, StoragePin *pin);

/** storage_pin_entry: for a call that does not follow the last part of @path: unlink(), rename(),
 *  mkdir(). That part need not exist. Returns: 0 or an errno */
int storage_pin_entry(const char *root, const char *path, StoragePin *pin);
