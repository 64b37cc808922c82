#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * One SCSI disk of the kernel, named like "sdb": a path to a LUN. The kernel keeps the WWID that
 * the LUN had when it was scanned, although the target can give its number to another disk.
 */

typedef enum {
    SCSI_DISK_SAME,
    SCSI_DISK_SILENT,   /* the target does not respond */
    SCSI_DISK_UNMAPPED, /* it has no LUN of that number */
    SCSI_DISK_REMOVED,  /* it was another disk */
} ScsiDiskState;

/** scsi_disk_verify: asks the target, and removes a device that leads to another disk. A process
 *  that has it open gets errors from then on, and multipathd drops the path. */
ScsiDiskState scsi_disk_verify(const char *device, int timeout_ms);
int64_t scsi_disk_last_removal_ms(void); /* on this node, by the monotonic clock; 0: never */

/* (transfer full) (element-type utf8): in udev's notation */
GPtrArray *scsi_disk_scanned_wwids(const char *device);
/** scsi_disk_current_wwids: @path: in /dev. Returns: NULL if the target does not respond */
GPtrArray *scsi_disk_current_wwids(const char *path, int timeout_ms);
bool scsi_wwids_contain(GPtrArray *wwids, const char *wwid); /* @wwids: (nullable) */

void scsi_disk_trigger(const char *device, const char *attribute); /* as "device/rescan" */
void scsi_host_scan(const char *scan_path);                        /* the host's file "scan" */
