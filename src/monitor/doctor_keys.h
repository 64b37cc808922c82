#pragma once
#include "monitor/findings.h"

/** doctor_check_keys: an unfinished key rotation, and nodes that have missed one. */
void doctor_check_keys(Doctor *doctor);
