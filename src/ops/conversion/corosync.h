#pragma once
#include "ops/conversion/table.h"

/** conversion_link_mode: from `passive` to `active`, unless a link has a priority */
ConversionFunc conversion_link_mode;

/** conversion_former_hosts: makes a key rotation due if a host has left since the last one. */
ConversionFunc conversion_former_hosts;
