#pragma once
#include <time.h>
#include "base/error.h"

/*
 * The modification time that our own last write has given to an image. A later one shows another
 * program's write, also through a loop device or a mapping. The stamp is a mapped file, so it
 * outlives a process that is killed.
 */
typedef struct WriteStamp WriteStamp;

/** write_stamp_is_possible: the file system of @image sets that time before a write returns. */
bool write_stamp_is_possible(const char *image);

/** write_stamp_new: @path: on a file system that a reboot empties. Its directory is created. */
WriteStamp *write_stamp_new(const char *path, const char *image, GError **error);
void write_stamp_free(WriteStamp *stamp); /* the file stays */

/* Around each of our writes. These and the next accept NULL. */
void write_stamp_begin(WriteStamp *stamp);
void write_stamp_end(WriteStamp *stamp);

bool write_stamp_shows_edit(WriteStamp *stamp);

/** write_stamp_left_shows_edit: the same for a stamp that has been freed, or whose process has
 *  died. @modified: the image's time now */
bool write_stamp_left_shows_edit(const char *path, const struct timespec *modified);
