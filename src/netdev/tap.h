#pragma once
#include "base/error.h"

/* Persistent taps. The kernel creates them only through /dev/net/tun, not over netlink. */

bool netdev_tap_add(const char *name, bool vnet_header, bool multi_queue, GError **error);

/** netdev_tap_release: ends its persistence. Errors: a process still has a queue of it open */
bool netdev_tap_release(const char *name, GError **error);
