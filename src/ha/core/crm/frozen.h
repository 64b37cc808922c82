#pragma once
#include "ha/core/crm/crm_priv.h"

/* A service is frozen while its node reboots or its LRM restarts. These functions end that wait if
 * the node does not return (A1). */

enum { HA_FROZEN_UNLIMITED = -1 };

/** ha_frozen_wait_ms: how long the frozen @service waits for its offline node */
int64_t ha_frozen_wait_ms(HaRound *round, const HaService *service);

/** service_thaw: the frozen @service stops waiting for its offline node */
void service_thaw(HaRound *round, HaService *service);

/** service_leaves_offline_freeze: thaws @service if its wait is over. Returns: whether it did */
bool service_leaves_offline_freeze(HaRound *round, HaService *service);
