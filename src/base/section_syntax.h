#pragma once
#include <glib.h>

/* What one line of a section file means, however it is spelled. Private to section_*.c.
 * Every @line is free of leading and trailing white space. Results are stored in @strings. */

/* The section types of one file, such as rules.cfg. NULL: the file is not known. */
typedef const char *QSectionFile;

QSectionFile q_section_file_of(const char *type);

/* A line that starts with "#", ";" or "//". */
bool q_section_line_is_comment(const char *line);

/**
 * q_section_line_header: splits "TYPE: ID", which may be followed by a comment
 * @file: that of the previous section's type
 * @type: (out): in lower case
 * @remark: (out): the comment, or NULL
 *
 * An @indented line is a header only if TYPE is a section type of this file; an unindented one is
 * a header unless TYPE is a known key, as in "state: stopped".
 */
bool q_section_line_header(const char *line, bool indented, QSectionFile file,
                           GStringChunk *strings, char **type, char **id, char **remark);

/* Whether @line was meant as a header: it is one behind a comment sign, or has lost its colon. */
bool q_section_line_ends_section(const char *line, QSectionFile file);

/**
 * q_section_line_setting: splits "KEY VALUE", "KEY: VALUE" or "KEY=VALUE"
 * @key: (out): in its canonical spelling
 * @value: (out): "1" for a key alone
 *
 * Returns: false if the line has no key, or a separator and no value
 */
bool q_section_line_setting(const char *line, GStringChunk *strings, char **key, char **value);

/* Whether @value is written in double quotes: a comment that begins or ends with a blank. */
bool q_section_value_needs_quotes(const char *key, const char *value);

/* Whether @line starts with a key that one of the section files is known to have. */
bool q_section_line_has_known_key(const char *line);
