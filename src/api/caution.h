#pragma once
#include "api/method.h"

/**
 * api_caution_with:
 * @text: (nullable): as for api_caution(): for scripts, logs and the field "warning"
 * @statements: the same as data (ha/core/insight/statement.h)
 *
 * A terminal gets the sentences of @statements instead of @text. An HTTP client gets them as
 * "statements" beside the data; each names in "warning" the line that it stands for.
 */
void api_caution_with(ApiCall *call, const char *text, JsonArray *statements);
