#pragma once
#include "monitor/findings.h"

/** doctor_check_confinement: advises the option `confine`, until it has been set either way */
void doctor_check_confinement(Doctor *doctor);
