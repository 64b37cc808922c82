#pragma once
#include "base/section_config.h"

/** q_section_line_number: the line, from 1, of @key (nullable) in the parsed text, or else that of
 *  the header. @value: (nullable): selects one of the lines of a repeated key */
int q_section_line_number(const QSection *section, const char *key, const char *value);

typedef struct {
    const char *key; /* NULL: a comment or an unreadable line, which is in @value */
    const char *value;
    int number;
} QSectionLine;

/** q_section_line_at: @line: (out): borrows from @section. Returns: false: it has fewer lines */
bool q_section_line_at(const QSection *section, guint place, QSectionLine *line);

/** q_section_cut_line: the line that ends @section and may be either one of its keys or a broken
 *  header, so that the lines below may belong to it. 0: there is none */
int q_section_cut_line(const QSection *section);

/** q_section_config_has_strays: a line that is not a comment belongs to no section. */
bool q_section_config_has_strays(const QSectionConfig *config);
