#pragma once
#include "base/error.h"

/** q_local_address: (transfer full): this node's address in @network, a CIDR.
 *  Errors: Q_ERROR_INVALID if it has none */
char *q_local_address(const char *network, GError **error);
