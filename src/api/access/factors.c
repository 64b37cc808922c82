#include <string.h>
#include "access/factors.h"
#include "access/login.h"
#include "access/passkeys.h"
#include "access/passwords.h"
#include "access/realms.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"
#include "sys/clock.h"

/* Second factors and passwords. */

typedef struct {
    char *userid, *id, *type, *description, *password, *totp, *value, *challenge;
    bool enable, multiple;
} FactorArgs;

#define PARAM_USER                                                                                 \
    API_PARAM(FactorArgs, userid, API_STRING, .format = "pve-userid", .max_length = 64,            \
              .doc = "Owner of the second factors.")
#define PARAM_ID API_PARAM(FactorArgs, id, API_STRING, .doc = "Id of the entry.")
#define PARAM_OWN_PASSWORD                                                                         \
    API_PARAM(FactorArgs, password, API_STRING, .optional = true, .min_length = 5,                 \
              .max_length = 64, .secret = true, .doc = "The caller's own password.")

#define MAY_SEE "or(self(userid), group(User.Modify, Sys.Audit))"
#define MAY_CHANGE "or(self(userid), group(User.Modify))"

/* clang-format off */
static const ApiColumn entry_columns[] = {
    { "created",     API_INTEGER, .renderer = "timestamp", .doc = "Creation time." },
    { "description", API_STRING,  .doc = "Free-form description." },
    { "enable",      API_BOOLEAN, .optional = true, .doc = "Enabled." },
    { "id",          API_STRING,  .doc = "Id of the entry." },
    { "type",        API_STRING,  .doc = "totp, recovery, …" },
    { 0 },
};
static const ApiColumn user_columns[] = {
    { "entries",          API_ROWS,    .doc = "The user's factors." },
    { "tfa-locked-until", API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "All second factors are locked until this time." },
    { "totp-locked",      API_BOOLEAN, .optional = true, .doc = "Codes are refused after too many wrong ones." },
    { "userid",           API_STRING,  .doc = "User." },
    { 0 },
};
/* clang-format on */

/* ------------------------------------------------------------------ reading */

void
access_put_locks(JsonObject *row, JsonObject *user)
{
    int64_t until_s = q_json_int(user, "tfa-locked-until", 0);

    if (until_s > q_clock_wall_s()) {
        json_object_set_int_member(row, "tfa-locked-until", until_s);
    }
    if (q_json_bool(user, "totp-locked", false)) {
        json_object_set_int_member(row, "totp-locked", 1);
    }
}

static JsonNode *
all_run(ApiCall *call, const void *args, GError **error)
{
    g_autoptr(JsonObject) cfg = factors_read(error);
    g_autoptr(UserCfg) users = users_read();

    if (cfg == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(users->users);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < names->len; i++) {
        JsonObject *user = tfa_user(cfg, names->pdata[i], false);
        if (user == NULL || !access_may_see_user(call, users, names->pdata[i])) {
            continue;
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "userid", names->pdata[i]);
        json_object_set_array_member(row, "entries", tfa_rows(user));
        access_put_locks(row, user);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_access_factors = {
    .verb = API_GET,
    .path = "/access/tfa",
    .doc = "List the second factors of all users.",
    .returns = API_ROWS,
    .columns = user_columns,
    .access = "all+",
    .as_root = true,
    .run = all_run,
};

static JsonNode *
user_run(ApiCall *call, const void *data, GError **error)
{
    const FactorArgs *args = data;
    g_autoptr(JsonObject) cfg = factors_read(error);
    JsonObject *user = cfg != NULL ? tfa_user(cfg, args->userid, false) : NULL;

    if (cfg == NULL) {
        return NULL;
    }
    return q_json_node_array(user != NULL ? tfa_rows(user) : json_array_new());
}

static const ApiParam user_params[] = { PARAM_USER, { 0 } };

const ApiMethod api_access_user_factors = {
    .verb = API_GET,
    .path = "/access/tfa/{userid}",
    .doc = "Second factors of a user.",
    .params = user_params,
    .returns = API_ROWS,
    .columns = entry_columns,
    .access = MAY_SEE,
    .as_root = true,
    .run = user_run,
};

static bool
no_entry(const FactorArgs *args, GError **error)
{
    return api_status(error, Q_ERROR_NOT_FOUND, 404, "no such TFA entry '%s'", args->id);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const FactorArgs *args = data;
    g_autoptr(JsonObject) cfg = factors_read(error);
    JsonObject *user = cfg != NULL ? tfa_user(cfg, args->userid, false) : NULL;
    JsonObject *row = user != NULL ? tfa_row(user, args->id) : NULL;

    if (cfg != NULL && row == NULL) {
        no_entry(args, error);
    }
    return row != NULL ? q_json_node_object(row) : NULL;
}

static const ApiParam one_params[] = { PARAM_USER, PARAM_ID, { 0 } };

const ApiMethod api_access_factor_read = {
    .verb = API_GET,
    .path = "/access/tfa/{userid}/{id}",
    .doc = "One second factor, without its secret.",
    .params = one_params,
    .returns = API_OBJECT,
    .columns = entry_columns,
    .access = MAY_SEE,
    .as_root = true,
    .run = read_run,
};

static JsonNode *
types_run(ApiCall *call, const void *data, GError **error)
{
    const FactorArgs *args = data;
    g_autoptr(JsonObject) cfg = factors_read(error);
    g_autoptr(QSectionConfig) realms = realms_read();

    if (cfg == NULL) {
        return NULL;
    }
    JsonObject *answer = json_object_new(), *user = tfa_user(cfg, args->userid, false);
    const QSection *realm = q_section_config_find(realms, strrchr(args->userid, '@') + 1);
    g_autoptr(JsonArray) rows = user != NULL ? tfa_rows(user) : json_array_new();
    JsonArray *types = json_array_new();
    const char *last = "";
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        const char *type = q_json_string(json_array_get_object_element(rows, i), "type", "");
        if (strcmp(type, last) != 0) {
            json_array_add_string_element(types, type);
        }
        last = type;
    }
    if (realm != NULL && q_section_get(realm, "tfa", NULL) != NULL) {
        json_object_set_string_member(answer, "realm", "oath");
    }
    if (args->multiple) {
        json_object_set_array_member(answer, "types", types);
        return q_json_node_object(answer);
    }
    if (json_array_get_length(types) > 0) {
        json_object_set_string_member(answer, "user", "oath");
    }
    json_array_unref(types);
    return q_json_node_object(answer);
}

static const ApiParam types_params[] = {
    PARAM_USER,
    API_PARAM(FactorArgs, multiple, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "List the types instead of only whether any exists."),
    { 0 },
};

const ApiMethod api_access_factor_types = {
    .verb = API_GET,
    .path = "/access/users/{userid}/tfa",
    .doc = "Types of a user's second factors.",
    .params = types_params,
    .returns = API_OBJECT,
    .access = MAY_SEE,
    .as_root = true,
    .run = types_run,
};

/* ------------------------------------------------------------------ changing */

typedef struct {
    const FactorArgs *args;
    const char *id, *secret;
    char **codes;
    const PasskeyRules *rules; /* of a key that is added */
    bool given_enable, was_locked;
} Change;

/* A stolen session must not be enough to change how one gets in. */
static bool
confirm(ApiCall *call, const char *name, const char *password, GError **error)
{
    g_autoptr(GError) why = NULL;

    if (api_is_root(call)) {
        return true;
    }
    if (password == NULL) {
        return api_blame(error, name, "this operation requires your own password");
    }
    if (login_confirm(call->user, password, call->client, &why)) {
        return true;
    }
    if (why->code != Q_ERROR_UNAUTHENTICATED) {
        return q_propagate_error(error, &why);
    }
    return api_blame(error, name, "wrong password"); /* no 401: the session is good */
}

static bool
may_change(ApiCall *call, const FactorArgs *args, GError **error)
{
    g_autoptr(UserCfg) users = users_read();

    if (!g_hash_table_contains(users->users, args->userid)) {
        return api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", args->userid);
    }
    return access_may_touch(call, args->userid, error)
           && confirm(call, "password", args->password, error);
}

static bool
change_file(ApiCall *call, FactorsChange change, Change *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && factors_change(cfs, change, data, error);
}

/* The mark "x" in user.cfg says that there is something to be asked. */
static bool
mark_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const FactorArgs *args = data;
    AccessUser *user = g_hash_table_lookup(cfg->users, args->userid);
    g_autoptr(JsonObject) factors = factors_read(error);

    if (factors == NULL || user == NULL) {
        return factors != NULL;
    }
    JsonObject *of_user = tfa_user(factors, args->userid, false);
    g_autoptr(JsonArray) rows = of_user != NULL ? tfa_rows(of_user) : json_array_new();
    g_free(user->keys);
    user->keys = g_strdup(json_array_get_length(rows) > 0 ? "x" : "");
    return true;
}

static bool
add_change(JsonObject *cfg, gpointer data, GError **error)
{
    Change *change = data;
    const FactorArgs *args = change->args;
    JsonObject *user = tfa_user(cfg, args->userid, true);

    if (change->codes != NULL) {
        if (tfa_row(user, "recovery") != NULL) {
            return api_blame(error, "type",
                             "a set of recovery keys already exists: delete it first");
        }
        tfa_add_recovery(user, change->secret, (const char *const *)change->codes,
                         q_clock_wall_s());
        return true;
    }
    const char *description = args->description != NULL ? args->description : "";
    if (change->rules != NULL) {
        g_autoptr(GError) why = NULL;
        return passkeys_add(user, args->userid, change->id, description, args->value, change->rules,
                            &why)
               || api_blame(error, "value", "%s", why->message);
    }
    return tfa_add_totp(user, change->id, description, args->totp, args->value, q_clock_wall_s(),
                        error);
}

static char **
make_codes(void)
{
    GPtrArray *codes = g_ptr_array_new();

    for (int i = 0; i < TFA_CODES; i++) {
        g_autofree char *digits = random_text("0123456789abcdef", 16);
        g_ptr_array_add(codes, g_strdup_printf("%.4s-%.4s-%.4s-%.4s", digits, digits + 4,
                                               digits + 8, digits + 12));
    }
    g_ptr_array_add(codes, NULL);
    return (char **)g_ptr_array_free(codes, FALSE);
}

/* The first of two calls: what the browser needs to make a key. */
static JsonNode *
begin_key(ApiCall *call, const FactorArgs *args, const PasskeyRules *rules, GError **error)
{
    g_autofree char *nonce = random_text("0123456789abcdef", 16);
    g_autoptr(JsonObject) cfg = may_change(call, args, error) ? factors_read(error) : NULL;

    if (cfg == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) options =
        passkeys_creation(tfa_user(cfg, args->userid, false), args->userid, nonce, rules);
    g_autofree char *text = q_json_object_text(options, Q_JSON_COMPACT);
    return q_json_node_object(q_json_with_string("challenge", text));
}

static JsonNode *
add_run(ApiCall *call, const void *data, GError **error)
{
    const FactorArgs *args = data;
    bool recovery = strcmp(args->type, "recovery") == 0, key = strcmp(args->type, "webauthn") == 0;
    g_auto(PasskeyRules) rules = { 0 };
    g_autofree char *id = random_text("0123456789abcdef", 16);
    g_autofree char *secret = random_text("0123456789abcdef", 16);
    g_auto(GStrv) codes = recovery ? make_codes() : NULL;
    Change change = { .args = args, .id = id, .secret = secret, .codes = codes };

    if (!recovery && !key && strcmp(args->type, "totp") != 0) {
        api_status(error, Q_ERROR_UNSUPPORTED, 501,
                   "second factors of type '%s' are not supported: use totp, webauthn or recovery",
                   args->type);
        return NULL;
    }
    if (key && !passkeys_rules(&rules, error)) {
        return NULL;
    }
    if (key && args->value == NULL) {
        return begin_key(call, args, &rules, error);
    }
    change.rules = key ? &rules : NULL;
    if (!recovery && !key && (args->totp == NULL || args->value == NULL)) {
        api_blame(error, args->totp == NULL ? "totp" : "value",
                  args->totp == NULL ? "the otpauth URI is required"
                                     : "a current code is required");
        return NULL;
    }
    if (!may_change(call, args, error) || !change_file(call, add_change, &change, error)
        || !access_change(call, mark_change, args, error)) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "id", recovery ? "recovery" : id);
    if (recovery) {
        json_object_set_array_member(answer, "recovery", q_json_strv(codes));
    }
    return q_json_node_object(answer);
}

static const ApiParam add_params[] = {
    PARAM_USER,
    API_PARAM(FactorArgs, type, API_ENUM,
              API_VALUES("totp", "u2f", "webauthn", "recovery", "yubico"),
              .doc = "Type of the factor: totp, webauthn or recovery."),
    API_PARAM(FactorArgs, description, API_STRING, .optional = true, .max_length = 255,
              .doc = "Description, such as the name of the device."),
    API_PARAM(FactorArgs, totp, API_STRING, .optional = true, .max_length = 1024, .secret = true,
              .doc = "otpauth://totp/NAME?secret=BASE32."),
    API_PARAM(FactorArgs, value, API_STRING, .optional = true, .max_length = 16384, .secret = true,
              .doc = "A current TOTP code, or the browser's WebAuthn registration response."),
    API_PARAM(FactorArgs, challenge, API_STRING, .optional = true, .secret = true,
              .doc = "Ignored: the response contains the challenge."),
    PARAM_OWN_PASSWORD,
    { 0 },
};

static const ApiColumn add_columns[] = {
    { "challenge", API_STRING, .optional = true,
      .doc = "Options for navigator.credentials.create(), as JSON; call again with its result as "
             "value." },
    { "id", API_STRING, .optional = true, .doc = "Id of the entry." },
    { "recovery", API_STRINGS, .optional = true, .doc = "The recovery keys, shown only once." },
    { 0 },
};

const ApiMethod api_access_factor_add = {
    .verb = API_POST,
    .path = "/access/tfa/{userid}",
    .doc = "Add a second factor.",
    .params = add_params,
    .returns = API_OBJECT,
    .columns = add_columns,
    .access = MAY_CHANGE,
    .no_token = true,
    .as_root = true,
    .needs_quorum = true,
    .run = add_run,
};

static bool
update_change(JsonObject *cfg, gpointer data, GError **error)
{
    Change *change = data;
    JsonObject *user = tfa_user(cfg, change->args->userid, false);
    int enable = change->given_enable ? change->args->enable : -1;

    return (user != NULL && tfa_change(user, change->args->id, change->args->description, enable))
           || no_entry(change->args, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    Change change = { .args = data, .given_enable = api_given(call, "enable") };

    return may_change(call, data, error) && change_file(call, update_change, &change, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiParam update_params[] = {
    PARAM_USER,
    PARAM_ID,
    API_PARAM(FactorArgs, description, API_STRING, .optional = true, .max_length = 255,
              .doc = "Description, such as the name of the device."),
    API_PARAM(FactorArgs, enable, API_BOOLEAN, .optional = true, .doc = "Enabled."),
    PARAM_OWN_PASSWORD,
    { 0 },
};

const ApiMethod api_access_factor_update = {
    .verb = API_PUT,
    .path = "/access/tfa/{userid}/{id}",
    .doc = "Rename, enable or disable a second factor.",
    .params = update_params,
    .access = MAY_CHANGE,
    .no_token = true,
    .as_root = true,
    .needs_quorum = true,
    .run = update_run,
};

static bool
delete_change(JsonObject *cfg, gpointer data, GError **error)
{
    const FactorArgs *args = ((Change *)data)->args;
    JsonObject *user = tfa_user(cfg, args->userid, false);

    return (user != NULL && tfa_remove(user, args->id)) || no_entry(args, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    Change change = { .args = data };

    return may_change(call, data, error) && change_file(call, delete_change, &change, error)
                   && access_change(call, mark_change, data, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiParam delete_params[] = { PARAM_USER, PARAM_ID, PARAM_OWN_PASSWORD, { 0 } };

const ApiMethod api_access_factor_delete = {
    .verb = API_DELETE,
    .path = "/access/tfa/{userid}/{id}",
    .doc = "Remove a second factor.",
    .params = delete_params,
    .access = MAY_CHANGE,
    .no_token = true,
    .as_root = true,
    .needs_quorum = true,
    .run = delete_run,
};

static bool
unlock_change(JsonObject *cfg, gpointer data, GError **error)
{
    Change *change = data;
    JsonObject *user = tfa_user(cfg, change->args->userid, false);

    change->was_locked = user != NULL && tfa_unlock(user);
    return true;
}

static JsonNode *
unlock_run(ApiCall *call, const void *data, GError **error)
{
    Change change = { .args = data };
    g_autoptr(UserCfg) cfg = users_read();

    if (!g_hash_table_contains(cfg->users, change.args->userid)) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", change.args->userid);
        return NULL;
    }
    return access_may_touch(call, change.args->userid, error)
                   && change_file(call, unlock_change, &change, error)
               ? q_json_node_int(change.was_locked)
               : NULL;
}

const ApiMethod api_access_unlock = {
    .verb = API_PUT,
    .path = "/access/users/{userid}/unlock-tfa",
    .doc = "Unlock a user's second factors. Returns whether they were locked.",
    .params = user_params,
    .returns = API_BOOLEAN,
    .access = "group(User.Modify)",
    .as_root = true,
    .needs_quorum = true,
    .run = unlock_run,
};

/* ------------------------------------------------------------------ passwords */

typedef struct {
    char *userid, *password, *confirmation_password;
} PasswordArgs;

static const ApiParam password_params[] = {
    API_PARAM(PasswordArgs, userid, API_STRING, .format = "pve-userid", .max_length = 64,
              .doc = "User."),
    API_PARAM(PasswordArgs, password, API_STRING, .min_length = 8, .max_length = 64, .secret = true,
              .doc = "The new password."),
    API_PARAM(PasswordArgs, confirmation_password, API_STRING, API_NAME("confirmation-password"),
              .optional = true, .min_length = 5, .max_length = 64, .secret = true,
              .doc = "The caller's own password."),
    { 0 },
};

bool
access_set_password(ApiCall *call, const char *userid, const char *password, GError **error)
{
    const char *at = strrchr(userid, '@');
    g_autofree char *name = g_strndup(userid, (gsize)(at - userid));
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL) {
        return false;
    }
    if (strcmp(at, "@pve") == 0) {
        return passwords_set(cfs, name, password, error);
    }
    if (strcmp(at, "@pam") == 0) {
        /* It opens the host too, where that account may do more than rights here say. */
        if (!api_is_root(call) && g_strcmp0(call->user, userid) != 0) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "only root may change the password of another account of the host");
        }
        return passwords_set_host(name, password, error);
    }
    return api_blame(error, "userid",
                     "passwords of realm '%s' must be changed on its authentication server",
                     at + 1);
}

static JsonNode *
password_run(ApiCall *call, const void *data, GError **error)
{
    const PasswordArgs *args = data;
    g_autoptr(UserCfg) users = users_read();

    if (!g_hash_table_contains(users->users, args->userid)) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", args->userid);
        return NULL;
    }
    return access_may_touch(call, args->userid, error)
                   && confirm(call, "confirmation-password", args->confirmation_password, error)
                   && access_set_password(call, args->userid, args->password, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_access_password = {
    .verb = API_PUT,
    .path = "/access/password",
    .doc = "Change a password. For realm pam it changes on this node only.",
    .params = password_params,
    .access = "or(self(userid), and(realm(userid), group(User.Modify)))",
    .no_token = true,
    .as_root = true,
    .needs_quorum = true,
    .run = password_run,
};
