#pragma once
#include "base/json.h"

/* Pinning keeps the name that a NIC has, so the network configuration stays as it is. NICs are rows
 * of `ip -json address`. Source: systemd.link(5) */

/** setup_nic_mac: the address of the hardware, which a bond or bridge does not change */
const char *setup_nic_mac(JsonObject *nic);

/** setup_nic_has_kernel_name: such as eth0. The kernel hands these out before udev runs, so a pin
 *  could not take one from another NIC. */
bool setup_nic_has_kernel_name(JsonObject *nic);

/** setup_nic_link_file: (transfer full): the .link file that pins @nic. It keeps the alternative
 *  names that the network configuration @interfaces uses. */
char *setup_nic_link_file(JsonObject *nic, const char *interfaces);

/** setup_nic_reserve_file: (transfer full) (nullable): a .link file that names a new card by its
 * MAC address if its slot would give it the pinned @name. NULL if udev never chooses @name. */
char *setup_nic_reserve_file(const char *name);
