#pragma once
#include "guest/qemu/filter.h"
#include "block/image.h"

/** live_open: @disk as it is served at @socket by guest @vmid, whose monitor must be free.
 *  @held, @bitmap (nullable): as for live_serve() */
ReplicationImage *live_open(uint32_t vmid, const LiveDisk *disk, bool held, const char *socket,
                            const char *bitmap, GError **error);
