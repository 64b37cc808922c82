#include <string.h>
#include "access/core/roles.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/sorted.h"

/* Groups, and roles that are not always there. */

/* ------------------------------------------------------------------ groups */

typedef struct {
    char *groupid, *comment;
} GroupArgs;

#define PARAM_GROUP                                                                                \
    API_PARAM(GroupArgs, groupid, API_STRING, .format = "pve-groupid", .doc = "Name of the group.")
#define PARAM_COMMENT                                                                              \
    API_PARAM(GroupArgs, comment, API_STRING, .optional = true, .max_length = 2048,                \
              .doc = "Free-form description.")

static const ApiParam group_params[] = { PARAM_GROUP, { 0 } };
static const ApiParam group_change_params[] = { PARAM_GROUP, PARAM_COMMENT, { 0 } };

static JsonNode *
groups_run(ApiCall *call, const void *args, GError **error)
{
    static const char *const any[] = { "User.Modify", "Sys.Audit", "Group.Allocate", NULL };
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(GPtrArray) names = q_sorted_keys(cfg->groups);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        const AccessGroup *group = g_hash_table_lookup(cfg->groups, names->pdata[i]);
        g_autofree char *path = g_strdup_printf("/access/groups/%s", (char *)names->pdata[i]);
        if (!api_is_root(call) && !access_holds(cfg, call->user, path, any, true)) {
            continue;
        }
        g_autoptr(GPtrArray) members = q_sorted_keys(group->members);
        g_ptr_array_add(members, NULL);
        g_autofree char *users = g_strjoinv(",", (char **)members->pdata);
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "groupid", names->pdata[i]);
        json_object_set_string_member(row, "users", users);
        if (*group->comment != '\0') {
            json_object_set_string_member(row, "comment", group->comment);
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiColumn group_columns[] = {
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "groupid", API_STRING, .doc = "Name of the group." },
    { "users", API_STRING, .optional = true, .doc = "Members of the group." },
    { 0 },
};

const ApiMethod api_access_groups = {
    .verb = API_GET,
    .path = "/access/groups",
    .doc = "Groups of users.",
    .returns = API_ROWS,
    .columns = group_columns,
    .access = "all+",
    .run = groups_run,
};

static AccessGroup *
find_group(const UserCfg *cfg, const char *name, GError **error)
{
    AccessGroup *group = g_hash_table_lookup(cfg->groups, name);

    if (group == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "group '%s' does not exist", name);
    }
    return group;
}

static JsonNode *
group_read_run(ApiCall *call, const void *data, GError **error)
{
    const GroupArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    const AccessGroup *group = find_group(cfg, args->groupid, error);

    if (group == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) users = q_sorted_keys(group->members);
    JsonObject *answer = json_object_new();
    json_object_set_array_member(answer, "members", q_json_strings(users));
    if (*group->comment != '\0') {
        json_object_set_string_member(answer, "comment", group->comment);
    }
    return q_json_node_object(answer);
}

static const ApiColumn group_read_columns[] = {
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "members", API_STRINGS, .doc = "Members of the group." },
    { 0 },
};

const ApiMethod api_access_group_read = {
    .verb = API_GET,
    .path = "/access/groups/{groupid}",
    .doc = "One group.",
    .params = group_params,
    .returns = API_OBJECT,
    .columns = group_read_columns,
    .access = "any(/access/groups, Sys.Audit, Group.Allocate)",
    .run = group_read_run,
};

static bool
group_create_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const GroupArgs *args = data;

    if (g_hash_table_contains(cfg->groups, args->groupid)) {
        return q_set_error(error, Q_ERROR_EXISTS, "group '%s' already exists", args->groupid);
    }
    AccessGroup *group = g_new0(AccessGroup, 1);
    group->members = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    group->comment = g_strdup(args->comment != NULL ? args->comment : "");
    g_hash_table_insert(cfg->groups, g_strdup(args->groupid), group);
    return true;
}

static bool
group_update_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const GroupArgs *args = data;
    AccessGroup *group = find_group(cfg, args->groupid, error);

    if (group != NULL && args->comment != NULL) {
        g_free(group->comment);
        group->comment = g_strdup(args->comment);
    }
    return group != NULL;
}

static bool
group_delete_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const GroupArgs *args = data;
    g_autofree char *subject = g_strconcat("@", args->groupid, NULL);

    if (find_group(cfg, args->groupid, error) == NULL) {
        return false;
    }
    g_hash_table_remove(cfg->groups, args->groupid);
    access_forget_subject(cfg, subject);
    return true;
}

const AccessChangeMethod api_access_group_create = {
    ACCESS_CHANGE(API_POST, "/access/groups", .params = group_change_params,
                  .access = "perm(/access/groups, Group.Allocate)", .doc = "Create a group."),
    .action = "create group",
    .change = group_create_change,
};

const AccessChangeMethod api_access_group_update = {
    ACCESS_CHANGE(API_PUT, "/access/groups/{groupid}", .params = group_change_params,
                  .access = "perm(/access/groups, Group.Allocate)",
                  .doc = "Change a group. Membership is set on each user."),
    .action = "update group",
    .change = group_update_change,
};

const AccessChangeMethod api_access_group_delete = {
    ACCESS_CHANGE(API_DELETE, "/access/groups/{groupid}", .params = group_params,
                  .access = "perm(/access/groups, Group.Allocate)",
                  .doc = "Delete a group and its permissions; its users are kept."),
    .action = "delete group",
    .change = group_delete_change,
};

/* ------------------------------------------------------------------ roles */

typedef struct {
    char *roleid;
    char **privs;
    bool append;
} RoleArgs;

#define PARAM_ROLE                                                                                 \
    API_PARAM(RoleArgs, roleid, API_STRING, .format = "pve-roleid", .doc = "Name of the role.")
#define PARAM_PRIVS                                                                                \
    API_PARAM(RoleArgs, privs, API_LIST, .optional = true, .format = "pve-priv-list",              \
              .doc = "Its privileges.")

static const ApiParam role_params[] = { PARAM_ROLE, { 0 } };
static const ApiParam role_create_params[] = { PARAM_ROLE, PARAM_PRIVS, { 0 } };
static const ApiParam role_update_params[] = {
    PARAM_ROLE,
    PARAM_PRIVS,
    API_PARAM(RoleArgs, append, API_BOOLEAN, .optional = true, .requires = "privs",
              .doc = "Append to the existing privileges."),
    { 0 },
};

static bool
is_builtin(const char *role)
{
    g_auto(GStrv) privileges = access_builtin_role(role);

    return privileges != NULL;
}

static bool
role_create_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const RoleArgs *args = data;
    char *nothing[] = { NULL };

    if (g_ascii_strncasecmp(args->roleid, "PVE", 3) == 0) {
        return api_blame(error, "roleid",
                         "role names that begin with 'PVE' are reserved for built-in roles");
    }
    if (is_builtin(args->roleid) || g_hash_table_contains(cfg->roles, args->roleid)) {
        return q_set_error(error, Q_ERROR_EXISTS, "role '%s' already exists", args->roleid);
    }
    g_hash_table_insert(cfg->roles, g_strdup(args->roleid),
                        g_strdupv(args->privs != NULL ? args->privs : nothing));
    return true;
}

static bool
check_own_role(const UserCfg *cfg, const char *role, GError **error)
{
    if (is_builtin(role)) {
        return q_set_error(error, Q_ERROR_INVALID, "built-in role '%s' cannot be changed", role);
    }
    return g_hash_table_contains(cfg->roles, role)
           || api_status(error, Q_ERROR_NOT_FOUND, 500, "role '%s' does not exist", role);
}

static void
add_all(GHashTable *set, char **names)
{
    for (char **name = names; name != NULL && *name != NULL; name++) {
        g_hash_table_add(set, *name);
    }
}

static bool
role_update_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const RoleArgs *args = data;
    g_autoptr(GHashTable) set = g_hash_table_new(g_str_hash, g_str_equal);

    if (!check_own_role(cfg, args->roleid, error)) {
        return false;
    }
    if (args->append || args->privs == NULL) {
        add_all(set, g_hash_table_lookup(cfg->roles, args->roleid));
    }
    add_all(set, args->privs);
    g_autoptr(GPtrArray) names = q_sorted_keys(set);
    g_ptr_array_add(names, NULL);
    g_hash_table_insert(cfg->roles, g_strdup(args->roleid), g_strdupv((char **)names->pdata));
    return true;
}

static bool
role_delete_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const RoleArgs *args = data;
    g_autoptr(GPtrArray) paths = q_sorted_keys(cfg->acl);

    if (!check_own_role(cfg, args->roleid, error)) {
        return false;
    }
    g_hash_table_remove(cfg->roles, args->roleid);
    for (guint p = 0; p < paths->len; p++) {
        GPtrArray *entries = g_hash_table_lookup(cfg->acl, paths->pdata[p]);
        for (guint i = entries->len; i-- > 0;) {
            if (strcmp(((AccessEntry *)entries->pdata[i])->role, args->roleid) == 0) {
                g_ptr_array_remove_index(entries, i);
            }
        }
    }
    return true;
}

const AccessChangeMethod api_access_role_create = {
    ACCESS_CHANGE(API_POST, "/access/roles", .params = role_create_params,
                  .access = "perm(/access, Sys.Modify)", .doc = "Create a role."),
    .action = "create role",
    .change = role_create_change,
};

const AccessChangeMethod api_access_role_update = {
    ACCESS_CHANGE(API_PUT, "/access/roles/{roleid}", .params = role_update_params,
                  .access = "perm(/access, Sys.Modify)", .doc = "Change the privileges of a role."),
    .action = "update role",
    .change = role_update_change,
};

const AccessChangeMethod api_access_role_delete = {
    ACCESS_CHANGE(API_DELETE, "/access/roles/{roleid}", .params = role_params,
                  .access = "perm(/access, Sys.Modify)",
                  .doc = "Delete a role and its access control entries."),
    .action = "delete role",
    .change = role_delete_change,
};
