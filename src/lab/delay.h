#pragma once
#include "lab/lab.h"

/*
 * A host that is far away, on kernels without netem. Its switch ports redirect the IPv4 packets for
 * it to tap devices. A process holds each packet for the delay, and then sends it through the port.
 * ARP is not delayed, because a router would answer it.
 */

/** lab_delay_set: adds @delay_ms to each round trip to the host; 0 ends that. */
bool lab_delay_set(const Lab *lab, int node, int64_t delay_ms, GError **error);

/** lab_delay_attach: in the switch's namespace; applies the host's delay, if any, to new ports. */
bool lab_delay_attach(int node, GError **error);
