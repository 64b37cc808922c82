#include "access/login.h"
#include <string.h>
#include "access/factors.h"
#include "access/keys.h"
#include "access/directory.h"
#include "access/pam.h"
#include "access/passwords.h"
#include "access/realms.h"
#include "access/sessions.h"
#include "access/throttle.h"
#include "access/users.h"
#include "base/sorted.h"
#include "cfs/client/cluster_version.h"
#include "sys/clock.h"
#include "sys/log.h"

#define HALF_MARK "!tfa!" /* of a ticket that says: the password was right */

enum { PASSWORD_MAX_BYTES = 8 * 1024, HALF_S = 120, UNASKED_S = 12 * 3600 };

/* The daemon's memory of failures: all its threads log users in. */
static GMutex throttle_mutex;
static Throttle *throttle;

static int
wait_s(const char *client, const char *user)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&throttle_mutex);

    if (throttle == NULL) {
        throttle = throttle_new();
    }
    return throttle_wait_s(throttle, client, user, q_clock_mono_ms());
}

static void
remember_failure(const char *client, const char *user)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&throttle_mutex);

    throttle_failed(throttle, client, user, q_clock_mono_ms());
}

static void
remember_success(const char *client, const char *user)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&throttle_mutex);

    throttle_succeeded(throttle, client, user);
}

static bool
is_of_ours(const char *user)
{
    return g_str_has_suffix(user, "@pam") || g_str_has_suffix(user, "@pve");
}

/* Who cannot be asked about has to show himself there again, once in a working day. */
static bool
realm_still_lets(const char *name, const char *realm_name, int64_t since_s, GError **error)
{
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = q_section_config_find(realms, realm_name);
    g_autoptr(GError) why = NULL;

    if (realm == NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "no such realm");
    }
    /* Active Directory tells nothing to who has not bound. */
    const char *type = q_section_type(realm);
    if (strcmp(type, "ldap") == 0
        || (strcmp(type, "ad") == 0 && q_section_get(realm, "bind_dn", NULL) != NULL)) {
        if (directory_still_lets(realm, name, since_s, &why)) {
            return true;
        }
        if (why->code != Q_ERROR_UNREACHABLE) {
            return q_propagate_error(error, &why);
        }
    }
    return q_clock_wall_s() - since_s <= UNASKED_S
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the login was more than %d hours ago",
                          UNASKED_S / 3600);
}

/* Who came in by a stolen password does not stay when it is changed. */
static bool
is_still_let_in(const Ticket *ticket, GError **error)
{
    const char *at = strrchr(ticket->data, '@');
    g_autofree char *name = g_strndup(ticket->data, (gsize)(at - ticket->data));

    if (!is_of_ours(ticket->data)) {
        return realm_still_lets(name, at + 1, ticket->since_s, error);
    }
    if (strcmp(at, "@pam") == 0) {
        return pam_still_lets(name, ticket->made_at_s, error);
    }
    return ticket->made_at_s >= passwords_changed_s(name)
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                          "the password was changed after the ticket was issued");
}

char *
login_ticket(CfsClient *cfs, const char *user, const char *password, GError **error)
{
    g_autoptr(Ticket) shown = password != NULL ? ticket_parse(password, NULL) : NULL;
    bool renews =
        shown != NULL && strcmp(shown->kind, "PVE") == 0 && strcmp(shown->data, user) == 0;
    g_autofree char *session = NULL;

    if (cfs != NULL && cluster_version_at_least(cfs, SESSIONS_SINCE)) {
        session = renews ? g_strdup(shown->session)
                         : random_text("0123456789abcdef", TICKET_SESSION_LENGTH);
    }
    return keys_login_ticket(user, renews && !is_of_ours(user) ? shown->since_s : 0, session,
                             error);
}

static bool
check_ticket(const UserCfg *cfg, const char *user, const char *text, GError **error)
{
    g_autofree char *holder = NULL;

    if (!keys_ticket_check(text, "PVE", NULL, &holder, error)) {
        return false;
    }
    if (strcmp(holder, user) != 0 && strcmp(holder, ACCESS_ROOT) != 0) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the ticket belongs to '%s'", holder);
    }
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);
    return sessions_check(ticket, error) && access_check_user(cfg, holder, q_clock_wall_s(), error)
           && is_still_let_in(ticket, error);
}

static bool
check_password(const LoginRequest *request, const char *user, const QSection *realm, GError **error)
{
    g_autofree char *name = g_strndup(user, (gsize)(strrchr(user, '@') - user));
    const char *type = q_section_type(realm);

    if (strcmp(type, "pam") == 0) {
        return pam_check(name, request->password, request->client, error);
    }
    if (strcmp(type, "pve") == 0) {
        return passwords_check(name, request->password, error);
    }
    if (strcmp(type, "ldap") == 0 || strcmp(type, "ad") == 0) {
        return directory_check(realm, name, request->password, error);
    }
    return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "realm of type '%s' takes no passwords",
                       type);
}

/* ------------------------------------------------------------------ the second factor */

/* That the password was right, for two minutes, for this user; and what is asked now. */
static char *
half_ticket(const char *user, JsonObject *challenge, GError **error)
{
    g_autofree char *text = q_json_object_text(challenge, Q_JSON_COMPACT);
    g_autofree char *data = g_strconcat(HALF_MARK, text, NULL);

    return keys_ticket("PVE", data, user, error);
}

static bool
half_is_good(const char *half, const char *user)
{
    g_autofree char *data = NULL;
    g_autoptr(Ticket) ticket = ticket_parse(half, NULL);

    return ticket != NULL && q_clock_wall_s() - ticket->made_at_s <= HALF_S
           && keys_ticket_check(half, "PVE", user, &data, NULL)
           && g_str_has_prefix(data, HALF_MARK);
}

/* Returns: false with an error, or with @half: the user has a second factor, and gave none yet. */
static bool
check_factor(const LoginRequest *request, const UserCfg *cfg, const char *user,
             const QSection *realm, char **half, GError **error)
{
    g_autoptr(JsonObject) factors = factors_read(error);
    g_autoptr(JsonObject) challenge = factors != NULL ? factors_challenge(factors, user) : NULL;
    const AccessUser *entry = g_hash_table_lookup(cfg->users, user);

    if (factors == NULL) {
        return false;
    }
    if (challenge == NULL) {
        if (*entry->keys != '\0' || q_section_get(realm, "tfa", NULL) != NULL) {
            return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                               "the realm requires a second factor, and the user has none");
        }
        return true;
    }
    if (request->otp != NULL) {
        return factors_check(user, request->otp, error);
    }
    *half = half_ticket(user, challenge, error);
    return false;
}

/* ------------------------------------------------------------------ all together */

static bool
check_all(const LoginRequest *request, const char *user, char **half, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(QSectionConfig) realms = realms_read();

    if (!access_user_is_valid(user)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "malformed user name");
    }
    if (!access_check_user(cfg, user, q_clock_wall_s(), error)) {
        return false;
    }
    if (strlen(request->password) > PASSWORD_MAX_BYTES || *request->password == '\0') {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the password is missing or too long");
    }
    if (request->half != NULL) {
        return half_is_good(request->half, user)
                   ? factors_check(user, request->password, error)
                   : q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                                 "the second factor came too late; log in again");
    }
    if (g_str_has_prefix(request->password, "PVE:")) {
        return check_ticket(cfg, user, request->password, error);
    }
    const QSection *realm = q_section_config_find(realms, strrchr(user, '@') + 1);
    if (realm == NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "no such realm");
    }
    return check_password(request, user, realm, error)
           && check_factor(request, cfg, user, realm, half, error);
}

/* Where a realm does not care for the case of names, "Ada" is who stands in user.cfg as "ada". */
static char *
full_name(const LoginRequest *request)
{
    bool has_realm = strrchr(request->username, '@') != NULL && request->realm == NULL;
    char *full = has_realm ? g_strdup(request->username)
                           : g_strdup_printf("%s@%s", request->username,
                                             request->realm != NULL ? request->realm : "pam");
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = q_section_config_find(realms, strrchr(full, '@') + 1);

    if (realm != NULL && !q_section_get_bool(realm, "case-sensitive", true)) {
        g_autoptr(UserCfg) cfg = users_read();
        g_autoptr(GPtrArray) users = q_sorted_keys(cfg->users);
        for (guint i = 0; i < users->len; i++) {
            if (g_ascii_strcasecmp(users->pdata[i], full) == 0) {
                g_free(full);
                return g_strdup(users->pdata[i]);
            }
        }
    }
    return full;
}

bool
login_throttled(const char *client, const char *user, GError **error)
{
    int seconds = wait_s(client, user);

    if (seconds > 0) {
        q_set_error(error, Q_ERROR_BUSY, "too many failed logins, retry in %d s", seconds);
        if (error != NULL) {
            q_error_set_http_status(*error, 429);
        }
    }
    return seconds > 0;
}

/* (transfer full): what a caller has written, as a log can have it */
static char *
log_word(const char *text, const char *delimiters)
{
    return g_strdelimit(g_strescape(text, NULL), delimiters, '_');
}

char *
login_failure_line(const char *client, const char *user, const char *why)
{
    g_autofree char *name = log_word(user, " ;="), *reason = log_word(why, ";=");

    return g_strdup_printf("authentication failure; rhost=%s user=%s msg=%s",
                           client != NULL ? client : "", name, reason);
}

bool
login_refuse(const char *client, const char *user, const GError *why, GError **error)
{
    g_autofree char *line = login_failure_line(client, user, why->message);

    remember_failure(client, user);
    q_notice("%s", line);
    q_set_error(error, Q_ERROR_UNAUTHENTICATED, LOGIN_REFUSED);
    return q_error_add_reason(error, Q_REASON_LOGIN_REFUSED);
}

bool
login_confirm(const char *user, const char *password, const char *client, GError **error)
{
    LoginRequest request = { .username = user, .password = password, .client = client };
    g_autofree char *owner = access_owner(user);
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = q_section_config_find(realms, strrchr(owner, '@') + 1);
    g_autoptr(GError) why = NULL;

    if (login_throttled(client, owner, error)) {
        return false;
    }
    if (realm == NULL || *password == '\0') {
        q_set_error(&why, Q_ERROR_UNAUTHENTICATED, "no password, or no such realm");
    } else if (check_password(&request, owner, realm, &why)) {
        return true;
    }
    return login_refuse(client, owner, why, error);
}

/* A ticket that was good for @user once is no guess: a page that was open over night shows it. */
static bool
was_good(const char *text, const char *user)
{
    g_autoptr(Ticket) ticket = ticket_parse(text, NULL);

    return ticket != NULL && strcmp(ticket->kind, "PVE") == 0 && strcmp(ticket->data, user) == 0
           && keys_have_signed(ticket);
}

bool
login_check(const LoginRequest *request, char **user, char **half, GError **error)
{
    g_autofree char *full = full_name(request);
    g_autoptr(GError) why = NULL;

    /* Nobody guesses a signature: whoever renews his ticket does not wait for those who guess his
     * password. */
    bool is_ticket = g_str_has_prefix(request->password, "PVE:") && request->half == NULL;
    if (login_throttled(request->client, is_ticket ? NULL : full, error)) {
        return false;
    }
    bool good = check_all(request, full, half, &why);
    if (!good && is_ticket && was_good(request->password, full)) {
        g_autofree char *name = log_word(full, " ;="), *reason = log_word(why->message, ";=");
        q_info("user '%s' has to log in again: %s", name, reason);
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, LOGIN_OUTLIVED);
    }
    if (!good && *half == NULL) {
        return login_refuse(request->client, full, why, error);
    }
    if (good) {
        remember_success(request->client, full);
        q_info("successful auth for user '%s'", full);
    }
    *user = g_steal_pointer(&full);
    return true;
}
