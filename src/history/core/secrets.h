#pragma once
#include "history/core/files.h"

/* Secrets, also those inside ordinary files: they are never shown, and stay revoked. */

typedef struct {
    const char *path;
    GBytes *content; /* NULL: absent */
} HistorySide;

/** history_show: (transfer full): a unified diff as printable UTF-8, with secrets masked */
char *history_show(HistorySide before, HistorySide after);

char *history_mask(HistoryKind kind, const char *line); /* (transfer full): likewise */

/** history_mask_text: (transfer full): all lines of @text. @values: (nullable): gets the secrets */
char *history_mask_text(HistoryKind kind, const char *text, GPtrArray *values);

/** history_secrets_of: (transfer full): the name of each option -> the secrets in its lines */
GHashTable *history_secrets_of(HistoryKind kind, const char *text);

/**
 * history_keep_secrets:
 * @valid: as history_secrets_of() returns it. Its values are used up.
 *
 * Returns: (transfer full): @text, in which each secret that @valid does not have in the same
 *   option is replaced by the one that it has, or removed. API tokens that it lacks are removed.
 */
char *history_keep_secrets(HistoryKind kind, const char *text, GHashTable *valid);
