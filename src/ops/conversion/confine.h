#pragma once
#include "ops/conversion/table.h"

/** conversion_confine: gives `confine: 0` to the VMs that need root, or whose cluster had that
 *  option, and then removes the option from datacenter.cfg. */
ConversionFunc conversion_confine;
