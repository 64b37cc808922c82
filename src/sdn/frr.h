#pragma once
#include "base/error.h"

/* Debian's FRR, which runs as a service of its own. We own /etc/frr/frr.conf while we need it. */

/** sdn_frr_obstacle: (transfer full) (nullable): why this node's FRR cannot be used */
char *sdn_frr_obstacle(void);

/** sdn_frr_is_current: whether FRR runs with @text. %NULL: whether it has nothing of ours. */
bool sdn_frr_is_current(const char *text);

/** sdn_frr_apply: writes @text (nullable) and reloads or starts FRR. Takes seconds. */
bool sdn_frr_apply(const char *text, GError **error);
