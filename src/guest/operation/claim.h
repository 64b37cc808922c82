#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/config/record.h"

/* The steps by which a start, a migration or a hold takes the gate and the run record of a VM. */

/** guest_has_only_orphans: the gates of @vmid have processes, such as a hook script's helpers, but
 *  neither QEMU nor a task. */
bool guest_has_only_orphans(uint32_t vmid);

/** guest_end_orphans: kills them as a stop does, if the run record is this node's. The caller has
 *  the VM's file lock, and is outside the gate. */
bool guest_end_orphans(const GuestCall *call, GError **error);

/** guest_enter_gate: S41. @outside: (out) (transfer full): the cgroup that we came from.
 *  @beside: the VM runs, and outlives this task */
bool guest_enter_gate(const GuestCall *call, bool beside, char **outside, GError **error);

/** guest_settle_record: what is on record of @call's guest, after clearing a run of this node and
 *  boot that has ended. Errors: Q_ERROR_BUSY, Q_ERROR_CONFLICT: it may live somewhere. */
bool guest_settle_record(const GuestCall *call, GuestRecord *record, GError **error);

/** guest_check_disks: G6: refuses disks that are not the VM's newest copy. It also refuses a @call
 *  that brings no such check, so none can start the VM or write to its disks. */
[[nodiscard]] bool guest_check_disks(const GuestCall *call, GError **error);

/** guest_claim: the commit of S40: run record @start_id, with @text as configuration if it differs
 *  (it drops the volumes @dropped, which may be NULL),
 *  on condition that neither file, @record nor lease has changed. After an unknown outcome it is
 *  true only once our record has been seen. The same update claims the volumes of @file's parsed
 *  configuration (guest/config/volume_claims.h). */
bool guest_claim(const GuestCall *call, const GuestFile *file, const char *text, GPtrArray *dropped,
                 const GuestRecord *record, const char *start_id, GError **error);
