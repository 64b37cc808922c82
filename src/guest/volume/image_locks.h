#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <glib.h>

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
bool image_locks_may_include(const char *all_locks, const char *path);

/** image_exclude_writers: Returns: a descriptor that holds the lock; -1 if there can be none */
int image_exclude_writers(const char *path);

/** image_lock_holder: (transfer full): "qemu-nbd (process 12)"; "another process" if unknown */
char *image_lock_holder(const char *path);

/** image_lock_tool: (transfer full) (nullable): the same, if a tool has locked the image */
char *image_lock_tool(const char *path, ImageLockers lockers);

/** image_lock_other_vm: (transfer full) (nullable): "VM 101", if a VM other than @vmid has locked
 * it */
char *image_lock_other_vm(const char *path, ImageLockers lockers, uint32_t vmid);

/** image_lock_end_tools: terminates those that have locked the image, also after a few restarts.
 *  Returns: (transfer full) (element-type utf8): those that have exited, as image_lock_holder()
 * names them */
GPtrArray *image_lock_end_tools(const char *path);
