#pragma once
#include "cfs/client/client.h"

/* A VM keeps running when its file is deleted. Its run record then keeps its ID taken. */

/** guest_check_id_unused: for an ID without a file. Errors: Q_ERROR_EXISTS: such a VM may be
 * running */
[[nodiscard]] bool guest_check_id_unused(CfsClient *cfs, uint32_t vmid, GError **error);
