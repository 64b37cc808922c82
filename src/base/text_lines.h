#pragma once
#include <stdbool.h>
#include <glib.h>

/** q_text_from: (transfer full): the text of a file of @size bytes, without a byte order mark. What
 *  Windows calls Unicode, UTF-16, would as a C string end after its first letter: it becomes UTF-8.
 *  NULs are left out. */
char *q_text_from(const void *data, size_t size);

/**
 * q_text_lines: the lines of a configuration file, as whoever wrote it saw them
 * @text: (nullable): %NULL is ""
 *
 * Editors and web pages leave marks that nobody sees. A byte order mark and zero-width spaces are
 * dropped, as is what a line has at its end of blanks and of Windows' line end. Other spaces than
 * the plain one (no-break space) are blanks, except in `#` lines, which are people's text.
 * The text is UTF-8 afterwards (q_text_utf8).
 *
 * Returns: (transfer full): split at '\n', so that a line "" follows the last one
 */
char **q_text_lines(const char *text);

/** q_text_lines_in: (transfer container): the same lines, stored in @strings: faster for many */
char **q_text_lines_in(GStringChunk *strings, const char *text);

/** q_text_utf8: (transfer full): @text; bytes that are not UTF-8 are taken for Windows-1252, which
 *  contains Latin-1 */
char *q_text_utf8(const char *text);

/** q_text_excerpt: (transfer full): @text, shortened to fit into a message */
char *q_text_excerpt(const char *text);

/**
 * q_text_option: a value of a file of "KEY: VALUE" lines (datacenter.cfg)
 *
 * Returns: (transfer full) (nullable): of several lines with @key the last one counts
 */
char *q_text_option(const char *text, const char *key);

/** q_text_option_split: cuts such a line in two, in place. Returns: (transfer none) (nullable): the
 *  value; @line is the key then, in lower case. "=" may stand for the colon. %NULL: a comment, or
 * no such line */
char *q_text_option_split(char *line);

/** q_text_key_equal: "max_workers" and "max-workers" are the same key. */
bool q_text_key_equal(const char *a, const char *b);
