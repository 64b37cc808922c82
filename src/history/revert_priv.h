#pragma once
#include "history/objects.h"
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

/** undo_refuse: sets @error from @refusal. @cause: (nullable): the change in the way. Returns:
 * false */
bool undo_refuse(const Undo *undo, const HistoryRefusal *refusal, const HistoryChange *cause,
                 GError **error);

/** undo_may_revoke: whether a secret that @version has removed or replaced is gone for good */
[[nodiscard]] bool undo_may_revoke(const HistoryVersion *version);

/** undo_keep_secrets: (transfer full): @text without revoked secrets, which are reported */
char *undo_keep_secrets(const Undo *undo, const char *text, GError **error);

bool undo_secret_file(const Undo *undo, GBytes **result, GError **error);

/** undo_without_earlier_vms: (transfer full): @text without the returning entries for reused IDs */
char *undo_without_earlier_vms(const Undo *undo, const char *text);

/** undo_disable_users_without_factors: (transfer full): @text, in which returning users are
 *  disabled if their second factors were deleted */
char *undo_disable_users_without_factors(const Undo *undo, const char *text);

bool undo_vm(const Undo *undo, GBytes **result, GError **error);
