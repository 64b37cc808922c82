#include "validate/validate_priv.h"
#include <fnmatch.h>
#include <string.h>
#include "base/property_string.h"
#include "base/sorted.h"
#include "base/text_lines.h"

static void
validate_syntax(Validation *check)
{
    validate_sections(check, NULL, NULL);
}

/* For a file of which config_validate() checks only the encoding. */
static void
validate_encoding(Validation *)
{
}

typedef struct {
    const char *pattern;
    void (*validate)(Validation *check); /* NULL: other files only refer to it */
} Validator;

/* clang-format off */
static const Validator validators[] = {
    { "nodes/*/qemu-server/*.conf", validate_vm },
    { "nodes/*/lxc/*.conf",         NULL },
    { "nodes/*/config",             validate_node },
    { "nodes/*/host.fw",            validate_firewall },
    { "firewall/*.fw",              validate_firewall },
    { "sdn/firewall/*.fw",          validate_firewall },
    { "sdn/*.cfg",                  validate_sdn },
    { "sdn/.running-config",        validate_sdn_running },
    { "sdn/pve-ipam-state.json",    validate_sdn_ipam },
    { "corosync.conf",              validate_corosync },
    { "datacenter.cfg",             validate_datacenter },
    { "domains.cfg",                validate_realms },
    { "ha/fence.cfg",               validate_fence },
    { "ha/groups.cfg",              validate_ha_groups },
    { "ha/resources.cfg",           validate_ha_resources },
    { "ha/rules.cfg",               validate_ha_rules },
    { "jobs.cfg",                   validate_backup_jobs },
    { "mapping/*.cfg",              validate_mapping },
    { "notifications.cfg",          validate_notifications },
    { "priv/notifications.cfg",     validate_syntax },
    { "priv/shadow.cfg",            validate_encoding },
    { "priv/tfa.cfg",               validate_factors },
    { "priv/token.cfg",             validate_encoding },
    { "replication.cfg",            validate_replication },
    { "storage.cfg",                validate_storages },
    { "user.cfg",                   validate_users },
    { CPU_MODELS_FILE,              validate_cpu_models },
};
/* clang-format on */

static const Validator *
validator_of(const char *path)
{
    for (size_t i = 0; i < G_N_ELEMENTS(validators); i++) {
        if (fnmatch(validators[i].pattern, path, FNM_PATHNAME | FNM_PERIOD) == 0) {
            return &validators[i];
        }
    }
    return NULL;
}

bool
config_is_needed(const char *path)
{
    return validator_of(path) != NULL;
}

static void
problem_free(gpointer data)
{
    g_free(((ConfigProblem *)data)->text);
    g_free(data);
}

void
problem_add(Validation *check, int line, ConfigProblemKind kind, const char *format, ...)
{
    ConfigProblem *problem = g_new(ConfigProblem, 1);
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    for (char *c = text; *c != '\0'; c++) {
        if (g_ascii_iscntrl(*c)) {
            *c = ' ';
        }
    }
    *problem = (ConfigProblem){ line, kind, g_utf8_make_valid(text, -1) };
    g_ptr_array_add(check->problems, problem);
}

void
problem_replace(Validation *check, int line, const char *format, ...)
{
    va_list args;

    for (guint i = check->problems->len; i-- > 0;) {
        const ConfigProblem *problem = check->problems->pdata[i];

        if (problem->line == line && problem->kind != CONFIG_DANGLING) {
            g_ptr_array_remove_index(check->problems, i);
        }
    }
    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    problem_add(check, line, CONFIG_INVALID, "%s", text);
}

void
problem_add_warning(Validation *check, int line, const char *message)
{
    static const char tolerated[] =
        "unknown (key|option|setting|section|type)|is not known for|not supported|"
        "the section above|commented out|belongs? to no";

    if (g_str_has_prefix(message, check->path)) {
        message += strlen(check->path);
        message += strspn(message, ":, ");
    }
    if (g_str_has_prefix(message, "line ")) {
        char *end;

        line = (int)g_ascii_strtoll(message + strlen("line "), &end, 10);
        message = end + strspn(end, ": ");
    }
    problem_add(check, line,
                g_regex_match_simple(tolerated, message, G_REGEX_RAW, 0) ? CONFIG_UNKNOWN
                                                                         : CONFIG_INVALID,
                "%s", message);
}

void
problem_add_warnings(Validation *check, const GPtrArray *messages)
{
    for (guint i = 0; i < messages->len; i++) {
        problem_add_warning(check, 0, messages->pdata[i]);
    }
}

void
validate_reference(Validation *check, int line, const char *kind, const char *name)
{
    if (!config_tree_has(check->tree, kind, name)) {
        problem_add(check, line, CONFIG_DANGLING, "%s '%s' does not exist", kind, name);
    }
}

void
validate_reference_set(Validation *check, int line, const char *kind, GHashTable *names)
{
    g_autoptr(GPtrArray) sorted = q_sorted_keys(names);

    for (guint i = 0; i < sorted->len; i++) {
        validate_reference(check, line, kind, sorted->pdata[i]);
    }
}

/* Parsers quote the lines that they reject. That of fence.cfg already omits all values. */
static void
hide_secrets(const Validation *check)
{
    g_auto(GStrv) lines = q_text_lines(check->text);
    int count = (int)g_strv_length(lines);

    for (guint i = 0; i < check->problems->len; i++) {
        ConfigProblem *problem = check->problems->pdata[i];

        if (problem->kind == CONFIG_DANGLING || problem->line < 1 || problem->line > count) {
            continue;
        }
        if (g_str_has_prefix(check->path, "priv/")
            || q_matches("(?i).*(pass?w|secret|token[ =]|[-_,]key\\b|keyring|(proxy|://).*@).*",
                         lines[problem->line - 1])) {
            g_free(problem->text);
            problem->text =
                g_strdup("the line is not understood; it is not shown, as it may hold a secret");
        }
    }
}

static int
compare_lines(gconstpointer a, gconstpointer b)
{
    return (*(ConfigProblem *const *)a)->line - (*(ConfigProblem *const *)b)->line;
}

GPtrArray *
config_validate(ConfigTree *tree, const char *path)
{
    const Validator *validator = validator_of(path);
    Validation check = { tree, path, config_tree_get(tree, path),
                         g_ptr_array_new_with_free_func(problem_free) };

    if (validator == NULL || validator->validate == NULL || check.text == NULL) {
        return check.problems;
    }
    const char *fault = g_hash_table_lookup(tree->encoding_faults, path);
    if (fault != NULL) {
        problem_add(&check, 0, CONFIG_INVALID, "%s", fault);
    }
    if (!g_hash_table_contains(tree->unreadable, path)) {
        validator->validate(&check);
    }
    if (check.problems->len > 0 && validator->validate != validate_fence) {
        hide_secrets(&check);
    }
    g_ptr_array_sort(check.problems, compare_lines);
    return check.problems;
}
