/* Other files name a VM only by its ID. What they said of an earlier VM must not return for the VM
 * that has the ID now. */
#include "history/revert_priv.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/property_string.h"
#include "base/section_config.h"

/* @id: begins with the VM's ID. Returns: whether its entry is skipped, which is reported */
static bool
skip_if_reused(const Undo *undo, const char *id)
{
    uint32_t vmid = (uint32_t)g_ascii_strtoull(id, NULL, 10);
    g_autofree char *key = history_vm_key(vmid);
    const GPtrArray *file = g_hash_table_lookup(undo->log->files, key);
    uint64_t since = history_log_vm_since(undo->log, vmid);

    if (history_log_lacks(undo->log, key, undo->first->after->revision)) {
        history_plan_skip(undo->plan, undo->write->path,
                          "the entries of VM %u do not return: its history does not reach back far "
                          "enough to show that it is the same VM",
                          vmid);
        return true;
    }
    if (file == NULL || since <= undo->first->after->revision
        || since <= ((const HistoryVersion *)file->pdata[0])->revision) {
        return false;
    }
    history_plan_skip(undo->plan, undo->write->path,
                      "the entries of an earlier VM %u do not return", vmid);
    return true;
}

static gboolean
is_same_entry(gconstpointer left, gconstpointer right)
{
    const AccessEntry *a = left, *b = right;

    return strcmp(a->subject, b->subject) == 0 && strcmp(a->role, b->role) == 0;
}

static bool
drop_permissions(const Undo *undo, UserCfg *result, const UserCfg *latest)
{
    GHashTableIter iter;
    gpointer path, value;
    bool changed = false;

    for (g_hash_table_iter_init(&iter, result->acl);
         g_hash_table_iter_next(&iter, &path, &value);) {
        GPtrArray *entries = value, *present = g_hash_table_lookup(latest->acl, path);

        for (guint i = entries->len; g_str_has_prefix(path, "/vms/") && i-- > 0;) {
            if ((present == NULL
                 || !g_ptr_array_find_with_equal_func(present, entries->pdata[i], is_same_entry,
                                                      NULL))
                && skip_if_reused(undo, (char *)path + strlen("/vms/"))) {
                g_ptr_array_remove_index(entries, i);
                changed = true;
            }
        }
    }
    return changed;
}

static bool
drop_pool_members(const Undo *undo, UserCfg *result, const UserCfg *latest)
{
    GHashTableIter pools, members;
    gpointer name, pool, id;
    bool changed = false;

    for (g_hash_table_iter_init(&pools, result->pools);
         g_hash_table_iter_next(&pools, &name, &pool);) {
        const AccessPool *present = g_hash_table_lookup(latest->pools, name);

        g_hash_table_iter_init(&members, ((AccessPool *)pool)->vms);
        while (g_hash_table_iter_next(&members, &id, NULL)) {
            if ((present == NULL || !g_hash_table_contains(present->vms, id))
                && skip_if_reused(undo, id)) {
                g_hash_table_iter_remove(&members);
                changed = true;
            }
        }
    }
    return changed;
}

static char *
without_access(const Undo *undo, const char *text, const char *latest_text)
{
    g_autoptr(UserCfg) result = user_cfg_parse(text), latest = user_cfg_parse(latest_text);
    bool changed = drop_permissions(undo, result, latest);

    return drop_pool_members(undo, result, latest) || changed ? user_cfg_text(result)
                                                              : g_strdup(text);
}

/* Lists have "100" or "vm:100". */
static const char *
listed_id(const char *item)
{
    return g_str_has_prefix(item, "vm:") ? item + strlen("vm:") : item;
}

/* @present: (nullable): the section before the revert. Returns: whether the list has changed */
static bool
drop_from_list(const Undo *undo, QSection *section, const QSection *present, const char *key)
{
    g_auto(GStrv) items = q_split_list(q_section_get(section, key, ""));
    g_auto(GStrv) known = q_split_list(present != NULL ? q_section_get(present, key, "") : "");
    g_autoptr(GString) rest = g_string_new(NULL);
    bool changed = false;

    for (char **item = items; *item != NULL; item++) {
        if (!g_strv_contains((const char *const *)known, *item)
            && skip_if_reused(undo, listed_id(*item))) {
            changed = true;
        } else {
            g_string_append_printf(rest, "%s%s", rest->len > 0 ? "," : "", *item);
        }
    }
    if (changed) {
        q_section_set(section, key, rest->str);
    }
    return changed;
}

static bool
has_key(const QSection *section, const char *key)
{
    return q_section_get(section, key, NULL) != NULL;
}

/* As `qm destroy --purge` would have left it. @is_void: set if it was for such VMs alone */
static bool
drop_from_section(const Undo *undo, QSection *section, const QSection *present, bool *is_void)
{
    if (q_is_word_of("ha/resources.cfg replication.cfg", undo->write->key)) {
        *is_void = present == NULL && skip_if_reused(undo, q_section_id(section));
        return *is_void || drop_from_list(undo, section, present, "depends");
    }
    const char *members = strcmp(undo->write->key, "jobs.cfg") == 0 ? "vmid" : "resources";
    bool lost_members = drop_from_list(undo, section, present, members);
    bool lost_exclusions = drop_from_list(undo, section, present, "exclude");

    if (lost_exclusions && !has_key(section, "exclude") && !has_key(section, "pool")
        && !has_key(section, "vmid")) {
        q_section_set(section, "all", "1"); /* which `exclude` has implied */
    }
    *is_void = lost_members && !has_key(section, members) && !has_key(section, "config-dir");
    return lost_members || lost_exclusions;
}

static char *
without_sections(const Undo *undo, const char *text, const char *latest_text)
{
    g_autoptr(QSectionConfig) result = q_section_config_parse(text);
    g_autoptr(QSectionConfig) latest = q_section_config_parse(latest_text);
    bool changed = false;

    for (guint i = q_section_config_sections(result)->len; i-- > 0;) {
        QSection *section = q_section_config_sections(result)->pdata[i];
        g_autofree char *id = g_strdup(q_section_id(section));
        bool is_void = false;

        changed |= drop_from_section(undo, section, q_section_config_find(latest, id), &is_void);
        if (is_void) {
            q_section_config_remove(result, id);
        }
    }
    return changed ? q_section_config_text(result) : g_strdup(text);
}

char *
undo_without_earlier_vms(const Undo *undo, const char *text)
{
    g_autofree char *latest = history_text(undo->latest);

    if (history_kind(undo->write->key) == HISTORY_USERS) {
        return without_access(undo, text, latest);
    }
    return q_is_word_of("ha/resources.cfg ha/rules.cfg jobs.cfg replication.cfg", undo->write->key)
               ? without_sections(undo, text, latest)
               : g_strdup(text);
}
