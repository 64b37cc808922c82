#pragma once
#include "guest/config/call.h"

/** guest_start_by_task: for a daemon, which cannot start a VM itself. A failure is logged. */
void guest_start_by_task(const GuestCall *call);
