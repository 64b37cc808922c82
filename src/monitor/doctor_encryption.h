#pragma once
#include "monitor/findings.h"

/** doctor_check_encryption: migration and replication that datacenter.cfg leaves unencrypted */
void doctor_check_encryption(Doctor *doctor);
