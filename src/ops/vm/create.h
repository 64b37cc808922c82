#pragma once
#include "ops/ops.h"

typedef struct {
    uint32_t vmid;
    GHashTable *keys; /* configuration key to value; "STORAGE:SIZE" allocates a disk */
    const char *pool; /* (nullable) */
    bool start;
} VmCreate;

/** vm_check_vacant: Errors: Q_ERROR_EXISTS if any node has a VM @vmid */
bool vm_check_vacant(Ops *ops, uint32_t vmid, GError **error);

/** vm_create: reserves the id, allocates the disks and writes the configuration. A failure rolls
 *  back, unless it is Q_ERROR_UNKNOWN. Must run in a task. */
bool vm_create(Ops *ops, const VmCreate *args, GError **error);
