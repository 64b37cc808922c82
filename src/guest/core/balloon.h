#pragma once
#include "guest/core/config.h"

/*
 * Automatic ballooning: what a node can spare goes to the guests that have a lower bound, on top of
 * that bound and in the ratio of their shares.
 * Source: Proxmox VE documentation, qm, "Automatic Memory Allocation".
 */
typedef struct {
    uint32_t vmid;
    int64_t least_mib, most_mib, shares;
    int64_t actual_mib;
    int64_t next_mib; /* by guest_balloon_plan() */
} GuestBalloon;

/** guest_balloon_bounds: fills in bounds and shares. Returns: whether the guest takes part */
bool guest_balloon_bounds(const GuestSection *section, GuestBalloon *balloon);

/** guest_balloon_plan: one step towards what is due to each. @spare_mib: what the node may use more
 *  than it does; below 0 it uses too much, and nobody grows beyond his lower bound. */
void guest_balloon_plan(GuestBalloon *balloons, size_t count, int64_t spare_mib);

/* How full a node's memory may get: a line "KEY: PERCENT" of the file nodes/NODE/config. */
#define GUEST_BALLOON_TARGET "ballooning-target"
#define GUEST_BALLOON_TARGET_PERCENT 80

/** guest_balloon_target: @text: (nullable): of that file. Returns: @fallback if it says none */
int guest_balloon_target(const char *text, int fallback);
