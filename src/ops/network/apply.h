#pragma once
#include "network/core/interfaces.h"
#include "ops/ops.h"

/* Changes are made to a copy, which is applied as a whole, or thrown away. */
#define INTERFACES_FILE "/etc/network/interfaces"
#define INTERFACES_PLANNED "/etc/network/interfaces.new"
#define INTERFACES_MAX_BYTES (1024 * 1024)

Interfaces *
nodes_network_plan(void); /* (transfer full): as it will be: the copy, if there is one */
bool nodes_network_is_up(const char *name);

/** network_can_apply: Errors: Q_ERROR_UNSUPPORTED without ifupdown2 or ifupdown */
bool network_can_apply(GError **error);

/** network_apply: makes the planned file the current one and reconfigures the interfaces. */
bool network_apply(Ops *ops, GError **error);
