#pragma once
#include "history/core/files.h"

/* Secrets, also those inside ordinary files: they are never shown, and never brought back. */

typedef struct {
    const char *path;
    GBytes *content; /* NULL: absent */
} HistorySide;

/** history_show: (transfer full): a unified diff as printable UTF-8, with secrets masked */
char *history_show(HistorySide before, HistorySide after);

char *history_mask(HistoryKind kind, const char *line); /* (transfer full): likewise */

/**
 * history_keep_secrets:
 * @last: the newest text of the file
 *
 * Returns: (transfer full): @text, in which each secret that @last does not have in the same option
 *   is replaced by the one that it has, or removed. API tokens that @last lacks are removed.
 */
char *history_keep_secrets(HistoryKind kind, const char *text, const char *last);
