#pragma once
#include "api/method.h"

/* What the managers have decided: as a list, as failovers, and as a file for the simulator. */
extern const ApiMethod api_ha_history;

extern const ApiMethod *const api_ha_history_methods[];
