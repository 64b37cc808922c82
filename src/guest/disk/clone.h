#pragma once
#include "guest/core/clone.h"
#include "guest/operation/stored.h"
#include "guest/power/lifecycle.h"

typedef struct {
    uint32_t vmid;        /* of the new guest */
    const char *node;     /* where it will be; NULL: here. Elsewhere only on shared storage */
    bool full;            /* copy the disks; else they stand on those of the template or snapshot */
    const char *snapshot; /* NULL: as it is now */
    const char *storage;  /* of a full clone; NULL: where the disks are */
    const char *format;
    int64_t kib_s; /* 0: no limit */
    GuestCloneIdentity identity;
} GuestClone;

/** guest_clone: a new guest like that of @call, which may run: its disks are then of one moment.
 *  Nothing stays of a failure. Errors: Q_ERROR_EXISTS, Q_ERROR_UNSUPPORTED: a disk is named */
bool guest_clone(const GuestCall *call, const GuestClone *clone, GError **error);

/** guest_make_template: its disks become read-only; it never starts again. @key (nullable): only
 *  this disk. */
bool guest_make_template(const GuestCall *call, const char *key, GError **error);

/** guest_template_settle: the configuration comes to name a disk that has become a base volume. */
bool guest_template_settle(const GuestCall *call, StorageSet *set, GuestFile *file,
                           const Effect *effect, GError **error);
