#pragma once
#include "sim/cfs/world.h"

/** sim_adoption: one history that begins with databases of another installation (S6), in a world
 *  whose nodes are off and have empty disks. */
void sim_adoption(SimWorld *world);
