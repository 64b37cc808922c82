#include "cli/docs.h"
#include <stdio.h>
#include <string.h>
#include "api/call.h"
#include "api/methods.h"
#include "api/openapi.h"
#include "api/param.h"
#include "cli/commands.h"
#include "cli/help.h"
#include "guest/operation/core/table.h"
#include "monitor/core/catalogue.h"
#include "monitor/core/sentence.h"

static const char *const generated =
    "<!-- Made by `quorate docs`; change the tables in src instead. -->\n";

/* In a table of Markdown a bar ends the cell. */
static char *
cell(const char *text)
{
    GString *out = g_string_new(NULL);

    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '|' || *p == '<' || *p == '*' || *p == '_' || *p == '[') {
            g_string_append_c(out, '\\');
        }
        g_string_append_c(out, *p == '\n' ? ' ' : *p);
    }
    return g_string_free(out, FALSE);
}

static void
put_param(GString *out, const ApiParam *param)
{
    const char *name = api_param_name(param);
    bool family = param->kind == API_FAMILY && strchr(name, '[') == NULL;
    g_autofree char *raw_type = cli_param_type(param);
    g_autofree char *type = cell(raw_type);
    g_autofree char *doc = cell(param->doc != NULL ? param->doc : "");
    bool optional = param->optional || param->def != NULL || param->kind == API_FAMILY;
    const char *def = param->def != NULL ? param->def : "";
    const char *quote = *def != '\0' ? "`" : "";

    g_string_append_printf(out, "| `%s%s`%s | %s | %s%s%s | %s |\n", name, family ? "[n]" : "",
                           optional ? "" : " (needed)", type, quote, def, quote, doc);
}

static void
put_params(GString *out, const ApiMethod *method)
{
    bool any = false;

    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        if (!any) {
            g_string_append(out, "\n| parameter | type | default | |\n|---|---|---|---|\n");
            any = true;
        }
        ApiParam row;
        for (size_t n = 0; api_param_row(param, n, &row); n++) {
            put_param(out, &row);
        }
    }
}

static void
put_answer(GString *out, const ApiMethod *method)
{
    g_string_append_printf(out, "\nAnswer: %s.\n",
                           method->returns == API_UPID   ? "UPID of a task"
                           : method->returns == API_ROWS ? "list of objects"
                                                         : api_kind_name(method->returns));
    for (const ApiColumn *column = api_method_columns(method);
         column != NULL && column->name != NULL; column++) {
        g_autofree char *doc = cell(column->doc != NULL ? column->doc : "");
        g_string_append_printf(
            out, "%s`%s` (%s%s): %s\n", column == api_method_columns(method) ? "\n- " : "- ",
            column->name, api_kind_name(column->kind), column->optional ? ", if known" : "", doc);
    }
}

static int
by_path(gconstpointer a, gconstpointer b)
{
    const ApiMethod *left = *(const ApiMethod *const *)a, *right = *(const ApiMethod *const *)b;
    int order = g_strcmp0(left->path, right->path);

    return order != 0 ? order : (int)left->verb - (int)right->verb;
}

static char *
api_page(void)
{
    g_autoptr(GPtrArray) methods = g_ptr_array_new();
    GString *out = g_string_new(generated);
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        if (method->path != NULL) {
            g_ptr_array_add(methods, (gpointer)method);
        }
    }
    g_ptr_array_sort(methods, by_path);
    g_string_append(out, "# API\n\nAt `https://NODE:8006/api2/json`, and by `pvesh` on a node.\n");
    for (guint i = 0; i < methods->len; i++) {
        method = methods->pdata[i];
        g_string_append_printf(out, "\n## %s %s\n\n%s\n", api_verb_name(method->verb), method->path,
                               method->doc);
        g_string_append_printf(out, "\nWho may: `%s`.%s%s\n", method->access,
                               method->no_token ? " Not with an API token." : "",
                               method->on_node != NULL ? " Runs on the node that is named." : "");
        put_params(out, method);
        put_answer(out, method);
    }
    return g_string_free(out, FALSE);
}

/* The OpenAPI document with a line for each path: a change shows what has changed. */
static char *
openapi_page(void)
{
    g_autoptr(JsonObject) document = api_openapi();
    g_autoptr(JsonObject) paths = json_object_ref(q_json_object(document, "paths"));
    g_autoptr(GList) members = json_object_get_members(paths);
    GList *names = members = g_list_sort(members, (GCompareFunc)strcmp);

    json_object_remove_member(document, "paths");
    g_autofree char *rest = q_json_object_text(document, Q_JSON_COMPACT);
    GString *out = g_string_new(rest);
    g_string_truncate(out, out->len - 1);
    g_string_append(out, ",\n\"paths\":{");
    for (GList *name = names; name != NULL; name = name->next) {
        g_autofree char *path =
            q_json_object_text(q_json_object(paths, name->data), Q_JSON_COMPACT);
        g_string_append_printf(out, "%s\n\"%s\":%s", name == names ? "" : ",", (char *)name->data,
                               path);
    }
    g_string_append(out, "\n}}\n");
    return g_string_free(out, FALSE);
}

static char *
program_page(const CliProgram *program)
{
    GString *out = g_string_new(generated);

    g_string_append_printf(out, "# %s\n\n%s\n", program->name, program->doc);
    if (program->usage != NULL) {
        g_string_append_printf(out, "\n```\n%s```\n", program->usage);
    }
    for (const CliCommand *command = program->commands; command != NULL && command->name != NULL;
         command++) {
        if ((command->flags & CLI_HIDDEN) != 0) {
            continue;
        }
        g_autofree char *help = cli_help_command(program, command);
        if (*command->name != '\0') {
            g_string_append_printf(out, "\n## %s %s\n", program->name, command->name);
        }
        g_string_append_printf(out, "\n```\n%s\n```\n", g_strchomp(help));
    }
    return g_string_free(out, FALSE);
}

/* Returns: (transfer full): a cell with the names of the facts in upper case; may be empty */
static char *
template_cell(const char *template)
{
    g_autoptr(JsonObject) facts = json_object_new();
    g_auto(GStrv) words = g_strsplit_set(template ?: "", "{}? :=", -1);

    for (char **word = words; *word != nullptr; word++) {
        g_autofree char *name = g_ascii_strup(*word, -1);

        json_object_set_string_member(facts, *word, name);
    }
    g_autofree char *text = sentence_make(template, facts);
    return cell(text ?: "");
}

static char *
findings_page(void)
{
    GString *out = g_string_new(generated);

    g_string_append(out,
                    "# Findings\n\nThese are the findings of [the verdict](../guide/verdict.md). A "
                    "word in upper case stands for a fact of the finding, such as `vmid`.\n"
                    "A finding may print a more specific remedy or command than this table.\n\n"
                    "| kind | case | severity | text | remedy | command | notification |\n"
                    "|---|---|---|---|---|---|---|\n");
    for (const FindingRow *row = finding_rows; row < finding_rows + FINDING_KINDS; row++) {
        g_auto(GStrv) name = g_strsplit(row->name, "/", 2);
        g_autofree char *text = template_cell(row->sentence), *remedy = template_cell(row->remedy);
        g_autofree char *command = template_cell(row->command);

        if ((row->flags & FINDING_IS_CONSEQUENCE) == 0) {
            g_string_append_printf(out, "| `%s` | %s | %s | %s | %s | %s | %s |\n", name[0],
                                   name[1] ?: "", row->severity, text, remedy, command,
                                   row->alert.type ?: "");
        }
    }
    return g_string_free(out, FALSE);
}

static bool
write_page(const char *directory, const char *name, const char *text)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    g_autoptr(GError) error = NULL;

    if (!g_file_set_contents(path, text, -1, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return false;
    }
    return true;
}

int
cli_docs_main(const char *directory)
{
    g_autofree char *api = api_page(), *openapi = openapi_page(), *findings = findings_page();
    g_autofree char *table = operation_manual();
    g_autofree char *operations =
        g_strconcat(generated,
                    "# Operations on a VM\n\n[Locks and interrupted "
                    "operations](../guide/guests.md#locks-and-interrupted-operations) "
                    "explains this table.\n\n",
                    table, NULL);
    const CliProgram *program;
    bool ok = write_page(directory, "operations.md", operations)
              && write_page(directory, "findings.md", findings)
              && write_page(directory, "api.md", api)
              && write_page(directory, "openapi.json", openapi);

    for (size_t n = 0; (program = cli_program_at(n)) != NULL; n++) {
        g_autofree char *page = program_page(program);
        g_autofree char *name = g_strconcat(program->name, ".md", NULL);
        ok = write_page(directory, name, page) && ok;
    }
    return ok ? 0 : 1;
}

int
cli_openapi_main(void)
{
    g_autoptr(JsonObject) document = api_openapi();
    g_autofree char *text = q_json_object_text(document, Q_JSON_PRETTY);

    return puts(text) >= 0 ? 0 : 1;
}
