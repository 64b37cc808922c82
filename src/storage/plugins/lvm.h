#pragma once
#include "storage/config/set.h"

/* What lvm_space.c uses of the plugin for thick LVM. */

/** lvm_check_new: whether a volume named @wanted (nullable) in @format could be created now. */
[[nodiscard]] bool lvm_check_new(const QSection *section, uint32_t vmid, const char *wanted,
                                 const char *format, GError **error);

/** lvm_reserve_on: (transfer full): as the plugin's reserve().
 *  @extents: (nullable): the only ones to use, in words such as "/dev/sdb:10-19" */
char *lvm_reserve_on(const QSection *section, uint32_t vmid, const char *wanted,
                     uint64_t size_bytes, const char *const *extents, GError **error);
