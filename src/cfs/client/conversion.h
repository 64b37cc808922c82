#pragma once
#include "base/conversion_record.h"
#include "cfs/client/client.h"

/** cluster_conversion_is_pending: the row @name of ops/conversion/table.c has yet to be completed,
 *  so the files may be as an earlier release wrote them. False if quorate-cfsd cannot be asked. */
[[nodiscard]] bool cluster_conversion_is_pending(CfsClient *cfs, const char *name);

/** conversion_record_has: @record: the text of CONVERSION_FILE */
[[nodiscard]] bool conversion_record_has(const char *record, const char *name);
