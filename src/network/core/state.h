#pragma once
#include "base/ip.h"
#include "base/json.h"

/* A node's running network, as an object of arrays that `ip -json` prints: "devices" from
 * `ip address`, "links" from `ip -details link`, and "routes" from `ip route`. */

/** network_state_device: (nullable): by name, alternative name, or an alias such as "eth0:1" */
JsonObject *network_state_device(JsonObject *state, const char *name);

/** network_state_is_up: an alias is up if it has an address. */
bool network_state_is_up(JsonObject *state, const char *name);

/** network_state_has_address: @address: NULL for any IPv4 address that is not link-local */
bool network_state_has_address(JsonObject *device, const QIp *address);

/*
 * Commands for `ip -batch` that take the devices @names from the state @now back to @before.
 * ifupdown alone does not: it keeps MTUs and the effects of a failed command, and loses addresses
 * and routes that were added by hand. Both: (transfer full)
 */

/** network_state_removals: to run before the old file is applied. @flush: remove all addresses */
char *network_state_removals(JsonObject *before, JsonObject *now, const GPtrArray *names,
                             bool flush);

/** network_state_additions: to run after it */
char *network_state_additions(JsonObject *before, JsonObject *now, const GPtrArray *names);
