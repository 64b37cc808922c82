#include <string.h>
#include "access/passwords.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"
#include "sys/conf.h"

/* API tokens: rows in user.cfg, secrets in priv/token.cfg. */

#define SECRETS_FILE "priv/token.cfg"

typedef struct {
    char *userid, *tokenid, *comment;
    char **delete;
    int64_t expire;
    bool privsep, regenerate;
} TokenArgs;

#define PARAM_USER                                                                                 \
    API_PARAM(TokenArgs, userid, API_STRING, .format = "pve-userid", .max_length = 64,             \
              .doc = "Owner of the token.")
#define PARAM_TOKEN                                                                                \
    API_PARAM(TokenArgs, tokenid, API_STRING, .pattern = "[A-Za-z][A-Za-z0-9._-]+",                \
              .doc = "Name of the token.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(TokenArgs, comment, API_STRING, .optional = true, .doc = "Free-form description."),  \
        API_PARAM(TokenArgs, expire, API_INTEGER, .optional = true, API_MIN(0),                    \
                  .doc = "Expiry as Unix time; 0: never."),                                        \
        API_PARAM(TokenArgs, privsep, API_BOOLEAN, .optional = true, .def = "1",                   \
                  .doc = "Restrict the token to its own permissions, within those of its user. "   \
                         "Otherwise it has all of the user's.")

#define MAY_CHANGE "or(self(userid), group(User.Modify))"

/* clang-format off */
static const ApiColumn columns[] = {
    { "comment", API_STRING,  .optional = true, .doc = "Free-form description." },
    { "expire",  API_INTEGER, .optional = true, .doc = "Expiry as Unix time; 0: never." },
    { "privsep", API_BOOLEAN, .optional = true, .doc = "Privilege separation." },
    { 0 },
};
static const ApiColumn row_columns[] = {
    { "comment", API_STRING,  .optional = true, .doc = "Free-form description." },
    { "expire",  API_INTEGER, .optional = true, .doc = "Expiry as Unix time; 0: never." },
    { "privsep", API_BOOLEAN, .optional = true, .doc = "Privilege separation." },
    { "tokenid", API_STRING,  .doc = "Name of the token." },
    { 0 },
};
/* clang-format on */

static char *
full_id(const TokenArgs *args)
{
    return g_strdup_printf("%s!%s", args->userid, args->tokenid);
}

JsonObject *
access_token_row(const AccessToken *token)
{
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "expire", token->expires_s);
    json_object_set_int_member(row, "privsep", token->separated);
    if (token->comment != NULL && *token->comment != '\0') {
        json_object_set_string_member(row, "comment", token->comment);
    }
    return row;
}

JsonArray *
access_token_rows(const UserCfg *cfg, const char *userid)
{
    g_autoptr(GPtrArray) ids = q_sorted_keys(cfg->tokens);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < ids->len; i++) {
        g_autofree char *owner = access_owner(ids->pdata[i]);
        if (strcmp(owner, userid) == 0) {
            JsonObject *row = access_token_row(g_hash_table_lookup(cfg->tokens, ids->pdata[i]));
            json_object_set_string_member(row, "tokenid", strchr(ids->pdata[i], '!') + 1);
            json_array_add_object_element(rows, row);
        }
    }
    return rows;
}

static bool
check_owner(const UserCfg *cfg, const char *userid, GError **error)
{
    return g_hash_table_contains(cfg->users, userid)
           || api_status(error, Q_ERROR_NOT_FOUND, 500, "no such user ('%s')", userid);
}

/* ------------------------------------------------------------------ reading */

static const ApiParam index_params[] = { PARAM_USER, { 0 } };
static const ApiParam one_params[] = { PARAM_USER, PARAM_TOKEN, { 0 } };

static JsonNode *
index_run(ApiCall *call, const void *data, GError **error)
{
    const TokenArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();

    return check_owner(cfg, args->userid, error)
               ? q_json_node_array(access_token_rows(cfg, args->userid))
               : NULL;
}

const ApiMethod api_access_tokens = {
    .verb = API_GET,
    .path = "/access/users/{userid}/token",
    .doc = "API tokens of a user.",
    .params = index_params,
    .returns = API_ROWS,
    .columns = row_columns,
    .access = MAY_CHANGE,
    .run = index_run,
};

static const AccessToken *
find(const UserCfg *cfg, const char *id, GError **error)
{
    const AccessToken *token = g_hash_table_lookup(cfg->tokens, id);

    if (token == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "no such token '%s'", id);
    }
    return token;
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *id = full_id(data);
    g_autoptr(UserCfg) cfg = users_read();
    const AccessToken *token = find(cfg, id, error);

    return token != NULL ? q_json_node_object(access_token_row(token)) : NULL;
}

const ApiMethod api_access_token_read = {
    .verb = API_GET,
    .path = "/access/users/{userid}/token/{tokenid}",
    .doc = "One API token, without its secret.",
    .params = one_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = MAY_CHANGE,
    .run = read_run,
};

/* ------------------------------------------------------------------ secrets */

typedef struct {
    const char *id, *secret; /* NULL: away with it */
} Secret;

static char *
change_secret(const char *text, gpointer data, GError **error)
{
    const Secret *secret = data;
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_autofree char *mark = g_strconcat(secret->id, " ", NULL);
    GString *out = g_string_new(NULL);

    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0' && !g_str_has_prefix(*line, mark)) {
            g_string_append_printf(out, "%s\n", *line);
        }
    }
    if (secret->secret != NULL && !q_conf_bool("access", "hash_tokens", true)) {
        g_string_append_printf(out, "%s%s\n", mark, secret->secret);
    } else if (secret->secret != NULL) {
        /* Random, so that no slow hash is needed: nobody guesses 122 bits. */
        g_autofree char *hash =
            g_compute_checksum_for_string(G_CHECKSUM_SHA256, secret->secret, -1);
        g_string_append_printf(out, "%ssha256:%s\n", mark, hash);
    }
    return g_string_free(out, FALSE);
}

static bool
keep_secret(ApiCall *call, const char *id, const char *text, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    Secret secret = { id, text };

    return cfs != NULL && cfs_modify(cfs, SECRETS_FILE, change_secret, &secret, error);
}

void
access_forget_secrets(ApiCall *call, char **ids)
{
    for (char **id = ids; *id != NULL; id++) {
        g_autoptr(GError) error = NULL;
        if (!keep_secret(call, *id, NULL, &error)) {
            api_warn(call, "cannot remove the unused secret of '%s': %s", *id, error->message);
        }
    }
}

/* ------------------------------------------------------------------ changing */

static void
apply(ApiCall *call, AccessToken *token, const TokenArgs *args)
{
    if (args->comment != NULL) {
        g_free(token->comment);
        token->comment = g_strdup(args->comment);
    }
    if (api_given(call, "expire")) {
        token->expires_s = args->expire;
    }
    if (api_given(call, "privsep")) {
        token->separated = args->privsep;
    }
    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        if (strcmp(*key, "comment") == 0) {
            g_free(token->comment);
            token->comment = g_strdup("");
        } else if (strcmp(*key, "expire") == 0) {
            token->expires_s = 0;
        } else if (strcmp(*key, "privsep") == 0) {
            token->separated = true;
        }
    }
}

static bool
create_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const TokenArgs *args = data;
    const AccessUser *owner = g_hash_table_lookup(cfg->users, args->userid);
    g_autofree char *id = full_id(args);

    if (!check_owner(cfg, args->userid, error)) {
        return false;
    }
    if (g_hash_table_contains(cfg->tokens, id)) {
        return api_blame(error, "tokenid", "Token already exists.");
    }
    AccessToken *token = g_new0(AccessToken, 1);
    token->separated = true;
    token->comment = g_strdup("");
    token->expires_s = owner->expires_s;
    apply(call, token, args);
    g_hash_table_insert(cfg->tokens, g_steal_pointer(&id), token);
    return access_check_tokens(cfg, args->userid, error);
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const TokenArgs *args = data;
    g_autofree char *id = full_id(args), *secret = random_uuid();

    /* The token first: a secret without token opens nothing, and a failure in between leaves a
     * token that nobody can use and anybody with rights can delete. */
    if (!access_may_touch(call, args->userid, error)
        || !access_change(call, create_change, args, error)
        || !keep_secret(call, id, secret, error)) {
        return NULL;
    }
    g_autoptr(UserCfg) cfg = users_read();
    const AccessToken *token = g_hash_table_lookup(cfg->tokens, id);
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "full-tokenid", id);
    json_object_set_string_member(answer, "value", secret);
    json_object_set_object_member(answer, "info",
                                  token != NULL ? access_token_row(token) : json_object_new());
    return q_json_node_object(answer);
}

static const ApiParam create_params[] = { PARAM_USER, PARAM_TOKEN, PARAMS_SETTINGS, { 0 } };

static const ApiColumn created_columns[] = {
    { "full-tokenid", API_STRING, .doc = "USER@REALM!TOKEN." },
    { "info", API_OBJECT, .doc = "Its settings." },
    { "value", API_STRING, .doc = "The secret, shown only once." },
    { 0 },
};

const ApiMethod api_access_token_create = {
    .verb = API_POST,
    .path = "/access/users/{userid}/token/{tokenid}",
    .doc = "Create an API token. Its secret is shown once.",
    .params = create_params,
    .returns = API_OBJECT,
    .columns = created_columns,
    .access = MAY_CHANGE,
    .as_root = true,
    .needs_quorum = true,
    .run = create_run,
};

static bool
update_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const TokenArgs *args = data;
    g_autofree char *id = full_id(args);

    if (find(cfg, id, error) == NULL) {
        return false;
    }
    apply(call, g_hash_table_lookup(cfg->tokens, id), args);
    return args->comment == NULL || access_check_tokens(cfg, args->userid, error);
}

/* The old secret ends when the new one is written; who loses this answer makes another. */
static bool
regenerate(ApiCall *call, const TokenArgs *args, JsonNode *answer, GError **error)
{
    g_autofree char *id = full_id(args), *secret = random_uuid();

    if (!keep_secret(call, id, secret, error)) {
        return false;
    }
    json_object_set_string_member(json_node_get_object(answer), "full-tokenid", id);
    json_object_set_string_member(json_node_get_object(answer), "value", secret);
    return true;
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const TokenArgs *args = data;

    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        if (api_given(call, *key)) {
            api_blame(error, "delete", "cannot set and delete '%s' at the same time", *key);
            return NULL;
        }
    }
    if (!access_may_touch(call, args->userid, error)
        || !access_change(call, update_change, data, error)) {
        return NULL;
    }
    g_autoptr(JsonNode) answer = read_run(call, data, error);
    if (answer == NULL || (args->regenerate && !regenerate(call, args, answer, error))) {
        return NULL;
    }
    return g_steal_pointer(&answer);
}

static const ApiParam update_params[] = {
    PARAM_USER,
    PARAM_TOKEN,
    PARAMS_SETTINGS,
    API_PARAM(TokenArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list",
              .doc = "Settings to reset to their default."),
    API_PARAM(TokenArgs, regenerate, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Generate a new secret, which invalidates the old one."),
    { 0 },
};

static const ApiColumn updated_columns[] = {
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "expire", API_INTEGER, .optional = true, .doc = "Expiry as Unix time; 0: never." },
    { "full-tokenid", API_STRING, .optional = true, .doc = "USER@REALM!TOKEN, of a new secret." },
    { "privsep", API_BOOLEAN, .optional = true, .doc = "Privilege separation." },
    { "value", API_STRING, .optional = true, .doc = "The new secret, shown only once." },
    { 0 },
};

const ApiMethod api_access_token_update = {
    .verb = API_PUT,
    .path = "/access/users/{userid}/token/{tokenid}",
    .doc = "Change an API token.",
    .params = update_params,
    .returns = API_OBJECT,
    .columns = updated_columns,
    .access = MAY_CHANGE,
    .as_root = true,
    .needs_quorum = true,
    .run = update_run,
};

static bool
delete_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    g_autofree char *id = full_id(data);

    if (find(cfg, id, error) == NULL) {
        return false;
    }
    g_hash_table_remove(cfg->tokens, id);
    access_forget_subject(cfg, id);
    return true;
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const TokenArgs *args = data;
    g_autofree char *id = full_id(args);
    char *ids[] = { id, NULL };

    if (!access_may_touch(call, args->userid, error)
        || !access_change(call, delete_change, data, error)) {
        return NULL;
    }
    access_forget_secrets(call, ids);
    return q_json_node_null();
}

const ApiMethod api_access_token_delete = {
    .verb = API_DELETE,
    .path = "/access/users/{userid}/token/{tokenid}",
    .doc = "Revoke an API token, with immediate effect.",
    .params = one_params,
    .access = MAY_CHANGE,
    .as_root = true,
    .needs_quorum = true,
    .run = delete_run,
};
