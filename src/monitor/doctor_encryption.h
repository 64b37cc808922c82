#pragma once
#include "monitor/findings.h"

/** doctor_check_encryption: migration, replication and realms without verified encryption */
void doctor_check_encryption(Doctor *doctor);
