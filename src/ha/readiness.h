#pragma once
#include "ha/core/model/env.h"

/** ha_readiness_read: sets the readiness and the votes of the nodes of @world, as this node's
 *  quorate-cfsd has them now. Waits. What cannot be read counts as unknown. */
void ha_readiness_read(HaWorld *world);
