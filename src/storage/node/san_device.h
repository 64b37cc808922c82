#pragma once
#include <sys/types.h>
#include "base/error.h"

/*
 * The block devices of a process that lie on iSCSI or Fibre Channel LUNs, directly or through
 * partitions, LVM and multipath. Both functions can block for as long as a target does.
 */

typedef struct {
    bool only_finds; /* set before: no target is asked, so only @has_luns counts */
    char *gone;      /* (nullable): an open device that can never be used again */
    bool needs_scan; /* a multipath device may find its LUN under another number */
    bool is_silent;  /* the only path to a LUN does not respond */
    bool has_luns;
} SanDevices;

void san_devices_clear(SanDevices *devices);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SanDevices, san_devices_clear)

/** san_devices_verify: removes each path that leads to another disk (scsi_disk_verify()). */
void san_devices_verify(pid_t pid, SanDevices *devices);

/** san_scan: does the same for all LUNs of the node, and then looks for new ones. */
void san_scan(void);
