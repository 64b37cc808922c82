#include <string.h>
#include "access/core/user_index.h"
#include "access/factors.h"
#include "access/passwords.h"
#include "access/realms.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"
#include "base/string_list.h"

/* Users of user.cfg; how all of it is changed. */

typedef struct {
    ApiCall *call;
    AccessChange change;
    const void *args;
} Change;

static char *
change_text(const char *text, gpointer data, GError **error)
{
    Change *change = data;
    g_autoptr(UserCfg) cfg = user_cfg_parse(text);

    return change->change(change->call, cfg, change->args, error)
               ? user_cfg_checked_text(cfg, error)
               : NULL;
}

bool
access_change(ApiCall *call, AccessChange change, const void *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    Change data = { call, change, args };

    return cfs != NULL && cfs_modify(cfs, "user.cfg", change_text, &data, error);
}

JsonNode *
access_change_run(ApiCall *call, const void *args, GError **error)
{
    const AccessChangeMethod *row = (const AccessChangeMethod *)call->method;
    g_autoptr(GError) cause = NULL;

    if (access_change(call, row->change, args, &cause)) {
        return q_json_node_null();
    }
    if (cause->code != Q_ERROR_DENIED && q_error_blames(cause) == NULL) {
        q_prefix_error(&cause, "%s failed: ", row->action);
    }
    g_propagate_error(error, g_steal_pointer(&cause));
    return NULL;
}

static void
put_text(JsonObject *row, const char *name, const char *text)
{
    if (text != NULL && *text != '\0') {
        json_object_set_string_member(row, name, text);
    }
}

/* ------------------------------------------------------------------ users */

typedef struct {
    char *userid, *comment, *email, *firstname, *lastname, *keys, *password;
    char **groups;
    int64_t expire;
    bool enable, append, enabled, full;
} UserArgs;

#define PARAM_USER                                                                                 \
    API_PARAM(UserArgs, userid, API_STRING, .format = "pve-userid", .max_length = 64,              \
              .doc = "User with realm: name@pve.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(UserArgs, comment, API_STRING, .optional = true, .max_length = 2048,                 \
              .doc = "Free-form description."),                                                    \
        API_PARAM(UserArgs, email, API_STRING, .optional = true, .max_length = 254,                \
                  .format = "email-opt", .doc = "Mail address."),                                  \
        API_PARAM(UserArgs, enable, API_BOOLEAN, .optional = true, .def = "1", .doc = "Enabled."), \
        API_PARAM(UserArgs, expire, API_INTEGER, .optional = true, API_MIN(0),                     \
                  .doc = "Account expiry as Unix time; 0: never."),                                \
        API_PARAM(UserArgs, firstname, API_STRING, .optional = true, .max_length = 1024,           \
                  .doc = "First name."),                                                           \
        API_PARAM(UserArgs, groups, API_LIST, .optional = true, .format = "pve-groupid-list",      \
                  .doc = "Groups that the user is in."),                                           \
        API_PARAM(UserArgs, keys, API_STRING, .optional = true,                                    \
                  .pattern = "[0-9a-zA-Z!=]{0,4096}", .secret = true,                              \
                  .doc = "Keys of second factors (deprecated)."),                                  \
        API_PARAM(UserArgs, lastname, API_STRING, .optional = true, .max_length = 1024,            \
                  .doc = "Last name.")

/* clang-format off */
static const ApiColumn user_columns[] = {
    { "comment",   API_STRING,  .optional = true, .doc = "Free-form description." },
    { "email",     API_STRING,  .optional = true, .doc = "Mail address." },
    { "enable",    API_BOOLEAN, .optional = true, .doc = "Enabled." },
    { "expire",    API_INTEGER, .optional = true, .doc = "Account expiry as Unix time; 0: never." },
    { "firstname", API_STRING,  .optional = true, .doc = "First name." },
    { "keys",      API_STRING,  .optional = true, .doc = "Keys of second factors." },
    { "lastname",  API_STRING,  .optional = true, .doc = "Last name." },
    { "tfa-locked-until", API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Second factors are refused until then." },
    { "totp-locked", API_BOOLEAN, .optional = true, .doc = "Codes are refused after too many wrong ones." },
    { "userid",    API_STRING,  .doc = "User with realm." },
    { 0 },
};
/* clang-format on */

static void
put_user(JsonObject *row, const AccessUser *user)
{
    json_object_set_int_member(row, "enable", user->enabled);
    json_object_set_int_member(row, "expire", user->expires_s);
    put_text(row, "comment", user->comment);
    put_text(row, "email", user->mail);
    put_text(row, "firstname", user->first);
    put_text(row, "lastname", user->last);
    put_text(row, "keys", user->keys);
}

bool
access_may_touch(ApiCall *call, const char *userid, GError **error)
{
    return strcmp(userid, ACCESS_ROOT) != 0 || api_is_root(call)
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed (user != " ACCESS_ROOT ")");
}

bool
access_may_see_user(ApiCall *call, const UserCfg *cfg, const char *userid)
{
    static const char *const any[] = { "User.Modify", "Sys.Audit", NULL };
    g_autofree char *owner = access_owner(call->user);
    const GPtrArray *groups = user_index_groups(cfg->index, userid);

    if (strcmp(owner, userid) == 0 || access_holds(cfg, call->user, "/access/groups", any, true)) {
        return true;
    }
    for (guint i = 0; i < groups->len; i++) {
        g_autofree char *path =
            g_strdup_printf("/access/groups/%s", (const char *)groups->pdata[i]);
        if (access_holds(cfg, call->user, path, any, true)) {
            return true;
        }
    }
    return false;
}

/* (transfer full): names of the groups that a user is in */
static JsonArray *
groups_of(const UserCfg *cfg, const char *userid)
{
    const GPtrArray *names = user_index_groups(cfg->index, userid);

    return q_json_strings(names);
}

static char *
joined(JsonArray *names)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(names); i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? "," : "",
                               json_array_get_string_element(names, i));
    }
    return g_string_free(text, FALSE);
}

static void
put_realm_type(JsonObject *row, const QSectionConfig *realms, const char *userid)
{
    const QSection *realm =
        q_section_config_find((QSectionConfig *)realms, strrchr(userid, '@') + 1);

    if (realm != NULL) {
        json_object_set_string_member(row, "realm-type", q_section_type(realm));
    }
}

static JsonNode *
users_run(ApiCall *call, const void *data, GError **error)
{
    const UserArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(GPtrArray) ids = q_sorted_keys(cfg->users);
    g_autoptr(QSectionConfig) realms = realms_read();
    g_autoptr(JsonObject) factors = factors_read(NULL); /* users are listed without them, too */
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const AccessUser *user = g_hash_table_lookup(cfg->users, ids->pdata[i]);
        if (!access_may_see_user(call, cfg, ids->pdata[i])
            || (api_given(call, "enabled") && user->enabled != args->enabled)) {
            continue;
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "userid", ids->pdata[i]);
        put_user(row, user);
        put_realm_type(row, realms, ids->pdata[i]);
        JsonObject *own = factors != NULL ? tfa_user(factors, ids->pdata[i], false) : NULL;
        if (own != NULL) {
            access_put_locks(row, own);
        }
        if (args->full) {
            g_autoptr(JsonArray) in = groups_of(cfg, ids->pdata[i]);
            g_autofree char *list = joined(in);
            json_object_set_string_member(row, "groups", list);
            json_object_set_array_member(row, "tokens", access_token_rows(cfg, ids->pdata[i]));
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiParam users_params[] = {
    API_PARAM(UserArgs, enabled, API_BOOLEAN, .optional = true,
              .doc = "Only enabled, or only disabled users."),
    API_PARAM(UserArgs, full, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "With groups and tokens."),
    { 0 },
};

const ApiMethod api_access_users = {
    .verb = API_GET,
    .path = "/access/users",
    .doc = "Users.",
    .params = users_params,
    .returns = API_ROWS,
    .columns = user_columns,
    .access = "all+",
    .as_root = true,
    .run = users_run,
};

static const ApiParam user_params[] = { PARAM_USER, { 0 } };

static JsonNode *
user_read_run(ApiCall *call, const void *data, GError **error)
{
    const UserArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    const AccessUser *user = g_hash_table_lookup(cfg->users, args->userid);

    if (user == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", args->userid);
        return NULL;
    }
    JsonObject *row = json_object_new(), *tokens = json_object_new();
    g_autoptr(JsonArray) token_rows = access_token_rows(cfg, args->userid);
    put_user(row, user);
    json_object_set_array_member(row, "groups", groups_of(cfg, args->userid));
    for (guint i = 0; i < json_array_get_length(token_rows); i++) {
        JsonObject *token = json_array_get_object_element(token_rows, i);
        g_autofree char *name = g_strdup(q_json_string(token, "tokenid", ""));
        json_object_remove_member(token, "tokenid");
        json_object_set_object_member(tokens, name, json_object_ref(token));
    }
    json_object_set_object_member(row, "tokens", tokens);
    return q_json_node_object(row);
}

static const ApiColumn user_read_columns[] = {
    { "enable", API_BOOLEAN, .optional = true, .doc = "Enabled." },
    { "expire", API_INTEGER, .optional = true, .doc = "Account expiry as Unix time; 0: never." },
    { "groups", API_STRINGS, .optional = true, .doc = "Groups that the user is in." },
    { 0 },
};

const ApiMethod api_access_user_read = {
    .verb = API_GET,
    .path = "/access/users/{userid}",
    .doc = "One user.",
    .params = user_params,
    .returns = API_OBJECT,
    .columns = user_read_columns,
    .access = "group(User.Modify, Sys.Audit)",
    .run = user_read_run,
};

static void
apply_settings(ApiCall *call, AccessUser *user, const UserArgs *args)
{
    const struct {
        const char *name;
        char **field;
        const char *value;
    } texts[] = {
        { "comment", &user->comment, args->comment },
        { "email", &user->mail, args->email },
        { "firstname", &user->first, args->firstname },
        { "lastname", &user->last, args->lastname },
        { "keys", &user->keys, args->keys },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        if (api_given(call, texts[i].name) || *texts[i].field == NULL) {
            q_string_replace(texts[i].field, texts[i].value != NULL ? texts[i].value : "");
        }
    }
    if (api_given(call, "enable")) {
        user->enabled = args->enable;
    }
    if (api_given(call, "expire")) {
        user->expires_s = args->expire;
    }
}

/* A group can take rights away as well: who is to leave it, is for those to say who look after it.
 */
static bool
leave_group(ApiCall *call, AccessGroup *group, const char *name, const char *userid, GError **error)
{
    g_autofree char *path = g_strdup_printf("/access/groups/%s", name);

    return !g_hash_table_contains(group->members, userid)
           || (api_may(call, path, "User.Modify")
                   ? g_hash_table_remove(group->members, userid)
                   : q_set_error(error, Q_ERROR_DENIED,
                                 "Permission check failed (%s, User.Modify): with 'append' the "
                                 "user stays in it",
                                 path));
}

static bool
apply_groups(ApiCall *call, UserCfg *cfg, const UserArgs *args, bool append, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(cfg->groups);

    if (!api_given(call, "groups")) {
        return true;
    }
    for (char **group = args->groups; *group != NULL; group++) {
        if (!g_hash_table_contains(cfg->groups, *group)) {
            return api_blame(error, "groups", "no such group '%s'", *group);
        }
    }
    for (guint i = 0; i < names->len; i++) {
        AccessGroup *group = g_hash_table_lookup(cfg->groups, names->pdata[i]);
        bool wanted = g_strv_contains((const char *const *)args->groups, names->pdata[i]);
        if (wanted) {
            g_hash_table_add(group->members, g_strdup(args->userid));
        } else if (!append && !leave_group(call, group, names->pdata[i], args->userid, error)) {
            return false;
        }
    }
    return true;
}

static bool
create_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const UserArgs *args = data;

    if (g_hash_table_contains(cfg->users, args->userid)) {
        return q_set_error(error, Q_ERROR_EXISTS, "create user failed: user '%s' already exists",
                           args->userid);
    }
    AccessUser *user = g_new0(AccessUser, 1);
    user->enabled = args->enable;
    g_hash_table_insert(cfg->users, g_strdup(args->userid), user);
    apply_settings(call, user, args);
    return apply_groups(call, cfg, args, true, error);
}

/* Each group named must be one that the caller may change users of; without groups, any does. */
static bool
may_put_in_groups(ApiCall *call, char **groups, GError **error)
{
    for (char **group = groups; group != NULL && *group != NULL; group++) {
        if (!api_require(call, "User.Modify", error, "/access/groups/%s", *group)) {
            return false;
        }
    }
    if ((groups == NULL || *groups == NULL) && !api_may(call, "/access/groups", "User.Modify")) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "Permission check failed (/access/groups, User.Modify)");
    }
    return true;
}

static bool
is_new(const char *userid, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();

    return !g_hash_table_contains(cfg->users, userid)
           || q_set_error(error, Q_ERROR_EXISTS, "create user failed: user '%s' already exists",
                          userid);
}

static bool
realm_exists(const char *userid, GError **error)
{
    g_autoptr(QSectionConfig) realms = realms_read();
    const char *realm = strrchr(userid, '@') + 1;

    return q_section_config_find(realms, realm) != NULL
           || api_blame(error, "userid", "there is no realm '%s'", realm);
}

/* Passwords of the host's accounts are theirs. */
static bool
forget_password(ApiCall *call, const char *userid, GError **error)
{
    const char *at = strrchr(userid, '@');
    g_autofree char *name = g_strndup(userid, (gsize)(at - userid));
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && (strcmp(at, "@pve") != 0 || passwords_forget(cfs, name, error));
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const UserArgs *args = data;
    g_autoptr(GError) cause = NULL;

    if (!may_put_in_groups(call, args->groups, error) || !realm_exists(args->userid, error)
        || !is_new(args->userid, error)) {
        return NULL;
    }
    /* The password first: an account whose password is not the one given must not be there, not
     * even for a moment, nor one with that of somebody whose deletion was cut off. Of a user that
     * exists it stays as it is. */
    if (args->password != NULL ? !access_set_password(call, args->userid, args->password, error)
                               : !forget_password(call, args->userid, error)) {
        return NULL;
    }
    if (!access_change(call, create_change, args, &cause)) {
        if (cause->code != Q_ERROR_EXISTS) {
            forget_password(call, args->userid, NULL);
        }
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    return q_json_node_null();
}

static const ApiParam create_params[] = {
    PARAM_USER,
    PARAMS_SETTINGS,
    API_PARAM(UserArgs, password, API_STRING, .optional = true, .min_length = 8, .max_length = 64,
              .secret = true, .doc = "Initial password."),
    { 0 },
};

const ApiMethod api_access_user_create = {
    .verb = API_POST,
    .path = "/access/users",
    .doc = "Create a user.",
    .params = create_params,
    .access = "realm(userid)+",
    .as_root = true,
    .needs_quorum = true,
    .run = create_run,
};

static bool
update_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const UserArgs *args = data;
    AccessUser *user = g_hash_table_lookup(cfg->users, args->userid);

    if (user == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", args->userid);
        return false;
    }
    apply_settings(call, user, args);
    return apply_groups(call, cfg, args, args->append, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const UserArgs *args = data;

    if (strcmp(args->userid, ACCESS_ROOT) == 0 && !api_is_root(call)) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (user != " ACCESS_ROOT ")");
        return NULL;
    }
    if ((args->groups != NULL && !may_put_in_groups(call, args->groups, error))
        || !access_change(call, update_change, args, error)) {
        return NULL;
    }
    return q_json_node_null();
}

static const ApiParam update_params[] = {
    PARAM_USER,
    PARAMS_SETTINGS,
    API_PARAM(UserArgs, append, API_BOOLEAN, .optional = true, .requires = "groups",
              .doc = "Append to the existing groups."),
    { 0 },
};

const ApiMethod api_access_user_update = {
    .verb = API_PUT,
    .path = "/access/users/{userid}",
    .doc = "Change a user.",
    .params = update_params,
    .access = "group(User.Modify)+",
    .as_root = true,
    .needs_quorum = true,
    .run = update_run,
};

void
access_forget_subject(UserCfg *cfg, const char *subject)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(cfg->acl);

    for (guint p = 0; p < paths->len; p++) {
        GPtrArray *entries = g_hash_table_lookup(cfg->acl, paths->pdata[p]);
        for (guint i = entries->len; i-- > 0;) {
            if (strcmp(((AccessEntry *)entries->pdata[i])->subject, subject) == 0) {
                g_ptr_array_remove_index(entries, i);
            }
        }
    }
}

static char **
tokens_of(const UserCfg *cfg, const char *userid)
{
    g_autoptr(GPtrArray) ids = q_sorted_keys(cfg->tokens);
    g_autoptr(GStrvBuilder) own = g_strv_builder_new();

    for (guint i = 0; i < ids->len; i++) {
        g_autofree char *owner = access_owner(ids->pdata[i]);
        if (strcmp(owner, userid) == 0) {
            g_strv_builder_add(own, ids->pdata[i]);
        }
    }
    return g_strv_builder_end(own);
}

bool
access_remove_user(UserCfg *cfg, const char *userid, GError **error)
{
    g_autoptr(GPtrArray) groups = q_sorted_keys(cfg->groups);
    g_auto(GStrv) tokens = tokens_of(cfg, userid);

    if (strcmp(userid, ACCESS_ROOT) == 0) {
        return q_set_error(error, Q_ERROR_INVALID, ACCESS_ROOT " cannot be deleted");
    }
    if (!g_hash_table_remove(cfg->users, userid)) {
        return api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", userid);
    }
    for (char **token = tokens; *token != NULL; token++) {
        g_hash_table_remove(cfg->tokens, *token);
        access_forget_subject(cfg, *token);
    }
    for (guint i = 0; i < groups->len; i++) {
        AccessGroup *group = g_hash_table_lookup(cfg->groups, groups->pdata[i]);
        g_hash_table_remove(group->members, userid);
    }
    access_forget_subject(cfg, userid);
    return true;
}

static bool
delete_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const char *userid = ((const UserArgs *)data)->userid;
    g_auto(GStrv) tokens = tokens_of(cfg, userid);

    for (char **token = tokens; !g_hash_table_contains(cfg->users, userid) && *token != NULL;
         token++) {
        g_hash_table_remove(cfg->tokens, *token); /* an editor has removed the user's line */
    }
    /* Terraform deletes a user without checking for it first. */
    return !g_hash_table_contains(cfg->users, userid) || access_remove_user(cfg, userid, error);
}

static bool
forget_factors(JsonObject *cfg, gpointer userid, GError **error)
{
    JsonObject *users = q_json_object(cfg, "users");

    if (json_object_has_member(users, userid)) {
        json_object_remove_member(users, userid);
    }
    return true;
}

/* Secrets of somebody who is gone must not wait for the next one of that name. */
void
access_forget_user(ApiCall *call, const UserCfg *before, const char *userid)
{
    g_auto(GStrv) tokens = tokens_of(before, userid);
    g_autoptr(GError) error = NULL;
    CfsClient *cfs = api_cfs(call, &error);

    access_forget_secrets(call, tokens);
    if (cfs == NULL || !factors_change(cfs, forget_factors, (gpointer)userid, &error)
        || !forget_password(call, userid, &error)) {
        api_warn(call, "cannot remove the secrets of '%s': %s", userid, error->message);
    }
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const UserArgs *args = data;
    g_autoptr(UserCfg) before = users_read();

    if (!access_change(call, delete_change, args, error)) {
        return NULL;
    }
    if (!g_hash_table_contains(before->users, args->userid)) {
        api_warn(call, "no such user ('%s'): nothing was deleted", args->userid);
    }
    access_forget_user(call, before, args->userid);
    return q_json_node_null();
}

const ApiMethod api_access_user_delete = {
    .verb = API_DELETE,
    .path = "/access/users/{userid}",
    .doc = "Delete a user, its tokens and permissions.",
    .params = user_params,
    .access = "and(realm(userid), group(User.Modify))",
    .as_root = true,
    .needs_quorum = true,
    .run = delete_run,
};
