#pragma once
#include "block/image.h"

/* No filter in QEMU holds the TPM state or the EFI variables of a running VM for a run. They are
 * small, so the run copies them into memory at its sync point. */
typedef struct FirmwareCopy FirmwareCopy;

/** firmware_copy_new: @mark: (out) (transfer full): the guest_changes_mark() that the copy has.
 *  Errors: Q_ERROR_CONFLICT: the image keeps changing; Q_ERROR_UNSUPPORTED: it is too large */
FirmwareCopy *firmware_copy_new(const char *path, const char *format, char **mark, GError **error);
ReplicationImage *firmware_copy_open(const FirmwareCopy *copy, GError **error);
void firmware_copy_free(FirmwareCopy *copy);
