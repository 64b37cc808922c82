#pragma once
#include "sim/cfs/world.h"

/* What sim_check_said() remembers of a history. */
typedef struct SimHeard SimHeard;
SimHeard *sim_heard_new(void);
void sim_heard_free(SimHeard *heard);
void sim_check_said(SimNode *node, SimHeard *heard, GBytes *message);
void sim_check_given(SimNode *node, SimHeard *heard, const void *data, size_t length);
