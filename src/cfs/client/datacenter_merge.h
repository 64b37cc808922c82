#pragma once
#include <glib.h>

/* Changes of single keys of datacenter.cfg's property strings. */

/** datacenter_is_key: whether @name is "OPTION.KEY", a key of a property string */
bool datacenter_is_key(const char *name);

/**
 * datacenter_merge:
 * @text: (nullable): the file before the change
 * @options: name to text, the options that a request sets
 * @delete: (nullable): the options, or single keys as "OPTION.KEY", that it deletes
 * @may_keep: the deletion of an option keeps those keys too
 * @kept: (nullable): gets "OPTION.KEY" for each key that is kept
 *
 * A request that sets an option keeps the keys that Proxmox VE does not have, unless it names them.
 *
 * Returns: (transfer full): name to text, the options to write; NULL as a text removes the option
 */
GHashTable *datacenter_merge(const char *text, GHashTable *options, char **delete, bool may_keep,
                             GPtrArray *kept);
