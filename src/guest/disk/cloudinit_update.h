#pragma once
#include "guest/config/call.h"

/** guest_cloudinit_update: now, with a new medium in the drive of a running guest. */
bool guest_cloudinit_update(const GuestCall *call, GError **error);
