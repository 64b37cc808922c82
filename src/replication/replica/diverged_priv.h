#pragma once
#include "replication/core/replica.h"
#include "replication/replica/diverged.h"

/* What diverged.c and diverged_keep.c share. */

QFileLock *diverged_lock(GError **error); /* of all records, for diverged_write() */
bool diverged_write(const char *name, JsonObject *record, GError **error) Q_MUST_CHECK;
JsonObject *diverged_new_record(const char *name, uint32_t vmid);

/* @rows are the `volumes` of a record. */
void diverged_add_row(JsonArray *rows, const char *volid, const char *kept, uint64_t size_bytes);
void diverged_drop_attempt(StorageSet *set, JsonArray *rows, const char *volid);
const char *diverged_find_kept(JsonObject *record, const char *volid); /* (nullable) */

bool diverged_copy_file(const char *from, const char *to, GError **error);
StorageStatus diverged_free_space(StorageSet *set, const char *volid);
