#include "cli/hint.h"
#include <stdio.h>
#include <string.h>
#include "api/methods.h"
#include "api/param.h"
#include "base/spelling.h"
#include "cli/help.h"
#include "guest/core/schema.h"

enum { EDITS_MAX = 2, ABBREVIATION_MIN = 3 };

/* ------------------------------------------------------------------ the nearest spelling */

typedef struct {
    const char *typed;
    char *word; /* (nullable): the best so far */
    size_t edits;
} Nearest;

static void
nearest_clear(Nearest *nearest)
{
    g_free(nearest->word);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Nearest, nearest_clear)

/* A word that merely begins with what was typed is the last choice. */
static void
consider(Nearest *nearest, const char *word)
{
    size_t length = strlen(nearest->typed);

    if (strcmp(word, nearest->typed) == 0) {
        return;
    }
    size_t edits = q_edit_distance(nearest->typed, word);
    if (edits > MIN(EDITS_MAX, length / 3)) {
        if (length < ABBREVIATION_MIN || !g_str_has_prefix(word, nearest->typed)) {
            return;
        }
        edits = EDITS_MAX + 1;
    }
    if (nearest->word == NULL || edits < nearest->edits) {
        g_free(nearest->word);
        nearest->word = g_strdup(word);
        nearest->edits = edits;
    }
}

static char *
suggestion(const char *prefix, const Nearest *nearest)
{
    return nearest->word != NULL
               ? g_strdup_printf("hint: did you mean '%s%s'?\n", prefix, nearest->word)
               : g_strdup("");
}

char *
cli_hint_option(const ApiMethod *method, const char *typed)
{
    static const char *const common[] = { "output-format", "noheader", "noborder", "help" };
    g_auto(Nearest) nearest = { typed };

    if (typed == NULL) {
        return g_strdup("");
    }
    const char *index = typed + strcspn(typed, G_CSET_DIGITS);
    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        ApiParam row;

        for (size_t n = 0; api_param_row(param, n, &row); n++) {
            bool is_family = row.kind == API_FAMILY;
            g_autofree char *name = g_strconcat(api_param_name(&row),
                                                !is_family       ? ""
                                                : *index != '\0' ? index
                                                                 : "0",
                                                NULL);

            if (is_family && strcmp(name, typed) == 0) {
                return g_strdup_printf("hint: there are --%s0 to --%s%d\n", api_param_name(&row),
                                       api_param_name(&row), (int)row.max);
            }
            consider(&nearest, name);
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(common); i++) {
        consider(&nearest, common[i]);
    }
    return suggestion("--", &nearest);
}

char *
cli_hint_command(const CliProgram *program, char **argv)
{
    g_auto(Nearest) nearest = { 0 };

    for (const CliCommand *command = program->commands; command->name != NULL; command++) {
        g_auto(GStrv) words = g_strsplit(command->name, " ", -1);
        g_autoptr(GString) typed = g_string_new(NULL);

        for (size_t i = 0; words[i] != NULL && argv[i] != NULL; i++) {
            g_string_append_printf(typed, "%s%s", i > 0 ? " " : "", argv[i]);
        }
        nearest.typed = typed->str;
        /* An abbreviation that got here is ambiguous, and the error lists its meanings. */
        if ((command->flags & CLI_HIDDEN) == 0 && !g_str_has_prefix(command->name, typed->str)) {
            consider(&nearest, command->name);
        }
    }
    g_autofree char *prefix = g_strconcat(program->name, " ", NULL);
    return suggestion(prefix, &nearest);
}

char *
cli_hint_path(ApiVerb verb, const char *path)
{
    g_auto(GStrv) typed = g_strsplit(path, "/", -1);
    g_auto(Nearest) nearest = { path };
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        g_auto(GStrv) parts =
            method->path != NULL && method->verb == verb ? g_strsplit(method->path, "/", -1) : NULL;

        if (parts == NULL || g_strv_length(parts) != g_strv_length(typed)) {
            continue;
        }
        for (size_t i = 0; parts[i] != NULL; i++) {
            if (parts[i][0] == '{') {
                g_free(parts[i]);
                parts[i] = g_strdup(typed[i]);
            }
        }
        g_autofree char *candidate = g_strjoinv("/", parts);
        consider(&nearest, candidate);
    }
    return suggestion("", &nearest);
}

/* ------------------------------------------------------------------ values */

/* Returns: (transfer full) (nullable): the whole match, and then its groups */
static char **
match(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, 0, 0, NULL);
    g_autoptr(GMatchInfo) info = NULL;

    return g_utf8_validate(text, -1, NULL) && g_regex_match(regex, text, 0, &info)
               ? g_match_info_fetch_all(info)
               : NULL;
}

/* "2G" where a number of MiB is expected. A parameter's unit is known from its description. */
static void
add_conversion(GString *out, const char *doc, const char *why)
{
    static const struct {
        const char *unit, *typed, *letters;
        double factors[4];
    } units[] = {
        { "MiB", "([KMGT])(?:i?B)?", "KMGT", { 1.0 / 1024, 1, 1024, 1024 * 1024 } },
        { "KiB/s", "([KMG])(?:i?B)?(?:/s)?", "KMG", { 1, 1024, 1024 * 1024 } },
        { "seconds", "(S|M|H|D)(?:ec|in)?", "SMHD", { 1, 60, 3600, 86400 } },
    };
    g_autofree char *lower_doc = g_ascii_strdown(doc, -1);

    for (size_t i = 0; i < G_N_ELEMENTS(units); i++) {
        g_autofree char *unit = g_ascii_strdown(units[i].unit, -1);
        g_autofree char *pattern =
            g_strdup_printf("(?i)got '((\\d{1,9}(?:\\.\\d+)?) ?%s)'$", units[i].typed);
        g_auto(GStrv) found = strstr(lower_doc, unit) != NULL ? match(pattern, why) : NULL;

        if (found != NULL) {
            const char *letter = strchr(units[i].letters, g_ascii_toupper(found[3][0]));
            double factor = units[i].factors[letter - units[i].letters];
            g_string_append_printf(out, "hint: the unit is %s: for %s, write %.0f\n", units[i].unit,
                                   found[1], g_ascii_strtod(found[2], NULL) * factor);
            return;
        }
    }
}

/* @rows: (nullable): of the property string that the value is */
static void
add_spelling(GString *out, const QPropertyRow *rows, const char *why)
{
    g_auto(GStrv) value =
        match("value '(.*)' does not have a value in the enumeration '(.*)'", why);
    g_auto(GStrv) key = match("- (\\S+): property is not defined", why);
    g_auto(GStrv) values = value != NULL ? g_strsplit(value[2], ", ", -1) : NULL;
    g_auto(Nearest) nearest = { value != NULL ? value[1] : key != NULL ? key[1] : "" };

    for (char **one = values; one != NULL && *one != NULL; one++) {
        consider(&nearest, *one);
    }
    for (; key != NULL && rows != NULL && rows->name != NULL; rows++) {
        consider(&nearest, rows->name);
    }
    g_autofree char *text = suggestion("", &nearest);
    g_string_append(out, text);
}

static char *
properties_form(const QPropertyRow *rows)
{
    GString *form = g_string_new("KEY=VALUE,… with the keys");
    const char *separator = " ";

    for (; rows->name != NULL; rows++) {
        if (rows->alias == NULL && rows->type != Q_PROPERTY_OLD) {
            g_string_append_printf(form, "%s%s", separator, rows->name);
            separator = ", ";
        }
    }
    return g_string_free(form, FALSE);
}

static void
add_form(GString *out, const char *name, const ApiParam *param, const QPropertyRow *rows)
{
    g_autofree char *form = NULL;

    if (rows != NULL && rows[1].name == NULL && rows->is_default && rows->type == Q_PROPERTY_INT) {
        form = g_strdup_printf("<integer> (%.0f - %.0f)", rows->min, rows->max);
    } else if (rows != NULL) {
        form = properties_form(rows);
    } else {
        form = param->kind == API_BOOLEAN ? g_strdup("0 or 1") : cli_param_type(param);
    }
    g_string_append_printf(out, "hint: %s takes %s. %s\n", name, form,
                           param->doc != NULL ? param->doc : "");
}

static void
add_hints(GString *out, const ApiParam *param, const char *name, const char *why)
{
    const GuestKey *key = guest_key_find(name, NULL);
    /* Other methods have parameters of the same names as a VM's options. */
    const QPropertyRow *rows = key != NULL && key->doc == param->doc ? key->properties : NULL;
    g_autofree char *doc = g_strconcat(param->kind == API_KIB_S ? "KiB/s " : "", param->doc, NULL);
    g_auto(GStrv) lacks_form =
        match("type check|m(in|ax)imum value|property is (missing|not defined)|without key", why);
    bool is_pattern = strstr(why, "regex pattern") != NULL;

    if (lacks_form != NULL || (is_pattern && (rows != NULL || param->doc_type != NULL))) {
        add_form(out, name, param, rows);
    }
    add_conversion(out, doc, why);
    add_spelling(out, rows, why);
}

char *
cli_hint_parameters(const ApiMethod *method, const GError *error)
{
    const GPtrArray *blames = q_error_blames(error);
    GString *out = g_string_new(NULL);

    for (guint i = 0; blames != NULL && i + 1 < blames->len; i += 2) {
        ApiParam param;

        if (api_param_for(method->params, blames->pdata[i], &param)) {
            add_hints(out, &param, blames->pdata[i], blames->pdata[i + 1]);
        }
    }
    return g_string_free(out, FALSE);
}

void
cli_print_hint(char *hint)
{
    fputs(hint, stderr);
    g_free(hint);
}
