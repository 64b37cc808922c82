#pragma once
#include "api/method.h"

/* What every response and every error of a method passes through before a client sees it. */

/** api_answer_normalize: gives the members that the method's columns name their declared JSON type,
 *  where that loses nothing: true and false become 1 and 0, "12" becomes 12 or the reverse, and an
 *  optional null is left out. */
void api_answer_normalize(const ApiMethod *method, JsonNode *answer);

/** api_error_normalize: @error (nullable) of a method keeps status 400 only if it blames a
 *  parameter. Clients retry a 400 and expect "errors" in it; any other failure is a 500. */
void api_error_normalize(GError *error);
