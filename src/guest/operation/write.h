#pragma once
#include "guest/operation/stored.h"

/* Writes of a VM's configuration. The same update changes its journal and its addresses in the
 * IPAM. */

/** guest_file_write: the configuration as it is now, on condition that the file is as it was read.
 */
bool guest_file_write(CfsClient *cfs, GuestFile *file, GError **error) Q_MUST_CHECK;

/** operation_write: guest_file_write() with @update. */
bool operation_write(const GuestCall *call, GuestFile *file, OperationUpdate update,
                     GError **error) Q_MUST_CHECK;
