#pragma once
#include <stdbool.h>
#include <glib.h>

/* QEMU and its tools lock an image on local storage. No VM can start on it meanwhile. */

/** image_is_locked: whether a process writes to the image at @path, or excludes writers */
bool image_is_locked(const char *path);

/** image_lock_holder: (transfer full): "qemu-nbd (process 12)"; "another process" if unknown */
char *image_lock_holder(const char *path);

/**
 * image_lock_end_tools: terminates each tool of QEMU that has locked the image, and waits briefly
 * for its exit. A VM that has the image is left alone.
 *
 * Returns: (transfer full) (element-type utf8): the tools, as image_lock_holder() names them
 */
GPtrArray *image_lock_end_tools(const char *path);
