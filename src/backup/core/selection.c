#include "backup/core/selection.h"
#include <stdlib.h>
#include <string.h>
#include "base/numbers.h"
#include "base/property_string.h"

struct BackupSelection {
    bool all;
    GArray *vmids, *excluded;
    char *pool, *node;
};

struct BackupCoverage {
    GPtrArray *selections;
};

GArray *
backup_vmid_list(const char *text)
{
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_auto(GStrv) words = q_split_list(text != NULL ? text : "");
    guint kept = 0;

    for (char **word = words; *word != NULL; word++) {
        guint64 number;

        if (g_ascii_string_to_unsigned(*word, 10, 1, G_MAXUINT32, &number, NULL)) {
            uint32_t vmid = (uint32_t)number;
            g_array_append_val(vmids, vmid);
        }
    }
    g_array_sort(vmids, q_compare_u32);
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if (kept == 0 || g_array_index(vmids, uint32_t, kept - 1) != vmid) {
            g_array_index(vmids, uint32_t, kept++) = vmid;
        }
    }
    return g_array_set_size(vmids, kept);
}

static bool
selects_all(GHashTable *options)
{
    const char *text = g_hash_table_lookup(options, "all");
    bool all = false;

    return (text != NULL && q_parse_bool(text, &all) && all)
           || (g_hash_table_contains(options, "exclude") && !g_hash_table_contains(options, "pool")
               && !g_hash_table_contains(options, "vmid"));
}

BackupSelection *
backup_selection_new(GHashTable *options)
{
    BackupSelection *selection = g_new0(BackupSelection, 1);

    selection->all = selects_all(options);
    selection->vmids = backup_vmid_list(g_hash_table_lookup(options, "vmid"));
    selection->excluded = backup_vmid_list(g_hash_table_lookup(options, "exclude"));
    selection->pool = g_strdup(g_hash_table_lookup(options, "pool"));
    selection->node = g_strdup(g_hash_table_lookup(options, "node"));
    return selection;
}

void
backup_selection_free(BackupSelection *selection)
{
    if (selection != NULL) {
        g_array_unref(selection->vmids);
        g_array_unref(selection->excluded);
        g_free(selection->pool);
        g_free(selection->node);
        g_free(selection);
    }
}

static bool
contains(GArray *vmids, uint32_t vmid)
{
    return g_array_binary_search(vmids, &vmid, q_compare_u32, NULL);
}

bool
backup_selection_has(const BackupSelection *selection, uint32_t vmid, const char *node,
                     const char *pool)
{
    if ((selection->node != NULL && g_strcmp0(selection->node, node) != 0)
        || contains(selection->excluded, vmid)) {
        return false;
    }
    if (selection->pool != NULL) {
        return g_strcmp0(selection->pool, pool) == 0;
    }
    return selection->all || contains(selection->vmids, vmid);
}

bool
backup_selection_check(GHashTable *options, GError **error)
{
    g_autoptr(BackupSelection) selection = backup_selection_new(options);
    bool listed = selection->vmids->len > 0;
    const char *other = selection->excluded->len > 0 ? "exclude"
                        : selection->all             ? "all"
                        : selection->pool != NULL    ? "pool"
                                                     : NULL;

    if (listed && other != NULL) {
        return q_error_blame(error, other, "option conflicts with option 'vmid'");
    }
    if (selection->all && selection->pool != NULL) {
        return q_error_blame(error, "pool", "option conflicts with option 'all'");
    }
    return listed || g_hash_table_contains(options, BACKUP_CONFIG_DIR)
           || g_hash_table_contains(options, BACKUP_CONFIG_STORAGE) || selection->all
           || selection->pool != NULL
           || q_error_blame(error, "vmid", "property is missing: give vmid, all, exclude or pool");
}

bool
backup_job_saves_config(const QSection *job)
{
    return q_section_get(job, BACKUP_CONFIG_DIR, NULL) != NULL
           || q_section_get(job, BACKUP_CONFIG_STORAGE, NULL) != NULL;
}

GHashTable *
backup_job_options(const QSection *job)
{
    GHashTable *options = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) keys = q_section_keys(job);

    for (guint i = 0; i < keys->len; i++) {
        g_hash_table_insert(options, g_strdup(keys->pdata[i]),
                            g_strdup(q_section_get(job, keys->pdata[i], "")));
    }
    return options;
}

BackupCoverage *
backup_coverage_new(const char *jobs_text)
{
    BackupCoverage *coverage = g_new0(BackupCoverage, 1);
    g_autoptr(QSectionConfig) config = q_section_config_parse(jobs_text);
    GPtrArray *sections = q_section_config_sections(config);

    coverage->selections = g_ptr_array_new_with_free_func((GDestroyNotify)backup_selection_free);
    for (guint i = 0; i < sections->len; i++) {
        if (strcmp(q_section_type(sections->pdata[i]), BACKUP_JOB_TYPE) == 0) {
            g_autoptr(GHashTable) options = backup_job_options(sections->pdata[i]);

            g_ptr_array_add(coverage->selections, backup_selection_new(options));
        }
    }
    return coverage;
}

void
backup_coverage_free(BackupCoverage *coverage)
{
    if (coverage != NULL) {
        g_ptr_array_unref(coverage->selections);
        g_free(coverage);
    }
}

bool
backup_coverage_has(const BackupCoverage *coverage, uint32_t vmid, const char *node,
                    const char *pool)
{
    for (guint i = 0; i < coverage->selections->len; i++) {
        if (backup_selection_has(coverage->selections->pdata[i], vmid, node, pool)) {
            return true;
        }
    }
    return false;
}
