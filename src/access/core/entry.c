#include "access/core/entry.h"
#include <string.h>

enum { DAY_S = 24 * 60 * 60, AD_DISABLED = 0x2, AD_TICKS_A_SECOND = 10 * 1000 * 1000 };

#define AD_1970_S INT64_C(11644473600) /* Active Directory counts from 1601 */

/* clang-format off */
const char *const entry_attributes[] = {
    "pwdChangedTime", "krbLastPwdChange", "pwdLastSet",
    "shadowLastChange", /* in days since 1970 */
    "nsAccountLock", "pwdAccountLockedTime", "userAccountControl",
    NULL
};
/* clang-format on */

static bool
is_locked(const char *attribute, const char *value)
{
    /* Any other time is the end of too many guesses, by whomever: it passes. */
    return (strcmp(attribute, "pwdAccountLockedTime") == 0 && strcmp(value, "000001010000Z") == 0)
           || (strcmp(attribute, "nsAccountLock") == 0 && g_ascii_strcasecmp(value, "true") == 0)
           || (strcmp(attribute, "userAccountControl") == 0
               && (g_ascii_strtoll(value, NULL, 10) & AD_DISABLED) != 0);
}

/* Times are texts that sort: "20261224193737Z", perhaps with a fraction. */
static bool
has_changed(const char *attribute, const char *value, int64_t since_s)
{
    if (strcmp(attribute, "shadowLastChange") == 0) {
        return g_ascii_strtoll(value, NULL, 10) > since_s / DAY_S;
    }
    if (strcmp(attribute, "pwdLastSet") == 0) {
        /* 0: an administrator wants it changed at the next login. */
        return strcmp(value, "0") == 0
               || g_ascii_strtoll(value, NULL, 10) / AD_TICKS_A_SECOND - AD_1970_S > since_s;
    }
    if (strcmp(attribute, "pwdChangedTime") != 0 && strcmp(attribute, "krbLastPwdChange") != 0) {
        return false;
    }
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_utc(since_s);
    g_autofree char *since = time != NULL ? g_date_time_format(time, "%Y%m%d%H%M%S") : NULL;
    return since != NULL && strncmp(value, since, strlen(since)) > 0;
}

bool
entry_still_lets(const char *attribute, const char *value, int64_t since_s, GError **error)
{
    if (is_locked(attribute, value)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the directory has locked the account");
    }
    return !has_changed(attribute, value, since_s)
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                          "the password was changed in the directory after the login");
}
