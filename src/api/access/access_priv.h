#pragma once
#include "api/access/methods.h"

/** access_change: reads user.cfg, lets @change work on it, writes it on condition that nobody else
 *  was faster; @change may be called again. */
bool access_change(ApiCall *call, AccessChange change, const void *args, GError **error);

/* The member .method of an AccessChangeMethod. It needs .doc, .params and .access. */
#define ACCESS_CHANGE(VERB, PATH, ...)                                                             \
    {                                                                                              \
        VERB, PATH, .as_root = true, .needs_quorum = true, .run = access_change_run, __VA_ARGS__   \
    }
JsonNode *access_change_run(ApiCall *call, const void *args, GError **error);

/** access_login_answer: (transfer full): ticket, CSRF token and capabilities of who has just logged
 * in with @password (nullable), which may be a ticket. */
JsonNode *access_login_answer(ApiCall *call, const char *user, const char *password,
                              GError **error);

/** access_capabilities: (transfer full): what a user may anywhere, by area, for pages. */
JsonObject *access_capabilities(const UserCfg *cfg, const char *user);

/** access_paths: (transfer full) (element-type utf8): every path that may carry permissions. */
GPtrArray *access_paths(const UserCfg *cfg);

/** access_may_touch: what lets root@pam in is root@pam's alone. Errors: Q_ERROR_DENIED */
[[nodiscard]] bool access_may_touch(ApiCall *call, const char *userid, GError **error);

[[nodiscard]] bool access_may_see_user(ApiCall *call, const UserCfg *cfg, const char *userid);

/** access_forget_subject: takes all permissions of a user, a token or "@GROUP" away. */
void access_forget_subject(UserCfg *cfg, const char *subject);

/** access_remove_user: with its tokens and permissions. When that is written, access_forget_user()
 *  removes the secrets that it had @before. */
bool access_remove_user(UserCfg *cfg, const char *userid, GError **error);
void access_forget_user(ApiCall *call, const UserCfg *before, const char *userid);

JsonArray *access_token_rows(const UserCfg *cfg, const char *userid); /* (transfer full) */
JsonObject *access_token_row(const AccessToken *token);               /* (transfer full) */
void access_forget_secrets(ApiCall *call, char **ids);                /* of tokens that are gone */

/** access_put_locks: tells in @row what is locked after wrong answers. @user: of tfa_user() */
void access_put_locks(JsonObject *row, JsonObject *user);

/** access_set_password: in realm pve, or of an account of this host. */
bool access_set_password(ApiCall *call, const char *userid, const char *password, GError **error);
