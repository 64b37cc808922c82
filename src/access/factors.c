#include "access/factors.h"
#include <string.h>
#include "access/passkeys.h"
#include "access/passwords.h"
#include "cfs/client/text.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define FILE_NAME "priv/tfa.cfg"
#define KEY_MARK "webauthn:" /* before what a browser says for a key */

JsonObject *
factors_read(GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *text = cfs_read_mounted(FILE_NAME, &cause);

    /* Taking an unreadable file as empty would admit users without their second factor. */
    if (text == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return tfa_parse(text != NULL ? text : "", error);
}

typedef struct {
    FactorsChange change;
    gpointer data;
} Change;

static char *
change_text(const char *text, gpointer data, GError **error)
{
    Change *change = data;
    g_autoptr(JsonObject) cfg = tfa_parse(text, error);

    return cfg != NULL && change->change(cfg, change->data, error)
               ? q_json_object_text(cfg, Q_JSON_COMPACT)
               : NULL;
}

bool
factors_change(CfsClient *cfs, FactorsChange change, gpointer data, GError **error)
{
    Change both = { change, data };

    return cfs_modify(cfs, FILE_NAME, change_text, &both, error);
}

/* ------------------------------------------------------------------ at a login */

typedef struct {
    const char *user, *response;
    bool good;
    GError *why;
    char *before, *state; /* the user as the file has it, and what the check made of it */
} Check;

/* What could not be written: user → { before, state }. */
static GMutex unwritten_mutex;
static GHashTable *unwritten;

char *
factors_recall(JsonObject *cfg, const char *user)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&unwritten_mutex);
    char **kept = unwritten != NULL ? g_hash_table_lookup(unwritten, user) : NULL;
    char *before = q_json_object_text(tfa_user(cfg, user, true), Q_JSON_COMPACT);
    JsonObject *state = kept != NULL && strcmp(kept[0], before) == 0
                            ? q_json_parse_object(kept[1], -1, NULL)
                            : NULL;

    if (state != NULL) {
        json_object_set_object_member(q_json_object(cfg, "users"), user, state);
    }
    return before;
}

void
factors_keep(const char *user, const char *before, const char *state)
{
    const char *const kept[] = { before, state, NULL };
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&unwritten_mutex);

    if (unwritten == NULL) {
        unwritten =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_strfreev);
    }
    if (state != NULL) {
        g_hash_table_insert(unwritten, g_strdup(user), g_strdupv((char **)kept));
    } else {
        g_hash_table_remove(unwritten, user);
    }
}

static bool
check_key(JsonObject *user, const Check *check, GError **error)
{
    g_auto(PasskeyRules) rules = { 0 };
    bool good =
        passkeys_rules(&rules, error)
        && passkeys_answer(user, check->user, check->response + strlen(KEY_MARK), &rules, error);

    return tfa_check_other(user, good, q_clock_wall_s(), good ? error : NULL);
}

static bool
check_change(JsonObject *cfg, gpointer data, GError **error)
{
    Check *check = data;

    g_free(check->before);
    check->before = factors_recall(cfg, check->user);
    JsonObject *user = tfa_user(cfg, check->user, true);
    g_clear_error(&check->why);
    check->good = g_str_has_prefix(check->response, KEY_MARK)
                      ? check_key(user, check, &check->why)
                      : tfa_check(user, check->response, q_clock_wall_s(), &check->why);
    g_free(check->state);
    check->state = q_json_object_text(user, Q_JSON_COMPACT);
    return true; /* a failure is written too */
}

JsonObject *
factors_challenge(JsonObject *cfg, const char *name)
{
    JsonObject *user = tfa_user(cfg, name, false), *challenge = tfa_challenge(user);
    g_autofree char *nonce = random_text("0123456789abcdef", 16);
    g_auto(PasskeyRules) rules = { 0 };

    if (challenge != NULL && json_object_has_member(challenge, "webauthn")) {
        JsonObject *request =
            passkeys_rules(&rules, NULL) ? passkeys_request(user, name, nonce, &rules) : NULL;
        json_object_remove_member(challenge, "webauthn");
        if (request != NULL) {
            json_object_set_object_member(challenge, "webauthn", request);
        }
    }
    const char *locked = challenge != NULL ? tfa_locked(user, q_clock_wall_s()) : NULL;
    q_json_set_optional(challenge, "locked", locked);
    return challenge;
}

bool
factors_check(const char *user, const char *response, GError **error)
{
    Check check = { .user = user, .response = response };
    g_autoptr(GError) why = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-apid", &why);
    bool written = cfs != NULL && factors_change(cfs, check_change, &check, &why);

    if (!written) {
        g_autoptr(JsonObject) cfg = factors_read(error);
        if (cfg == NULL) {
            g_clear_error(&check.why);
            g_free(check.before);
            g_free(check.state);
            return false;
        }
        q_notice("second factor of '%s' is verified by this node only: %s", user, why->message);
        check_change(cfg, &check, NULL);
    }
    factors_keep(user, check.before, written ? NULL : check.state);
    g_free(check.before);
    g_free(check.state);
    if (!check.good) {
        g_propagate_error(error, check.why);
    }
    return check.good;
}
