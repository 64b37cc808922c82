#pragma once
#include "base/json.h"

/* The content of a lock file. Any number of shared locks may exist, or one exclusive lock. */

enum {
    RESTIC_LOCK_RENEW_S = 5 * 60,
    RESTIC_LOCK_TRUSTED_S = 15 * 60, /* by its holder */
    RESTIC_LOCK_STALE_S = 30 * 60,   /* for everybody else */
};

typedef struct {
    int64_t time_s;
    bool exclusive;
    char host[256]; /* the real name, also in our own locks */
    int64_t pid;
    uint64_t start_ticks; /* of that process; 0: the lock is restic's */
} ResticLockInfo;

char *restic_lock_text(const ResticLockInfo *lock); /* (transfer full) */

/** restic_lock_parse: Errors: Q_ERROR_INVALID */
bool restic_lock_parse(JsonObject *json, ResticLockInfo *lock, GError **error);

/** restic_lock_is_stale: @holder_is_dead: the lock is of this host, and its process has exited */
bool restic_lock_is_stale(const ResticLockInfo *lock, int64_t now_s, bool holder_is_dead);

/** restic_lock_is_trusted: whether its holder may rely on the lock, so that no prune has run. */
bool restic_lock_is_trusted(const ResticLockInfo *lock, int64_t now_s);
