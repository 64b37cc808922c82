#pragma once
#include "guest/config/call.h"
#include "guest/core/confine_rule.h"

/** guest_will_be_confined: whether the next QEMU of a VM with @section is meant to be */
[[nodiscard]] bool guest_will_be_confined(CfsClient *cfs, uint32_t vmid,
                                          const GuestSection *section);

/**
 * guest_confine_old_exemption: for a configuration that is not converted yet
 * @reads_disks: also checks the files that its images name, which needs the VM's node
 *
 * Returns: (transfer full) (nullable): why the VM gets `confine: 0`
 */
char *guest_confine_old_exemption(CfsClient *cfs, uint32_t vmid, const GuestSection *section,
                                  bool reads_disks);
