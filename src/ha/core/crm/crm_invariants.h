#pragma once
#include "ha/core/round/round_state.h"

/*
 * The invariants of the CRM. They cover only its own memory and its own decisions, so they hold for
 * any snapshot, however damaged. Each function returns the first that is broken, or NULL.
 */

/** crm_find_violation: after each step; takes constant time */
const char *crm_find_violation(const Crm *crm);

/** round_find_violation: after round_run() on the snapshot's status; visits every service */
const char *round_find_violation(const HaRound *round);
