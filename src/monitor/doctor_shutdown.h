#pragma once
#include "monitor/findings.h"

/** doctor_check_shutdown: an unfinished cluster shutdown, and VMs that did not start after one. */
void doctor_check_shutdown(Doctor *doctor);
