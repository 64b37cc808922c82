#include "cli/docs.h"
#include <stdio.h>
#include "cli/command.h"
#include "cli/commands.h"
#include "cli/help.h"
#include "cli/man_text.h"
#include "sys/clock.h"
#include "sys/version.h"

/* Pages for man(1), from the same tables as the commands themselves. */

static const char common[] =
    ".SH OUTPUT\n"
    "Every command accepts these options.\n"
    ".TP\n\\fB\\-\\-output\\-format\\fR <text | json | json\\-pretty | yaml>\n"
    "Format of the result. On a terminal, a text table is wrapped to fit.\n"
    ".TP\n\\fB\\-\\-noheader\\fR, \\fB\\-\\-noborder\\fR\n"
    "Omit the header or the borders of a table.\n"
    ".TP\n\\fB\\-\\-human\\-readable\\fR <boolean>\n"
    "Print times and sizes with units (default), or as plain numbers.\n"
    ".TP\n\\fB\\-\\-quiet\\fR\n"
    "Print only errors.\n"
    ".SH EXIT STATUS\n"
    "0: success. 1: the operation failed. 255: unknown command or invalid parameter.\n";

/* Text as roff takes it for text: no line begins with a command, no dash becomes a hyphen. */
static void
put_text(GString *out, const char *text)
{
    for (const char *p = text; *p != '\0'; p++) {
        bool begins = out->len == 0 || out->str[out->len - 1] == '\n';
        if (begins && (*p == '.' || *p == '\'' || *p == '\n')) {
            g_string_append(out, "\\&");
        }
        if (*p == '\\') {
            g_string_append(out, "\\e");
        } else if (*p == '-') {
            g_string_append(out, "\\-");
        } else {
            g_string_append_c(out, *p);
        }
    }
}

static void
put_line(GString *out, const char *before, const char *text, const char *after)
{
    g_string_append(out, before);
    put_text(out, text);
    g_string_append_printf(out, "%s\n", after);
}

static void
put_param(const ApiParam *param, bool is_word, gpointer data)
{
    GString *out = data;
    g_autofree char *shown = cli_param_shown(param, is_word);
    g_autofree char *type = cli_param_type(param);

    g_string_append(out, ".TP\n");
    put_line(out, "\\fB", shown, "\\fR");
    g_string_truncate(out, out->len - 1);
    put_line(out, " ", type, "");
    if (param->doc != NULL && *param->doc != '\0') {
        put_line(out, "", param->doc, "");
    }
    if (param->def != NULL && *param->def != '\0') {
        put_line(out, "Default: ", param->def, ".");
    }
    if (param->requires != NULL) {
        put_line(out, "Needs \\fB\\-\\-", param->requires, "\\fR.");
    }
}

static void
put_command(GString *out, const CliProgram *program, const CliCommand *command)
{
    g_autofree char *usage = cli_usage_line(program, command);

    put_line(out, ".SS ", usage, "");
    put_line(out, "", command->doc != NULL ? command->doc : command->method->doc, "");
    cli_each_param(command, put_param, out);
}

/* @items: pairs of a term and its explanation */
static void
put_list(GString *out, const char *heading, const char *const *items)
{
    if (items[0] != NULL) {
        put_line(out, ".SH ", heading, "");
    }
    for (; items[0] != NULL; items += 2) {
        put_line(out, ".TP\n\\fB", items[0], "\\fR");
        put_line(out, "", items[1], "");
    }
}

static void
put_see_also(GString *out, const CliProgram *program)
{
    const CliProgram *other;
    bool first = true;

    g_string_append(out, ".SH SEE ALSO\n");
    for (size_t n = 0; (other = cli_program_at(n)) != NULL; n++) {
        if (other != program) {
            put_line(out, first ? "\\fB" : ",\n\\fB", other->name, "\\fR(1)");
            g_string_truncate(out, out->len - 1);
            first = false;
        }
    }
    g_string_append_c(out, '\n');
}

/* A package's build sets SOURCE_DATE_EPOCH, so that it is reproducible. */
static char *
page_date(void)
{
    const char *epoch = g_getenv("SOURCE_DATE_EPOCH");
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_utc(
        epoch != NULL ? g_ascii_strtoll(epoch, NULL, 10) : q_clock_wall_s());

    return time != NULL ? g_date_time_format(time, "%F") : g_strdup("");
}

static char *
man_page(const CliProgram *program)
{
    GString *out = g_string_new(".\\\" Made by `quorate docs --man` from the tables in src.\n");
    const CliManText *text = cli_man_text(program->name);
    g_autofree char *title = g_ascii_strup(program->name, -1);

    g_autofree char *date = page_date();
    g_autofree char *footer =
        g_strdup_printf(" 1 %s \"Quorate %s\" \"Quorate\"", date, q_version());
    put_line(out, ".TH ", title, footer);
    put_line(out, ".SH NAME\n", program->name, " \\-");
    g_string_truncate(out, out->len - 1);
    put_line(out, " ", program->doc, "");
    put_line(out, ".SH SYNOPSIS\n\\fB", program->name,
             cli_only_command(program) != NULL ? "\\fR [ARGS] [OPTIONS]"
                                               : "\\fR <COMMAND> [ARGS] [OPTIONS]");
    put_line(out, ".SH DESCRIPTION\n", text->description, "");
    g_string_append(out, ".SH COMMANDS\n");
    if (program->usage != NULL) {
        put_line(out, ".nf\n", program->usage, ".fi");
    }
    for (const CliCommand *command = program->commands; command != NULL && command->name != NULL;
         command++) {
        if ((command->flags & CLI_HIDDEN) == 0) {
            put_command(out, program, command);
        }
    }
    g_string_append(out, common);
    put_list(out, "EXAMPLES", text->examples);
    put_list(out, "FILES", text->files);
    put_see_also(out, program);
    return g_string_free(out, FALSE);
}

int
cli_man_main(const char *directory)
{
    const CliProgram *program;

    for (size_t n = 0; (program = cli_program_at(n)) != NULL; n++) {
        g_autofree char *page = man_page(program);
        g_autofree char *path = g_strdup_printf("%s/%s.1", directory, program->name);
        g_autoptr(GError) error = NULL;
        if (!g_file_set_contents(path, page, -1, &error)) {
            fprintf(stderr, "%s\n", error->message);
            return 1;
        }
    }
    return 0;
}
