#pragma once
#include "base/section_config.h"

/** q_section_line_number: the line, from 1, of @key (nullable) in the parsed text, or else that of
 *  the header. @value: (nullable): selects one of the lines of a repeated key */
int q_section_line_number(const QSection *section, const char *key, const char *value);
