#pragma once
#include "monitor/findings.h"

/** doctor_check_network: required flows that the firewall blocks, SDN zones in use that a node
 *  cannot run, and rules of other programs that cut VMs off */
void doctor_check_network(Doctor *doctor);
