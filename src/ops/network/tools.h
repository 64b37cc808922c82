#pragma once
#include "ops/network/peers.h"

/* Carries out a NetworkChange with ifupdown or ifupdown2. */

bool network_tools_can_reload(void); /* the node has ifupdown2 */

/** network_tools_state: (transfer full): the running network (network/core/state.h) */
JsonObject *network_tools_state(GError **error);

/** network_tools_check: whether ifupdown can parse the plan. It could not undo one that it cannot.
 */
[[nodiscard]] bool network_tools_check(Ops *ops, GError **error);

/** network_tools_describe: logs the commands that network_tools_apply() would run. */
void network_tools_describe(Ops *ops, const NetworkChange *change);

/** network_tools_apply: after interfaces_file_begin(). Stops at the first failure, or when @peers
 *  (nullable) reports that the node is isolated. */
bool network_tools_apply(Ops *ops, const NetworkChange *change, NetworkPeers *peers,
                         GError **error);

/** network_tools_undo: after interfaces_file_restore(), however far the apply came. Logs failures
 *  and continues. */
void network_tools_undo(Ops *ops, const NetworkChange *change);
