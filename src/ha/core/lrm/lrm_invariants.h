#pragma once
#include "ha/core/lrm/lrm.h"

/**
 * lrm_find_violation:
 * @all: also check the workers and jobs; the rest takes constant time
 *
 * The invariants of the LRM after a step. An abort of the LRM resets its node, so they cover only
 * its own memory, and hold for any snapshot, however damaged.
 *
 * Returns: the first that is broken, or NULL
 */
const char *lrm_find_violation(const Lrm *lrm, bool all);
