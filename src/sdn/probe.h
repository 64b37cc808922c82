#pragma once
#include "sdn/core/plan.h"

/**
 * sdn_probe_paths:
 * @paths: (element-type SdnPath)
 *
 * Sends each peer echo requests of a tunnel packet's full size that must not be fragmented, and
 * smaller ones if those get no reply. Takes about a second if a peer does not reply.
 *
 * Returns: (transfer full): a row for each path that does not carry its MTU: `zone`, `peer`, `mtu`,
 *   and `works`: the largest MTU that would work, or 0 if the peer does not reply at all
 */
JsonArray *sdn_probe_paths(const GArray *paths, GError **error);
