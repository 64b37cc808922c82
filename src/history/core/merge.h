#pragma once
#include "history/core/files.h"

/**
 * history_merge_lines:
 *
 * Undoes the change from @before to @after in @current, for a text that has no parser.
 *
 * Returns: (transfer full): NULL if @current has changed the same lines again
 */
char *history_merge_lines(const char *before, const char *after, const char *current);

/** history_line_names: (transfer full): for each of @lines, "SECTION\nOPTION" */
GPtrArray *history_line_names(HistoryKind kind, const GPtrArray *lines);
