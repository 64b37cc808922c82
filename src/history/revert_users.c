/* Deleting a user deletes the second factors, but not the password in PAM or LDAP. */
#include "history/revert_priv.h"
#include "access/core/tfa.h"
#include "access/core/user_cfg.h"
#include "base/sorted.h"

/* @if_unknown: the result if @version cannot be read */
static bool
has_factors(const HistoryLog *log, const HistoryVersion *version, const char *userid,
            bool if_unknown)
{
    g_autoptr(GBytes) content = NULL;
    g_autofree char *text =
        history_log_content(log, version, &content, NULL) ? history_text(content) : NULL;
    g_autoptr(JsonObject) all = text != NULL ? tfa_parse(text, NULL) : NULL;

    if (all == NULL) {
        return if_unknown;
    }
    JsonObject *user = tfa_user(all, userid, false);
    g_autoptr(JsonObject) challenge = user != NULL ? tfa_challenge(user) : NULL;
    return challenge != NULL;
}

/* The history of the factors may have been erased. Then only the user's field `keys` shows them. */
static bool
had_unrecorded_factors(const Undo *undo, const char *userid)
{
    g_autoptr(GBytes) content = NULL;

    if (!history_log_lacks(undo->log, "priv/tfa.cfg", undo->first->after->revision)
        || has_factors(undo->log, history_log_at(undo->log, "priv/tfa.cfg", UINT64_MAX), userid,
                       false)
        || !history_log_content(undo->log, undo->first->before, &content, NULL)) {
        return false;
    }
    g_autofree char *text = history_text(content);
    g_autoptr(UserCfg) earlier = user_cfg_parse(text);
    const AccessUser *user = g_hash_table_lookup(earlier->users, userid);
    return user != NULL && user->keys != NULL && *user->keys != '\0';
}

static bool
has_lost_factors(const Undo *undo, const char *userid)
{
    g_autoptr(GArray) changes = history_log_changes(undo->log, "priv/tfa.cfg");

    for (guint i = 0; i < changes->len; i++) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);
        uint64_t revision = change->after->revision, first = undo->first->after->revision;
        /* What a revert has removed returns with the user. */
        bool returns =
            history_is_revert(change->after) && (revision == first || undo->request->and_later);

        if (revision >= first && !change->after->absent && !returns
            && has_factors(undo->log, change->before, userid, true)
            && !has_factors(undo->log, change->after, userid, false)) {
            return true;
        }
    }
    return had_unrecorded_factors(undo, userid);
}

char *
undo_disable_users_without_factors(const Undo *undo, const char *text)
{
    if (history_kind(undo->write->key) != HISTORY_USERS) {
        return g_strdup(text);
    }
    g_autofree char *latest_text = history_text(undo->latest);
    g_autoptr(UserCfg) latest = user_cfg_parse(latest_text), result = user_cfg_parse(text);
    g_autoptr(GPtrArray) userids = q_sorted_keys(result->users);
    bool changed = false;

    for (guint i = 0; i < userids->len; i++) {
        const char *userid = userids->pdata[i];
        AccessUser *user = g_hash_table_lookup(result->users, userid);

        if (user->enabled && !g_hash_table_contains(latest->users, userid)
            && has_lost_factors(undo, userid)) {
            user->enabled = false;
            changed = true;
            history_plan_skip(undo->plan, undo->write->path,
                              "user '%s' is disabled, because its second factors stay deleted",
                              userid);
        }
    }
    return changed ? user_cfg_text(result) : g_strdup(text);
}
