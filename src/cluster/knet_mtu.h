#pragma once
#include <corosync/cmap.h>
#include <stdint.h>

/**
 * knet_mtu_limit:
 * @payload_bytes: the largest UDP payload that this node's Corosync may send; 0: it discovers that
 *
 * Sets `totem.knet_mtu` in the running Corosync (3.1.7 and later), for all links. A value from
 * corosync.conf is left alone. A reload or restart of Corosync removes the limit, so call this
 * repeatedly. Source: corosync.conf(5), knet_mtu.
 */
cs_error_t knet_mtu_limit(cmap_handle_t map, uint32_t payload_bytes);
