#pragma once

/** storage_has_lab_clients: quorate-lab has chosen libnfs and QEMU's iSCSI initiator for this host,
 *  because the hosts of a lab cannot use the clients of the kernel that they share. */
[[nodiscard]] bool storage_has_lab_clients(void);
