#pragma once
#include <glib.h>

/* Finds the options in a file of /etc/pve that need a cluster version. The API refuses them as
 * parameters, but an editor or a revert writes whole files. */

typedef struct {
    int since;  /* the cluster version that it needs */
    char *what; /* for a message: "'reboot_wait' in datacenter.cfg" */
} NewOption;

extern const char *const new_options_files[]; /* those that can have any; ends with NULL */

/** new_options_find: @text: (nullable): the content of @path.
 *  Returns: (transfer full) (element-type NewOption) */
GPtrArray *new_options_find(const char *path, const char *text);
