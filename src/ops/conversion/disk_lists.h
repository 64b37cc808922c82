#pragma once
#include "ops/conversion/table.h"

/** conversion_list_disks: lists the disks of each VM, also of one that no command touches
 * afterwards.
 */
ConversionFunc conversion_list_disks;
