#pragma once
#include "cfs/client.h"
#include "guest/core/config.h"

/** guest_devices_mapped: (transfer full): key -> GuestMapped: what the mappings that @section names
 *  are on @node. Errors: Q_ERROR_NOT_FOUND, Q_ERROR_INVALID, of the first that is nothing there */
GHashTable *guest_devices_mapped(CfsClient *cfs, const GuestSection *section, const char *node,
                                 GError **error);

/** guest_devices_ready: the host's devices and folders that @section wants are there, and free for
 *  a guest; PCI devices are taken from their drivers. @only: (nullable): that key alone
 *  Errors: Q_ERROR_NOT_FOUND, Q_ERROR_UNSUPPORTED: why not */
bool guest_devices_ready(CfsClient *cfs, const GuestSection *section, const char *only,
                         GError **error);

/** guest_devices_pci: (transfer full): what "all functions" of a PCI device are here, for each that
 *  @section or @mapped names without one: "01:00" -> "0000:01:00.0;0000:01:00.1" */
GHashTable *guest_devices_pci(const GuestSection *section, GHashTable *mapped);
