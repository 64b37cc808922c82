#pragma once
#include "guest/core/mapping.h"

/* PCI devices in sysfs. An address is complete: "0000:01:00.0". @root: as in guest/device/pci.h */

#define PCI_VFIO_DRIVER "vfio-pci"

/** pci_device_addresses: (transfer full): the functions that @list names: "01:00;02:00.1" */
char **pci_device_addresses(const char *root, const char *list);

/** pci_device_check: the device exists and has an IOMMU group. @mapped: (nullable): what it must be
 */
[[nodiscard]] bool pci_device_check(const char *root, const char *address,
                                    const GuestMapped *mapped, GError **error);

int pci_device_group(const char *root, const char *address);      /* -1: none */
char *pci_device_driver(const char *root, const char *address);   /* (transfer full); "": none */
char *pci_device_override(const char *root, const char *address); /* (transfer full); "": none */

/** pci_device_group_blockers: (transfer full) (element-type utf8): the devices of @group whose
 *  drivers keep VFIO from using it */
GPtrArray *pci_device_group_blockers(const char *root, int group);

/** pci_device_group_is_open: whether a process, such as QEMU, uses @group. */
bool pci_device_group_is_open(const char *root, int group);

/** pci_device_host_use: (transfer full) (nullable): a disk or an active network interface that the
 *  host has on the device: "disk sda" */
char *pci_device_host_use(const char *root, const char *address);

/** pci_device_load_vfio: loads the module unless the driver is there. */
bool pci_device_load_vfio(const char *root, GError **error);

/** pci_device_rebind: sets the device's driver_override to @override and binds it to @driver. Both
 *  may be "". */
bool pci_device_rebind(const char *root, const char *address, const char *driver,
                       const char *override, GError **error);
