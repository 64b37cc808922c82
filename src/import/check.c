#include "import/check.h"
#include <string.h>
#include "backup/core/selection.h"
#include "backup/job_fault.h"
#include "backup/options.h"
#include "base/sorted.h"
#include "ha/core/rules/rules.h"
#include "ha/world/world.h"
#include "ops/ha/files.h"
#include "replication/core/calendar.h"
#include "replication/core/job.h"

#define STORAGE_FILE "storage.cfg"
#define USER_FILE "user.cfg"
#define JOBS_FILE "jobs.cfg"
#define JOB_KEYS "schedule enabled node comment repeat-missed " BACKUP_CONFIG_KEYS

enum { NODES_ASSUMED = 32 };

QSectionConfig *
import_sections(const ImportCheck *check, const char *path)
{
    g_autofree char *text = import_source_text(check->source, path);

    return q_section_config_parse(text);
}

bool
import_has_file(const ImportCheck *check, const char *path)
{
    return g_hash_table_contains(check->source->files, path);
}

static bool
is_container(const ImportCheck *check, guint64 vmid)
{
    return g_hash_table_contains(check->containers, GUINT_TO_POINTER(vmid));
}

/* ------------------------------------------------------------------ users */

static void
check_users(const ImportCheck *check)
{
    const UserCfg *cfg = check->users;
    g_autoptr(GPtrArray) roles = q_sorted_keys(cfg->unknown);

    import_report_add_all(check->report, IMPORT_STOPS, USER_FILE, cfg->warnings);
    for (guint i = 0; i < roles->len; i++) {
        g_autofree char *names =
            g_strjoinv(", ", g_hash_table_lookup(cfg->unknown, roles->pdata[i]));

        if (names[0] != '\0') {
            import_report_add(check->report, IMPORT_CHANGES, USER_FILE,
                              "role '%s' has unknown privileges, which grant nothing: %s",
                              (char *)roles->pdata[i], names);
        }
    }
    if (g_hash_table_size(cfg->tokens) > 0 && !import_has_file(check, "priv/token.cfg")) {
        import_report_add(check->report, IMPORT_STOPS, USER_FILE,
                          "API tokens have no secrets: the source has no priv/token.cfg; copy "
                          "/etc/pve as root");
    }
    if (import_has_file(check, USER_FILE)) {
        import_report_add(
            check->report, IMPORT_WORKS, USER_FILE,
            "users: %u, API tokens: %u, groups: %u, pools: %u, except as listed above",
            g_hash_table_size(cfg->users), g_hash_table_size(cfg->tokens),
            g_hash_table_size(cfg->groups), g_hash_table_size(cfg->pools));
    }
}

/* ------------------------------------------------------------------ HA */

static void
check_ha(const ImportCheck *check)
{
    g_autofree char *rules_text = import_source_text(check->source, HA_RULES_FILE);
    QSectionConfig *resources = check->resources;
    g_autoptr(QSectionConfig) groups = import_sections(check, HA_GROUPS_FILE);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    guint count = q_section_config_sections(resources)->len;

    g_autoptr(GPtrArray) rules = ha_rules_parse(rules_text != NULL ? rules_text : "", warnings);
    import_report_add_all(check->report, IMPORT_STOPS, HA_RULES_FILE, warnings);
    /* It is not known yet how many nodes will join, so their number does not limit a rule. */
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    while (nodes->len < NODES_ASSUMED) {
        g_ptr_array_add(nodes, (char *)"");
    }
    g_autoptr(GPtrArray) problems = ha_rules_check(rules, nodes);
    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];

        import_report_add(check->report, IMPORT_STOPS, HA_RULES_FILE, "rule '%s': %s", problem->id,
                          problem->text);
    }
    g_ptr_array_set_size(warnings, 0);
    ha_resources_check(resources, warnings);
    import_report_add_all(check->report, IMPORT_STOPS, HA_RESOURCES_FILE, warnings);
    import_report_add_all(check->report, IMPORT_STOPS, HA_RESOURCES_FILE,
                          q_section_config_warnings(resources));
    if (count > 0) {
        import_report_add(check->report, IMPORT_WORKS, HA_RESOURCES_FILE,
                          "VMs: %u, managed once the import is confirmed", count);
    }
    if (q_section_config_sections(groups)->len > 0) {
        import_report_add(check->report, IMPORT_CHANGES, HA_GROUPS_FILE,
                          "groups that are in use become node affinity rules");
    }
}

/* ------------------------------------------------------------------ jobs */

static void
check_replication(const ImportCheck *check)
{
    g_autoptr(QSectionConfig) config = import_sections(check, REPLICATION_CFG);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) jobs = replication_jobs(config, warnings);

    import_report_add_all(check->report, IMPORT_STOPS, REPLICATION_CFG, warnings);
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (is_container(check, job->vmid)) {
            import_report_add(check->report, IMPORT_STOPS, REPLICATION_CFG,
                              "job '%s' is for a container", job->id);
        } else if (!g_hash_table_contains(check->vms, GUINT_TO_POINTER(job->vmid))) {
            import_report_add(check->report, IMPORT_STOPS, REPLICATION_CFG,
                              "job '%s' is for a VM that does not exist", job->id);
        } else {
            import_report_add(check->report, IMPORT_WORKS, REPLICATION_CFG,
                              "job '%s'; HA can recover VM %u on node '%s' after its first run",
                              job->id, job->vmid, job->target);
        }
    }
}

static const char *
pool_of(const ImportCheck *check, uint32_t vmid)
{
    g_autofree char *text = g_strdup_printf("%u", vmid);
    GHashTableIter iter;
    gpointer name, pool;

    g_hash_table_iter_init(&iter, check->users->pools);
    while (g_hash_table_iter_next(&iter, &name, &pool)) {
        if (g_hash_table_contains(((AccessPool *)pool)->vms, text)) {
            return name;
        }
    }
    return NULL;
}

static gint
compare_ids(gconstpointer a, gconstpointer b)
{
    return (a > b) - (a < b);
}

/* Adds to @changes (element-type utf8) what the job did on Proxmox VE and no longer does. */
static void
find_job_changes(const ImportCheck *check, GHashTable *options, GPtrArray *changes)
{
    g_autoptr(BackupSelection) selection = backup_selection_new(options);
    g_autoptr(GList) ids = g_list_sort(g_hash_table_get_keys(check->containers), compare_ids);
    g_autoptr(GPtrArray) keys = q_sorted_keys(options);

    for (const GList *id = ids; id != NULL; id = id->next) {
        uint32_t vmid = GPOINTER_TO_UINT(id->data);

        if (backup_selection_has(selection, vmid, g_hash_table_lookup(check->containers, id->data),
                                 pool_of(check, vmid))) {
            g_ptr_array_add(changes, g_strdup_printf("cannot back up container %u", vmid));
        }
    }
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (strcmp(key, "script") == 0
            || (backup_option_find(key) == NULL && !q_is_word_of(JOB_KEYS, key))) {
            g_ptr_array_add(changes, g_strdup_printf("ignores its option '%s'", key));
        }
    }
}

/* Returns: (transfer full) (nullable): why the job cannot run */
static char *
job_fault(const ImportCheck *check, const QSection *job, GHashTable *options, const char *storage)
{
    char *fault = storage != NULL ? import_storage_fault(check, storage) : NULL;
    g_autoptr(GError) error = NULL;

    fault = fault != NULL ? fault : backup_job_fault(job);
    if (fault != NULL) {
        return fault;
    }
    g_autoptr(Calendar) schedule = calendar_parse(q_section_get(job, "schedule", ""), &error);
    if (schedule == NULL || !backup_options_check(options, &error)) {
        return g_strdup(error->message);
    }
    g_auto(GStrv) content =
        storage != NULL
            ? storage_section_content(storage_config_find(check->storages, storage, NULL))
            : NULL;
    return content != NULL && !g_strv_contains((const char *const *)content, "backup")
               ? g_strdup_printf("storage '%s' does not allow the content 'backup'", storage)
               : NULL;
}

static void
check_backup_job(const ImportCheck *check, const QSection *job)
{
    const char *id = q_section_id(job);
    g_autoptr(GHashTable) options = backup_job_options(job);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    const char *storage = backup_options_storage(options, defaults);
    g_autofree char *fault = job_fault(check, job, options, storage);
    g_autoptr(GPtrArray) changes = g_ptr_array_new_with_free_func(g_free);

    if (fault != NULL) {
        import_report_add(check->report, IMPORT_STOPS, JOBS_FILE, "backup job '%s': %s", id, fault);
        return;
    }
    find_job_changes(check, options, changes);
    for (guint i = 0; i < changes->len; i++) {
        import_report_add(check->report, IMPORT_CHANGES, JOBS_FILE, "backup job '%s' %s", id,
                          (char *)changes->pdata[i]);
    }
    if (storage == NULL || !import_storage_is_present(check, storage)) {
        import_report_add(check->report, IMPORT_UNCHECKED, JOBS_FILE,
                          "backup job '%s' depends on '%s'", id,
                          storage != NULL ? storage : q_section_get(job, "dumpdir", "dumpdir"));
    } else if (changes->len == 0) {
        import_report_add(check->report, IMPORT_WORKS, JOBS_FILE, "backup job '%s'", id);
    }
}

static void
check_jobs(const ImportCheck *check)
{
    g_autoptr(QSectionConfig) config = import_sections(check, JOBS_FILE);
    GPtrArray *jobs = q_section_config_sections(config);

    for (guint i = 0; i < jobs->len; i++) {
        const char *type = q_section_type(jobs->pdata[i]);

        if (strcmp(type, "vzdump") == 0) {
            check_backup_job(check, jobs->pdata[i]);
        } else {
            import_report_add(
                check->report, IMPORT_STOPS, JOBS_FILE, "job '%s' has the unsupported type '%s'%s",
                q_section_id(jobs->pdata[i]), type,
                strcmp(type, "realm-sync") == 0 ? "; run 'pveum realm sync' from a timer" : "");
        }
    }
}

/* ------------------------------------------------------------------ nodes */

static void
check_nodes(const ImportCheck *check)
{
    g_autoptr(GPtrArray) paths = import_source_match(check->source, "nodes/*/config");

    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *text = import_source_text(check->source, paths->pdata[i]);

        if (g_regex_match_simple("^acme", text, G_REGEX_MULTILINE, 0)) {
            import_report_add(check->report, IMPORT_STOPS, paths->pdata[i],
                              "ACME is not supported, so the node's certificate is not renewed");
        }
    }
}

void
import_check(const ImportSource *source, const char *node, ImportReport *report)
{
    g_autofree char *text = import_source_text(source, STORAGE_FILE);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);
    g_autofree char *users_text = import_source_text(source, USER_FILE);
    g_autoptr(UserCfg) users = user_cfg_parse(users_text != NULL ? users_text : "");
    g_autoptr(GHashTable) containers = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    g_autoptr(GHashTable) vms = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    ImportCheck check = { source, node, report, storages, users, NULL, containers, vms };
    g_autoptr(QSectionConfig) resources = import_sections(&check, HA_RESOURCES_FILE);

    check.resources = resources;
    import_check_guests(&check);
    import_check_storages(&check);
    check_users(&check);
    import_check_logins(&check);
    check_ha(&check);
    check_replication(&check);
    check_jobs(&check);
    import_check_notifications(&check);
    check_nodes(&check);
    import_check_network(&check);
}
