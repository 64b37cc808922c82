#pragma once
#include "base/error.h"

/* The note that a LUN of a running QEMU leads to another disk (guest/volume/luns.h). While it
 * exists, that QEMU must neither run nor copy its disks. */

/** lun_fault_note: @reason: (nullable): NULL removes the note */
void lun_fault_note(uint32_t vmid, const char *reason);

int64_t lun_fault_last_ms(uint32_t vmid);            /* by the monotonic clock; 0: never */
char *lun_fault_read(uint32_t vmid);                 /* (transfer full) (nullable): the reason */
bool lun_fault_check(uint32_t vmid, GError **error); /* Errors: Q_ERROR_IO, with the reason */

/* Whether the node has paused the VM for that reason, and so has to resume it. */
void lun_fault_note_pause(uint32_t vmid, bool is_paused);
bool lun_fault_has_paused(uint32_t vmid);

/* Whether this QEMU has used a LUN, with either initiator. */
void lun_fault_note_possible(uint32_t vmid);
bool lun_fault_is_possible(uint32_t vmid);
