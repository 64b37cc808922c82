#pragma once
#include "monitor/findings.h"

/** doctor_check_records: damaged and newer records, and this node's unfinished join or leave. */
void doctor_check_records(Doctor *doctor);
