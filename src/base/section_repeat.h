#pragma once
#include "base/section_config.h"

/* Keys that a section may have on several lines. They are listed in section_syntax.c. */

bool q_section_key_repeats(const char *key);

/** q_section_get_all: Returns: (transfer full): the values of @key in file order, possibly none */
char **q_section_get_all(const QSection *section, const char *key);

/** q_section_set_all: replaces all lines of @key. @values: (nullable): none removes the key */
void q_section_set_all(QSection *section, const char *key, const char *const *values);
