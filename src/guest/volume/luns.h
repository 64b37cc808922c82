#pragma once
#include "guest/config/call.h"
#include "guest/core/config.h"

/*
 * A target can give the number of a LUN to another disk while a VM uses it. The initiator does not
 * notice that, so the node compares WWIDs: regularly, and before a paused VM continues.
 */

/** guest_luns_record: notes the WWIDs of the LUNs in @section for which QEMU is the initiator. Call
 *  it before and after QEMU opens a disk, because a LUN may change while it is detached. */
void guest_luns_record(const GuestCall *call, const GuestSection *section);

/** guest_luns_compare: compares those with the target's, and updates storage/lun_fault.h.
 *  The note stays as it is if a LUN cannot be identified.
 *  @unknown: (nullable): receives the reason for that, by the drive's key */
void guest_luns_compare(const GuestCall *call, JsonObject *unknown);

/** guest_luns_check: before a VM continues or hibernates. It also removes the
 *  kernel's paths that lead to other disks. Errors: the VM must not continue */
bool guest_luns_check(const GuestCall *call, GError **error);

/** guest_luns_confirm: before a copy of the running VM's disks counts, or the VM leaves the node.
 *  Errors: a LUN may have been another disk after @since_ms, by the monotonic clock */
bool guest_luns_confirm(const GuestCall *call, int64_t since_ms, GError **error);

/** guest_luns_explain_gone: (transfer full). @device: as in SanDevices */
char *guest_luns_explain_gone(const char *device);
