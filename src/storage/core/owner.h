#pragma once
#include "base/error.h"

/* The owner of a backup is the job that has made it, or the administrators of its cluster for a
 * manual one. A retention counts and deletes the backups of each owner separately. */
typedef struct {
    char cluster[72]; /* the cluster's ID; "": the backup records no owner */
    char job[128];    /* "": a manual backup */
} StorageOwner;

#define STORAGE_OWNER_UNKNOWN "unknown"
#define STORAGE_OWNER_PATTERN STORAGE_OWNER_UNKNOWN "|manual|(job|cluster):\\S+"

StorageOwner storage_owner_make(const char *cluster, const char *job); /* both (nullable) */
bool storage_owner_equal(const StorageOwner *a, const StorageOwner *b);

/** storage_owner_is_foreign: whether the backup records a cluster other than @cluster */
bool storage_owner_is_foreign(const StorageOwner *owner, const char *cluster);

/** storage_owner_text: (transfer full): as @cluster sees it; matches STORAGE_OWNER_PATTERN */
char *storage_owner_text(const StorageOwner *owner, const char *cluster);

/* An archive's owner is a line at the start of its log. */
char *storage_owner_log_line(const StorageOwner *owner); /* (transfer full) */
StorageOwner storage_owner_from_log(const char *log);
