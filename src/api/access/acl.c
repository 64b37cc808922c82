#include <string.h>
#include "access/core/roles.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"

/* Who may do what, in user.cfg: roles, and on which path who has them. */

/* ------------------------------------------------------------------ roles */

static JsonObject *
role_row(const UserCfg *cfg, const char *role, bool special)
{
    JsonObject *row = json_object_new();
    g_auto(GStrv) privileges = access_role(cfg, role);
    g_autofree char *list = g_strjoinv(",", privileges);

    json_object_set_string_member(row, "roleid", role);
    json_object_set_string_member(row, "privs", list);
    json_object_set_int_member(row, "special", special);
    return row;
}

static JsonNode *
roles_run(ApiCall *call, const void *args, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();
    g_auto(GStrv) builtin = access_builtin_roles();
    g_autoptr(GPtrArray) own = q_sorted_keys(cfg->roles);
    JsonArray *rows = json_array_new();

    for (char **role = builtin; *role != NULL; role++) {
        json_array_add_object_element(rows, role_row(cfg, *role, true));
    }
    for (guint i = 0; i < own->len; i++) {
        if (!g_strv_contains((const char *const *)builtin, own->pdata[i])) {
            json_array_add_object_element(rows, role_row(cfg, own->pdata[i], false));
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn role_columns[] = {
    { "privs", API_STRING, .optional = true, .doc = "Its privileges." },
    { "roleid", API_STRING, .doc = "Name of the role." },
    { "special", API_BOOLEAN, .optional = true, .doc = "Built-in role." },
    { 0 },
};

const ApiMethod api_access_roles = {
    .verb = API_GET,
    .path = "/access/roles",
    .doc = "Roles and their privileges.",
    .returns = API_ROWS,
    .columns = role_columns,
    .access = "all",
    .run = roles_run,
};

typedef struct {
    char *roleid;
} RoleArgs;

static const ApiParam role_params[] = {
    API_PARAM(RoleArgs, roleid, API_STRING, .format = "pve-roleid", .doc = "Name of the role."),
    { 0 },
};

static JsonNode *
role_read_run(ApiCall *call, const void *data, GError **error)
{
    const RoleArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    g_auto(GStrv) privileges = access_role(cfg, args->roleid);

    if (privileges == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "role '%s' does not exist", args->roleid);
        return NULL;
    }
    JsonObject *row = json_object_new();
    for (char **name = privileges; *name != NULL; name++) {
        json_object_set_int_member(row, *name, 1);
    }
    return q_json_node_object(row);
}

const ApiMethod api_access_role_read = {
    .verb = API_GET,
    .path = "/access/roles/{roleid}",
    .doc = "Privileges of a role.",
    .params = role_params,
    .returns = API_OBJECT,
    .access = "all",
    .run = role_read_run,
};

/* ------------------------------------------------------------------ ACL */

static const char *
subject_type(const char *subject)
{
    return subject[0] == '@' ? "group" : strchr(subject, '!') != NULL ? "token" : "user";
}

static JsonNode *
acl_run(ApiCall *call, const void *args, GError **error)
{
    static const char *const modify[] = { "Permissions.Modify", NULL };
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(GPtrArray) paths = q_sorted_keys(cfg->acl);
    JsonArray *rows = json_array_new();
    bool all = api_may(call, "/access", "Sys.Audit");

    for (guint p = 0; p < paths->len; p++) {
        const GPtrArray *entries = g_hash_table_lookup(cfg->acl, paths->pdata[p]);
        if (!all && !access_holds(cfg, call->user, paths->pdata[p], modify, false)) {
            continue;
        }
        for (guint i = 0; i < entries->len; i++) {
            const AccessEntry *entry = entries->pdata[i];
            JsonObject *row = json_object_new();
            json_object_set_string_member(row, "path", paths->pdata[p]);
            json_object_set_string_member(row, "roleid", entry->role);
            json_object_set_string_member(row, "type", subject_type(entry->subject));
            json_object_set_string_member(row, "ugid", entry->subject + (entry->subject[0] == '@'));
            json_object_set_int_member(row, "propagate", entry->propagate);
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn acl_columns[] = {
    { "path", API_STRING, .doc = "ACL path." },
    { "propagate", API_BOOLEAN, .optional = true, .doc = "Propagate to the paths below." },
    { "roleid", API_STRING, .doc = "Granted role." },
    { "type", API_STRING, .doc = "user, group or token." },
    { "ugid", API_STRING, .doc = "User, group or token ID." },
    { 0 },
};

const ApiMethod api_access_acl = {
    .verb = API_GET,
    .path = "/access/acl",
    .doc = "List the access control entries.",
    .returns = API_ROWS,
    .columns = acl_columns,
    .access = "all+",
    .run = acl_run,
};

typedef struct {
    char *path;
    char **roles, **users, **groups, **tokens;
    bool propagate, delete;
} AclArgs;

static const ApiParam acl_params[] = {
    API_PARAM(AclArgs, path, API_STRING, .doc = "ACL path."),
    API_PARAM(AclArgs, roles, API_LIST, .format = "pve-roleid-list",
              .doc = "Roles to grant or revoke."),
    API_PARAM(AclArgs, users, API_LIST, .optional = true, .format = "pve-userid-list",
              .doc = "List of users."),
    API_PARAM(AclArgs, groups, API_LIST, .optional = true, .format = "pve-groupid-list",
              .doc = "List of groups."),
    API_PARAM(AclArgs, tokens, API_LIST, .optional = true, .format = "pve-tokenid-list",
              .doc = "List of API tokens."),
    API_PARAM(AclArgs, propagate, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "Propagate to the paths below."),
    API_PARAM(AclArgs, delete, API_BOOLEAN, .optional = true, .doc = "Revoke instead of grant."),
    { 0 },
};

static void
remove_entry(GPtrArray *entries, const char *subject, const char *role)
{
    for (guint i = entries->len; i-- > 0;) {
        const AccessEntry *entry = entries->pdata[i];
        if (strcmp(entry->subject, subject) == 0 && strcmp(entry->role, role) == 0) {
            g_ptr_array_remove_index(entries, i);
        }
    }
}

static bool
apply_subjects(UserCfg *cfg, GPtrArray *entries, const AclArgs *args, char **subjects,
               GHashTable *known, const char *what, GError **error)
{
    for (char **subject = subjects; subject != NULL && *subject != NULL; subject++) {
        g_autofree char *name =
            known == cfg->groups ? g_strconcat("@", *subject, NULL) : g_strdup(*subject);
        if (!args->delete &&!g_hash_table_contains(known, *subject)) {
            return api_blame(error, what, "'%s' does not exist", *subject);
        }
        for (char **role = args->roles; *role != NULL; role++) {
            remove_entry(entries, name, *role);
            if (!args->delete) {
                AccessEntry *entry = g_new0(AccessEntry, 1);
                entry->subject = g_strdup(name);
                entry->role = g_strdup(*role);
                entry->propagate = args->propagate;
                g_ptr_array_add(entries, entry);
            }
        }
    }
    return true;
}

/* Without Permissions.Modify itself, only what one holds oneself may be handed on. */
static bool
may_hand_out(ApiCall *call, const UserCfg *cfg, const AclArgs *args, const char *path,
             GError **error)
{
    static const char *const modify[] = { "Permissions.Modify", NULL };

    if (api_is_root(call) || access_holds(cfg, call->user, path, modify, false)) {
        return true;
    }
    for (char **role = args->roles; *role != NULL; role++) {
        if (!access_may_hand_on(cfg, call->user, path, *role, args->propagate && !args->delete)) {
            return api_blame(error, "role", "you do not hold every privilege of role '%s'", *role);
        }
    }
    return true;
}

static bool
acl_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const AclArgs *args = data;
    g_autofree char *path = access_path(args->path);

    if (path == NULL && !args->delete) {
        return api_blame(error, "path", "invalid ACL path '%s'", args->path);
    }
    g_autofree char *key = access_path_normalize(args->path);
    for (char **role = args->roles; *role != NULL; role++) {
        g_auto(GStrv) privileges = access_role(cfg, *role);
        if (privileges == NULL && !args->delete) {
            return api_blame(error, "roles", "role '%s' does not exist", *role);
        }
    }
    if (!may_hand_out(call, cfg, args, key, error)) {
        return false;
    }
    GPtrArray *entries = g_hash_table_lookup(cfg->acl, key);
    if (entries == NULL) {
        entries = g_ptr_array_new_with_free_func((GDestroyNotify)access_entry_free);
        g_hash_table_insert(cfg->acl, g_strdup(key), entries);
    }
    return apply_subjects(cfg, entries, args, args->users, cfg->users, "users", error)
           && apply_subjects(cfg, entries, args, args->groups, cfg->groups, "groups", error)
           && apply_subjects(cfg, entries, args, args->tokens, cfg->tokens, "tokens", error);
}

static JsonNode *
acl_update_run(ApiCall *call, const void *data, GError **error)
{
    const AclArgs *args = data;

    if (args->users == NULL && args->groups == NULL && args->tokens == NULL) {
        api_blame(error, "users", "one of 'users', 'groups' and 'tokens' is required");
        return NULL;
    }
    return access_change(call, acl_change, args, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_access_acl_update = {
    .verb = API_PUT,
    .path = "/access/acl",
    .doc = "Grant or revoke permissions.",
    .params = acl_params,
    .access = "modify({path})",
    .as_root = true,
    .needs_quorum = true,
    .run = acl_update_run,
};
