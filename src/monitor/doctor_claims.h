#pragma once
#include "monitor/findings.h"

/** doctor_check_claims: running VMs that write to one volume, since an older release (D5). */
void doctor_check_claims(Doctor *doctor);
