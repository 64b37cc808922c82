#pragma once
#include <linux/filter.h>
#include "base/error.h"

/* Traffic control: BPF filters on a device's egress, and rate limits. Devices are given by index.
 * The functions that return an int return 0 or an errno value, and wait for at most half a second.
 */

/* What distinguishes a filter from those of other modules and programs. */
typedef struct {
    uint16_t priority;
    uint32_t handle;
} NetdevFilterId;

/** netdev_filter_add_classic: adds or replaces a filter whose result is a TC_ACT_* value. It fails
 *  on a device with an `ingress` qdisc, which has no egress hook. */
int netdev_filter_add_classic(int index, NetdevFilterId id, const struct sock_filter *program,
                              uint16_t length);

/** netdev_filter_add_ebpf: likewise. @program: the descriptor of a loaded program */
int netdev_filter_add_ebpf(int index, NetdevFilterId id, int program);

int netdev_filter_find(int index, NetdevFilterId id);
int netdev_filter_delete(int index, NetdevFilterId id);

/** netdev_rate_set: queues what the device sends beyond @bytes_per_s, for at most @latency_ms */
bool netdev_rate_set(int index, uint64_t bytes_per_s, uint32_t burst_bytes, uint32_t latency_ms,
                     GError **error);
void netdev_rate_remove(int index); /* fine if it has none */
