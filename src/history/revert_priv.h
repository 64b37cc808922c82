#pragma once
#include "history/revert.h"

#define SECRET_STAYS "a password, token or key that was revoked or replaced is not brought back"

/* The revert of one file. */
typedef struct {
    HistoryPlan *plan;
    const HistoryLog *log;
    const HistoryRequest *request;
    const HistoryChange *first, *last; /* to be undone */
    const HistoryChange *newest;       /* of the file */
    GBytes *latest; /* (nullable): the present content, or that before a deletion */
    HistoryWrite *write;
} Undo;

/** undo_conflict: @option: (nullable). Returns: false */
bool undo_conflict(const Undo *undo, const char *option, GError **error);

/** undo_keep_secrets: history_keep_secrets() that reports what it skips */
char *undo_keep_secrets(const Undo *undo, const char *text);

/** undo_without_earlier_vms: (transfer full): @text without the returning entries for reused IDs */
char *undo_without_earlier_vms(const Undo *undo, const char *text);

/** undo_disable_users_without_factors: (transfer full): @text, in which returning users are
 *  disabled if their second factors were deleted */
char *undo_disable_users_without_factors(const Undo *undo, const char *text);

bool undo_vm(const Undo *undo, GBytes **result, GError **error);
