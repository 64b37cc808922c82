#pragma once
#include "cfs/client/client.h"
#include "storage/core/disk_fault.h"

/* VMs that have a QEMU process and do not execute, as their node has published them. A VM with a
 * corrupt disk is listed even before that disk pauses it, with the state "running". */

typedef struct {
    uint32_t vmid;
    char *state;      /* QEMU's: "paused", "suspended", "io-error", "guest-panicked", … */
    char *cause;      /* "a disk reported an I/O error: No space left on device" */
    bool is_fault;    /* false: a user or the guest asked for it, or HA */
    bool is_by_ha;    /* its node has suspended it, after the loss of its HA lease */
    char *corrupt;    /* (nullable): the drive that QEMU has marked as corrupt */
    bool is_final;    /* a request to a corrupt disk has paused it, so it cannot resume */
    DiskFault *fault; /* (nullable): the disk fault that is its @cause */
} GuestPause;

/** guest_pauses_read: (transfer full) (element-type GuestPause): sorted by VMID. @node must be
 *  online: the list of an offline node is out of date. */
GPtrArray *guest_pauses_read(CfsClient *cfs, const char *node);

/** guest_pauses_parse: likewise. @text: (nullable): of GUEST_HALTED_KEY */
GPtrArray *guest_pauses_parse(const char *text);

const GuestPause *guest_pauses_find(const GPtrArray *pauses, uint32_t vmid); /* (nullable) */
