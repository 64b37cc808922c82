#pragma once
#include "cfs/client/client.h"
#include "storage/core/claim_file.h"

/**
 * guest_unlisted_claims:
 * @text: the VM's file
 * @run: (out) (transfer full): the start ID of the VM's last run, or NULL
 *
 * The disks that the last run of VM @vmid could write to, and that its file names nowhere. A
 * command leaves such a disk only if it has deleted the volume, or the volume is not the VM's own.
 *
 * Returns: (transfer full) (element-type VolumeClaim): NULL if the claims cannot be read
 */
GPtrArray *guest_unlisted_claims(CfsClient *cfs, uint32_t vmid, const char *text, char **run);
