#pragma once
#include "cfs/core/constants.h"

/* The limits and formats that quorate-cfsd and its clients share. */

#define CFS_STATUS_VALUE_MAX (1024 * 1024)

/* The output of `quorate-cfsd --export`. */
#define CFS_EXPORT_TYPE "a(ayay)" /* path and content of each file */
#define CFS_EXPORT_TOO_LARGE "it is larger than /etc/pve can be: 128 MiB in 262144 entries"
