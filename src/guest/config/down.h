#pragma once
#include "cfs/client/client.h"
#include "notify/core/event.h"

/*
 * The VMs outside HA that should run, and do not. While a node is offline, its run records name
 * them. This record takes over when the run record of an end that nobody requested is removed, or
 * when a start that nobody watches is due. It lasts until the VM is started, stopped or destroyed.
 * It only informs, so failures are logged.
 */

#define GUEST_DOWN_WITH_NODE "node"
#define GUEST_DOWN_CRASHED "crash"
#define GUEST_DOWN_NOT_STARTED "start"

/** guest_down_note_end: before the run record @start_id on @node is removed or replaced.
 *  @is_dead: it is of another node or boot */
void guest_down_note_end(CfsClient *cfs, uint32_t vmid, const char *node, const char *start_id,
                         bool is_dead);

/** guest_down_keep_stop: for a requested stop whose run record cannot be removed, so that a reboot
 *  does not turn it into a failure */
void guest_down_keep_stop(uint32_t vmid, const char *start_id);

/** guest_down_note_start: an automatic start on this node is due, or has failed with @failure
 *  (nullable), which is notified */
void guest_down_note_start(CfsClient *cfs, uint32_t vmid, const char *failure);

void guest_down_forget(CfsClient *cfs, uint32_t vmid);

/** guest_down_list: (transfer full): VMID -> {node, cause, time} */
JsonObject *guest_down_list(CfsClient *cfs, GError **error);

/** guest_down_crash_event: (transfer full): the notification `vm-crashed` of this node */
NotifyEvent *guest_down_crash_event(uint32_t vmid, const char *cause);

/** guest_down_submit: @event: (transfer full). @cfs: (nullable). It waits for the disk. */
void guest_down_submit(CfsClient *cfs, NotifyEvent *event);
