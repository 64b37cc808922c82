#pragma once
#include "guest/power/lifecycle.h"

/* Applies the verdict of own_check.h to a start, and records the consent that overrides it. */

/* The callbacks of a GuestCall. */
[[nodiscard]] bool own_disks_check_start(const GuestCall *call, GError **error);
bool own_disks_begin_writes(const GuestCall *call, const char *start_id, GError **error);

/** own_disks_accept_replaced: A8: a user's request to start the stopped VM on this node is consent
 *  to disks of unknown origin. Does nothing for any other disks, and if the VM is busy.
 *  @warning: (out) (transfer full): NULL unless they were accepted */
bool own_disks_accept_replaced(CfsClient *cfs, uint32_t vmid, char **warning, GError **error);

/** own_disks_accept: the administrator's consent to continue from the disks on this node, whether
 *  they are a replica or the VM's own. Newer copies elsewhere become diverged data. */
bool own_disks_accept(CfsClient *cfs, uint32_t vmid, GError **error);
