#pragma once
#include "base/error.h"

/* ha/fence.cfg as devices that can be changed one at a time. ha/core/fencing/fence.h decides which
 * of them are used. */
typedef struct {
    char *name; /* "NAME:SUB"; ":1" is left out */
    char *agent;
    GPtrArray *options;     /* utf8: "KEY=VALUE", or a bare KEY */
    GPtrArray *connections; /* GPtrArray of utf8: "node=NODE", then the options for that node */
} HaFenceEntry;

HaFenceEntry *ha_fence_entry_new(const char *name, const char *agent);
void ha_fence_entry_free(HaFenceEntry *entry);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaFenceEntry, ha_fence_entry_free)

/** ha_fence_entries: (transfer full) (element-type HaFenceEntry): in the order of the file */
GPtrArray *ha_fence_entries(const char *text);

/** ha_fence_connected_nodes: (transfer full): the number of each valid `connect` line -> its node
 */
GHashTable *ha_fence_connected_nodes(const char *text);

/** ha_fence_entry_find: (nullable): "bmc" and "bmc:1" are the same device */
HaFenceEntry *ha_fence_entry_find(GPtrArray *entries, const char *name);

/** ha_fence_entry_connect: connects exactly the nodes of @plugs, "NODE" or "NODE=PLUG". A node that
 *  stays connected keeps its other options. */
void ha_fence_entry_connect(HaFenceEntry *entry, const char *const *plugs);

/** ha_fence_option_get: (nullable): the value of @key in @options; "1" for a bare key */
const char *ha_fence_option_get(const GPtrArray *options, const char *key);

/** ha_fence_option_set: @value NULL removes the option. A changed one keeps its place, because the
 *  record of a device's test depends on the order. */
void ha_fence_option_set(GPtrArray *options, const char *key, const char *value);

/** ha_fence_option_is_secret: whether agents take a password or the like under @key */
bool ha_fence_option_is_secret(const char *key);

/** ha_fence_replace: (transfer full): @text with @entry (nullable: removes) in the place of the
 *  device @name, or else at the end. Other lines stay as they are. */
char *ha_fence_replace(const char *text, const char *name, const HaFenceEntry *entry);
