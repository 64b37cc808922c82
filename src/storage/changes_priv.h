#pragma once
#include "base/error.h"

/* What changes.c offers to the plugins' changes(). */

typedef bool (*StorageFeed)(gpointer parser, const uint8_t *bytes, size_t length, GError **error);

/** storage_changes_read: runs a tool and passes its output to @feed. The tool is killed if that
 *  fails, or if the thread's cancellable is cancelled. */
bool storage_changes_read(const char *const *argv, StorageFeed feed, gpointer parser,
                          GError **error);

/** storage_changes_are_wanted: false with Q_ERROR_BUSY if the thread's cancellable is cancelled */
bool storage_changes_are_wanted(GError **error);
