#pragma once

/*
 * This file exists while the configuration of an earlier release, or an imported one, still has to
 * be converted (ops/conversion/table.h). It has a line for each conversion that is complete.
 */
#define CONVERSION_FILE "priv/conversion"
