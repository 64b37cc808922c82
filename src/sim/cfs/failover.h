#pragma once
#include "sim/cfs/world.h"

/**
 * sim_failover: invariant 31. A healthy cluster whose nodes hold leases gets slow disks or a slow
 * witness, and one node loses power. The others must fence it within L plus the injected delays.
 * The caller heals the world afterwards.
 */
void sim_failover(SimWorld *world);
