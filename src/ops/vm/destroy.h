#pragma once
#include "guest/config/file.h"
#include "ops/ops.h"

typedef struct {
    uint32_t vmid;
    bool purge; /* also remove the VM from HA and replication */
    bool skiplock;
    bool unreferenced; /* also delete its images that the configuration does not name */
    bool is_rehearsal; /* its ID was only borrowed: its permissions, firewall and jobs stay */
} VmDestroy;

/** vm_destroy_check: whether vm_destroy() would accept the VM in @file. Changes nothing. */
[[nodiscard]] bool vm_destroy_check(const VmDestroy *args, CfsClient *cfs, const GuestFile *file,
                                    GError **error);

/** vm_destroy: deletes the VM and its volumes. Calling it again completes an interrupted run. */
bool vm_destroy(Ops *ops, const VmDestroy *args, GError **error);
