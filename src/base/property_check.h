#pragma once
#include "base/property_string.h"

/** q_property_check: (transfer full): one value, as it is kept.
 *  Errors: Q_ERROR_INVALID, without the name of @row */
[[nodiscard]] char *q_property_check(const QPropertyRow *row, const char *text,
                                     QPropertyCheck check, GError **error);
