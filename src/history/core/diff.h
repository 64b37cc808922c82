#pragma once
#include <glib.h>

/** history_lines: (transfer full) (element-type utf8): the lines of @text, each with its newline */
GPtrArray *history_lines(const char *text);

/* The lines [old_start, old_end) were replaced by [new_start, new_end). */
typedef struct {
    guint old_start, old_end, new_start, new_end;
} HistoryHunk;

/** history_diff: (transfer full) (element-type HistoryHunk): in the order of the lines */
GArray *history_diff(const GPtrArray *old, const GPtrArray *new);

/** history_diff_append: @hunks in the unified format, without the two header lines */
void history_diff_append(GString *out, const GArray *hunks, const GPtrArray *old,
                         const GPtrArray *new);
