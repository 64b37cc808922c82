#pragma once
#include <sqlite3.h>
#include "base/error.h"

/*
 * Large values of config.db, stored as chunks so that a small change writes few bytes. The content
 * decides where a chunk ends: an insertion leaves the later chunks as they are, and an undo row
 * shares the chunks of the file that it contains. The value's own row holds a list of ids of the
 * table `quorate_chunks`, such as "chunks:1-40,97,42-80".
 *
 * This object counts the references in memory, so it must have read every list in the database
 * before it writes, and it is invalid after a rollback. An owner is any unique name of a row.
 */
typedef struct StoreChunks StoreChunks;

/* In column `type` of table `tree`. Earlier releases refuse it, and never take a list for content.
 */
#define STORE_CHUNKED_FILE 9
#define STORE_CHUNKS_PREFIX "chunks:"

StoreChunks *store_chunks_new(sqlite3 *db);  /* @db: borrowed */
void store_chunks_free(StoreChunks *chunks); /* before @db is closed; NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StoreChunks, store_chunks_free)

/* All return an SQLite result code: SQLITE_OK, SQLITE_CORRUPT for a bad list, or @db's error. */

/** store_chunks_read: @list: (nullable). @value: (out) (transfer full): at most @max_bytes */
int store_chunks_read(StoreChunks *chunks, const char *owner, const char *list, size_t max_bytes,
                      GBytes **value);

/** store_chunks_write: in a transaction; replaces the value of @owner. @list: (out) (transfer full)
 */
int store_chunks_write(StoreChunks *chunks, const char *owner, GBytes *value, char **list);

/** store_chunks_release: the row of @owner is deleted, or has no list now. NULL: all rows */
void store_chunks_release(StoreChunks *chunks, const char *owner);

/** store_chunks_collect: in a transaction; frees the released chunks that no list names. */
int store_chunks_collect(StoreChunks *chunks);
