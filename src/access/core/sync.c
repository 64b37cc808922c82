#include "access/core/sync.h"
#include <string.h>
#include "access/core/trail.h"
#include "base/sorted.h"
#include "base/string_list.h"

const char *const sync_properties[SYNC_PROPERTIES] = { "firstname", "lastname", "email",
                                                       "comment" };

static void
entry_free(gpointer data)
{
    SyncEntry *entry = data;

    for (int i = 0; i < SYNC_PROPERTIES; i++) {
        g_free(entry->properties[i]);
    }
    g_ptr_array_unref(entry->members);
    g_free(entry->name);
    g_free(entry);
}

GPtrArray *
sync_entries_new(void)
{
    return g_ptr_array_new_with_free_func(entry_free);
}

SyncEntry *
sync_entries_add(GPtrArray *entries, const char *name)
{
    SyncEntry *entry = g_new0(SyncEntry, 1);

    entry->name = g_strdup(name);
    entry->members = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(entries, entry);
    return entry;
}

static void
say(GPtrArray *said, const char *kind, const char *id, const char *what)
{
    g_autofree char *shown = trail_shown(id, TRAIL_TEXT_BYTES);

    g_ptr_array_add(said, g_strdup_printf("%s '%s': %s", kind, shown, what));
}

/* Of the realms that @id ends in, behind @mark, the longest is its own. */
static bool
is_of_realm(const SyncRules *rules, const char *id, char mark)
{
    for (const char *at = strchr(id, mark); at != NULL; at = strchr(at + 1, mark)) {
        if (g_strv_contains(rules->realms, at + 1)) {
            return strcmp(at + 1, rules->realm) == 0;
        }
    }
    return false;
}

static char **
vanished(GHashTable *here, GHashTable *seen, const SyncRules *rules, char mark)
{
    g_autoptr(GPtrArray) ids = q_sorted_keys(here);
    g_autoptr(GStrvBuilder) gone = g_strv_builder_new();

    for (guint i = 0; i < ids->len; i++) {
        if (is_of_realm(rules, ids->pdata[i], mark)
            && !g_hash_table_contains(seen, ids->pdata[i])) {
            g_strv_builder_add(gone, ids->pdata[i]);
        }
    }
    return g_strv_builder_end(gone);
}

/* ------------------------------------------------------------------ users */

/* Id in small letters → as it is written here; empty where case matters. */
static GHashTable *
spellings_of(const UserCfg *cfg, const SyncRules *rules)
{
    GHashTable *spellings = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) ids = q_sorted_keys(cfg->users);

    for (guint i = 0; rules->any_case && i < ids->len; i++) {
        if (is_of_realm(rules, ids->pdata[i], '@')) {
            g_hash_table_insert(spellings, g_ascii_strdown(ids->pdata[i], -1),
                                g_strdup(ids->pdata[i]));
        }
    }
    return spellings;
}

static char *
user_id(GHashTable *spellings, const SyncRules *rules, const char *name)
{
    g_autofree char *id = g_strdup_printf("%s@%s", name, rules->realm);
    g_autofree char *small = g_ascii_strdown(id, -1);
    const char *here = g_hash_table_lookup(spellings, small);

    return g_strdup(here != NULL ? here : id);
}

/* Returns: whether something differs now */
static bool
take_properties(AccessUser *user, const SyncEntry *entry, bool clear)
{
    char **fields[SYNC_PROPERTIES] = { &user->first, &user->last, &user->mail, &user->comment };
    bool changed = false;

    for (int i = 0; i < SYNC_PROPERTIES; i++) {
        const char *value = entry->properties[i] != NULL ? entry->properties[i] : "";
        if ((*value != '\0' || clear) && g_strcmp0(*fields[i], value) != 0) {
            g_free(*fields[i]);
            *fields[i] = g_strdup(value);
            changed = true;
        }
    }
    return changed;
}

char **
sync_users(UserCfg *cfg, const SyncRules *rules, const GPtrArray *entries, GPtrArray *said)
{
    g_autoptr(GHashTable) spellings = spellings_of(cfg, rules);
    g_autoptr(GHashTable) seen = q_string_set_new();

    for (guint i = 0; i < entries->len; i++) {
        const SyncEntry *entry = entries->pdata[i];
        g_autofree char *id = user_id(spellings, rules, entry->name);
        AccessUser *user = g_hash_table_lookup(cfg->users, id);

        g_hash_table_add(seen, g_strdup(id));
        /* In a list of members, "root@pam,x@corp" would be two. */
        if (!access_user_is_valid(id) || strpbrk(id, ",;!") != NULL || *id == '@') {
            say(said, "user", id, "skipped: invalid user name");
        } else if (user == NULL) {
            user = g_new0(AccessUser, 1);
            *user = (AccessUser){ .enabled = rules->enable_new, .keys = g_strdup("") };
            take_properties(user, entry, true);
            g_hash_table_insert(cfg->users, g_strdup(id), user);
            say(said, "user", id, "added");
        } else if (take_properties(user, entry, rules->clear_properties)) {
            say(said, "user", id, "updated");
        }
    }
    return vanished(cfg->users, seen, rules, '@');
}

/* ------------------------------------------------------------------ groups */

/* Returns: whether they are others now */
static bool
take_members(AccessGroup *group, const UserCfg *cfg, GHashTable *spellings, const SyncRules *rules,
             const SyncEntry *entry)
{
    g_autoptr(GHashTable) before = group->members;
    bool changed = false;

    group->members = q_string_set_new();
    for (guint i = 0; i < entry->members->len; i++) {
        g_autofree char *id = user_id(spellings, rules, entry->members->pdata[i]);
        if (g_hash_table_contains(cfg->users, id)) {
            changed = changed || !g_hash_table_contains(before, id);
            g_hash_table_add(group->members, g_steal_pointer(&id));
        }
    }
    return changed || g_hash_table_size(before) != g_hash_table_size(group->members);
}

char **
sync_groups(UserCfg *cfg, const SyncRules *rules, const GPtrArray *entries, GPtrArray *said)
{
    g_autoptr(GHashTable) spellings = spellings_of(cfg, rules);
    g_autoptr(GHashTable) seen = q_string_set_new();

    for (guint i = 0; i < entries->len; i++) {
        const SyncEntry *entry = entries->pdata[i];
        g_autofree char *id = g_strdup_printf("%s-%s", entry->name, rules->realm);
        AccessGroup *group = g_hash_table_lookup(cfg->groups, id);

        if (!access_name_is_valid(id) || !is_of_realm(rules, id, '-')) {
            say(said, "group", id, "skipped: invalid group name for this realm");
        } else if (!g_hash_table_add(seen, g_strdup(id))) {
            say(said, "group", id, "skipped: duplicate name");
        } else if (group == NULL) {
            group = g_new0(AccessGroup, 1);
            *group = (AccessGroup){ .members = q_string_set_new(), .comment = g_strdup("") };
            take_members(group, cfg, spellings, rules, entry);
            g_hash_table_insert(cfg->groups, g_strdup(id), group);
            say(said, "group", id, "added");
        } else if (take_members(group, cfg, spellings, rules, entry)) {
            say(said, "group", id, "members changed");
        }
    }
    return vanished(cfg->groups, seen, rules, '-');
}
