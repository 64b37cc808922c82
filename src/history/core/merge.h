#pragma once
#include "history/core/files.h"

/**
 * history_merge:
 *
 * Undoes the change from @before to @after in @current. Options, sections and permissions are
 * matched by name, so that changes of neighbouring lines do not conflict.
 *
 * Returns: (transfer full): NULL if @current has changed the same thing again
 */
char *history_merge(HistoryKind kind, const char *before, const char *after, const char *current);

/** history_line_names: (transfer full): for each of @lines, "SECTION\nOPTION" */
GPtrArray *history_line_names(HistoryKind kind, const GPtrArray *lines);
