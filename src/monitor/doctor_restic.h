#pragma once
#include "monitor/findings.h"

/** doctor_check_restic: storages whose password may exist only in this cluster (B9) */
void doctor_check_restic(Doctor *doctor);
