#pragma once
#include "monitor/findings.h"

/** doctor_check_ports: the broken ports of this node's VMs that are not among its published
 *  conditions, because quorate-netd is stopped or hangs */
void doctor_check_ports(Doctor *doctor);
