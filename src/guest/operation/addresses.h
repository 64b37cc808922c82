#pragma once
#include "cfs/client/client.h"
#include "guest/core/config.h"
#include "guest/operation/stored.h"

/* The addresses that a VM's NICs have in the IPAM of SDN. */

/** guest_nics: Returns: (transfer full) (element-type SdnNic): the NICs of @config (nullable) that
 *  are on a bridge, pending ones included */
GArray *guest_nics(const GuestConfig *config);

typedef struct {
    uint32_t vmid;
    const GuestConfig *before; /* NULL for a new VM */
    const GuestConfig *after;  /* NULL if the VM is being destroyed */
    OperationUpdate journal;
} GuestUpdate;

/**
 * guest_addresses_write:
 *
 * Writes @text over @version of a VM's configuration. The same update allocates addresses for new
 * NICs and frees those of NICs that are gone, so none leaks or is given out twice.
 *
 * Errors: as cfs_txn_commit(); Q_ERROR_FULL if a vnet has no free address; Q_ERROR_INVALID for a
 *   VLAN tag on a vnet that is not VLAN-aware, or for an internal device as the bridge;
 *   Q_ERROR_FULL if more filtered NICs exceed the VM's budget of firewall rules
 */
bool guest_addresses_write(CfsClient *cfs, GuestUpdate update, const char *path, uint64_t version,
                           const char *text, GError **error);

/** guest_nics_left_behind: (transfer full) (nullable): a warning for the migration of a VM with a
 *  NIC in a simple zone, whose vnets are separate on each node */
char *guest_nics_left_behind(CfsClient *cfs, const GuestConfig *config);

/** guest_addresses_prepare: for a start or a restore: allocates what its NICs lack,
 *  and warns of NICs that cannot be told their vnet's MTU, or whose MAC address another VM has.
 *  Every problem is only a warning. */
void guest_addresses_prepare(const GuestCall *call);
