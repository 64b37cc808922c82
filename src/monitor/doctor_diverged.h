#pragma once
#include "monitor/findings.h"

/** doctor_check_diverged: sets of diverged data that are not exported, or take a replica's room,
 * and replicas whose job is gone */
void doctor_check_diverged(Doctor *doctor);
