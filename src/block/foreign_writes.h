#pragma once
#include "base/error.h"

/*
 * Notices when another program writes to image files that this process writes too, so that their
 * modification time shows nothing. The writes of this process's children count as its own.
 * It needs fanotify and CAP_SYS_ADMIN.
 */
typedef struct ForeignWrites ForeignWrites;

ForeignWrites *foreign_writes_new(void);
void foreign_writes_free(ForeignWrites *watch); /* NULL is fine. May take 20 ms */

bool foreign_writes_watch(ForeignWrites *watch, const char *path, GError **error);

/** foreign_writes_collect: call it before a child that has written exits, and before an unmount:
 *  a queued event keeps its file system busy. @watch: (nullable) */
void foreign_writes_collect(ForeignWrites *watch);

/** foreign_writes_seen: whether another program has written to @path. @watch: (nullable) */
bool foreign_writes_seen(ForeignWrites *watch, const char *path);
