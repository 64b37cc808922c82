#pragma once
#include <glib.h>

/* Text files are UTF-8. This module reports those that are not, and converts stored ones. */

/** q_text_encoding_fault: (transfer full) (nullable): unless @data is UTF-8 without a NUL, a
 * message with the first such line, and the command that converts the file at the absolute @path */
char *q_text_encoding_fault(const char *path, const void *data, size_t size);

/** q_text_is_readable: @data is UTF-8 outside its comments, which do not change what a file means
 */
[[nodiscard]] bool q_text_is_readable(const void *data, size_t size);

/** q_text_decode: (transfer full): q_text_from() if @data is readable; otherwise NULL with
 *  Q_ERROR_INVALID and q_text_encoding_fault() */
char *q_text_decode(const char *path, const void *data, size_t size, GError **error);

/** q_text_convert: (transfer full): for what Proxmox VE or a release up to 0.5.0 has stored: UTF-16
 *  after its byte order mark, otherwise UTF-8 whose invalid bytes are Windows-1252. Drops NULs. */
char *q_text_convert(const void *data, size_t size);

/** q_text_convert_file: (transfer full) (nullable): q_text_convert() for the file @name of
 * /etc/pve. NULL if it is UTF-8 already, or is not one of the text files that Quorate reads. */
GBytes *q_text_convert_file(const char *name, GBytes *content);

/** q_text_is_password_file: a server gets the bytes of the file @name, whatever their encoding */
[[nodiscard]] bool q_text_is_password_file(const char *name, const void *data, size_t size);

/**
 * q_text_keep_bytes:
 * @stored: a file that is not UTF-8
 * @edited: a change of the text that q_text_from() made of it
 *
 * Returns: (transfer full) (nullable): @edited, with the lines of @stored in place of those that
 *   have U+FFFD. NULL if such a line has changed, so that its bytes would be lost.
 */
GBytes *q_text_keep_bytes(GBytes *stored, const char *edited);
