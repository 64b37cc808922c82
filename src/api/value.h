#pragma once
#include "api/method.h"

/*
 * One value for one parameter: from what the caller sent to a text, and whether that text will do.
 * Each @why is (out) (transfer full): the complaint, set on failure only.
 */
typedef enum {
    API_FROM_HTTP,
    API_FROM_COMMAND, /* booleans may be on, off, yes, no, true, false */
} ApiOrigin;

/** api_value_text: Returns: (transfer full): the text of a scalar; a list's elements joined by
 *  commas if @param takes a list; else NULL */
char *api_value_text(const ApiParam *param, JsonNode *node, char **why);

/** api_value_elements: Returns: (transfer full): a text for each element, a scalar being a list of
 *  one; NULL if one is no scalar */
char **api_value_elements(const ApiParam *param, JsonNode *node, char **why);

/** api_value_check: type, bounds, length, pattern, enumeration, format and the row's own check.
 *  @text may be replaced by its normal form (a boolean's "0" or "1"). */
[[nodiscard]] bool api_value_check(const ApiParam *param, const char *name, ApiOrigin origin,
                                   char **text, char **why);
