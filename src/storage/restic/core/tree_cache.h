#pragma once
#include "storage/restic/core/tree.h"

/*
 * A tree as a node keeps it for the next backup: binary, compressed, and followed by a MAC of its
 * ID and content. Checking the ID itself would mean parsing and hashing 268 MiB of text for a disk
 * of 4 TiB. The functions work in pieces, so the chunk list is in memory only once.
 */

/* Returns: whether all was written */
typedef bool (*ResticWriteFunc)(const void *bytes, size_t length, gpointer data);
/* Returns: the number of bytes; 0 at the end, or after an error */
typedef size_t (*ResticReadFunc)(void *bytes, size_t room, gpointer data);

bool restic_tree_cache_write(const ResticKey *key, const ResticId *id, const GPtrArray *tree,
                             ResticWriteFunc write, gpointer data);

/** restic_tree_cache_read: as restic_tree_new(); NULL unless that wrote it for @key and @id */
GPtrArray *restic_tree_cache_read(const ResticKey *key, const ResticId *id, ResticReadFunc read,
                                  gpointer data);
