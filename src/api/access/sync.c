#include <string.h>
#include "access/core/sync.h"
#include "access/directory.h"
#include "access/realms.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "base/plural.h"
#include "base/property_string.h"

/* Users and groups of a directory become ours: POST /access/domains/{realm}/sync. */

#define VANISHED_PATTERN "((acl|properties|entry);)*(acl|properties|entry)|none"

typedef struct {
    char *realm, *scope, *remove_vanished;
    bool dry_run, enable_new, full, purge;
} SyncArgs;

static const ApiParam sync_params[] = {
    API_PARAM(SyncArgs, realm, API_STRING, .format = "pve-realm", .max_length = 32,
              .doc = "Realm of type ldap or ad."),
    API_PARAM(SyncArgs, scope, API_ENUM, .optional = true, API_VALUES("users", "groups", "both"),
              .doc = "What to sync; required unless the realm's sync-defaults-options set it."),
    API_PARAM(SyncArgs, remove_vanished, API_STRING, API_NAME("remove-vanished"), .optional = true,
              .def = "none", .pattern = VANISHED_PATTERN,
              .doc = "What to remove when it has vanished from the directory: entry (with its "
                     "permissions), acl, properties; separated by ;"),
    API_PARAM(SyncArgs, enable_new, API_BOOLEAN, API_NAME("enable-new"), .optional = true,
              .def = "1", .doc = "Enable new users."),
    API_PARAM(SyncArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only show what would change."),
    API_PARAM(SyncArgs, full, API_BOOLEAN, .optional = true,
              .doc = "Deprecated form of remove-vanished entry;properties."),
    API_PARAM(SyncArgs, purge, API_BOOLEAN, .optional = true,
              .doc = "Deprecated form of remove-vanished acl."),
    { 0 },
};

static const QPropertyRow default_rows[] = {
    { "enable-new", Q_PROPERTY_BOOL },
    { "full", Q_PROPERTY_BOOL },
    { "purge", Q_PROPERTY_BOOL },
    { "remove-vanished", Q_PROPERTY_STRING, .pattern = VANISHED_PATTERN },
    { "scope", Q_PROPERTY_STRING, .words = "users groups both" },
    { 0 },
};

typedef struct {
    SyncRules rules;
    bool takes_users, takes_groups, removes_entries, removes_acl;
    GPtrArray *users, *groups; /* SyncEntry */
    GPtrArray *said, *removed; /* of the last try: lines for the log; ids of users */
} Sync;

/* ------------------------------------------------------------------ what is asked for */

/* Who says anything about removing means that, and not the realm's defaults on top of it. */
static void
settle_removal(ApiCall *call, const SyncArgs *args, const QPropertyString *defaults, Sync *sync)
{
    bool given =
        api_given(call, "remove-vanished") || api_given(call, "full") || api_given(call, "purge");
    const char *what =
        given ? args->remove_vanished : q_property_get(defaults, "remove-vanished", "none");
    bool full = given ? args->full : q_property_bool(defaults, "full", false);
    bool purge = given ? args->purge : q_property_bool(defaults, "purge", false);

    sync->removes_entries = full || strstr(what, "entry") != NULL;
    sync->removes_acl = purge || sync->removes_entries || strstr(what, "acl") != NULL;
    sync->rules.clear_properties = full || strstr(what, "properties") != NULL;
}

static bool
settle(ApiCall *call, const SyncArgs *args, const QSection *realm, Sync *sync, GError **error)
{
    if (realm == NULL || !q_is_word_of("ldap ad", q_section_type(realm))) {
        return api_blame(error, "realm", "'%s' is not a realm of type ldap or ad", args->realm);
    }
    g_autoptr(QPropertyString) defaults = q_property_string_parse(
        default_rows, q_section_get(realm, "sync-defaults-options", ""), Q_PROPERTY_STRICT, error);
    if (defaults == NULL) {
        return q_prefix_error(error, "realm '%s': sync-defaults-options: ", args->realm);
    }
    const char *scope = args->scope != NULL ? args->scope : q_property_get(defaults, "scope", NULL);
    if (scope == NULL) {
        return api_blame(
            error, "scope",
            "specify users, groups or both, here or in the realm's sync-defaults-options");
    }
    sync->takes_users = strcmp(scope, "groups") != 0;
    sync->takes_groups = strcmp(scope, "users") != 0;
    sync->rules.realm = args->realm;
    sync->rules.any_case = !q_section_get_bool(realm, "case-sensitive", true);
    sync->rules.enable_new = api_given(call, "enable-new")
                                 ? args->enable_new
                                 : q_property_bool(defaults, "enable-new", true);
    settle_removal(call, args, defaults, sync);
    return true;
}

static bool
sync_prepare(ApiCall *call, const void *data, GError **error)
{
    const SyncArgs *args = data;
    g_autoptr(QSectionConfig) realms = realms_read();
    Sync sync = { 0 };

    api_set_task(call, args->dry_run ? "auth-realm-sync-test" : NULL, NULL);
    return settle(call, args, q_section_config_find(realms, args->realm), &sync, error);
}

/* ------------------------------------------------------------------ doing it */

static void
let_go(const Sync *sync, UserCfg *cfg, char **ids, bool groups)
{
    const char *fate = sync->removes_entries ? "removed"
                       : sync->removes_acl   ? "its permissions removed"
                                             : "kept";

    for (char **id = ids; *id != NULL; id++) {
        g_autofree char *subject = g_strconcat(groups ? "@" : "", *id, NULL);

        if (sync->removes_acl) {
            access_forget_subject(cfg, subject);
        }
        if (sync->removes_entries && groups) {
            g_hash_table_remove(cfg->groups, *id);
        } else if (sync->removes_entries && access_remove_user(cfg, *id, NULL)) {
            g_ptr_array_add(sync->removed, g_strdup(*id));
        }
        g_ptr_array_add(sync->said, g_strdup_printf("%s '%s': not in the directory, %s",
                                                    groups ? "group" : "user", *id, fate));
    }
}

static bool
sync_change(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const Sync *sync = data;

    /* Far more often a wrong filter, or an account that may not read, than the truth. */
    if (sync->users->len == 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "the directory returned no users, so nothing was changed; check "
                           "base_dn, bind_dn and filter");
    }
    g_ptr_array_set_size(sync->said, 0);
    g_ptr_array_set_size(sync->removed, 0);
    if (sync->takes_users) {
        g_auto(GStrv) gone = sync_users(cfg, &sync->rules, sync->users, sync->said);
        let_go(sync, cfg, gone, false);
    }
    if (sync->takes_groups) {
        g_auto(GStrv) gone = sync_groups(cfg, &sync->rules, sync->groups, sync->said);
        let_go(sync, cfg, gone, true);
    }
    return true;
}

static bool
carry_out(ApiCall *call, const Sync *sync, bool dry_run, GError **error)
{
    g_autoptr(UserCfg) before = users_read();
    g_autofree char *text = dry_run ? user_cfg_text(before) : NULL;
    g_autoptr(UserCfg) copy = dry_run ? user_cfg_parse(text) : NULL;

    if (dry_run ? !sync_change(call, copy, sync, error)
                : !access_change(call, sync_change, sync, error)) {
        return false;
    }
    for (guint i = 0; !dry_run && i < sync->removed->len; i++) {
        access_forget_user(call, before, sync->removed->pdata[i]);
    }
    for (guint i = 0; i < sync->said->len; i++) {
        api_say(sync->said->pdata[i], call);
    }
    api_log(call, "read: %u %s, %u %s%s", sync->users->len,
            q_plural(sync->users->len, "user", "users"), sync->groups->len,
            q_plural(sync->groups->len, "group", "groups"),
            dry_run ? "; a dry run, nothing was changed" : "");
    return true;
}

static JsonNode *
sync_run(ApiCall *call, const void *data, GError **error)
{
    const SyncArgs *args = data;
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = q_section_config_find(realms, args->realm);
    GPtrArray *sections = q_section_config_sections(realms);
    g_autofree const char **names = g_new0(const char *, sections->len + 1);
    g_autoptr(GPtrArray) users = sync_entries_new();
    g_autoptr(GPtrArray) groups = sync_entries_new();
    g_autoptr(GPtrArray) said = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) removed = g_ptr_array_new_with_free_func(g_free);
    Sync sync = {
        .rules.realms = names, .users = users, .groups = groups, .said = said, .removed = removed
    };

    for (guint i = 0; i < sections->len; i++) {
        names[i] = q_section_id(sections->pdata[i]);
    }
    bool done = settle(call, args, realm, &sync, error)
                && directory_list(realm, users, sync.takes_groups ? groups : NULL, error)
                && carry_out(call, &sync, args->dry_run, error);
    return done ? q_json_node_null() : NULL;
}

const ApiMethod api_access_domain_sync = {
    .verb = API_POST,
    .path = "/access/domains/{realm}/sync",
    .doc = "Sync users and groups from a directory. Its group NAME becomes NAME-REALM.",
    .params = sync_params,
    .returns = API_UPID,
    .task = "auth-realm-sync",
    .task_id = "realm",
    .access =
        "and(perm(/access/realm/{realm}, Realm.AllocateUser), perm(/access/groups, User.Modify))",
    .as_root = true,
    .needs_quorum = true,
    .prepare = sync_prepare,
    .run = sync_run,
};
