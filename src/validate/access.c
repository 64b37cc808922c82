/* Users, realms and second factors. */
#include "validate/validate_priv.h"
#include <string.h>
#include "access/core/tfa.h"
#include "access/core/user_cfg.h"
#include "access/realm_keys.h"
#include "base/text_lines.h"

static void
check_acl(Validation *check, int line, const UserCfg *cfg, const char *path,
          const GPtrArray *entries)
{
    g_autofree char *known = access_path(path);

    if (known == NULL) {
        problem_add(check, line, CONFIG_UNKNOWN, "unknown ACL path '%s'", path);
    }
    for (guint i = 0; i < entries->len; i++) {
        const AccessEntry *entry = entries->pdata[i];
        g_auto(GStrv) builtin = access_role(cfg, entry->role);

        if (entry->subject[0] == '@') {
            validate_reference(check, line, "group", entry->subject + 1);
        } else {
            validate_reference(check, line,
                               access_token_is_valid(entry->subject) ? "API token" : "user",
                               entry->subject);
        }
        if (builtin == NULL) {
            validate_reference(check, line, "role", entry->role);
        }
    }
}

/* Each line of user.cfg is a valid file by itself. */
static void
check_user_line(Validation *check, int line, const char *text)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(text);
    GHashTableIter iter;
    gpointer name, value;

    for (g_hash_table_iter_init(&iter, cfg->users); g_hash_table_iter_next(&iter, &name, NULL);) {
        validate_reference(check, line, "realm", strrchr(name, '@') + 1);
    }
    for (g_hash_table_iter_init(&iter, cfg->tokens); g_hash_table_iter_next(&iter, &name, NULL);) {
        g_autofree char *owner = access_owner(name);
        validate_reference(check, line, "user", owner);
    }
    for (g_hash_table_iter_init(&iter, cfg->groups); g_hash_table_iter_next(&iter, NULL, &value);) {
        validate_reference_set(check, line, "user", ((AccessGroup *)value)->members);
    }
    for (g_hash_table_iter_init(&iter, cfg->pools); g_hash_table_iter_next(&iter, NULL, &value);) {
        validate_reference_set(check, line, "VM", ((AccessPool *)value)->vms);
        validate_reference_set(check, line, "storage", ((AccessPool *)value)->storages);
    }
    for (g_hash_table_iter_init(&iter, cfg->unknown);
         g_hash_table_iter_next(&iter, NULL, &value);) {
        for (char **privilege = value; *privilege != NULL; privilege++) {
            problem_add(check, line, CONFIG_UNKNOWN, "unknown privilege '%s'", *privilege);
        }
    }
    for (g_hash_table_iter_init(&iter, cfg->acl); g_hash_table_iter_next(&iter, &name, &value);) {
        check_acl(check, line, cfg, name, value);
    }
}

void
validate_users(Validation *check)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(check->text);
    g_auto(GStrv) lines = q_text_lines(check->text);

    problem_add_warnings(check, cfg->warnings);
    for (int i = 0; lines[i] != NULL; i++) {
        check_user_line(check, i + 1, lines[i]);
    }
}

static void
parse_realm(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    realm_check(section, warnings);
}

void
validate_realms(Validation *check)
{
    validate_sections(check, parse_realm, NULL);
}

void
validate_factors(Validation *check)
{
    g_autoptr(JsonObject) factors = tfa_parse(check->text, NULL);

    if (factors == NULL) {
        problem_add(check, 0, CONFIG_INVALID,
                    "the file cannot be parsed, so no user can log in with a password");
    }
}
