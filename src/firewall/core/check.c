#include "firewall/core/check.h"
#include <stdlib.h>
#include "base/sorted.h"
#include "firewall/core/options.h"
#include "firewall/core/size.h"

/* The result of checking one file. */
typedef struct {
    GArray *errors;          /* FwLineError */
    uint64_t rules, reached; /* the second with the rules of a group for each GROUP rule */
    int excess_line;
} Findings;

typedef struct {
    const FwInputs *inputs;
    FwSizer *sizer;
} Checker;

static void
error_clear(gpointer data)
{
    g_free(((FwLineError *)data)->reason);
}

static GArray *
errors_new(void)
{
    GArray *errors = g_array_new(FALSE, FALSE, sizeof(FwLineError));

    g_array_set_clear_func(errors, error_clear);
    return errors;
}

static void
add_error(GArray *errors, int line, const char *field, const char *reason)
{
    FwLineError error = { line, field, g_strdup(reason), false };

    g_array_append_val(errors, error);
}

/* @reason: (transfer full) */
static void
add_file_error(GArray *errors, int line, char *reason)
{
    FwLineError error = { line, NULL, reason, true };

    g_array_append_val(errors, error);
}

static void
check_syntax(const GArray *items, GArray *errors)
{
    for (guint i = 0; i < items->len; i++) {
        const FwItem *item = &g_array_index(items, FwItem, i);
        if (item->error != NULL) {
            add_error(errors, item->line, item->error_field, item->error);
        }
    }
}

static void
count_rule(FwSizer *sizer, const FwScope *scope, const FwResolvedRule *rule, int line,
           Findings *findings)
{
    uint64_t size = fw_size_of_rule(sizer, scope, rule);

    findings->rules += size;
    findings->reached += size + (rule->group ? fw_size_of_group(sizer, scope, rule->group) : 0);
    if (findings->reached > FW_FILE_RULES_MAX && findings->excess_line == 0) {
        findings->excess_line = line;
        add_file_error(findings->errors, line,
                       g_strdup_printf("the file expands to more than %d nftables rules: remove "
                                       "rules, or replace lists of addresses by IP sets",
                                       FW_FILE_RULES_MAX));
    }
}

static void
check_rules(FwSizer *sizer, const FwScope *scope, const FwSection *section, Findings *findings)
{
    check_syntax(section->items, findings->errors);
    for (guint i = 0; i < section->items->len; i++) {
        const FwItem *item = fw_section_item(section, i);
        g_autoptr(GError) error = NULL;
        FwResolvedRule rule;
        FwField field;

        if (item->error != NULL) {
            continue;
        }
        if (!fw_rule_resolve(scope, item->words, section->kind == FW_SECTION_GROUP, &rule, &field,
                             &error)) {
            add_error(findings->errors, item->line, fw_field_name(field), error->message);
        } else if (!item->negated) {
            count_rule(sizer, scope, &rule, item->line, findings);
        }
    }
}

static void
check_set(const FwScope *scope, const FwSection *set, GArray *errors)
{
    for (guint i = 0; i < set->indirect->len; i++) {
        const FwItem *item = fw_section_item(set, g_array_index(set->indirect, guint, i));
        g_autoptr(GError) error = NULL;
        QCidr prefix;

        if (!fw_scope_entry(scope, item, &prefix, &error)) {
            add_error(errors, item->line, "cidr", error->message);
        }
    }
}

static int
compare_lines(gconstpointer a, gconstpointer b)
{
    return ((const FwLineError *)a)->line - ((const FwLineError *)b)->line;
}

static Findings
examine(FwSizer *sizer, const FwScope *scope)
{
    const FwFile *file = scope->file;
    Findings findings = { errors_new() };

    if (file == NULL) {
        return findings;
    }
    check_syntax(file->strays, findings.errors);
    check_syntax(file->options->items, findings.errors);
    check_syntax(file->aliases->items, findings.errors);
    for (guint i = 0; i < file->sets->len; i++) {
        check_set(scope, file->sets->pdata[i], findings.errors);
    }
    for (guint i = 0; i < file->groups->len; i++) {
        check_rules(sizer, scope, file->groups->pdata[i], &findings);
    }
    check_rules(sizer, scope, file->rules, &findings);
    g_array_sort(findings.errors, compare_lines);
    return findings;
}

GArray *
fw_check(const FwScope *scope)
{
    g_autoptr(FwSizer) sizer = fw_sizer_new();

    return examine(sizer, scope).errors;
}

const FwLineError *
fw_errors_find(const GArray *errors, int line)
{
    const FwLineError key = { .line = line };
    const FwLineError *found =
        errors->len > 0 ? bsearch(&key, errors->data, errors->len, sizeof key, compare_lines)
                        : NULL;

    return found != NULL && !found->whole_file ? found : NULL;
}

/* ------------------------------------------------------------------ versions in force */

static GArray *
check_under(const Checker *checker, const FwFile *file, const FwFile *cluster)
{
    FwScope scope = fw_scope(checker->inputs, file, cluster);

    return examine(checker->sizer, &scope).errors;
}

static bool
is_valid_under(const Checker *checker, const FwFile *file, const FwFile *cluster)
{
    g_autoptr(GArray) errors = check_under(checker, file, cluster);

    return errors->len == 0;
}

/* The line of @cluster that defines what line @line of @user refers to, or 1. */
static int
definition_line(const FwInputs *inputs, const FwFile *user, const FwLineError *error,
                const FwFile *cluster)
{
    g_auto(GStrv) quoted = g_strsplit(error->reason, "'", 3);
    const char *name = quoted[0] != NULL && quoted[1] != NULL ? quoted[1] : "";
    FwScope scope = fw_scope(inputs, user, cluster);
    FwRef ref;

    for (FwRefKind kind = FW_REF_ALIAS; kind <= FW_REF_GROUP; kind++) {
        if (!fw_scope_find(&scope, kind, name, &ref, NULL) || ref.level != FW_LEVEL_DC) {
            continue;
        }
        const FwItem *alias = g_hash_table_lookup(cluster->alias_names, ref.name);
        if (ref.section != NULL || alias != NULL) {
            return ref.section != NULL ? g_array_index(ref.section->headers, int, 0) : alias->line;
        }
    }
    return 1;
}

/* Adds an error for each file that the new cluster.fw would leave without a valid version. */
static void
check_users(const Checker *checker, FwSource *cluster, GArray *errors)
{
    const FwInputs *inputs = checker->inputs;
    const FwFile *new = fw_source_text(cluster), *old = fw_source_good(cluster);
    if (old == NULL || old == new) {
        return;
    }
    g_autofree FwSource **sources = q_sorted_values(inputs->sources);
    for (FwSource **source = sources; *source != NULL; source++) {
        const FwFile *good = *source != cluster ? fw_source_good(*source) : NULL;
        const FwFile *text = (*source)->held == NULL ? fw_source_text(*source) : NULL;
        g_autoptr(GArray) caused = check_under(checker, good, new);

        if (caused->len == 0 || !is_valid_under(checker, good, old)
            || (text != NULL && is_valid_under(checker, text, new))) {
            continue;
        }
        const FwLineError *first = &g_array_index(caused, FwLineError, 0);
        add_file_error(errors, definition_line(inputs, good, first, old),
                       g_strdup_printf("this change would break %s:%d (%s): undo it, or change "
                                       "that file too",
                                       (*source)->path, first->line, first->reason));
    }
    g_array_sort(errors, compare_lines);
}

/* @findings: of the file's present text */
static void
set_size(const Checker *checker, FwSelected *selected, const FwFile *cluster, Findings findings)
{
    FwScope scope = fw_scope(checker->inputs, selected->in_force, cluster);

    if (selected->used == FW_USED_GOOD) {
        findings = examine(checker->sizer, &scope);
        g_array_unref(findings.errors);
    }
    selected->excess_line = selected->used == FW_USED_VALID_LINES ? findings.excess_line : 0;
    selected->rules =
        selected->excess_line != 0 ? MIN(findings.rules, FW_FILE_RULES_MAX) : findings.rules;
    selected->groups = MIN(findings.reached - findings.rules,
                           FW_FILE_RULES_MAX - MIN(selected->rules, FW_FILE_RULES_MAX));
    selected->sets = fw_size_of_sets(checker->sizer, &scope);
}

static FwSelected *
select_version(const Checker *checker, FwSource *source, const FwFile *cluster)
{
    FwSelected *selected = g_new0(FwSelected, 1);
    const FwFile *text = fw_source_text(source);
    FwScope scope = fw_scope(checker->inputs, text, cluster);
    Findings findings = examine(checker->sizer, &scope);

    selected->source = source;
    selected->errors = findings.errors;
    if (text != NULL && selected->errors->len == 0 && source->held != NULL) {
        add_file_error(selected->errors, 1, g_strdup(source->held));
    }
    if (text != NULL && selected->errors->len == 0 && source->kind == FW_FILE_CLUSTER) {
        check_users(checker, source, selected->errors);
    }
    if (text != NULL && selected->errors->len == 0) {
        selected->used = FW_USED_TEXT;
        selected->in_force = text;
    } else if (fw_source_good(source) != NULL) {
        selected->used = FW_USED_GOOD;
        selected->in_force = fw_source_good(source);
    } else if (text != NULL
               && (source->held == NULL || source->kind == FW_FILE_GUEST
                   || source->kind == FW_FILE_VNET)) {
        selected->used = FW_USED_VALID_LINES;
        selected->in_force = text;
    }
    if (selected->in_force != NULL) {
        set_size(checker, selected, cluster, findings);
    }
    return selected;
}

static void
selected_free(gpointer data)
{
    g_array_unref(((FwSelected *)data)->errors);
    g_free(data);
}

FwSelection *
fw_select(FwInputs *inputs)
{
    FwSelection *selection = g_new0(FwSelection, 1);
    FwSource *cluster = fw_inputs_source(inputs, FW_CLUSTER_PATH);
    g_autofree FwSource **sources = q_sorted_values(inputs->sources);
    g_autoptr(FwSizer) sizer = fw_sizer_new();
    const Checker checker = { inputs, sizer };

    selection->files = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, selected_free);
    if (cluster != NULL) {
        FwSelected *selected = select_version(&checker, cluster, NULL);
        selection->cluster = selected->in_force;
        g_hash_table_insert(selection->files, cluster->path, selected);
    }
    for (FwSource **source = sources; *source != NULL; source++) {
        if (*source != cluster) {
            g_hash_table_insert(selection->files, (*source)->path,
                                select_version(&checker, *source, selection->cluster));
        }
    }
    return selection;
}

void
fw_selection_free(FwSelection *selection)
{
    if (selection != NULL) {
        g_hash_table_unref(selection->files);
        g_free(selection);
    }
}

const FwSelected *
fw_selection_get(const FwSelection *selection, const char *path)
{
    return g_hash_table_lookup(selection->files, path);
}

const FwFile *
fw_selection_in_force(const FwSelection *selection, const char *path)
{
    const FwSelected *selected = fw_selection_get(selection, path);

    return selected != NULL ? selected->in_force : NULL;
}

/* ------------------------------------------------------------------ the budget of a VM */

uint64_t
fw_selected_vm_size(const FwSelected *selected, guint nics)
{
    return nics > 0 && fw_option_int(selected->in_force, FW_FILE_GUEST, "enable")
               ? nics * selected->rules + selected->groups + selected->sets
               : 0;
}

uint64_t
fw_vm_size(const FwScope *scope, guint nics)
{
    g_autoptr(FwSizer) sizer = fw_sizer_new();
    Findings findings = examine(sizer, scope);
    FwSelected selected = { .in_force = scope->file,
                            .rules = findings.rules,
                            .groups = findings.reached - findings.rules,
                            .sets = scope->file != NULL ? fw_size_of_sets(sizer, scope) : 0 };

    g_array_unref(findings.errors);
    return fw_selected_vm_size(&selected, nics);
}

char *
fw_vm_size_complaint(uint32_t vmid, uint64_t size, guint nics)
{
    return size <= FW_VM_RULES_MAX
               ? NULL
               : g_strdup_printf(
                   "the firewall of VM %u expands to %" G_GUINT64_FORMAT
                   " nftables rules on %u filtered NICs, and the limit of a VM is %d: "
                   "remove rules or NICs, or move rules into a security group",
                   vmid, size, nics, FW_VM_RULES_MAX);
}

void
fw_shared_sizes(const FwScope *scope, GHashTable *sizes)
{
    g_autoptr(FwSizer) sizer = fw_sizer_new();

    for (guint i = 0; scope->file != NULL && i < scope->file->groups->len; i++) {
        const FwSection *group = scope->file->groups->pdata[i];

        g_hash_table_insert(sizes, g_strconcat("group ", group->name, NULL),
                            GSIZE_TO_POINTER(fw_size_of_group(sizer, scope, group)));
    }
    for (guint i = 0; scope->file != NULL && i < scope->file->sets->len; i++) {
        const FwSection *set = scope->file->sets->pdata[i];

        g_hash_table_insert(sizes, g_strconcat("set ", set->name, NULL),
                            GSIZE_TO_POINTER(fw_size_parts_of_set(sizer, scope, set)));
    }
}
