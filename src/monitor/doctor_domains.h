#pragma once
#include "monitor/findings.h"

/* What the loss of each failure domain would cause. A cluster without labels has no findings. */
void doctor_check_domains(Doctor *doctor);
