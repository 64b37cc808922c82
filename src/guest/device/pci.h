#pragma once
#include "guest/core/mapping.h"

/*
 * PCI passthrough on this node. A start reserves IOMMU groups, binds their devices to vfio-pci and
 * then confirms or releases them. VMID.pci in the run directory records this, so that an
 * interrupted start is rolled back too. A reservation holds while its start or its VM runs.
 *
 * @root is the prefix of /sys, /dev and the run directory: "" except in tests.
 * @mapped is the result of guest_mappings_find().
 */

/** guest_pci_check: whether device @key can be passed through here, if it is free. Of a mapping
 *  with several devices, one must pass. @mapped: (nullable)
 *  Errors: Q_ERROR_NOT_FOUND, Q_ERROR_UNSUPPORTED */
[[nodiscard]] bool guest_pci_check(const char *root, const char *key, const QPropertyString *pci,
                                   const GuestMapped *mapped, GError **error);

/** guest_pci_check_free: as guest_pci_check(), and Q_ERROR_BUSY if VMs have reserved all. */
[[nodiscard]] bool guest_pci_check_free(const char *root, const char *key,
                                        const QPropertyString *pci, const GuestMapped *mapped,
                                        GError **error);

/** guest_pci_reserve: chooses a free device for each hostpciN of @section. */
bool guest_pci_reserve(const char *root, uint32_t vmid, const GuestSection *section,
                       GHashTable *mapped, GError **error);

/** guest_pci_apply: sets the places in @mapped to the devices that are reserved for the VM. */
void guest_pci_apply(const char *root, uint32_t vmid, GHashTable *mapped);

/** guest_pci_bind: binds the reserved devices, and the rest of their IOMMU groups, to vfio-pci. */
bool guest_pci_bind(const char *root, uint32_t vmid, GError **error);

/** guest_pci_confirm: the VM has started, so its devices stay with vfio-pci after it has stopped.
 */
void guest_pci_confirm(const char *root, uint32_t vmid);

/** guest_pci_release: for a VM that does not run. Ends its reservation and, unless that was
 *  confirmed, returns the devices to their drivers. */
bool guest_pci_release(const char *root, uint32_t vmid, GError **error);
