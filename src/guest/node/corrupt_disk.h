#pragma once
#include "guest/config/call.h"

/** guest_find_corrupt_disk: (transfer full) (nullable): a volume that the VM's running QEMU has
 *  marked as corrupt. It fails each request to that disk from then on, so a retry cannot succeed.
 */
char *guest_find_corrupt_disk(const GuestCall *call);
