#include <string.h>
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"

/* What pveum does beyond single methods: asks for secrets, and names tokens by two words. */

/* ------------------------------------------------------------------ passwords */

typedef struct {
    char *userid, *username, *tokenid, *path, *id;
} Args;

static const ApiParam user_params[] = {
    API_PARAM(Args, userid, API_STRING, .format = "pve-userid", .max_length = 64,
              .doc = "User with realm."),
    { 0 },
};

/* Who is misspelt may nothing, which is no answer, and gets no password, typed twice or not. */
static bool
is_there(const char *userid, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();

    return g_hash_table_contains(cfg->users, userid)
           || q_set_error(error, Q_ERROR_NOT_FOUND, "no such user ('%s')", userid);
}

static JsonNode *
passwd_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autofree char *first =
        is_there(args->userid, error) ? api_ask_secret(call, "New password", error) : NULL;
    g_autofree char *again =
        first != NULL ? api_ask_secret(call, "Retype new password", error) : NULL;

    if (again == NULL) {
        return NULL;
    }
    if (strcmp(first, again) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "the passwords do not match: nothing was changed");
        return NULL;
    }
    g_autoptr(JsonObject) parameters = json_object_new();
    json_object_set_string_member(parameters, "userid", args->userid);
    json_object_set_string_member(parameters, "password", first);
    return api_on_node(call, call->node, API_PUT, "/access/password", parameters, error);
}

const ApiMethod api_pveum_passwd = {
    .name = "pveum_passwd",
    .doc = "Change a password (prompts for it).",
    .params = user_params,
    .access = "root",
    .run = passwd_run,
};

static JsonNode *
ticket_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autofree char *password = api_ask_secret(call, "Password", error);

    if (password == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) parameters = json_object_new();
    json_object_set_string_member(parameters, "username", args->username);
    json_object_set_string_member(parameters, "password", password);
    g_autoptr(JsonNode) answer =
        api_on_node(call, call->node, API_POST, "/access/ticket", parameters, error);
    return answer != NULL
               ? q_json_node_string(q_json_string(json_node_get_object(answer), "ticket", ""))
               : NULL;
}

static const ApiParam ticket_params[] = {
    API_PARAM(Args, username, API_STRING, .max_length = 64, .doc = "User with realm."),
    { 0 },
};

const ApiMethod api_pveum_ticket = {
    .name = "pveum_ticket",
    .doc = "Log in and print the ticket (prompts for the password).",
    .params = ticket_params,
    .returns = API_STRING,
    .access = "root",
    .run = ticket_run,
};

/* ------------------------------------------------------------------ permissions as a table */

static JsonNode *
permission_rows(const char *subject, const char *only, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(GPtrArray) paths = access_paths(cfg);
    g_autofree char *one = only != NULL ? access_path(only) : NULL;

    if (only != NULL && one == NULL) {
        api_blame(error, "path", "no such path: '%s'", only);
        return NULL;
    }
    if (one != NULL) {
        g_ptr_array_set_size(paths, 0);
        g_ptr_array_add(paths, g_strdup(one));
    }
    JsonArray *rows = json_array_new();
    for (guint p = 0; p < paths->len; p++) {
        g_autoptr(GHashTable) held = access_privileges_on(cfg, subject, paths->pdata[p]);
        g_autoptr(GPtrArray) names = q_sorted_keys(held);
        g_autoptr(GString) list = g_string_new(NULL);
        for (guint i = 0; i < names->len; i++) {
            bool below = GPOINTER_TO_INT(g_hash_table_lookup(held, names->pdata[i])) != 0;
            g_string_append_printf(list, "%s%s%s", list->len > 0 ? " " : "",
                                   (const char *)names->pdata[i], below ? " (*)" : "");
        }
        if (names->len > 0) {
            JsonObject *row = json_object_new();
            json_object_set_string_member(row, "path", paths->pdata[p]);
            json_object_set_string_member(row, "permissions", list->str);
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn permission_columns[] = {
    { "path", API_STRING, .doc = "ACL path.", .title = "ACL path" },
    { "permissions", API_STRING, .doc = "Privileges; (*) marks those that propagate.",
      .title = "Permissions (*: also below)" },
    { 0 },
};

static JsonNode *
user_permissions_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;

    if (args->userid != NULL && !is_there(args->userid, error)) {
        return NULL;
    }
    return permission_rows(args->userid != NULL ? args->userid : call->user, args->path, error);
}

static const ApiParam user_permission_params[] = {
    API_PARAM(Args, userid, API_STRING, .optional = true, .format = "pve-userid", .max_length = 64,
              .doc = "User with realm; the caller by default."),
    API_PARAM(Args, path, API_STRING, .optional = true, .doc = "Only this path."),
    { 0 },
};

const ApiMethod api_pveum_user_permissions = {
    .name = "pveum_user_permissions",
    .doc = "Show a user's effective permissions.",
    .params = user_permission_params,
    .returns = API_ROWS,
    .columns = permission_columns,
    .access = "root",
    .run = user_permissions_run,
};

static JsonNode *
token_permissions_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autofree char *id = g_strdup_printf("%s!%s", args->userid, args->tokenid);
    g_autoptr(UserCfg) cfg = users_read();

    if (!g_hash_table_contains(cfg->tokens, id)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such token '%s'", id);
        return NULL;
    }
    return permission_rows(id, args->path, error);
}

static const ApiParam token_permission_params[] = {
    API_PARAM(Args, userid, API_STRING, .format = "pve-userid", .max_length = 64,
              .doc = "Owner of the token."),
    API_PARAM(Args, tokenid, API_STRING, .doc = "Name of the token."),
    API_PARAM(Args, path, API_STRING, .optional = true, .doc = "Only this path."),
    { 0 },
};

const ApiMethod api_pveum_token_permissions = {
    .name = "pveum_token_permissions",
    .doc = "Show an API token's effective permissions.",
    .params = token_permission_params,
    .returns = API_ROWS,
    .columns = permission_columns,
    .access = "root",
    .run = token_permissions_run,
};

/* ------------------------------------------------------------------ second factors */

/* @entries: of @userid */
static void
add_factor_rows(JsonArray *rows, const char *userid, JsonArray *entries)
{
    for (guint i = 0; i < json_array_get_length(entries); i++) {
        JsonObject *row = json_object_ref(json_array_get_object_element(entries, i));

        json_object_set_string_member(row, "userid", userid);
        json_array_add_object_element(rows, row);
    }
}

static JsonNode *
tfa_list_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autofree char *path = g_build_path("/", "/access/tfa", args->userid, NULL);
    g_autoptr(JsonNode) answer = api_on_node(call, call->node, API_GET, path, NULL, error);

    if (answer == NULL) {
        return NULL;
    }
    JsonArray *found = json_node_get_array(answer), *rows = json_array_new();
    if (args->userid != NULL) {
        add_factor_rows(rows, args->userid, found);
        return q_json_node_array(rows);
    }
    for (guint i = 0; i < json_array_get_length(found); i++) {
        JsonObject *user = json_array_get_object_element(found, i);
        add_factor_rows(rows, q_json_string(user, "userid", ""), q_json_array(user, "entries"));
    }
    return q_json_node_array(rows);
}

static const ApiParam tfa_list_params[] = {
    API_PARAM(Args, userid, API_STRING, .optional = true, .format = "pve-userid", .max_length = 64,
              .doc = "Only this user's."),
    { 0 },
};

static const ApiColumn tfa_columns[] = {
    { "userid", API_STRING, .doc = "Owner of the entry." },
    { "id", API_STRING, .doc = "Id of the entry." },
    { "type", API_STRING, .doc = "totp, recovery, …" },
    { "description", API_STRING, .doc = "Free-form description." },
    { "created", API_INTEGER, .renderer = "timestamp", .doc = "Creation time." },
    { "enable", API_BOOLEAN, .optional = true, .doc = "Enabled." },
    { 0 },
};

const ApiMethod api_pveum_tfa_list = {
    .name = "pveum_tfa_list",
    .doc = "Second factors of all users, or of one.",
    .params = tfa_list_params,
    .returns = API_ROWS,
    .columns = tfa_columns,
    .access = "root",
    .run = tfa_list_run,
};

static JsonNode *
tfa_delete_run(ApiCall *call, const void *data, GError **error)
{
    const Args *args = data;
    g_autofree char *path = g_strdup_printf("/access/tfa/%s", args->userid);
    g_autoptr(JsonNode) entries = api_on_node(call, call->node, API_GET, path, NULL, error);
    JsonArray *rows = entries != NULL ? json_node_get_array(entries) : NULL;
    guint count = rows != NULL ? json_array_get_length(rows) : 0;
    bool found = false;

    for (guint i = 0; i < count; i++) {
        const char *id = q_json_string(json_array_get_object_element(rows, i), "id", "");
        if (args->id != NULL && strcmp(args->id, id) != 0) {
            continue;
        }
        g_autofree char *one = g_strdup_printf("%s/%s", path, id);
        g_autoptr(JsonNode) done = api_on_node(call, call->node, API_DELETE, one, NULL, error);
        if (done == NULL) {
            return NULL;
        }
        found = true;
    }
    if (rows == NULL) {
        return NULL;
    }
    if (!found && args->id != NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such TFA entry '%s'", args->id);
        return NULL;
    }
    return q_json_node_null();
}

static const ApiParam tfa_params[] = {
    API_PARAM(Args, userid, API_STRING, .format = "pve-userid", .max_length = 64,
              .doc = "User with realm."),
    API_PARAM(Args, id, API_STRING, .optional = true,
              .doc = "Remove only this entry instead of all."),
    { 0 },
};

const ApiMethod api_pveum_tfa_delete = {
    .name = "pveum_tfa_delete",
    .doc = "Remove second factors of a user who has lost them.",
    .params = tfa_params,
    .access = "root",
    .run = tfa_delete_run,
};
