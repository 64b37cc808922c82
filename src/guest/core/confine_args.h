#pragma once
#include "base/error.h"

/*
 * What a confined QEMU can do with the option `args`. The result depends only on the text, so it is
 * the same on every node, and is known when the option is set.
 * Source: QEMU's documentation, "Invocation".
 */

/* How root opens a path for QEMU. */
typedef enum {
    CONFINE_PATH_NONE,   /* it does not */
    CONFINE_PATH_READ,   /* a file that QEMU loads */
    CONFINE_PATH_LOG,    /* a file that QEMU creates and appends to */
    CONFINE_PATH_DEVICE, /* a character device */
    CONFINE_PATH_SOCKET,
    CONFINE_PATH_IMAGE,
    CONFINE_PATH_VFIO, /* a device's directory in sysfs */
} ConfinePath;

/** confine_args_expand: (transfer full): @words, with -chardev and -drive in place of their short
 *  forms that name a path, such as "-serial file:PATH" */
GPtrArray *confine_args_expand(const GPtrArray *words);

/** confine_args_path: for the part @index of the value @parts of @option (option_parts.h).
 *  @path: (out): the part's value, borrowed */
ConfinePath confine_args_path(const char *option, const GPtrArray *parts, guint index,
                              const char **path);

typedef struct {
    char *path;
    bool is_read_only;
} ConfineImage;

/** confine_args_qcow2_images: (transfer full) (element-type ConfineImage): the qcow2 files in @args
 *  (nullable) whose headers root follows */
GArray *confine_args_qcow2_images(const char *args);

/** confine_args_add_paths: adds to @found a copy of each absolute path in @words that root opens
 *  @only: their use, or CONFINE_PATH_NONE for all */
void confine_args_add_paths(const GPtrArray *words, ConfinePath only, GPtrArray *found);

/** confine_args_cause: (nullable): why a confined QEMU cannot use @option with @value, expanded */
const char *confine_args_cause(const char *option, const char *value);

/** confine_args_need_root: (transfer full) (nullable): the first option in @args (nullable) that a
 *  confined QEMU cannot use, and why. It quotes no value, which may be a secret. */
char *confine_args_need_root(const char *args);
