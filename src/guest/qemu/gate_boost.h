#pragma once
#include "guest/qemu/gate.h"

/*
 * CPU time for the VMs of a lease that is about to expire (S53): QEMU needs it to drain or to exit
 * before the watchdog fires. The earlier settings are kept in /run, so a new LRM can restore them.
 * Failures are ignored, because no safety rule depends on this.
 */

/** gate_boost: the highest CPU weight, and no CPU limit, for each VM of @generation. */
void gate_boost(CfsGeneration generation);

/** gate_boost_slice: also puts the VMs before the host's services. Only once the lease has expired:
 *  until then Corosync, which is not always real-time (S17), may still save it. */
void gate_boost_slice(void);

/** gate_boost_threads: where cgroup2 has no cpu controller: the lowest nice value for @vmid. */
void gate_boost_threads(CfsGeneration generation, uint32_t vmid);

void gate_boost_end(void); /* for all VMs, in whichever gate they are by now */

/** gate_boost_forget: @vmid has new CPU settings, which gate_boost_end() must keep. */
void gate_boost_forget(uint32_t vmid);
