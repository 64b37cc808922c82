#pragma once
#include "history/core/log.h"

enum {
    HISTORY_DEFAULT_DAYS = 90,
    HISTORY_DEFAULT_MIB = 64,
    HISTORY_OVERHEAD_BYTES = 1024, /* counted for each version, which also bounds the memory */
};

typedef struct {
    int64_t age_s;
    uint64_t size_bytes; /* of the earlier versions; the present ones are always kept */
} HistoryLimits;

/**
 * history_expire:
 *
 * Drops the changes that are too old. While the rest is too large, the user whose changes take the
 * most space loses the oldest changes of the files in which they take the most.
 */
void history_expire(HistoryLog *log, HistoryLimits limits, int64_t now_s);
