#pragma once
#include "cfs/client/client.h"

/**
 * guest_onboot:
 *
 * Starts the guests of this node that have `onboot: 1` and are not under HA, once in a boot: in the
 * order of `startup order=`, those without last, then by id; each as a task, with the delay of
 * `up=` or 3 s after it. Whoever is restarted in the middle goes on there. Waits for as long as
 * that takes: run it in a thread. Does nothing without quorum (S42), then the next call does it.
 * Likewise while an import is not confirmed; its confirmation counts as a boot.
 * Likewise until the VMs that ran before a cluster shutdown have been started.
 */
void guest_onboot(CfsClient *cfs);

/** guest_storage_is_ready: whether a start at boot that has waited @waited_s should be tried. */
bool guest_storage_is_ready(CfsClient *cfs, uint32_t vmid, int64_t waited_s);

/**
 * guest_end_with_host:
 *
 * Shuts down every guest that runs on this node, before the host goes down: in the opposite order
 * of `startup order=`, those of one order at once, by force after `down=` or 180 s. Passes over
 * locks, and needs neither quorum nor quorate-cfsd. Says on standard output what it does.
 *
 * Returns: true if none is left
 */
bool guest_end_with_host(void);
void guest_end_one(uint32_t vmid, int timeout_s); /* the same for one VM */

/** guest_onboot_vmids: (transfer full) (element-type uint32_t): the stopped VMs with `onboot`;
 *  none once guest_onboot() has finished in this boot. */
GArray *guest_onboot_vmids(CfsClient *cfs);

/** guest_onboot_skip: guest_onboot() leaves this VM alone in this boot. Call it before that runs.
 */
void guest_onboot_skip(CfsClient *cfs, uint32_t vmid);
