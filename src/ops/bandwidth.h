#pragma once
#include "cfs/client/client.h"

/** bandwidth_parse: what @text, a value of `bwlimit`, sets for @operation: "migration=1024" or
 *  "default=1024". Returns: KiB/s, 0: no limit; -1: nothing is set */
int64_t bandwidth_parse(const char *text, const char *operation);

int64_t bandwidth_stricter(int64_t a, int64_t b); /* 0 or less: no limit */

/** bandwidth_limit: the strictest limit configured for @operation on @storages (element-type utf8).
 *  A storage without a limit has the cluster's. Returns: KiB/s, 0: no limit */
int64_t bandwidth_limit(CfsClient *cfs, const char *operation, GPtrArray *storages);
