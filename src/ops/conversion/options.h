#pragma once
#include "ops/conversion/table.h"

/** conversion_remove_compat: removes the option pve-compat of release 0.5.0 from datacenter.cfg. */
ConversionFunc conversion_remove_compat;
