#pragma once
#include <glib.h>

/** q_file_read_utf8: (transfer full): q_file_read() and q_text_decode(), for a file that the
 *  administrator edits. Errors: Q_ERROR_INVALID if it has another encoding */
char *q_file_read_utf8(const char *path, size_t max_bytes, GError **error);
