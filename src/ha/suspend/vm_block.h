#pragma once
#include "base/error.h"

/*
 * The block for single VMs (S55): a BPF program on the parent cgroup of all gates that drops every
 * packet of a socket created in one of the given cgroups. It needs no CPU time of the VM, does not
 * depend on network devices or nftables, and outlives the process that has installed it.
 */

/** vm_block_install: replaces an earlier block in one step, and discards the packets that wait for
 *  ARP. @cgroups: (element-type uint64_t). @id: (out): the kernel's ID of the program */
bool vm_block_install(const GArray *cgroups, uint32_t *id, GError **error);

[[nodiscard]] bool vm_block_verify(uint32_t id, GError **error);
bool vm_block_lift(GError **error); /* fine if there is none */
