#pragma once
#include "ops/conversion/table.h"

/** conversion_encoding: stores each text file that has another encoding as UTF-8. */
ConversionFunc conversion_encoding;
