#pragma once
#include "guest/config/call.h"

/*
 * QEMU and the programs that are built on it lock an image on local storage. No VM can start on it
 * meanwhile. A "tool" is any such process that does not belong to one of our VMs.
 */

typedef enum {
    IMAGE_WRITER,
    IMAGE_ANY_LOCKER, /* also a reader that excludes writers */
} ImageLockers;

bool image_is_locked(const char *path, ImageLockers lockers);

/* A quick test of many images that opens none of them. An open zvol could not be replaced. */
char *image_locks_read_all(void); /* (transfer full) */
[[nodiscard]] bool image_locks_may_include(const char *all_locks, const char *path);

/** image_exclude_writers: Returns: a descriptor that holds the lock; -1 if there can be none */
int image_exclude_writers(const char *path);

/** image_lock_holder: (transfer full): "qemu-nbd (process 12)"; "another process" if unknown */
char *image_lock_holder(const char *path);

/** image_writing_process: (transfer full) (nullable): the same, if a process has the image open for
 *  writing, with or without a lock */
char *image_writing_process(const char *path, bool includes_vms);

/** image_lock_tool: (transfer full) (nullable): the same, if a tool has locked the image */
char *image_lock_tool(const char *path, ImageLockers lockers);

/** image_lock_other_vm: (transfer full) (nullable): "VM 101", if a VM other than @vmid has locked
 * it */
char *image_lock_other_vm(const char *path, ImageLockers lockers, uint32_t vmid);

/** image_lock_end_tools: for a failover, terminates those that have locked a disk of the VM, also
 *  after a few restarts. Logs each one. Returns: whether any has exited */
bool image_lock_end_tools(const GuestCall *call, const char *path);

/** image_lock_is_contested: that has ended a tool in the last minutes, and the VM has not started
 *  since. A new lock is then probably that tool's, after its restart. */
bool image_lock_is_contested(uint32_t vmid);
void image_lock_end_contest(uint32_t vmid);
