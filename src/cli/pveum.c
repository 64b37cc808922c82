#include "cli/pveum.h"
#include <stdio.h>
#include "access/realms.h"
#include "access/users.h"
#include "api/access/methods.h"
#include "api/pools.h"

static void
tell(const char *file, const GPtrArray *warnings)
{
    for (guint i = 0; i < warnings->len; i++) {
        fprintf(stderr, "WARN: %s: %s\n", file, (char *)warnings->pdata[i]);
    }
}

/* To whoever looks why somebody cannot get in. */
static bool
tell_wrong(JsonObject *raw, GError **error)
{
    g_autoptr(UserCfg) users = users_read();
    g_autoptr(QSectionConfig) realms = realms_read();

    tell("user.cfg", users->warnings);
    tell(REALMS_FILE, q_section_config_warnings(realms));
    return true;
}

static int
show_unlocked(const CliCall *call, JsonNode *answer)
{
    printf("%s\n",
           json_node_get_int(answer) != 0 ? "was locked, is now unlocked" : "was not locked");
    return 0;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "user list",              &api_access_users,            CLI_WORDS(NULL), .prepare = tell_wrong },
    { "user add",               &api_access_user_create,      CLI_WORDS("userid") },
    { "user modify",            &api_access_user_update,      CLI_WORDS("userid") },
    { "user delete",            &api_access_user_delete,      CLI_WORDS("userid") },
    { "user permissions",       &api_pveum_user_permissions,  CLI_WORDS("userid") },
    { "user tfa list",          &api_pveum_tfa_list,          CLI_WORDS("userid") },
    { "user tfa delete",        &api_pveum_tfa_delete,        CLI_WORDS("userid") },
    { "user tfa unlock",        &api_access_unlock,           CLI_WORDS("userid"), .show = show_unlocked },
    { "user token list",        &api_access_tokens,           CLI_WORDS("userid") },
    { "user token add",         &api_access_token_create,     CLI_WORDS("userid", "tokenid") },
    { "user token modify",      &api_access_token_update,     CLI_WORDS("userid", "tokenid") },
    { "user token delete",      &api_access_token_delete,     CLI_WORDS("userid", "tokenid") },
    { "user token update",      &api_access_token_update,     CLI_WORDS("userid", "tokenid"), CLI_HIDDEN },
    { "user token remove",      &api_access_token_delete,     CLI_WORDS("userid", "tokenid"), CLI_HIDDEN },
    { "user token permissions", &api_pveum_token_permissions, CLI_WORDS("userid", "tokenid") },
    { "group list",             &api_access_groups,           CLI_WORDS(NULL) },
    { "group add",              &api_access_group_create.method, CLI_WORDS("groupid") },
    { "group modify",           &api_access_group_update.method, CLI_WORDS("groupid") },
    { "group delete",           &api_access_group_delete.method, CLI_WORDS("groupid") },
    { "role list",              &api_access_roles,            CLI_WORDS(NULL), .prepare = tell_wrong },
    { "role add",               &api_access_role_create.method, CLI_WORDS("roleid") },
    { "role modify",            &api_access_role_update.method, CLI_WORDS("roleid") },
    { "role delete",            &api_access_role_delete.method, CLI_WORDS("roleid") },
    { "acl list",               &api_access_acl,              CLI_WORDS(NULL), .prepare = tell_wrong },
    { "acl modify",             &api_access_acl_update,       CLI_WORDS("path"), CLI_FIXED("delete", "0"), .doc = "Grant permissions." },
    { "acl delete",             &api_access_acl_update,       CLI_WORDS("path"), CLI_FIXED("delete", "1"), .doc = "Revoke permissions." },
    { "realm list",             &api_access_realms.list,      CLI_WORDS(NULL), .prepare = tell_wrong },
    { "realm add",              &api_access_realms.create,    CLI_WORDS("realm") },
    { "realm modify",           &api_access_realms.update,    CLI_WORDS("realm") },
    { "realm delete",           &api_access_realms.remove,    CLI_WORDS("realm") },
    { "realm sync",             &api_access_domain_sync,      CLI_WORDS("realm"), .show = cli_follow_task },
    { "pool list",              &api_pools_list,              CLI_WORDS(NULL) },
    { "pool add",               &api_pools_create.method,     CLI_WORDS("poolid") },
    { "pool modify",            &api_pools_update.method,     CLI_WORDS("poolid") },
    { "pool delete",            &api_pools_delete.method,     CLI_WORDS("poolid") },
    { "passwd",                 &api_pveum_passwd,            CLI_WORDS("userid") },
    { "ticket",                 &api_pveum_ticket,            CLI_WORDS("username") },
    /* names of former times, in many scripts */
    { "useradd",  &api_access_user_create,  CLI_WORDS("userid"),  CLI_HIDDEN },
    { "usermod",  &api_access_user_update,  CLI_WORDS("userid"),  CLI_HIDDEN },
    { "userdel",  &api_access_user_delete,  CLI_WORDS("userid"),  CLI_HIDDEN },
    { "groupadd", &api_access_group_create.method, CLI_WORDS("groupid"), CLI_HIDDEN },
    { "groupmod", &api_access_group_update.method, CLI_WORDS("groupid"), CLI_HIDDEN },
    { "groupdel", &api_access_group_delete.method, CLI_WORDS("groupid"), CLI_HIDDEN },
    { "roleadd",  &api_access_role_create.method, CLI_WORDS("roleid"),  CLI_HIDDEN },
    { "rolemod",  &api_access_role_update.method, CLI_WORDS("roleid"),  CLI_HIDDEN },
    { "roledel",  &api_access_role_delete.method, CLI_WORDS("roleid"),  CLI_HIDDEN },
    { "aclmod",   &api_access_acl_update,   CLI_WORDS("path"),    CLI_HIDDEN, CLI_FIXED("delete", "0") },
    { "acldel",   &api_access_acl_update,   CLI_WORDS("path"),    CLI_HIDDEN, CLI_FIXED("delete", "1") },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pveum = { .name = "pveum",
                               .doc = "Manage users and permissions.",
                               .commands = commands };
