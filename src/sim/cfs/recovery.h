#pragma once
#include "sim/cfs/world.h"

/**
 * sim_recovery:
 * @kinds: of faults that may happen afterwards
 *
 * The end of a history by forced recovery (safety.md S5): a majority is lost in the midst of
 * whatever goes on, one of the rest goes on by force, and then the lost ones come back with their
 * old disks. It takes the world's hooks: from here on there are two histories, and they must never
 * mix.
 */
void sim_recovery(SimWorld *world, uint32_t kinds);
