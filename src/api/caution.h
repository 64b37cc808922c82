#pragma once
#include "api/method.h"

/** api_caution_with: api_caution() with the sentence of @statement (ha/core/insight/statement.h).
 *  An HTTP client also gets @statement itself, in "statements" beside the data. Its "warning" is
 *  its line of the warning. */
void api_caution_with(ApiCall *call, JsonObject *statement);
