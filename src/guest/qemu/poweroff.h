#pragma once
#include "guest/qemu/process.h"

/*
 * Records why a guest has powered off. The records are in /run, so they outlive QEMU and the LRM.
 * A guest cannot tell whether Quorate asked it to, as `qm reboot` does, so that is recorded first.
 */

/** guest_poweroff_request: before the guest in @process is asked to shut down within @timeout_s */
void guest_poweroff_request(uint32_t vmid, const GuestProcess *process, int timeout_s);

/** guest_poweroff_is_awaited: it was asked to shut down, and the timeout has not expired */
bool guest_poweroff_is_awaited(uint32_t vmid, const GuestProcess *process);

/** guest_poweroff_record: the guest has powered off; call it before QEMU is told to quit */
void guest_poweroff_record(uint32_t vmid, const GuestProcess *process);

GArray *guest_poweroff_vmids(void); /* (transfer full) (element-type uint32_t): with a record */

/** guest_poweroff_read: (transfer full) (nullable): the start id of the run that has powered off.
 *  @requested: (out): Quorate had asked for it */
char *guest_poweroff_read(uint32_t vmid, bool *requested);

void guest_poweroff_forget(uint32_t vmid);
