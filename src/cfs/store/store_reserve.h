#pragma once
#include <glib.h>

/*
 * Blocks allocated behind the ends of a database's files, so that it can still grow when another
 * program has filled the file system. Copy-on-write file systems (ZFS, Btrfs) do not honour them.
 */
typedef struct StoreReserve StoreReserve;

/** store_reserve_log_bytes: how much is reserved for the log of the database @path */
int64_t store_reserve_log_bytes(const char *path);

StoreReserve *store_reserve_new(const char *path); /* after SQLite has opened all its files */
void store_reserve_refill(StoreReserve *reserve); /* after a commit; it does nothing if it cannot */

/** store_reserve_free: only after sqlite3_close(): closing any descriptor of a file drops the
 *  process's POSIX locks on it. NULL is fine. */
void store_reserve_free(StoreReserve *reserve);
