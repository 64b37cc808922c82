#pragma once
#include "guest/power/lifecycle.h"
#include "ops/ops.h"

/* The configuration file that reserves the ID of a new VM. */
typedef struct {
    const char *path;
    uint64_t version;
    GPtrArray *made; /* char *: volumes that a failure frees */
} VmReservation;

typedef struct {
    uint32_t vmid;
    GHashTable *keys; /* configuration key to value; "STORAGE:SIZE" allocates a disk */
    const char *pool; /* (nullable) */
    bool start;
    /** fill: (nullable): makes the disks and writes the configuration, instead of @keys. It is
     *  called in the VM's gate (guest/operation/hold.h). */
    bool (*fill)(const VmReservation *reservation, gpointer data, GError **error);
    gpointer data;
} VmCreate;

/** vm_check_vacant: Errors: Q_ERROR_EXISTS if any node has a VM @vmid */
[[nodiscard]] bool vm_check_vacant(Ops *ops, uint32_t vmid, GError **error);

/** vm_create: reserves the id, allocates the disks and writes the configuration. A failure rolls
 *  back, unless it is Q_ERROR_UNKNOWN. Must run in a task. */
bool vm_create(Ops *ops, const VmCreate *args, GError **error);

/** vm_make_base_images: converts the disks of a new template. A failure is only a warning: storages
 *  without base images keep a template's disks as they are. */
void vm_make_base_images(Ops *ops, const GuestCall *guest);
