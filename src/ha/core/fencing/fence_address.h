#pragma once
#include "ha/core/fencing/fence.h"

/* Where a fence agent connects to, by its options or else by the default of that kind of agent. */
typedef struct {
    char *host;       /* NULL: its options name none */
    uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
    uint16_t port;
} FenceAddress;

FenceAddress fence_address_of(const HaFenceOutlet *outlet);
void fence_address_clear(FenceAddress *address);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(FenceAddress, fence_address_clear)
