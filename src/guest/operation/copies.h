#pragma once
#include "guest/operation/operation.h"

/* The operations that copy a VM's disks. They can take hours, and block other operations. */

typedef enum {
    COPY_BLOCKS_START = 1 << 0,
    COPY_BLOCKS_REBOOT = 1 << 1, /* it keeps the configuration's lock when QEMU exits */
    COPY_BLOCKS_MIGRATION = 1 << 2,
} CopyBlocks;

/** copies_find: (nullable): the description of a running copy of the VM that has this effect */
const char *copies_find(uint32_t vmid, CopyBlocks effect);

/** copies_cancel: does not wait. Returns: as copies_find() */
const char *copies_cancel(uint32_t vmid, CopyBlocks effect);
