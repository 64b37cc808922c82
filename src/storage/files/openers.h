#pragma once
#include <glib.h>

/* Which processes have an image file or a block device open. */

typedef enum : unsigned char {
    OPENERS_WRITERS,
    OPENERS_ALL,
} Openers;

/**
 * image_find_opener:
 *
 * Asks QEMU's locks, the kernel and the descriptors of all processes but the caller. QEMU's locks
 * also show the processes of other hosts, if the file system passes locks on.
 *
 * Returns: (transfer full) (nullable): "qemu-nbd (process 12)", "the loop device /dev/loop0", …
 */
char *image_find_opener(const char *path, Openers openers);

/** image_is_open_for_writing: a regular file on a local file system, also by a loop device. */
bool image_is_open_for_writing(const char *path);

/** image_find_loop_device: (transfer full) (nullable): "/dev/loop0", if it is backed by @path */
char *image_find_loop_device(const char *path, Openers openers);

/** image_is_mounted: a file system on the block device @path, or on a part of it. The host may hold
 *  a device without using it, as when it has activated the guest's own LVM. */
bool image_is_mounted(const char *path);
