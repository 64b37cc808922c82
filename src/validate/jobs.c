/* Replication jobs, backup jobs and notifications. */
#include "validate/validate_priv.h"
#include <string.h>
#include "backup/core/selection.h"
#include "backup/job_fault.h"
#include "backup/options.h"
#include "base/section_repeat.h"
#include "notify/core/config.h"
#include "replication/core/calendar.h"
#include "replication/core/job.h"

static void
parse_replication(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    g_ptr_array_unref(replication_jobs(file, warnings));
}

static void
check_replication(Validation *check, const QSection *job)
{
    uint32_t vmid;
    g_autofree char *id = replication_id_parse(q_section_id(job), &vmid, NULL);

    validate_inactive(check, job, replication_job_fault(job), "the job is inactive");
    if (id != NULL && q_section_get(job, "remove_job", NULL) == NULL) {
        g_autofree char *name = g_strdup_printf("%u", vmid);

        validate_reference(check, q_section_line_number(job, NULL, NULL), "VM", name);
        validate_reference_list(check, job, "target", "node");
    }
}

void
validate_replication(Validation *check)
{
    g_autoptr(QSectionConfig) file = q_section_config_parse(check->text);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GHashTable) reported = g_hash_table_new(g_str_hash, g_str_equal);

    validate_sections(check, parse_replication, check_replication);
    for (guint i = 0; i < check->problems->len; i++) {
        g_hash_table_add(reported, ((ConfigProblem *)check->problems->pdata[i])->text);
    }
    /* Conflicts between jobs show only in the whole file, as "'local: ID': …". */
    parse_replication(file, NULL, warnings);
    for (guint i = q_section_config_warnings(file)->len; i < warnings->len; i++) {
        g_auto(GStrv) words = g_strsplit_set(warnings->pdata[i], "' ", 4);
        const QSection *job =
            g_strv_length(words) == 4 ? q_section_config_find(file, words[2]) : NULL;

        if (!g_hash_table_contains(reported, warnings->pdata[i])
            && !g_str_has_prefix(warnings->pdata[i], "line ")) {
            problem_add_warning(check, job != NULL ? q_section_line_number(job, NULL, NULL) : 0,
                                warnings->pdata[i]);
        }
    }
}

/* Reports and clears *@error, if it is set. @key, @value: (nullable) */
static void
report_error(Validation *check, const QSection *section, const char *key, const char *value,
             GError **error)
{
    if (*error != NULL) {
        problem_add(check, q_section_line_number(section, key, value), CONFIG_INVALID,
                    "'%s: %s': %s%s%s", q_section_type(section), q_section_id(section),
                    key != NULL ? key : "", key != NULL ? ": " : "", (*error)->message);
        g_clear_error(error);
    }
}

static bool
check_type(Validation *check, const QSection *section, const char *types)
{
    bool known = q_is_word_of(types, q_section_type(section));

    if (!known) {
        problem_add(check, q_section_line_number(section, NULL, NULL), CONFIG_UNKNOWN,
                    "'%s' has the unsupported type '%s'", q_section_id(section),
                    q_section_type(section));
    }
    return known;
}

static void
parse_backup_keys(const QSectionConfig *file, const QSection *job, GPtrArray *warnings)
{
    g_autofree char *known =
        q_key_names(backup_options, "schedule node comment exclude-path " BACKUP_CONFIG_KEYS);

    if (strcmp(q_section_type(job), BACKUP_JOB_TYPE) == 0) {
        q_section_check_keys(job, known, "enabled repeat-missed", warnings);
    }
}

static void
check_backup_job(Validation *check, const QSection *job)
{
    g_autoptr(GHashTable) options = backup_job_options(job);
    GError *error = NULL;

    if (!check_type(check, job, BACKUP_JOB_TYPE)) {
        return;
    }
    validate_inactive(check, job, backup_job_fault(job), "each run of the job fails");
    if (backup_job_doubted_retention(job) != 0) {
        problem_add(check, backup_job_doubted_retention(job), CONFIG_UNKNOWN,
                    "backup job '%s' prunes nothing until this line is corrected or deleted",
                    q_section_id(job));
    }
    for (const QKey *option = backup_options; option->name != NULL; option++) {
        const char *value = g_hash_table_lookup(options, option->name);

        if (value != NULL && !backup_option_check(option, value, &error)) {
            report_error(check, job, option->name, NULL, &error);
        }
    }
    g_autoptr(Calendar) schedule = calendar_parse(q_section_get(job, "schedule", ""), &error);
    if (schedule != NULL && !calendar_has_date(schedule)) {
        q_set_error(&error, Q_ERROR_INVALID, "that date does not exist");
    }
    report_error(check, job, "schedule", NULL, &error);
    (void)backup_selection_check(options, &error);
    report_error(check, job, NULL, NULL, &error);
    validate_reference_list(check, job, "storage", "storage");
    validate_reference_list(check, job, "sync-to", "storage");
    validate_reference_list(check, job, BACKUP_CONFIG_STORAGE, "storage");
    validate_reference_list(check, job, "node", "node");
    validate_reference_list(check, job, "pool", "pool");
    validate_reference_list(check, job, "vmid", "VM");
    validate_reference_list(check, job, "exclude", "VM");
    g_autofree char *scratch = backup_options_fleecing(options);
    if (scratch != NULL) {
        validate_reference(check, q_section_line_number(job, "fleecing", NULL), "storage", scratch);
    }
}

void
validate_backup_jobs(Validation *check)
{
    validate_sections(check, parse_backup_keys, check_backup_job);
}

static void
check_notification_key(Validation *check, const QSection *section, const QKey *key)
{
    g_auto(GStrv) values = q_section_get_all(section, key->name);
    GError *error = NULL;

    if (values[0] == NULL && q_key_is_required(key, q_section_type(section))) {
        q_set_error(&error, Q_ERROR_INVALID, "the option is missing");
        report_error(check, section, key->name, NULL, &error);
    }
    for (char **value = values; key->check != NULL && *value != NULL; value++) {
        key->check(key->name, *value, &error);
        report_error(check, section, key->name, *value, &error);
    }
}

static void
check_notification(Validation *check, const QSection *section)
{
    const char *type = q_section_type(section);
    g_autoptr(GPtrArray) names = q_section_keys(section);

    if (!check_type(check, section, NOTIFY_TARGET_TYPES " " NOTIFY_MATCHER)) {
        return;
    }
    for (const QKey *key = notify_keys; key->name != NULL; key++) {
        if (!key->secret && q_key_is_of(key, type)) {
            check_notification_key(check, section, key);
        }
    }
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        if (q_key_find(notify_keys, type, name) == NULL && strcmp(name, "origin") != 0) {
            problem_add(check, q_section_line_number(section, name, NULL), CONFIG_UNKNOWN,
                        "unknown option '%s'", name);
        }
    }
    validate_reference_list(check, section, "target", "notification target");
    validate_reference_list(check, section, "mailto-user", "user");
}

void
validate_notifications(Validation *check)
{
    validate_sections(check, NULL, check_notification);
}
