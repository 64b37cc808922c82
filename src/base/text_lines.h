#pragma once
#include <stdbool.h>
#include <glib.h>

/** q_text_from: (transfer full): @size bytes as UTF-8, without a byte order mark. Other bytes
 * become U+FFFD, so a file that takes effect is read with q_text_decode() (text_encoding.h). */
char *q_text_from(const void *data, size_t size);

const char *q_text_skip_mark(const char *text); /* borrowed: what follows a byte order mark */

/** q_text_split: (transfer container): the lines of @text (nullable) as they are written, without a
 *  byte order mark and line ends. They are stored in @strings. A line "" follows the last newline.
 */
char **q_text_split(GStringChunk *strings, const char *text);

/** q_text_split_verbatim: the same, but a line keeps the '\r' of its CRLF, for an edit to copy. */
char **q_text_split_verbatim(GStringChunk *strings, const char *text);

/**
 * q_text_lines: the lines of a configuration file, as whoever wrote it saw them
 * @text: (nullable): %NULL is ""
 *
 * Editors and web pages leave marks that nobody sees. A byte order mark and zero-width spaces are
 * dropped, as is what a line has at its end of blanks and of Windows' line end. Other spaces than
 * the plain one (no-break space) are blanks, except in `#` lines, which are people's text.
 * Bytes that are not UTF-8 become U+FFFD.
 *
 * Returns: (transfer full): split at '\n', so that a line "" follows the last one
 */
char **q_text_lines(const char *text);

/** q_text_lines_in: (transfer container): the same lines, stored in @strings: faster for many */
char **q_text_lines_in(GStringChunk *strings, const char *text);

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
