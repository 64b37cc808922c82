#pragma once
#include "base/error.h"

/**
 * network_bridge_insert:
 * @text: /etc/network/interfaces
 * @mac: of @port. The bridge gets it, so that DHCP servers and switches see the same host.
 *
 * Moves the IP configuration of @port to the new bridge @bridge. Options of the link itself, such
 * as those of a bond, stay with @port.
 *
 * Returns: (transfer full): the new text; NULL with Q_ERROR_UNSUPPORTED if that needs a human
 */
char *network_bridge_insert(const char *text, const char *bridge, const char *port, const char *mac,
                            GError **error);
