#pragma once
#include "monitor/findings.h"

/** doctor_check_waits: HA VMs that should run and do not, with the remedies of
 * ha/core/insight/waits.h */
void doctor_check_waits(Doctor *doctor);
