#pragma once
#include "api/method.h"

/**
 * api_bandwidth:
 * @operation: "clone", "migration" or "move"
 * @storages: (element-type utf8): ids of those that it reads or writes
 * @asked: KiB/s, 0: no limit; -1: nothing was asked for
 *
 * What is set for a storage holds for it, elsewhere what is set for the cluster; of several the
 * strictest. Who may change that can ask for more; everybody for less.
 *
 * Returns: KiB/s, 0: no limit
 */
int64_t api_bandwidth(ApiCall *call, const char *operation, GPtrArray *storages, int64_t asked);
