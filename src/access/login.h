#pragma once
#include "base/error.h"
#include "cfs/client/client.h"

/* The answer to a failed login, whatever was wrong. */
#define LOGIN_REFUSED "authentication failure"

/* The answer to who shows a ticket that was good once: he is no guesser, and does not wait. */
#define LOGIN_OUTLIVED "permission denied - invalid PVE ticket"

typedef struct {
    const char *username; /* "root@pam", or without realm */
    const char *realm;    /* (nullable) */
    const char *password; /* or a ticket; with @half the answer of the second factor */
    const char *otp;      /* (nullable): the second factor at once */
    const char *half;     /* (nullable): what the first half gave */
    const char *client;   /* (nullable): address of who asks */
} LoginRequest;

/**
 * login_check:
 * @user: (out) (transfer full): "root@pam"
 * @half: (out) (transfer full): a half ticket if the password was right, and a second factor is
 *   missing: nobody is logged in yet; NULL: all is done
 *
 * A ticket as password renews itself: in the realms pve and pam until the password is changed, of
 * users of an LDAP directory until that says no, of all others for 12 hours. root@pam's ticket is
 * good for any user. Thread-safe; waits for PAM and directories. Every failure is logged with its
 * reason, which the caller does not learn.
 *
 * Errors: Q_ERROR_UNAUTHENTICATED LOGIN_REFUSED, or LOGIN_OUTLIVED, which is not counted
 *   as a failure; Q_ERROR_BUSY with HTTP status 429: too many failures from there or for that name
 */
[[nodiscard]] bool login_check(const LoginRequest *request, char **user, char **half,
                               GError **error);

/** login_ticket: (transfer full): the ticket of @user, who has logged in with @password (nullable).
 *  If that is the user's own ticket, its session continues. @cfs: (nullable) */
char *login_ticket(CfsClient *cfs, const char *user, const char *password, GError **error);

/** login_failure_line: (transfer full): what the log says of a failure, and fail2ban reads:
 * "rhost=" stands in it once, whatever @user calls himself */
char *login_failure_line(const char *client, const char *user, const char *why);

/** login_confirm: whether @password is that of @user, who has logged in already, alone. Errors: as
 *  login_check() */
bool login_confirm(const char *user, const char *password, const char *client, GError **error);

/* For logins that somebody else has judged (access/openid.h). */

/** login_throttled: Q_ERROR_BUSY with HTTP status 429 after too many failures; @user (nullable) */
bool login_throttled(const char *client, const char *user, GError **error);

/** login_refuse: logs and counts a failure. Returns: false with LOGIN_REFUSED */
bool login_refuse(const char *client, const char *user, const GError *why, GError **error);
