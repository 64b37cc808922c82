#pragma once
#include "network/core/interfaces.h"
#include "network/core/state.h"

/* The step from one network configuration to another. */
typedef struct {
    const Interfaces *before, *after;
    JsonObject *state; /* before the change: state.h */
    /* The changed interfaces, their ports, and all that is built on those; lower devices first */
    GPtrArray *affected;
    GPtrArray *up; /* those of @affected that are started with the new configuration */
} NetworkChange;

/** network_change_new: borrows its arguments. */
NetworkChange *network_change_new(const Interfaces *before, const Interfaces *after,
                                  JsonObject *state);
void network_change_free(NetworkChange *change); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetworkChange, network_change_free)

/** network_change_removes: whether the node certainly loses the static @address */
bool network_change_removes(const NetworkChange *change, const QIp *address);

/** network_change_unsets_mtu: whether only the old file gives @name or its bridge or bond an MTU */
bool network_change_unsets_mtu(const NetworkChange *change, const char *name);

/** network_change_check: whether each started interface is up in the state @now, with its
 * addresses, MTU and ports. Errors: Q_ERROR_IO with the first difference, or Q_ERROR_UNREACHABLE if
 * that is a missing DHCP lease */
[[nodiscard]] bool network_change_check(const NetworkChange *change, JsonObject *now,
                                        GError **error);
