#pragma once
#include "guest/operation/operation.h"

/** replication_call: for background work on a VM. Its messages go to the system log. */
GuestCall replication_call(CfsClient *cfs, uint32_t vmid);
