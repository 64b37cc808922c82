#pragma once
#include "monitor/findings.h"

/** doctor_check_planned_work: what such work can leave behind: a failed rolling update, a node in
 *  maintenance, and a stopped service on this node. */
void doctor_check_planned_work(Doctor *doctor);
