#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * Notes in /run of VMs that were sent SIGKILL and are not proven dead, for example because QEMU
 * waits for a failed disk. Any process that kills a VM writes them, and the LRM escalates (A6).
 */

void guest_unkillable_note(uint32_t vmid, const char *why);
void guest_unkillable_forget(uint32_t vmid);

/**
 * guest_unkillable_read:
 * @present: a table whose keys are the sids of which anything is left on this node
 *
 * Removes the notes of all other VMs: they have exited since.
 *
 * Returns: (transfer full) (nullable): sid -> why; NULL instead of an empty table
 */
GHashTable *guest_unkillable_read(GHashTable *present);
