#include "import/check.h"
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/sorted.h"
#include "cfs/datacenter.h"
#include "ha/core/rules.h"
#include "notify/core/config.h"
#include "ops/ha/files.h"
#include "replication/core/calendar.h"
#include "replication/core/job.h"
#include "storage/types.h"

#define STORAGE_FILE "storage.cfg"
#define USER_FILE "user.cfg"
#define JOBS_FILE "jobs.cfg"

QSectionConfig *
import_sections(const ImportCheck *check, const char *path)
{
    g_autofree char *text = import_source_text(check->source, path);

    return q_section_config_parse(text);
}

static bool
has_file(const ImportCheck *check, const char *path)
{
    return g_hash_table_contains(check->source->files, path);
}

static bool
is_container(const ImportCheck *check, guint64 vmid)
{
    return g_hash_table_contains(check->containers, GUINT_TO_POINTER(vmid));
}

/* ------------------------------------------------------------------ storages */

char *
import_storage_fault(const ImportCheck *check, const char *id)
{
    const QSection *section = storage_config_find(check->storages, id, NULL);

    if (section == NULL) {
        return g_strdup_printf("storage '%s' is not defined, or its definition is invalid", id);
    }
    const char *type = q_section_type(section);
    if (strcmp(type, "pbs") == 0) {
        return g_strdup_printf("storage '%s' is a Proxmox Backup Server, which Quorate can neither "
                               "back up to nor restore from",
                               id);
    }
    return storage_type_is_supported(type)
               ? NULL
               : g_strdup_printf("storage '%s' has the unsupported type '%s'", id, type);
}

static void
check_storages(const ImportCheck *check)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(check->storages);

    import_report_add_all(check->report, IMPORT_STOPS, STORAGE_FILE,
                          storage_config_warnings(check->storages));
    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        const QSection *section = storage_config_find(check->storages, id, NULL);
        g_autofree char *fault = import_storage_fault(check, id);

        if (fault != NULL) {
            import_report_add(check->report, IMPORT_STOPS, STORAGE_FILE, "%s", fault);
        } else {
            import_report_add(check->report, IMPORT_WORKS, STORAGE_FILE, "storage '%s' (%s)", id,
                              q_section_type(section));
        }
    }
    if (has_file(check, "ceph.conf")) {
        import_report_add(check->report, IMPORT_CHANGES, "ceph.conf",
                          "used only to reach 'rbd' storages; Quorate does not manage Ceph, and "
                          "the import does not move monitors or OSDs");
    }
}

/* ------------------------------------------------------------------ users */

static void
check_users(const ImportCheck *check)
{
    g_autofree char *text = import_source_text(check->source, USER_FILE);
    g_autoptr(UserCfg) cfg = user_cfg_parse(text != NULL ? text : "");
    g_autoptr(GPtrArray) roles = q_sorted_keys(cfg->unknown);
    g_autoptr(GPtrArray) users = q_sorted_keys(cfg->users);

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
    for (guint i = 0; i < users->len; i++) {
        const char *user = users->pdata[i];

        if (g_str_has_suffix(user, "@pam") && strcmp(user, ACCESS_ROOT) != 0) {
            import_report_add(check->report, IMPORT_CHANGES, USER_FILE,
                              "user '%s' needs a system account on each node", user);
        } else if (g_str_has_suffix(user, "@pve") && !has_file(check, "priv/shadow.cfg")) {
            import_report_add(check->report, IMPORT_CHANGES, USER_FILE,
                              "user '%s' has no password: the source has no priv/shadow.cfg", user);
        }
    }
    if (g_hash_table_size(cfg->tokens) > 0 && !has_file(check, "priv/token.cfg")) {
        import_report_add(check->report, IMPORT_STOPS, USER_FILE,
                          "API tokens have no secrets: the source has no priv/token.cfg; copy "
                          "/etc/pve as root");
    }
    if (text != NULL) {
        import_report_add(check->report, IMPORT_WORKS, USER_FILE,
                          "users: %u, API tokens: %u, groups: %u, pools: %u", users->len,
                          g_hash_table_size(cfg->tokens), g_hash_table_size(cfg->groups),
                          g_hash_table_size(cfg->pools));
    }
}

/* ------------------------------------------------------------------ HA */

static void
check_ha(const ImportCheck *check)
{
    g_autofree char *options = import_source_text(check->source, DATACENTER_FILE);
    g_autofree char *rules_text = import_source_text(check->source, HA_RULES_FILE);
    g_autoptr(QSectionConfig) resources = import_sections(check, HA_RESOURCES_FILE);
    g_autoptr(QSectionConfig) groups = import_sections(check, HA_GROUPS_FILE);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    guint count = q_section_config_sections(resources)->len;

    ha_datacenter_free(datacenter_parse_ha(options, warnings));
    import_report_add_all(check->report, IMPORT_CHANGES, DATACENTER_FILE, warnings);
    g_ptr_array_set_size(warnings, 0);
    g_ptr_array_unref(ha_rules_parse(rules_text != NULL ? rules_text : "", warnings));
    import_report_add_all(check->report, IMPORT_STOPS, HA_RULES_FILE, warnings);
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
        } else {
            import_report_add(check->report, IMPORT_WORKS, REPLICATION_CFG,
                              "job '%s'; HA can recover VM %u on node '%s' after its first run",
                              job->id, job->vmid, job->target);
        }
    }
}

static void
check_backup_job(const ImportCheck *check, const QSection *job)
{
    const char *id = q_section_id(job);
    g_autofree char *fault = import_storage_fault(check, q_section_get(job, "storage", "local"));
    g_auto(GStrv) vmids = q_split_list(q_section_get(job, "vmid", ""));
    g_autoptr(GError) error = NULL;
    g_autoptr(Calendar) schedule = calendar_parse(q_section_get(job, "schedule", ""), &error);

    if (fault != NULL || schedule == NULL) {
        import_report_add(check->report, IMPORT_STOPS, JOBS_FILE, "backup job '%s': %s", id,
                          fault != NULL ? fault : error->message);
        return;
    }
    for (char **vmid = vmids; *vmid != NULL; vmid++) {
        if (is_container(check, g_ascii_strtoull(*vmid, NULL, 10))) {
            import_report_add(check->report, IMPORT_CHANGES, JOBS_FILE,
                              "backup job '%s' cannot back up container %s", id, *vmid);
        }
    }
    import_report_add(check->report, IMPORT_WORKS, JOBS_FILE, "backup job '%s'", id);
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

/* ------------------------------------------------------------------ notifications, nodes */

static void
check_notifications(const ImportCheck *check)
{
    g_autoptr(QSectionConfig) config = import_sections(check, NOTIFY_CONFIG_FILE);
    g_autoptr(QSectionConfig) secrets = import_sections(check, NOTIFY_PRIVATE_FILE);
    GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; i < sections->len; i++) {
        const char *type = q_section_type(sections->pdata[i]);
        const char *id = q_section_id(sections->pdata[i]);

        if (!q_is_word_of(NOTIFY_TARGET_TYPES " matcher", type)) {
            import_report_add(check->report, IMPORT_STOPS, NOTIFY_CONFIG_FILE,
                              "'%s' has the unsupported type '%s'", id, type);
        } else if (strcmp(type, "gotify") == 0 && q_section_config_find(secrets, id) == NULL) {
            import_report_add(check->report, IMPORT_STOPS, NOTIFY_CONFIG_FILE,
                              "target '%s' has no token in " NOTIFY_PRIVATE_FILE, id);
        } else {
            import_report_add(check->report, IMPORT_WORKS, NOTIFY_CONFIG_FILE, "%s '%s'", type, id);
        }
    }
}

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
    g_autoptr(GHashTable) containers = g_hash_table_new(NULL, NULL);
    ImportCheck check = { source, node, report, storages, containers };

    import_check_guests(&check);
    check_storages(&check);
    check_users(&check);
    check_ha(&check);
    check_replication(&check);
    check_jobs(&check);
    check_notifications(&check);
    check_nodes(&check);
    import_check_network(&check);
}
