#pragma once
#include <corosync/cmap.h>

/**
 * link_mode_read:
 * @map: Corosync's configuration map
 * @is_active: (out): whether the running Corosync sends each packet over all links
 *
 * Corosync applies `link_mode` only when it starts, but shows the new value after a reload. The
 * first call therefore stores the value in a key of @map that lasts until Corosync exits.
 * quorate-cfsd makes that call when it connects.
 */
cs_error_t link_mode_read(cmap_handle_t map, bool *is_active);
