#include <string.h>
#include "access/core/user_cfg.h"
#include "base/round_trip.h"
#include "base/sorted.h"

/* The round-trip guard of user.cfg. Both the configuration and the result of parsing its text
 * are reduced to sets of facts, which must be equal. */

/* A fact is a NULL-terminated list of fields; @subject is what an error names. */
static void add_fact(GHashTable *facts, const char *kind, const char *subject,
                     ...) G_GNUC_NULL_TERMINATED;

static void
add_fact(GHashTable *facts, const char *kind, const char *subject, ...)
{
    GString *fact = g_string_new(NULL);
    va_list fields;

    g_string_printf(fact, "%s %zu:%s", kind, strlen(subject), subject);
    va_start(fields, subject);
    for (const char *field; (field = va_arg(fields, const char *)) != NULL;) {
        g_string_append_printf(fact, " %zu:%s", strlen(field), field);
    }
    va_end(fields);
    g_hash_table_insert(facts, g_string_free(fact, FALSE), (gpointer)subject);
}

static const char *
or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static void
add_members(GHashTable *facts, const char *kind, const char *owner, GHashTable *members)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(members);

    for (guint i = 0; i < names->len; i++) {
        add_fact(facts, kind, names->pdata[i], owner, NULL);
    }
}

static void
describe_user(GHashTable *facts, const UserCfg *cfg, const char *id)
{
    const AccessUser *user = g_hash_table_lookup(cfg->users, id);
    g_autofree char *state =
        g_strdup_printf("%d %" G_GINT64_FORMAT, user->enabled, user->expires_s);

    add_fact(facts, "user", id, state, or_empty(user->first), or_empty(user->last),
             or_empty(user->mail), or_empty(user->comment), or_empty(user->keys), NULL);
}

static void
describe_token(GHashTable *facts, const UserCfg *cfg, const char *id)
{
    const AccessToken *token = g_hash_table_lookup(cfg->tokens, id);
    g_autofree char *state =
        g_strdup_printf("%d %" G_GINT64_FORMAT, token->separated, token->expires_s);

    if (access_token_is_written(cfg, id)) {
        add_fact(facts, "token", id, state, or_empty(token->comment), NULL);
    }
}

static void
describe_group(GHashTable *facts, const UserCfg *cfg, const char *name)
{
    const AccessGroup *group = g_hash_table_lookup(cfg->groups, name);

    add_fact(facts, "group", name, or_empty(group->comment), NULL);
    add_members(facts, "member", name, group->members);
}

static void
describe_pool(GHashTable *facts, const UserCfg *cfg, const char *name)
{
    const AccessPool *pool = g_hash_table_lookup(cfg->pools, name);

    add_fact(facts, "pool", name, or_empty(pool->comment), NULL);
    add_members(facts, "vm", name, pool->vms);
    add_members(facts, "storage", name, pool->storages);
}

static void
describe_role(GHashTable *facts, const UserCfg *cfg, const char *name)
{
    add_fact(facts, "role", name, NULL);
    for (char **privilege = g_hash_table_lookup(cfg->roles, name); *privilege != NULL;
         privilege++) {
        add_fact(facts, "privilege", name, *privilege, NULL);
    }
}

static void
describe_acl(GHashTable *facts, const UserCfg *cfg, const char *path)
{
    const GPtrArray *entries = g_hash_table_lookup(cfg->acl, path);

    for (guint i = 0; i < entries->len; i++) {
        const AccessEntry *entry = entries->pdata[i];

        add_fact(facts, "acl", path, entry->subject, entry->role, entry->propagate ? "1" : "0",
                 NULL);
    }
}

/* Returns: (transfer full): fact -> its subject, borrowed from @cfg */
static GHashTable *
describe(const UserCfg *cfg)
{
    const struct {
        GHashTable *table;
        void (*describe)(GHashTable *facts, const UserCfg *cfg, const char *name);
    } kinds[] = {
        { cfg->users, describe_user },   { cfg->tokens, describe_token },
        { cfg->groups, describe_group }, { cfg->pools, describe_pool },
        { cfg->roles, describe_role },   { cfg->acl, describe_acl },
    };
    GHashTable *facts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        g_autoptr(GPtrArray) names = q_sorted_keys(kinds[k].table);

        for (guint i = 0; i < names->len; i++) {
            kinds[k].describe(facts, cfg, names->pdata[i]);
        }
    }
    return facts;
}

static bool
all_in(GHashTable *facts, GHashTable *others, GError **error)
{
    g_autoptr(GPtrArray) sorted = q_sorted_keys(facts);

    for (guint i = 0; i < sorted->len; i++) {
        if (!g_hash_table_contains(others, sorted->pdata[i])) {
            const char *subject = g_hash_table_lookup(facts, sorted->pdata[i]);
            return q_round_trip_refuse(error, subject, subject);
        }
    }
    return true;
}

char *
user_cfg_checked_text(const UserCfg *cfg, GError **error)
{
    g_autofree char *text = user_cfg_text(cfg);
    g_autoptr(UserCfg) read = user_cfg_parse(text);
    g_autoptr(GHashTable) wanted = describe(cfg);
    g_autoptr(GHashTable) stored = describe(read);

    return all_in(wanted, stored, error) && all_in(stored, wanted, error) ? g_steal_pointer(&text)
                                                                          : NULL;
}
