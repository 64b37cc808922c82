#pragma once
#include "storage/core/media.h"
#include "storage/plugins/plugin.h"

/* The identity of a ZFS pool or volume group, for a @plugin that has activate_pool(). @entry is the
 * storage's, as in core/media.h. */

/** storage_pool_activate: fails if the pool cannot be activated, or is another one.
 *  @entry: (nullable): accept any pool. @verdict: (out): unchanged if it cannot be activated */
[[nodiscard]] bool storage_pool_activate(const StoragePlugin *plugin, const QSection *section,
                                         JsonObject *entry, const char *node,
                                         MediumVerdict *verdict, GError **error);

/** storage_pool_row: (transfer full) (nullable): the row that records the present pool */
JsonObject *storage_pool_row(const StoragePlugin *plugin, const QSection *section, GError **error);
