#pragma once
#include "storage/core/change_set.h"
#include "storage/node/pump.h"

/* What change_stream.c offers to the plugins' changes(). */

typedef bool (*StorageFeed)(gpointer parser, const uint8_t *bytes, size_t length, GError **error);

/** storage_changes_read: runs a tool and passes its output to @feed. The tool is killed if that
 *  fails, or if the thread's cancellable is cancelled. */
bool storage_changes_read(const char *const *argv, StorageFeed feed, gpointer parser,
                          GError **error);

/** storage_changes_pump: likewise for a function that fails once its pipe is closed. @feed may stop
 *  it by returning false without an error. */
bool storage_changes_pump(StoragePumpFunc func, gpointer data, StorageFeed feed, gpointer parser,
                          GError **error);

/** storage_changes_are_wanted: false with Q_ERROR_BUSY if the thread's cancellable is cancelled */
bool storage_changes_are_wanted(GError **error);
