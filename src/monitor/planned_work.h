#pragma once
#include "monitor/findings.h"

/* See ops/update/state.h. It is private because a command may contain a secret. */
#define UPDATE_STATE_PATH "priv/rolling-update.json"

/** doctor_check_planned_work: what such work can leave behind: a failed rolling update, a node in
 *  maintenance, and a stopped service on this node. */
void doctor_check_planned_work(Doctor *doctor);
