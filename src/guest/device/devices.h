#pragma once
#include "cfs/client/client.h"
#include "guest/core/config.h"

/** guest_devices_mapped: (transfer full): key -> GuestMapped: what the mappings that @section names
 *  are on @node. Errors: Q_ERROR_NOT_FOUND, Q_ERROR_INVALID, of the first that is nothing there */
GHashTable *guest_devices_mapped(CfsClient *cfs, const GuestSection *section, const char *node,
                                 GError **error);

/** guest_devices_ready: this node has the devices and directories that @section names.
 *  @only: (nullable): that key alone. Errors: Q_ERROR_NOT_FOUND, Q_ERROR_UNSUPPORTED */
bool guest_devices_ready(CfsClient *cfs, const GuestSection *section, const char *only,
                         GError **error);

/** guest_devices_free: as guest_devices_ready(), and Q_ERROR_BUSY if VMs use the PCI devices. */
bool guest_devices_free(CfsClient *cfs, const GuestSection *section, GError **error);

/** guest_devices_check_mappings: as guest_devices_ready(), for every device that a mapping has on
 *  this node. */
[[nodiscard]] bool guest_devices_check_mappings(CfsClient *cfs, const GuestSection *section,
                                                GError **error);

/**
 * guest_huge_pages_ready:
 *
 * Sees to it that QEMU can have @mib more in the huge pages that @section wants, if it wants any.
 * Those of 2 MiB the kernel makes on demand and takes back by itself, unless `keephugepages` is
 * set; those of 1 GiB it cannot, so they stay.
 *
 * Errors: Q_ERROR_UNSUPPORTED: the kernel has none, or not so many
 */
bool guest_huge_pages_ready(const GuestSection *section, int64_t mib, GError **error);

/** guest_devices_pci: (transfer full): what "all functions" of a PCI device are here, for each that
 *  @section or @mapped names without one: "01:00" -> "0000:01:00.0;0000:01:00.1" */
GHashTable *guest_devices_pci(const GuestSection *section, GHashTable *mapped);
