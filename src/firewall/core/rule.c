#include "firewall/core/rule.h"
#include <string.h>
#include "base/text_lines.h"

/* clang-format off */
static const struct {
    const char *name;
    const char *option;
} fields[FW_FIELDS] = {
    [FW_FIELD_TYPE]      = { "type" },
    [FW_FIELD_ACTION]    = { "action" },
    [FW_FIELD_MACRO]     = { "macro" },
    [FW_FIELD_IFACE]     = { "iface",     "i" },
    [FW_FIELD_SOURCE]    = { "source",    "source" },
    [FW_FIELD_DEST]      = { "dest",      "dest" },
    [FW_FIELD_PROTO]     = { "proto",     "p" },
    [FW_FIELD_DPORT]     = { "dport",     "dport" },
    [FW_FIELD_SPORT]     = { "sport",     "sport" },
    [FW_FIELD_LOG]       = { "log",       "log" },
    [FW_FIELD_ICMP_TYPE] = { "icmp-type", "icmp-type" },
};
/* clang-format on */

const char *
fw_field_name(FwField field)
{
    return fields[field].name;
}

static char *
next_word(char **rest)
{
    char *word = *rest;

    *rest += strcspn(word, " ");
    if (**rest == ' ') {
        *(*rest)++ = '\0';
    }
    return *word != '\0' ? word : NULL;
}

static const char *
find_type(const char *word)
{
    static const char *const types[] = { "in", "out", "forward", "group" };

    for (size_t i = 0; word != NULL && i < G_N_ELEMENTS(types); i++) {
        if (g_ascii_strcasecmp(types[i], word) == 0) {
            return types[i];
        }
    }
    return NULL;
}

/* Returns: FW_FIELDS if @word is not an option */
static FwField
find_option(const char *word)
{
    if (word[0] != '-') {
        return FW_FIELDS;
    }
    const char *name = word + (word[1] == '-' ? 2 : 1);
    for (FwField field = FW_FIELD_IFACE; field < FW_FIELDS; field++) {
        if (g_ascii_strcasecmp(name, fields[field].option) == 0
            || g_ascii_strcasecmp(name, fields[field].name) == 0) {
            return field;
        }
    }
    return FW_FIELDS;
}

/* "ACTION" or "Macro(ACTION)" */
static void
split_action(char *word, FwRuleWords *words)
{
    char *open = strchr(word, '(');

    words->fields[FW_FIELD_ACTION] = word;
    if (open != NULL && open != word && g_str_has_suffix(open, ")")) {
        open[strlen(open) - 1] = '\0';
        *open = '\0';
        words->fields[FW_FIELD_MACRO] = word;
        words->fields[FW_FIELD_ACTION] = open + 1;
    }
}

static bool
split_options(char *rest, FwRuleWords *words, FwField *field, GError **error)
{
    for (const char *word; (word = next_word(&rest)) != NULL;) {
        FwField option = find_option(word);

        if (option == FW_FIELDS) {
            g_autofree char *shown = q_text_excerpt(word);
            return q_set_error(error, Q_ERROR_INVALID,
                               "unknown rule option '%s': expected -i, -source, -dest, -p, -dport, "
                               "-sport, -log or -icmp-type, and no blanks inside a list",
                               shown);
        }
        const char *value = next_word(&rest);
        if (value == NULL || value[0] == '-') {
            *field = option;
            return q_set_error(error, Q_ERROR_INVALID, "option '%s' needs a value", word);
        }
        if (words->fields[option] != NULL) {
            *field = option;
            return q_set_error(error, Q_ERROR_INVALID, "option '%s' is given twice", word);
        }
        words->fields[option] = value;
    }
    return true;
}

bool
fw_rule_split(char *text, FwRuleWords *words, FwField *field, GError **error)
{
    char *rest = text;
    const char *direction = next_word(&rest);
    char *action = next_word(&rest);

    *words = (FwRuleWords){ .fields[FW_FIELD_TYPE] = find_type(direction) };
    if (action != NULL) {
        split_action(action, words);
    }
    *field = FW_FIELD_TYPE;
    if (words->fields[FW_FIELD_TYPE] == NULL) {
        g_autofree char *shown = q_text_excerpt(direction != NULL ? direction : "");
        return q_set_error(error, Q_ERROR_INVALID,
                           "unknown direction '%s': expected IN, OUT, FORWARD or GROUP", shown);
    }
    *field = FW_FIELD_ACTION;
    if (action == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "the rule has no action");
    }
    return split_options(rest, words, field, error);
}

char *
fw_line_with_comment(const char *text, const char *comment)
{
    g_autofree char *stripped = g_strstrip(g_strdup(comment != NULL ? comment : ""));

    return *stripped != '\0' ? g_strconcat(text, " # ", stripped, NULL) : g_strdup(text);
}

char *
fw_rule_line(const FwRuleWords *words, bool disabled, const char *comment)
{
    g_autoptr(GString) line = g_string_new(disabled ? "|" : "");

    g_string_append(line, words->fields[FW_FIELD_TYPE]);
    g_string_ascii_up(line);
    if (words->fields[FW_FIELD_MACRO] != NULL) {
        g_string_append_printf(line, " %s(%s)", words->fields[FW_FIELD_MACRO],
                               words->fields[FW_FIELD_ACTION]);
    } else {
        g_string_append_printf(line, " %s", words->fields[FW_FIELD_ACTION]);
    }
    for (FwField field = FW_FIELD_IFACE; field < FW_FIELDS; field++) {
        if (words->fields[field] != NULL) {
            g_string_append_printf(line, " -%s %s", fields[field].option, words->fields[field]);
        }
    }
    return fw_line_with_comment(line->str, comment);
}
