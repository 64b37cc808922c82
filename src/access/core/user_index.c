#include "access/core/user_index.h"
#include <stdlib.h>
#include <string.h>
#include "base/sorted.h"

struct UserIndex {
    GHashTable *acl;        /* path -> (subject -> GPtrArray of AccessEntry) */
    GHashTable *groups;     /* user -> GPtrArray of group names */
    GHashTable *pools;      /* path of a member -> GPtrArray of pool paths */
    GHashTable *restricted; /* set of subjects */
    GPtrArray *none;
};

static GHashTable *
lists_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                 (GDestroyNotify)g_ptr_array_unref);
}

static void
lists_add(GHashTable *lists, const char *key, gpointer item, GDestroyNotify free_item)
{
    GPtrArray *list = g_hash_table_lookup(lists, key);

    if (list == NULL) {
        list = g_ptr_array_new_with_free_func(free_item);
        g_hash_table_insert(lists, g_strdup(key), list);
    }
    g_ptr_array_add(list, item);
}

static bool
may_hide_a_vm(const UserCfg *cfg, const char *path, const char *role)
{
    if (!g_str_has_prefix(path, "/vms/")) {
        return strcmp(role, "NoAccess") == 0
               && (strcmp(path, "/") == 0 || g_str_has_prefix(path, "/pool"));
    }
    g_auto(GStrv) privileges = access_role(cfg, role);
    return privileges == nullptr || !g_strv_contains((const char *const *)privileges, "VM.Audit");
}

static void
index_acl(UserIndex *index, const UserCfg *cfg)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(cfg->acl);

    for (guint p = 0; p < paths->len; p++) {
        const GPtrArray *entries = g_hash_table_lookup(cfg->acl, paths->pdata[p]);
        GHashTable *by_subject = lists_new();

        for (guint i = 0; i < entries->len; i++) {
            const AccessEntry *entry = entries->pdata[i];
            AccessEntry *copy = g_new(AccessEntry, 1);

            *copy =
                (AccessEntry){ g_strdup(entry->subject), g_strdup(entry->role), entry->propagate };
            lists_add(by_subject, entry->subject, copy, (GDestroyNotify)access_entry_free);
            if (may_hide_a_vm(cfg, paths->pdata[p], entry->role)) {
                g_hash_table_add(index->restricted, g_strdup(entry->subject));
            }
        }
        g_hash_table_insert(index->acl, g_strdup(paths->pdata[p]), by_subject);
    }
}

static void
index_groups(UserIndex *index, const UserCfg *cfg)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(cfg->groups);

    for (guint g = 0; g < names->len; g++) {
        const AccessGroup *group = g_hash_table_lookup(cfg->groups, names->pdata[g]);
        g_autoptr(GPtrArray) members = q_sorted_keys(group->members);

        for (guint i = 0; i < members->len; i++) {
            lists_add(index->groups, members->pdata[i], g_strdup(names->pdata[g]), g_free);
        }
    }
}

static void
index_members(UserIndex *index, const char *pool, const char *prefix, GHashTable *members,
              bool exclusive)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(members);
    g_autofree char *raw = g_strconcat("/pool/", pool, NULL);
    g_autofree char *pool_path = access_path_normalize(raw);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_strconcat(prefix, names->pdata[i], NULL);

        if (!exclusive || !g_hash_table_contains(index->pools, path)) {
            lists_add(index->pools, path, g_strdup(pool_path), g_free);
        }
    }
}

UserIndex *
user_index_new(const UserCfg *cfg)
{
    UserIndex *index = g_new0(UserIndex, 1);
    g_autoptr(GPtrArray) pools = q_sorted_keys(cfg->pools);

    index->acl =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    index->groups = lists_new();
    index->pools = lists_new();
    index->restricted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    index->none = g_ptr_array_new();
    index_acl(index, cfg);
    index_groups(index, cfg);
    for (guint i = 0; i < pools->len; i++) {
        const AccessPool *pool = g_hash_table_lookup(cfg->pools, pools->pdata[i]);

        index_members(index, pools->pdata[i], "/vms/", pool->vms, true);
        index_members(index, pools->pdata[i], "/storage/", pool->storages, false);
    }
    return index;
}

void
user_index_free(UserIndex *index)
{
    g_hash_table_unref(index->acl);
    g_hash_table_unref(index->groups);
    g_hash_table_unref(index->pools);
    g_hash_table_unref(index->restricted);
    g_ptr_array_unref(index->none);
    g_free(index);
}

const GPtrArray *
user_index_entries(const UserIndex *index, const char *path, const char *subject)
{
    GHashTable *by_subject = g_hash_table_lookup(index->acl, path);

    return by_subject != NULL ? g_hash_table_lookup(by_subject, subject) : NULL;
}

const GPtrArray *
user_index_groups(const UserIndex *index, const char *user)
{
    const GPtrArray *groups = g_hash_table_lookup(index->groups, user);

    return groups != NULL ? groups : index->none;
}

static int
compare_names(const void *name, const void *element)
{
    return strcmp(name, *(const char *const *)element);
}

/* Walks the shorter list: the user's groups, or the subjects that have entries on the path. */
GPtrArray *
user_index_group_entries(const UserIndex *index, const char *path, const char *user)
{
    GHashTable *by_subject = g_hash_table_lookup(index->acl, path);
    const GPtrArray *groups = user_index_groups(index, user);
    GPtrArray *found = g_ptr_array_new();

    if (by_subject == NULL) {
        return found;
    }
    if (groups->len <= g_hash_table_size(by_subject)) {
        for (guint i = 0; i < groups->len; i++) {
            g_autofree char *subject = g_strconcat("@", groups->pdata[i], NULL);
            GPtrArray *entries = g_hash_table_lookup(by_subject, subject);

            if (entries != NULL) {
                g_ptr_array_extend(found, entries, NULL, NULL);
            }
        }
        return found;
    }
    g_autoptr(GPtrArray) subjects = q_sorted_keys(by_subject);
    for (guint i = 0; i < subjects->len; i++) {
        const char *subject = subjects->pdata[i];

        if (subject[0] == '@'
            && bsearch(subject + 1, groups->pdata, groups->len, sizeof(gpointer), compare_names)
                   != NULL) {
            g_ptr_array_extend(found, g_hash_table_lookup(by_subject, subject), NULL, NULL);
        }
    }
    return found;
}

const GPtrArray *
user_index_pools(const UserIndex *index, const char *path)
{
    const GPtrArray *pools = g_hash_table_lookup(index->pools, path);

    return pools != NULL ? pools : index->none;
}

bool
user_index_is_restricted(const UserIndex *index, const char *subject)
{
    const GPtrArray *groups = user_index_groups(index, subject);

    for (guint i = 0; i < groups->len; i++) {
        g_autofree char *group = g_strconcat("@", groups->pdata[i], nullptr);

        if (g_hash_table_contains(index->restricted, group)) {
            return true;
        }
    }
    return g_hash_table_contains(index->restricted, subject);
}
