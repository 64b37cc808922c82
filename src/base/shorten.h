#pragma once
#include <stddef.h>

/** q_shorten: (transfer full): @text (nullable) as valid UTF-8 of at most @max_bytes (64 or more).
 *  A longer text loses its middle. */
char *q_shorten(const char *text, size_t max_bytes);
