/* Entries that are valid by themselves, but would outlive their object or be removed again. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/section_config.h"
#include "base/sorted.h"

static bool
has_section(const char *text, const char *id)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    return q_section_config_find(config, id) != NULL;
}

/* Whether the VM or storage at the ACL path @path existed before @revision, and will not after the
 * revert. A permission for a name that was unused then is meant for a future object. */
static bool
is_gone(const Revert *revert, const HistoryLog *log, const char *path, uint64_t revision)
{
    const char *id = strrchr(path, '/') + 1;

    if (g_str_has_prefix(path, "/vms/")) {
        g_autofree char *key = history_vm_key((uint32_t)g_ascii_strtoull(id, NULL, 10));

        return history_version_exists(history_log_at(log, key, revision - 1))
               && !history_version_exists(history_log_at(log, key, UINT64_MAX))
               && history_plan_find(revert->plan, key) == NULL;
    }
    g_autoptr(GBytes) content = NULL;
    if (!g_str_has_prefix(path, "/storage/")
        || !history_log_content(log, history_log_at(log, "storage.cfg", revision - 1), &content,
                                NULL)) {
        return false;
    }
    g_autofree char *old = history_text(content), *new = revert_text_after(revert, "storage.cfg");
    return (has_section(old, id) || history_log_lacks(log, "storage.cfg", revision))
           && !has_section(new, id);
}

/* The next VM or storage of that name would inherit the permission. */
static bool
check_permissions(const Revert *revert, const Selection *selection, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "user.cfg");

    if (write == NULL || write->restores) {
        return true;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(UserCfg) before = user_cfg_parse(old), after = user_cfg_parse(new);
    g_autoptr(GPtrArray) paths = q_sorted_keys(after->acl);
    for (guint i = 0; i < paths->len; i++) {
        const char *path = paths->pdata[i];

        if (!g_hash_table_contains(before->acl, path)
            && is_gone(revert, selection->log, path, selection_first(selection, "user.cfg"))) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "cannot revert user.cfg: a permission would return on %s, which has "
                               "been removed; restore that first",
                               path);
        }
    }
    return true;
}

static bool
has_entry(const GPtrArray *entries, const AccessEntry *wanted)
{
    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const AccessEntry *entry = entries->pdata[i];

        if (strcmp(entry->subject, wanted->subject) == 0
            && strcmp(entry->role, wanted->role) == 0) {
            return true;
        }
    }
    return false;
}

/* Likewise for a permission that was given on a VM which the revert removes. */
static bool
check_removed_vm(const Revert *revert, const Selection *selection, const HistoryWrite *write,
                 GError **error)
{
    const HistoryVersion *earlier =
        history_log_at(selection->log, "user.cfg", selection_first(selection, write->key));
    g_autofree char *path = g_strdup_printf("/vms/%u", history_vmid(write->key));
    g_autoptr(GBytes) content = NULL;
    g_autofree char *old =
        history_log_content(selection->log, earlier, &content, NULL) ? history_text(content) : NULL;
    g_autofree char *new = revert_text_after(revert, "user.cfg");
    g_autoptr(UserCfg) before = user_cfg_parse(old), after = user_cfg_parse(new);
    const GPtrArray *entries = g_hash_table_lookup(after->acl, path);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const AccessEntry *entry = entries->pdata[i];

        if (!has_entry(g_hash_table_lookup(before->acl, path), entry)) {
            return q_set_error(
                error, Q_ERROR_INVALID,
                "cannot revert %s: the permission of '%s' on %s would be left without "
                "its VM; remove it first, or use 'qm destroy'",
                write->path, entry->subject, path);
        }
    }
    return true;
}

static bool
check_removed_vms(const Revert *revert, const Selection *selection, GError **error)
{
    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];

        if (history_kind(write->key) == HISTORY_VM && write->result == NULL
            && !check_removed_vm(revert, selection, write, error)) {
            return false;
        }
    }
    return true;
}

static bool
check_jobs(const Revert *revert, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "replication.cfg");

    if (write == NULL || write->restores) {
        return true;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(QSectionConfig) after = q_section_config_parse(new);
    const GPtrArray *jobs = q_section_config_sections(after);
    for (guint i = 0; i < jobs->len; i++) {
        const char *id = q_section_id(jobs->pdata[i]);

        if (q_section_get(jobs->pdata[i], "remove_job", NULL) != NULL && !has_section(old, id)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "cannot revert replication.cfg: job %s is marked for removal, and "
                               "would be removed again; use 'pvesr create-local-job'",
                               id);
        }
    }
    return true;
}

bool
revert_check_lasting(const Revert *revert, const Selection *selection, GError **error)
{
    return check_permissions(revert, selection, error)
           && check_removed_vms(revert, selection, error) && check_jobs(revert, error);
}
