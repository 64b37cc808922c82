#pragma once
#include <glib.h>

/* Lists and tables of strings. */

/** q_strings_copy: (transfer full): a list that owns copies of @strings */
GPtrArray *q_strings_copy(const GPtrArray *strings);
