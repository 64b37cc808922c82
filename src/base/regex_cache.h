#pragma once
#include <glib.h>

/** q_regex: @pattern, compiled only once in this process unless there are too many patterns.
 *  Returns: (transfer full) (nullable): NULL if it is invalid */
GRegex *q_regex(const char *pattern, GRegexCompileFlags flags);
