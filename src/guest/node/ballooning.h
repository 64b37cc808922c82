#pragma once
#include "cfs/client/client.h"

#define GUEST_BALLOONING_S 10 /* between rounds */

/** guest_ballooning_round: looks at this node's memory and its guests', and moves their balloons by
 *  one step (guest/core/balloon.h). Who is busy is left out this time. It waits. */
void guest_ballooning_round(CfsClient *cfs);
