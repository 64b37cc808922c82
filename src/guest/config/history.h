#pragma once
#include "base/disk_history.h"
#include "cfs/client/client.h"
#include "guest/core/config.h"

/*
 * The disk history of a VM ID in the cluster filesystem: priv/disk-history/VMID.json. Only IDs that
 * have been replicated have one. It outlives the VM, because a node that holds a replica may be
 * offline for any length of time.
 */

/** guest_history_read: Returns: (transfer full): an empty history if the file does not exist */
DiskHistory *guest_history_read(CfsClient *cfs, uint32_t vmid, GError **error);

/**
 * guest_history_start:
 * @serial: (out): the current position, never 0
 *
 * Creates the history if needed. A replication run calls this before it reads the VM's
 * configuration: an event that overlaps with the run then counts as later than the replica.
 */
bool guest_history_start(CfsClient *cfs, uint32_t vmid, int64_t *serial, GError **error);

/** guest_history_record: adds an event on this node. Does nothing if @vmid has neither a history
 *  nor a replication job. @subject: (nullable) */
bool guest_history_record(CfsClient *cfs, uint32_t vmid, DiskEventKind kind, const char *subject,
                          GError **error) Q_MUST_CHECK;

/** guest_created_s: the creation time in the key `meta` of @section; 0: unknown. */
int64_t guest_created_s(const GuestSection *section);

/** guest_set_created: replaces the creation time in `meta`, if @section has one. */
void guest_set_created(GuestSection *section, int64_t now_s);
