#pragma once
#include "base/error.h"

/*
 * The kernel's devices for the LUNs of a target. The kernel and udev keep the WWID that a LUN had
 * when it was scanned, so each function that returns a LUN first reads the WWID from the target.
 */

typedef struct {
    char *name; /* of the volume: "0.0.1.scsi-36…", or "0.0.1.lun1" without a WWID */
    uint64_t size_bytes;
} IscsiLun;

/** iscsi_device_list: scans for new LUNs. Returns: (transfer full) (element-type IscsiLun) */
GPtrArray *iscsi_device_list(const char *target);

/** iscsi_device_open: finds the LUN with @wwid under whichever number, and creates its multipath
 *  device if multipathd runs. @size_bytes: (out) (optional) */
bool iscsi_device_open(const char *target, const char *wwid, uint64_t *size_bytes, GError **error);

/** iscsi_device_path: (transfer full): the multipath device if there is one, else the single path
 */
char *iscsi_device_path(const char *wwid);
