#pragma once
#include "base/error.h"

/* A tc filter on a device's egress that drops every forwarded frame without a packet mark, and
 * removes the mark from the others. It is not part of nftables, and outlives its process. */
typedef struct NetdevMarkFilter NetdevMarkFilter;

/** netdev_mark_filter_new: @mark: a frame needs all these bits, of which the highest must be clear.
 *  Errors: the kernel does not load eBPF programs */
NetdevMarkFilter *netdev_mark_filter_new(uint32_t mark, GError **error);
void netdev_mark_filter_free(NetdevMarkFilter *filter); /* the devices keep it; NULL is fine */

/* Both are fine if the device @index no longer exists, or already is as wanted. */
bool netdev_mark_filter_attach(const NetdevMarkFilter *filter, int index, GError **error);
bool netdev_mark_filter_detach(int index, GError **error);
