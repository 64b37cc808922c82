#pragma once
#include "guest/config/call.h"
#include "guest/core/confine_rule.h"

/** guest_confine_by_default: the option `confine` of datacenter.cfg */
bool guest_confine_by_default(CfsClient *cfs);

/** guest_will_be_confined: whether the next QEMU of a VM with @section is meant to be */
bool guest_will_be_confined(CfsClient *cfs, const GuestSection *section);
