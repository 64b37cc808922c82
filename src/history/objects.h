#pragma once
#include "base/error.h"

/* Undoes a change of a file beneath later ones, object by object. Pure. */

typedef enum {
    HISTORY_CONFLICT, /* a later change concerns the same object */
    HISTORY_ORPHAN,   /* an object would lose its parent */
    HISTORY_UNSTABLE, /* the file's parser would read an object differently */
} HistoryObstacle;

typedef struct {
    HistoryObstacle obstacle;
    char *object; /* (nullable): for messages, such as "entry '192.0.2.1' of IP set 'banned'" */
    char *parent; /* of an orphan */
} HistoryRefusal;

void history_refusal_clear(HistoryRefusal *refusal);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(HistoryRefusal, history_refusal_clear)

/**
 * history_objects_undo:
 * @key: of the file, which selects its parser. A file without one is merged by lines.
 * @refusal: (out): zeroed by the caller
 *
 * Undoes the change from @before to @after in @current. Other objects keep their text, and so do
 * comments and unknown lines.
 *
 * Returns: (transfer full): NULL if that is not possible
 */
char *history_objects_undo(const char *key, const char *before, const char *after,
                           const char *current, HistoryRefusal *refusal);
